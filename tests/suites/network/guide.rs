//! The set-up from the manual. Its commands are run word for word, on hosts that have only the program.

use std::path::PathBuf;
use std::process::{Child, Command};
use testkit::cluster::{CENTRAL, CLIENT, PRIMARY, SECONDARY, VIP, WITNESS, kill_with_node, until};
use testkit::lab::{Host, Lab, PUBLIC, ip, succeeded};
use testkit::program;

/// Addresses in the guide's examples.
const EXAMPLES: &str = "10.0.0.";
/// The guide has these words where the printed text is different each time.
const PLACEHOLDERS: [&str; 2] = ["INVITATION", "CODE"];
/// The name of central in the guide.
pub const NAME: &str = "central.example.com";

const CLUSTER_PAGE: &str = include_str!("../../../docs/cluster.md");
const LICENSES_PAGE: &str = include_str!("../../../docs/licenses.md");
const OFFLINE_PAGE: &str = include_str!("../../../docs/offline.md");

/// The hosts for the blocks of commands, in the order of the chapters.
const SET_UP: &[&str] = &[PRIMARY, SECONDARY, WITNESS, PRIMARY];

/// Hosts, each with empty folders where licraft writes.
pub struct Site {
    // Before the lab, because fields are dropped in order and the processes must end before their hosts.
    running: Vec<Child>,
    pub lab: Lab,
    dir: tempfile::TempDir,
    /// The output of all commands.
    pub printed: String,
}

impl Drop for Site {
    fn drop(&mut self) {
        for child in &mut self.running {
            // A node's process ends with its supervisor.
            let _ = child.kill();
            let _ = child.wait();
        }
        if std::thread::panicking() {
            for name in [PRIMARY, SECONDARY, WITNESS, CENTRAL] {
                let log = std::fs::read_to_string(self.home(name).join("log")).unwrap_or_default();
                let tail: Vec<&str> = log.lines().rev().take(20).collect();
                eprintln!("---- {name}, newest first\n{}", tail.join("\n"));
            }
        }
    }
}

impl Site {
    pub fn new() -> Self {
        let lab = Lab::new(&[(PRIMARY, 5), (SECONDARY, 10), (WITNESS, 15), (CENTRAL, 20), (CLIENT, 30)]);
        let dir = tempfile::tempdir().unwrap();
        for name in [PRIMARY, SECONDARY, WITNESS, CENTRAL, CLIENT] {
            let host = lab.host(name);
            ip(&["-n", &host.space, "route", "add", "default", "via", &format!("{PUBLIC}1"), "dev", "eth0"]);
            for folder in ["lib", "run", "home"] {
                std::fs::create_dir_all(dir.path().join(name).join(folder)).unwrap();
            }
        }
        lab.name(NAME, &lab.host(CENTRAL).address().to_string());
        std::os::unix::fs::symlink(program(), dir.path().join("licraft")).unwrap();
        Self { running: Vec::new(), lab, dir, printed: String::new() }
    }

    pub fn home(&self, host: &str) -> PathBuf {
        self.dir.path().join(host).join("home")
    }

    /// A command on a host, run by a shell.
    pub fn command(&self, on: &Host, line: &str) -> Command {
        let mut command = on.command("sh");
        let own = "mount --bind \"$0/lib\" /var/lib && mount --bind \"$0/run\" /run && cd \"$0/home\" && exec env";
        command.arg("-c").arg(format!("{own} {line}")).arg(self.dir.path().join(&on.name));
        let path = std::env::var("PATH").unwrap();
        command.env("PATH", format!("{}:{path}", self.dir.path().display()));
        command
    }

    /// Starts a node as the package does, and returns its index in `running`.
    pub fn start_node(&mut self, node: &str) -> usize {
        self.start_node_with(node, "")
    }

    pub fn start_node_with(&mut self, node: &str, environment: &str) -> usize {
        let unit = include_str!("../../../deploy/debian/licraft.service");
        let start = unit.lines().find_map(|line| line.strip_prefix("ExecStart=/usr/bin/")).unwrap();
        std::fs::write(self.home(node).join("node.toml"), include_str!("../../../deploy/debian/node.toml")).unwrap();
        self.start(node, &format!("{environment} {start} --config node.toml"));
        self.until_status(node, "\"cluster\"");
        self.running.len() - 1
    }

    /// Without systemd, `central start` stays in the foreground. Returns its index in `running`.
    pub fn start_central(&mut self, on: &str, line: &str) -> usize {
        self.start(on, line);
        let log = self.home(on).join("log");
        until("the start of central", || std::fs::read_to_string(&log).unwrap().contains("fingerprint"));
        self.printed += &std::fs::read_to_string(&log).unwrap();
        self.running.len() - 1
    }

    pub fn kill(&mut self, process: usize) {
        kill_with_node(&mut self.running[process]);
    }

    /// The value of the last `LICRAFT_CONNECTION` that a command has printed.
    pub fn connection(&self) -> &str {
        self.printed.lines().rev().find_map(|line| line.strip_prefix("LICRAFT_CONNECTION=")).unwrap()
    }

    pub fn json(&mut self, on: &str, line: &str) -> serde_json::Value {
        serde_json::from_str(&self.run(on, &format!("{line} -o json"))).unwrap()
    }

    pub fn until_status(&self, node: &str, text: &str) {
        until(&format!("{text} on {node}"), || {
            let status = self.command(&self.lab.host(node), "licraft ha status -o json").output().unwrap();
            String::from_utf8_lossy(&status.stdout).contains(text)
        });
    }

    pub fn run(&mut self, on: &str, line: &str) -> String {
        println!("{on}: {line}");
        let output = self.command(&self.lab.host(on), line).output().unwrap();
        let printed = succeeded(&format!("{on}: {line}"), output);
        println!("{printed}");
        self.printed.push_str(&printed);
        printed
    }

    fn start(&mut self, on: &str, line: &str) {
        let log = std::fs::File::create(self.home(on).join("log")).unwrap();
        let child =
            self.command(&self.lab.host(on), line).stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap();
        self.running.push(child);
    }

    /// Runs the commands of a chapter of the guide.
    pub fn follow(&mut self, chapter: &str, hosts: &[&str]) {
        let blocks = blocks(chapter);
        assert_eq!(blocks.len(), hosts.len(), "this test does not know where to run each block: {blocks:#?}");
        for (block, host) in blocks.iter().zip(hosts) {
            for line in block.lines() {
                let line = self.filled_in(&line.replace(EXAMPLES, PUBLIC));
                self.run(host, &line);
            }
        }
    }

    /// Replaces the words for changing values: returns the printed line that fits this line of the guide.
    fn filled_in(&self, line: &str) -> String {
        if let Some((before, after)) = line.rsplit_once("CONNECTION ") {
            return format!("{before}{} {after}", self.connection());
        }
        if !PLACEHOLDERS.iter().any(|placeholder| line.contains(placeholder)) {
            return line.to_owned();
        }
        if let Some((printed, rest)) = line.split_once(" --replace") {
            return format!("{} --replace{rest}", self.filled_in(printed));
        }
        let words: Vec<&str> = line.split(' ').collect();
        let same = |printed: &&str| {
            let printed: Vec<&str> = printed.split(' ').collect();
            printed.len() == words.len() && words.iter().zip(&printed).all(|(word, printed)| stands_for(word, printed))
        };
        let printed = self.printed.lines().map(str::trim).rfind(same);
        printed.unwrap_or_else(|| panic!("nothing has printed {line:?}:\n{}", self.printed)).to_owned()
    }
}

fn stands_for(word: &str, printed: &str) -> bool {
    let before = PLACEHOLDERS.iter().find_map(|placeholder| word.strip_suffix(placeholder));
    before.map_or(word == printed, |before| printed.len() > before.len() && printed.starts_with(before))
}

pub fn chapter<'a>(page: &'a str, title: &str) -> &'a str {
    page.split("\n## ").find_map(|text| text.strip_prefix(title)).expect("the chapter is on the page")
}

/// The blocks of commands in a part of the guide.
pub fn blocks(text: &str) -> Vec<String> {
    let blocks: Vec<String> = text.split("```\n").skip(1).step_by(2).map(Into::into).collect();
    assert!(!blocks.is_empty(), "no commands in {text}");
    blocks
}

#[test]
fn the_guide_leads_from_new_hosts_to_a_product_with_a_license() {
    let mut site = Site::new();
    for node in [PRIMARY, SECONDARY, WITNESS] {
        site.start_node(node);
    }
    site.follow(chapter(CLUSTER_PAGE, "Set up a cluster"), SET_UP);
    site.until_status(SECONDARY, "Cluster is normal");
    let status = site.run(WITNESS, "licraft ha status");
    for line in ["primary-node: Online", "secondary-node: Online", "witness: Online"] {
        assert!(status.contains(line), "no {line:?} in\n{status}");
    }

    // The vendor's part, which has a separate page.
    site.start_central(CENTRAL, &format!("licraft central start --name Vendor --host {NAME}"));
    site.run(CENTRAL, "licraft central catalog set BASE --name Base");
    site.run(CENTRAL, "licraft central subscription set S --customer Corp --item BASE=1 --paid-until 2090-01-01");
    site.follow(chapter(LICENSES_PAGE, "Connect to a vendor"), &[PRIMARY]);
    assert!(site.connection().contains(&format!("@{VIP},")), "{}", site.connection());

    // The product runs on the host of the server, so that both have the same files.
    site.run(CENTRAL, "cp /var/lib/licraft-central/vendor-root.pem .");
    std::fs::copy(site.home(CENTRAL).join("vendor-root.pem"), site.home(PRIMARY).join("vendor-root.pem")).unwrap();
    for (host, old) in [(PRIMARY, "--serial OLD-4711"), (CENTRAL, "--file old.lic")] {
        std::fs::write(site.home(host).join("old.lic"), "FEATURE base").unwrap();
        let becomes = "--license BASE --name Base --quantity 5 --perpetual";
        site.run(CENTRAL, &format!("licraft central legacy-license set {old} {becomes}"));
    }
    let token = site.json(PRIMARY, "licraft token list --reveal")[0]["token"].as_str().unwrap().to_owned();
    for line in blocks(OFFLINE_PAGE).concat().lines() {
        let line = site.filled_in(&line.replace("TOKEN", &token));
        site.run(if line.starts_with("licraft central") { CENTRAL } else { PRIMARY }, &line);
    }
    assert!(site.run(CENTRAL, "licraft central usage").contains("TRAFFIC"));
}

#[test]
fn each_procedure_for_a_disaster_restores_the_cluster_and_its_data() {
    const PAGE: &str = include_str!("../../../docs/backup.md");
    const NODES: [&str; 3] = [PRIMARY, SECONDARY, WITNESS];
    let mut site = Site::new();
    let mut processes = NODES.map(|node| site.start_node(node));
    site.follow(chapter(CLUSTER_PAGE, "Set up a cluster"), SET_UP);
    site.run(PRIMARY, "licraft settings set message-of-the-day precious");
    std::fs::write(site.home(PRIMARY).join("passphrase.txt"), "four quite unrelated words").unwrap();
    site.follow(chapter(PAGE, "Create and verify a backup"), &[PRIMARY]);
    for (title, lost, shown, hosts) in [
        ("One node is lost", 1..2, "secondary-node is offline", &SET_UP[..2]),
        ("Two nodes are lost", 1..3, "No quorum: 1 of 3", &SET_UP[..3]),
        ("All data nodes are lost", 0..2, "This node has no data", SET_UP),
        ("All data nodes are lost", 0..3, "This node has no data", SET_UP),
    ] {
        site.until_status(PRIMARY, "1 failure tolerated");
        for index in lost.clone() {
            site.kill(processes[index]);
        }
        for index in lost {
            std::fs::remove_dir_all(site.dir.path().join(NODES[index]).join("lib/licraft")).unwrap();
            processes[index] = site.start_node(NODES[index]);
        }
        until("the loss of the virtual IP", || shown.contains("offline") || !site.lab.host(PRIMARY).has("10.77.0.12"));
        site.until_status(PRIMARY, shown);
        site.follow(chapter(PAGE, title), hosts);
        NODES.iter().for_each(|node| site.until_status(node, "Cluster is normal. 1 failure tolerated"));
        assert!(site.run(SECONDARY, "licraft settings get message-of-the-day").contains("precious"));
        assert_eq!(
            site.run(CLIENT, "curl -sk --noproxy '*' --max-time 20 https://10.77.0.12/readyz").trim(),
            "serving"
        );
    }
}
