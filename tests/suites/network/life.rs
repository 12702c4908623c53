//! The life of a site. Its products get one connection string on the first day, and nobody touches them again.

mod browser;
mod stranded;

use serde_json::Value;
use std::fs::File;
use std::process::{Command, Stdio};
use testkit::cluster::{CLIENT, Cluster, PRIMARY, SECONDARY, THIRD, VIP, WITNESS, path, text, until};
use testkit::lab::{Net, PUBLIC};
use testkit::{program, release};

/// The address of the first host.
const FIRST: &str = "10.77.0.5";
const LEASE: &str = "15";
const STRANDED: &str = "would not survive a failover";

struct Site {
    cluster: Cluster,
    connection: String,
}

impl Site {
    fn open() -> Self {
        let mut cluster = Cluster::alone();
        cluster.licensed();
        let order = "central entitle --smart-account Corp --virtual-account TEST-1 --license SEAT --name Seat \
                     --quantity 9 --perpetual --counted-by instance";
        cluster.central(
            &[&order.split(' ').collect::<Vec<_>>()[..], &["--lease", LEASE, "--overage", "allow", "--borrow", "7"]]
                .concat(),
        );
        cluster.run(PRIMARY, &["sync", "now", "--account", "TEST-1"]);
        let connection = text(&cluster.json(PRIMARY, &["token", "create", "--no-expiry"]), "connection");
        assert!(connection.contains(&format!("@{FIRST}/")), "{connection}");
        Self { cluster, connection }
    }

    fn product(&self, program: &str, name: &str, job: &[&str]) -> Command {
        let directory = self.cluster.folder(name);
        let agent = |args: &[&str]| {
            let mut command = self.cluster.host(CLIENT).command(program);
            command.arg("agent").args(args).arg("--dir").arg(&directory);
            command.env("LICRAFT_CONNECTION", &self.connection).stdout(Stdio::null());
            command
        };
        if !directory.exists() {
            let output = agent(&["register", "--sn", name, "--host-name", name]).output().unwrap();
            assert!(output.status.success(), "{output:?}");
        }
        let mut command = agent(&["run", "--license", "SEAT=1", "--timeout", "10"]);
        command.arg("--").args(job);
        command
    }

    /// Starts a product that holds a seat. Its job ends if it loses the seat.
    fn start_holder(&mut self, program: &str, name: &str) {
        let mut command = self.product(program, name, &["sleep", "3600"]);
        command.stderr(File::create(self.cluster.folder(&format!("{name}.log"))).unwrap());
        self.cluster.spawn(name, &mut command);
        until("its seat", || self.seat(PRIMARY, name).is_some());
    }

    /// A product that is started now and then, and needs the server each time.
    fn start_desktop(&self) {
        let output = self.product(program(), "desktop", &["true"]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    fn seat(&self, node: &str, name: &str) -> Option<Value> {
        self.cluster.json(node, &["seat", "list"]).as_array()?.iter().find(|seat| seat["instance"] == name).cloned()
    }

    fn verdict(&self, node: &str, says: &str, is_said: bool) {
        self.cluster.status(node, says, |status| text(status, "verdict").contains(says) == is_said);
    }

    fn normal(&self, nodes: &[&str]) {
        for node in nodes {
            let is_whole = |status: &Value| status["nodes"].as_array().unwrap().len() == nodes.len();
            self.cluster.status(node, "a normal cluster", |status| status["cluster"] == "normal" && is_whole(status));
        }
    }

    /// Waits until the holder has renewed its seat at a node that names exactly these hosts.
    fn holder_knows(&self, hosts: &[&str]) {
        until(&format!("the holder knows {hosts:?}"), || {
            let state = std::fs::read(self.cluster.folder("holder").join("agent.json")).unwrap();
            let state: Value = serde_json::from_slice(&state).unwrap();
            let urls = state["learned"]["urls"].as_array().cloned().unwrap_or_default();
            let knows = |host: &&str| urls.contains(&format!("https://{host}/SmartTransport").into());
            urls.len() == hosts.len() && hosts.iter().all(knows)
        });
        self.start_desktop();
    }

    /// Cuts the power of a host, and starts it again when the products have been served without it.
    fn reboot(&mut self, node: &str) {
        let host = self.cluster.host(node);
        [Net::Public, Net::Private].into_iter().for_each(|net| self.cluster.lab.connect(&host, net, false));
        self.cluster.kill(node);
        self.start_desktop();
        [Net::Public, Net::Private].into_iter().for_each(|net| self.cluster.lab.connect(&host, net, true));
        self.cluster.start(node);
        self.normal(&[PRIMARY, SECONDARY, WITNESS]);
    }

    /// Removes a node, and turns its host off.
    fn remove(&mut self, node: &str, by: &str) {
        self.cluster.run(node, &["ha", "stop", "--yes"]);
        self.cluster.run(by, &["ha", "remove", node, "--yes"]);
        self.cluster.terminate(node);
    }
}

#[test]
fn products_keep_their_seats_through_the_life_of_a_site() {
    live(None);
}

#[test]
#[ignore = "long: builds 0.6.0 from git; CI has the same life without its agent, and strands a product by a restore"]
fn the_status_counts_an_agent_that_learns_no_address_through_the_life_of_a_site() {
    live(Some(&path(&release("7dbed239"))));
}

/// `old_program` runs one more product, which the status must report whenever it would be stranded.
fn live(old_program: Option<&str>) {
    let has_old = old_program.is_some();
    let [second, third, fourth, other_vip] = [10, 25, 105, 13].map(|number| format!("{PUBLIC}{number}"));
    let mut site = Site::open();
    site.start_holder(program(), "holder");
    if let Some(old_program) = old_program {
        site.start_holder(old_program, "old");
    }
    site.start_desktop();
    let seat = site.seat(PRIMARY, "holder");

    println!("A pair, without a shared address. The status warns before the old agent is stranded.");
    site.cluster.add_without_waiting(SECONDARY);
    assert!(site.cluster.run(PRIMARY, &["ha", "deploy"]).contains(&format!("ha deploy --vip {FIRST}")));
    site.holder_knows(&[FIRST, &second]);
    site.verdict(SECONDARY, &format!("1 product reaches the cluster only at a node's own address ({FIRST})"), has_old);
    let shown = site.cluster.json(SECONDARY, &["token", "list", "--reveal"]);
    let listed = site.connection.replace(FIRST, &format!("{FIRST},{second}"));
    assert!(shown.as_array().unwrap().iter().any(|token| token["connection"] == listed), "{shown}");
    let mut browser = site.cluster.host(CLIENT).command("curl");
    browser.args(["-sko", "/dev/null", "-w", "%{redirect_url}", &format!("https://{second}:8443/tokens")]);
    assert_eq!(browser.output().unwrap().stdout, format!("https://{FIRST}:8443/tokens").as_bytes());

    println!("A witness, and each host reboots.");
    site.cluster.add_without_waiting(WITNESS);
    site.normal(&[PRIMARY, SECONDARY, WITNESS]);
    for node in [PRIMARY, SECONDARY, WITNESS] {
        site.reboot(node);
        site.verdict(node, STRANDED, has_old);
    }

    println!("A virtual IP, and another one.");
    for vip in [VIP, &other_vip] {
        site.cluster.run(&site.cluster.active(), &["ha", "deploy", "--vip", vip, "--yes"]);
        site.start_desktop();
    }
    site.holder_knows(&[&other_vip, FIRST, &second]);

    println!("Both hosts are replaced.");
    site.cluster.enter(THIRD, "");
    site.remove(PRIMARY, SECONDARY);
    site.cluster.join_by(SECONDARY, THIRD, &[]);
    site.verdict(
        SECONDARY,
        &format!("1 product knows only addresses that this server no longer has ({FIRST})"),
        has_old,
    );
    site.normal(&[SECONDARY, THIRD, WITNESS]);
    site.cluster.run(&site.cluster.active(), &["ha", "switchover", "--to", THIRD]);
    site.cluster.run(THIRD, &["ha", "remove", SECONDARY, "--yes"]);
    site.cluster.status(SECONDARY, "its retirement", |status| status["cluster"] == "retired");
    // The keys have been rotated since the first day. The retired node still leads a new product to the cluster.
    let mut newcomer = site.cluster.host(CLIENT).command(program());
    newcomer.args(["agent", "register", "--sn", "new", "--connection", &site.connection.replace(FIRST, &second)]);
    let output = newcomer.arg("--dir").arg(site.cluster.folder("new")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    site.cluster.run(THIRD, &["instance", "remove", "licraft-agent:new", "--yes"]);
    site.cluster.terminate(SECONDARY);
    std::fs::remove_dir_all(site.cluster.folder(PRIMARY).join("data")).unwrap();
    site.cluster.start_at(PRIMARY, PUBLIC, 100);
    site.cluster.join_by(THIRD, PRIMARY, &[]);
    site.normal(&[PRIMARY, THIRD, WITNESS]);
    site.holder_knows(&[&other_vip, &third, &fourth]);

    println!("The first address becomes the virtual IP, which serves the old agent again.");
    site.cluster.run(THIRD, &["ha", "deploy", "--vip", FIRST, "--yes"]);
    site.verdict(THIRD, "product", false);
    site.cluster.run(THIRD, &["ha", "switchover"]);
    if let Some(old_program) = old_program {
        let output = site.product(old_program, "old", &["true"]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    println!("The cluster is torn down.");
    let teardown = site.cluster.run(PRIMARY, &["ha", "teardown", "--yes"]);
    assert!(teardown.contains("SDK before 0.7.0"), "{teardown}");
    site.holder_knows(&[&fourth]);
    site.verdict(PRIMARY, "1 product knows only addresses", has_old);
    assert_eq!(site.seat(PRIMARY, "holder"), seat, "it was never without its seat");
    assert_eq!(std::fs::read_to_string(site.cluster.folder("holder.log")).unwrap(), "");
    let (code, status) = site.cluster.ends(PRIMARY, &["status"]);
    assert!(code == Some(0) && !status.contains("Error"), "{status}");
    assert_eq!(site.cluster.ends(PRIMARY, &["ha", "status"]).0, Some(3));
    site.cluster.terminate("holder");
    if has_old {
        site.cluster.terminate("old");
    }
}

#[test]
fn a_restore_at_a_new_address_says_that_products_will_not_find_it() {
    let mut site = Site::open();
    site.start_desktop();
    let [file, passphrase] = ["backup", "passphrase"].map(|name| path(&site.cluster.folder(name)));
    std::fs::write(&passphrase, "four unrelated words for a backup").unwrap();
    site.cluster.run(PRIMARY, &["backup", "save", &file, "--passphrase-file", &passphrase]);
    let restore = ["backup", "restore", &file, "--passphrase-file", &passphrase, "--replace", "--yes"];
    assert!(!site.cluster.run_any(PRIMARY, &restore).contains("will not find"));
    site.cluster.terminate(PRIMARY);

    site.cluster.enter(SECONDARY, "");
    let said = site.cluster.run_any(SECONDARY, &restore);
    assert!(said.contains("Products will not find this server") && said.contains(FIRST), "{said}");
    site.verdict(SECONDARY, "1 product knows only addresses", true);
    let tokens = site.cluster.json(SECONDARY, &["token", "list", "--reveal"]);
    site.connection = text(tokens.as_array().unwrap().last().unwrap(), "connection");
    site.start_desktop();
    site.verdict(SECONDARY, "1 product knows only addresses", false);
}
