//! The set-up from the manual. Its commands are run word for word, on hosts that have only the program.

use std::path::PathBuf;
use std::process::{Child, Command};
use testkit::cluster::{CENTRAL, CLIENT, PRIMARY, SECONDARY, WITNESS, until};
use testkit::lab::{Host, Lab, PUBLIC, ip, succeeded};
use testkit::program;

/// Addresses in the guide's examples.
const EXAMPLES: &str = "10.0.0.";
/// The guide has these words where the printed text is different each time.
const PLACEHOLDERS: [&str; 4] = ["STRING", "CODE", "TOKEN", "FINGERPRINT"];
/// The name of central in the guide.
const NAME: &str = "central.example.com";

const CLUSTER_PAGE: &str = include_str!("../../../docs/cluster.md");
const LICENSES_PAGE: &str = include_str!("../../../docs/licenses.md");
const OFFLINE_PAGE: &str = include_str!("../../../docs/offline.md");

/// The hosts for the blocks of commands, in the order of the chapters.
const SET_UP: &[&str] = &[PRIMARY, SECONDARY, WITNESS, PRIMARY];
const LICENSES: &[&str] = &[PRIMARY, PRIMARY, CLIENT];

/// Hosts, each with empty folders where licraft writes.
struct Site {
    // Before the lab, because fields are dropped in order and the processes must end before their hosts.
    running: Vec<Child>,
    lab: Lab,
    dir: tempfile::TempDir,
    /// The output of all commands.
    printed: String,
}

impl Drop for Site {
    fn drop(&mut self) {
        for child in &mut self.running {
            // A node's process ends with its supervisor.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

impl Site {
    fn new() -> Self {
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

    fn home(&self, host: &str) -> PathBuf {
        self.dir.path().join(host).join("home")
    }

    /// A command on a host, run by a shell.
    fn command(&self, on: &Host, line: &str) -> Command {
        let mut command = on.command("sh");
        let own = "mount --bind \"$0/lib\" /var/lib && mount --bind \"$0/run\" /run && cd \"$0/home\" && exec env";
        command.arg("-c").arg(format!("{own} {line}")).arg(self.dir.path().join(&on.name));
        let path = std::env::var("PATH").unwrap();
        command.env("PATH", format!("{}:{path}", self.dir.path().display()));
        command
    }

    /// Starts a node as the package does, and returns its index in `running`.
    fn start_node(&mut self, node: &str) -> usize {
        let unit = include_str!("../../../deploy/debian/licraft.service");
        self.start(node, unit.lines().find_map(|line| line.strip_prefix("ExecStart=/usr/bin/")).unwrap());
        self.until_status(node, "\"cluster\"");
        self.running.len() - 1
    }

    fn until_status(&self, node: &str, text: &str) {
        until(&format!("{text} on {node}"), || {
            let status = self.command(&self.lab.host(node), "licraft ha status -o json").output().unwrap();
            String::from_utf8_lossy(&status.stdout).contains(text)
        });
    }

    fn run(&mut self, on: &str, line: &str) -> String {
        println!("{on}: {line}");
        let output = self.command(&self.lab.host(on), line).output().unwrap();
        let printed = succeeded(&format!("{on}: {line}"), output);
        println!("{printed}");
        self.printed.push_str(&printed);
        printed
    }

    fn start(&mut self, on: &str, line: &str) {
        let log = std::fs::File::create(self.home(on).join("log")).unwrap();
        let child = self.command(&self.lab.host(on), line).stderr(log).spawn().unwrap();
        self.running.push(child);
    }

    /// Runs the commands of a chapter of the guide.
    fn follow(&mut self, chapter: &str, hosts: &[&str]) {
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

fn chapter<'a>(page: &'a str, title: &str) -> &'a str {
    page.split("\n## ").find_map(|text| text.strip_prefix(title)).expect("the chapter is on the page")
}

/// The blocks of commands in a part of the guide.
fn blocks(text: &str) -> Vec<String> {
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
    for line in [
        "licraft central init --dir D --name Vendor",
        "licraft central account create Corp --virtual-account Branches --dir D",
        "licraft central entitle --license BASE --name Base --quantity 1 --smart-account Corp --virtual-account Branches --dir D",
        "licraft central registration create --smart-account Corp --virtual-account Branches --dir D",
    ] {
        site.run(CENTRAL, line);
    }
    // The guide has one vendor, so it omits the variable that selects the vendor.
    site.printed = Vec::from_iter(site.printed.split(' ').filter(|word| !word.contains("_VENDOR="))).join(" ");
    let string = site.run(CENTRAL, &format!("licraft central vendor-string --dir D --url https://{NAME}:9444"));
    site.printed += &format!("\nlicraft vendor add {string}");
    site.start(CENTRAL, &format!("licraft central serve --dir D --listen 0.0.0.0:9444 --host {NAME}"));
    std::fs::copy(site.home(CENTRAL).join("D/vendor-root.pem"), site.home(PRIMARY).join("vendor-root.pem")).unwrap();
    let probe = format!("curl --silent --output /dev/null --cacert vendor-root.pem https://{NAME}:9444/");
    let primary = site.lab.host(PRIMARY);
    until("an answer of central", || site.command(&primary, &probe).status().unwrap().success());

    let first_product = chapter(LICENSES_PAGE, "License the first product");
    site.follow(first_product, LICENSES);
    let product = site.run(CLIENT, "licraft agent status -o json");
    let product: serde_json::Value = serde_json::from_str(&product).unwrap();
    assert_eq!(
        (&product["licenses"][0]["tag"], &product["licenses"][0]["count"]),
        (&"BASE".into(), &1.into()),
        "{product}"
    );

    // The product moves to the host of the server, so that both have the same files.
    site.run(CLIENT, "licraft agent deregister");
    for (host, old) in [(PRIMARY, "--serial OLD-4711"), (CENTRAL, "--file old.lic")] {
        std::fs::write(site.home(host).join("old.lic"), "FEATURE base").unwrap();
        site.run(
            CENTRAL,
            &format!("licraft central old-license set {old} --license BASE --name Base --quantity 5 --dir D"),
        );
    }
    let register = site.filled_in(blocks(first_product)[2].replace(EXAMPLES, PUBLIC).lines().next().unwrap());
    let (token, server) = register.trim_start_matches("LICRAFT_TOKEN=").split_once(" licraft agent register ").unwrap();
    for line in blocks(OFFLINE_PAGE).concat().lines() {
        let line = line.replace("TOKEN", token).replace("--url URL --ca CA", server);
        site.run(
            if line.starts_with("licraft central") { CENTRAL } else { PRIMARY },
            &format!("LICRAFT_CENTRAL_DIR=D {line}"),
        );
    }
    assert!(site.run(CENTRAL, "licraft central usage --dir D").contains("TRAFFIC"));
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
        ("Both data disks are lost", 0..2, "This node has no data", SET_UP),
        ("The whole site is lost", 0..3, "This node has no data", SET_UP),
    ] {
        site.until_status(PRIMARY, "1 failure tolerated");
        for index in lost.clone() {
            site.running[processes[index]].kill().unwrap();
        }
        for index in lost {
            let files = site.dir.path().join(NODES[index]);
            let socket = files.join("run/licraft/admin.sock");
            until("the end of the node", || std::os::unix::net::UnixStream::connect(&socket).is_err());
            std::fs::remove_dir_all(files.join("lib/licraft")).unwrap();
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
