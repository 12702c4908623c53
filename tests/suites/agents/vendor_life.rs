//! A vendor's smallest customer, from a trial on one PC to a server, with the same product binary.

use super::machine::Machine;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::Value;
use std::fs;
use testkit::cluster::text;
use testkit::lab::succeeded;
use testkit::pins::Site;

const DAY: i64 = 86_400;
/// The day of the story on which the site's own clock stands, and the server is installed.
const SERVER_DAY: i64 = 740;
const NOBODY: u32 = 65_534;
const CAD: &str = "CAD";
const FILE: &str = "cad.lic";

/// Central, on a day of the story.
struct Vendor {
    site: Site,
    /// The shift of the clocks on day 0.
    first_shift: i64,
    first_time: i64,
    today: i64,
}

impl Vendor {
    fn new() -> Self {
        let site = Site::new(testkit::program().as_ref());
        let first_shift = site.shift() - SERVER_DAY * DAY;
        let first_time = site.time() - SERVER_DAY * DAY;
        let vendor = Self { site, first_shift, first_time, today: 0 };
        vendor.central("init --name Vendor --root-key root-key.pem");
        vendor.central("catalog set CAD --name CAD --overage refuse");
        vendor
    }

    fn shift(&self, day: i64) -> i64 {
        self.first_shift + day * DAY
    }

    fn date(&self, day: i64) -> String {
        Timestamp::from_second(self.first_time + day * DAY).unwrap().to_zoned_datetime(TimeZone::UTC).date().to_string()
    }

    fn go_to(&mut self, day: i64, pc: &mut Machine) {
        self.today = day;
        pc.clock.seconds = self.shift(day);
    }

    fn central(&self, words: &str) -> String {
        let mut command = self.site.runner(&self.site.program)();
        command.env("CLOCK_SHIFT", self.shift(self.today).to_string()).arg("central").args(words.split_whitespace());
        succeeded(words, command.output().unwrap())
    }

    fn sell_until(&self, day: i64, options: &str) {
        let date = self.date(day);
        self.central(&format!("subscription set SUB --customer Example --item CAD=1 --paid-until {date} {options}"));
    }

    /// Runs a verb of `license-file`, and returns the file that the customer gets.
    fn mail(&self, verb: &str, options: &str) -> Vec<u8> {
        self.central(&format!("license-file {verb} SUB {options} --out {FILE} --yes"));
        fs::read(self.site.path(FILE)).unwrap()
    }

    fn issue(&self, pc: &Machine) -> Vec<u8> {
        self.mail("issue", &format!("--machine {}", code(pc)))
    }

    /// The quantity of CAD at the customer's server after a synchronization.
    fn deliver(&mut self, name: &str) -> u64 {
        self.site.play(&format!("carry SITE {name}"));
        let pools = self.site.json("license list");
        pools.as_array().unwrap().iter().map(|pool| pool["purchased"].as_u64().unwrap()).sum()
    }

    fn is_registered(&mut self, pc: &Machine) -> bool {
        self.site.json("instance list").to_string().contains(&pc.name)
    }

    fn connection(&mut self) -> String {
        text(&self.site.json("token create"), "connection")
    }
}

fn code(pc: &Machine) -> String {
    text(&pc.agent_json("machine-code"), "machineCode")
}

#[test]
fn one_product_binary_serves_a_customer_from_the_trial_to_a_server() {
    let mut vendor = Vendor::new();
    let mut old_pc = Machine::new(&vendor.site, "5f0c1a7e9b2d4c68a3e1f7b04d6c8e92", "old-pc");
    let mut new_pc = Machine::new(&vendor.site, "0b7e41c95a2f4d83b6c1e09a7d3f5c24", "new-pc");
    try_out(&mut vendor, &mut old_pc);
    purchase(&mut vendor, &mut old_pc);
    let renewed = renew(&mut vendor, &mut old_pc);
    replace(&mut vendor, &old_pc, &mut new_pc, &renewed);
    move_to_server(&mut vendor, &mut new_pc);
}

fn try_out(vendor: &mut Vendor, pc: &mut Machine) {
    vendor.go_to(0, pc);
    let (_, message) = pc.start(CAD, CAD).unwrap_err();
    assert!(message.contains(&code(pc)), "{message}");
    vendor.sell_until(13, "--status trial");
    pc.install(FILE, &vendor.issue(pc));

    // Looking at a file leaves no record of the clock.
    let status = pc.agent_json("status");
    assert_eq!(status["licenseFiles"][0]["machine"], status["machineCode"]);
    assert!(!pc.home().join(".local").exists());

    for day in [0, 13] {
        vendor.go_to(day, pc);
        let notices = pc.start(CAD, CAD).unwrap();
        assert!(notices.contains("trial") && notices.contains(&vendor.date(13)), "{notices}");
    }
    vendor.go_to(14, pc);
    assert_eq!(pc.denial(CAD, CAD), "file-expired");
    pc.clock.seconds = vendor.shift(5);
    assert_eq!(pc.denial(CAD, CAD), "file-expired", "the clock was turned back");
}

fn purchase(vendor: &mut Vendor, pc: &mut Machine) {
    vendor.go_to(20, pc);
    vendor.sell_until(384, "");
    pc.install(FILE, &vendor.issue(pc));
    assert_eq!(pc.start(CAD, CAD).unwrap(), "");

    pc.user = NOBODY;
    pc.start(CAD, CAD).expect("a second user");
    pc.user = 0;
    pc.set_static_name("reception");
    pc.start(CAD, CAD).expect("a new host name");

    // A product without an SDK must name its vendor to get the files of the whole machine.
    let root = vendor.site.path("central/vendor-root.pem");
    let run = |options: &str| pc.agent(&format!("run {options}--license CAD=1 -- true")).output().unwrap();
    succeeded("the command", run(&format!("--root {} ", root.display())));
    let unnamed = run("");
    assert!(!unnamed.status.success() && String::from_utf8_lossy(&unnamed.stderr).contains("--root"), "{unnamed:?}");

    for day in [21, 321, 22, 23] {
        pc.clock.seconds = vendor.shift(day);
        assert_eq!(pc.start(CAD, CAD).unwrap(), "", "day {day}");
    }
    assert!(latest_recorded_time(pc) < (vendor.first_time + 24 * DAY) * 1_000, "the wrong clock has left a trace");
}

fn latest_recorded_time(pc: &Machine) -> i64 {
    let records = pc.home().join(".local/state/licraft/license-clocks").read_dir().unwrap();
    let time = |record: String| {
        serde_json::from_str::<Value>(record.lines().next().unwrap()).unwrap()["time"].as_i64().unwrap()
    };
    records.map(|entry| time(fs::read_to_string(entry.unwrap().path()).unwrap())).max().unwrap()
}

/// The customer pays late. Returns the new file.
fn renew(vendor: &mut Vendor, pc: &mut Machine) -> Vec<u8> {
    vendor.go_to(384, pc);
    pc.start(CAD, CAD).unwrap();
    vendor.go_to(386, pc);
    assert_ne!(pc.start(CAD, CAD).unwrap(), "", "the grace period has a notice");
    vendor.sell_until(749, "");
    let file = vendor.issue(pc);
    // The former file stays in the directory.
    pc.install("renewal.lic", &file);
    assert_eq!(pc.start(CAD, CAD).unwrap(), "");
    vendor.go_to(500, pc);
    assert_eq!(pc.start(CAD, CAD).unwrap(), "");
    file
}

fn replace(vendor: &mut Vendor, old_pc: &Machine, new_pc: &mut Machine, old_file: &[u8]) {
    vendor.go_to(501, new_pc);
    new_pc.install("copied.lic", old_file);
    assert_eq!(new_pc.denial(CAD, CAD), "file-other-machine");
    assert!(new_pc.agent_json("status")["licenseFiles"][0]["problem"].is_string());
    let file = vendor.mail("replace", &format!("--machine {} --new-machine {}", code(old_pc), code(new_pc)));
    new_pc.install(FILE, &file);
    assert_eq!(new_pc.start(CAD, CAD).unwrap(), "");
}

fn move_to_server(vendor: &mut Vendor, pc: &mut Machine) {
    vendor.go_to(SERVER_DAY, pc);
    vendor.sell_until(1_114, "");
    vendor.site.play(
        "write password.txt correct horse battery staple
         start central primary-node
         init --password-file password.txt
         settings set vendor-root @central/vendor-root.pem
         invited = central invite Example
         code = code-of $invited.invitation
         account request SITE --smart-account Example --virtual-account Default --code $code --requested-by admin
         account approve SITE
         carry SITE registration",
    );
    assert_eq!(vendor.deliver("first"), 0, "the file has the license");
    let mut colleague = Machine::new(&vendor.site, "c41d8e0a76b34f59a2d07c1e5b9f3a68", "colleague");
    colleague.is_online = true;
    colleague.connection = Some(vendor.connection());
    colleague.start(CAD, CAD).unwrap_err();

    vendor.central(&format!("license-file withdraw SUB --machine {} --yes", code(pc)));
    assert_eq!(vendor.deliver("withdrawn"), 1);
    pc.is_online = true;
    pc.connection = Some(vendor.connection());
    pc.start(CAD, CAD).unwrap();
    assert!(!vendor.is_registered(pc), "a file cannot be revoked, and comes before the server");

    // The term of the file ends, and so does its grace period of 90 days.
    let later = 110;
    (0..later).for_each(|_| vendor.site.pass_a_day());
    vendor.go_to(SERVER_DAY + later, pc);
    vendor.site.play("start primary-node\nretry token create");
    pc.connection = None;
    assert_eq!(pc.denial(CAD, CAD), "file-expired");
    pc.connection = Some(vendor.connection());
    pc.start(CAD, CAD).unwrap();
    assert!(vendor.is_registered(pc));
}
