//! What the agents have promised: the last release's public names, and the folders of each release. The names of
//! C and Rust need no other tools, so they are in the suite `compatibility`.

use super::{C, DOTNET, Driver, GO, JAVA, PYTHON, RUST, need_sdks, sh};
use std::path::Path;
use std::process::Command;
use testkit::pins::{self, FIRST_DAY, Facts, RELEASES, Release, Site, assert_breaks, assert_grows, changed, check};

pub(super) const AGENTS: [(&str, &str); 6] =
    [("c", C), ("dotnet", DOTNET), ("go", GO), ("java", JAVA), ("python", PYTHON), ("rust", RUST)];
/// The folders of the agents, with their server.
const FOLDERS: &str = "agents.tar.gz";
const DOTNET_NAMES: &str = "tests/runner/bin/dotnet target/sdk/dotnet/bin/Names/release/Names.dll";
const SHOWN: &str = "shown-agents.txt";

/// The agents that a release has.
fn agents_of(release: &Release) -> Vec<(&'static str, &'static str)> {
    AGENTS.into_iter().filter(|(name, _)| release.has(&format!("{name} agent"))).collect()
}

fn lines(text: &str) -> Facts {
    text.lines().map(str::to_owned).collect()
}

/// The facts of a copy of `folder`, with one change in `file`.
fn after(names: fn(&str) -> Facts, folder: &str, file: &str, from: &str, to: &str) -> Facts {
    let copy = tempfile::tempdir().unwrap();
    sh(&format!("cp -rT {folder} '{}'", copy.path().display()));
    let file = copy.path().join(file);
    std::fs::write(&file, changed(&std::fs::read_to_string(&file).unwrap(), from, to)).unwrap();
    names(copy.path().to_str().unwrap())
}

#[test]
fn the_agent_for_go_only_grows() {
    let names = |folder: &str| {
        lines(&sh(&format!("go run tests/suites/agents/pins/names.go '{folder}'; grep ^module '{folder}/go.mod'")))
    };
    let (today, after) = (names("src/sdk/go"), |from, to| after(names, "src/sdk/go", "agent.go", from, to));
    check("sdk-go.txt", &today);
    assert_breaks(&today, &after("func Open(", "func open("), "gone: Open");
    assert_breaks(&today, &after("func Open(", "func Open(more int, "), "gone: Open");
    assert_grows(&today, &after("func Open(", "func New() {}\nfunc Open("));
}

#[test]
fn the_agent_for_python_only_grows() {
    let names = |folder: &str| lines(&sh(&format!("python3 tests/suites/agents/pins/names.py '{folder}'")));
    let folder = "src/sdk/python/licraft";
    let (today, after) = (names(folder), |from, to| after(names, folder, "_agent.py", from, to));
    check("sdk-python.txt", &today);
    assert_breaks(&today, &after("def count(", "def amount("), "gone: Agent.count");
    assert_breaks(&today, &after("timeout: float = 30", "timeout: float = 9"), "(timeout) = 30");
    assert_breaks(&today, &after("pid: str,", "pid: str, more: str,"), "needs more");
    assert_grows(&today, &after("pid: str,", "pid: str, more: str = '',"));
}

/// The public classes in the output of `javap`, and their members.
fn java(listing: &str) -> Facts {
    let (mut facts, mut class) = (Facts::new(), None);
    for line in listing.lines() {
        match (line.strip_suffix(" {"), line.strip_prefix("  "), &class) {
            (Some(head), ..) => {
                let (head, above) = head.split_once(" implements ").unwrap_or((head, ""));
                let name =
                    head.split(' ').find(|word| word.starts_with("licraft.")).filter(|_| head.starts_with("public"));
                class = name.map(str::to_owned);
                for name in class.iter() {
                    facts.extend([name.clone(), format!("{name}: {head}")]);
                    facts.extend(
                        above.split_terminator(',').map(|above| format!("{name}: implements {}", above.trim())),
                    );
                }
            }
            (_, Some(member), Some(name)) => {
                facts.insert(format!("{name}: {member}"));
                facts.extend(member.contains(" abstract ").then(|| format!("{name} needs {member}")));
            }
            _ => {}
        }
    }
    facts
}

#[test]
fn the_agent_for_java_only_grows() {
    need_sdks();
    let listing = sh(r#"jar=target/sdk/licraft-agent.jar
        javap -protected -constants -cp $jar $(jar -tf $jar | sed -n 's/^\(licraft.*\)\.class$/\1/p')"#);
    let (today, after) = (java(&listing), |from, to| java(&changed(&listing, from, to)));
    check("sdk-java.txt", &today);
    assert_breaks(&today, &after("long count(", "int count("), "count(");
    assert_breaks(
        &today,
        &after("public final class licraft.Agent ", "final class licraft.Agent "),
        "gone: licraft.Agent",
    );
    assert_grows(&today, &after("  public long count(", "  public void more();\n  public long count("));
}

#[test]
fn the_agent_for_dotnet_only_grows() {
    need_sdks();
    let list = |assembly: &str| lines(&sh(&format!("{DOTNET_NAMES} {assembly}")));
    check("sdk-dotnet.txt", &list("target/sdk/dotnet/bin/Names/release/Licraft.Sdk.dll"));

    // The lister's own assembly has a sample of each kind of promise.
    let samples = list("target/sdk/dotnet/bin/Names/release/Names.dll");
    let version = |name: &str| -> Facts {
        let own = samples.iter().filter(|fact| fact.starts_with(name));
        own.map(|fact| fact.replace(name, "Sample")).collect()
    };
    let [released, broken, grown] = ["Released", "Broken", "Grown"].map(version);
    for words in ["Count(", "Wait(", "Name", "Limit", "Second", "needs Host"] {
        assert_breaks(&released, &broken, words);
    }
    assert_grows(&released, &grown);
}

/// The fingerprint of the site's vendor root.
pub(super) fn root(site: &Site) -> String {
    let pem = std::fs::read(site.path("central/vendor-root.pem")).unwrap();
    hex::encode(pki::sha256(&pki::ca::certificates_from_pem(&pem).unwrap()[0]))
}

/// Starts a driver on its folder, at the time of the site. With another `boot`, its machine has restarted.
pub(super) fn driver(site: &Site, name: &str, program: &str, boot: u8) -> Driver {
    driver_with_root(site, name, &format!("{program} root={}", root(site)), boot)
}

/// The same for a `program` that has the setting `root` already.
fn driver_with_root(site: &Site, name: &str, program: &str, boot: u8) -> Driver {
    let (folder, clock) = (site.path(name), site.path(&format!("run/{name}.clock")));
    std::fs::create_dir_all(&folder).unwrap();
    std::fs::write(&clock, format!("{} 0 {boot}", site.shift() * 1_000)).unwrap();
    let settings = format!(
        "url=$token.url ca=$token.ca pid=PINNED sn={name} product_type=P software_version=1 host_name={name} timeout_ms=60000"
    );
    let mut command = Command::new("env");
    command.args(program.split(' ')).args(site.fill(&settings).split(' '));
    Driver::start(command.arg(format!("folder={}", folder.display())).arg(format!("clock={}", clock.display())))
}

pub(super) fn all_ok(driver: &mut Driver, commands: &str) {
    commands.split(", ").for_each(|command| assert_eq!(driver.ask(command), "ok", "{command}"));
}

/// What an agent knows without a server.
fn shown(name: &str, driver: &mut Driver) -> Facts {
    let questions = ["state", "count BASE", "count SEAT", "count RECORDING", "attribute RECORDING edition"];
    questions.into_iter().map(|question| format!("{name} {question}: {}", driver.ask(question))).collect()
}

/// The drivers are those in `target/sdk`, so they must be built from the release.
fn make(release: &Release, folder: &Path) {
    let (mut site, mut facts) = (Site::new(&testkit::release(release.commit)), Facts::new());
    site.play(FIRST_DAY);
    for (name, program) in agents_of(release) {
        let mut driver = driver(&site, name, program, 0);
        let life = "register $token.token, request BASE=1, renew-key, measure TRAFFIC=1, report, measure TRAFFIC=10";
        all_ok(&mut driver, &site.fill(&format!("{life}, borrow 3 BASE=2 SEAT=1 RECORDING=1")));
        facts.extend(shown(name, &mut driver));
    }
    site.pack(&folder.join(FOLDERS));
    pins::write(&folder.join(SHOWN), &facts);
}

#[test]
fn each_agent_goes_on_with_the_folder_of_a_release() {
    need_sdks();
    for release in RELEASES {
        let archive = release.pin(FOLDERS, |folder| make(release, folder));
        let mut site = Site::unpack(testkit::program().as_ref(), &archive);
        // The server of release 0.1 had no proofs to put into the folders.
        let root = if release.name == "0.1" { "any".into() } else { root(&site) };
        let start = |(name, program)| (name, driver_with_root(&site, name, &format!("{program} root={root}"), 1));
        let mut drivers = Vec::from_iter(agents_of(release).into_iter().map(start));
        let today = drivers.iter_mut().flat_map(|(name, driver)| shown(name, driver)).collect();
        release.holds(SHOWN, &today);
        site.play("start primary-node\nuntil cluster=standalone ha status");
        let ids = |site: &mut Site| {
            let products = site.json("instance list");
            products.as_array().unwrap().iter().map(|product| product["id"].clone()).collect::<Vec<_>>()
        };
        let before = ids(&mut site);
        for (_, driver) in &mut drivers {
            all_ok(driver, "borrow 3 BASE=3 RECORDING=1, renew-key, report");
            assert_eq!(driver.ask("count BASE"), "ok 3");
        }
        // The same instances, no copies, and also the amounts that were only in the folders.
        assert_eq!((before.len(), ids(&mut site)), (drivers.len(), before));
        assert!(!site.json("alert list").to_string().contains("duplicate"));
        site.play(&format!("carry TEST usage\nuntil 0.amount={} central usage", 11 * drivers.len()));
        let today = drivers.iter_mut().flat_map(|(name, driver)| shown(name, driver)).collect();
        assert_breaks(&release.facts(SHOWN), &today, "count BASE");
    }
}
