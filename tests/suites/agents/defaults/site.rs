//! Central, a server and the README's product as real processes, set up with the commands of the manual.

use jiff::Timestamp;
use serde_json::Value;
use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use testkit::clock::SharedClock;
use testkit::cluster::text;
use testkit::lab::succeeded;
use testkit::ports::Block;
use testkit::wait::{self, until};

const README: &str = include_str!("../../../../README.md");
const PYTHON: &str = "target/sdk/venv/bin/python";
/// What the README leaves to the reader. A start that must be denied need not wait ten minutes for a purchase.
const PRELUDE: &str = "
import functools, os, licraft
VENDOR_ROOT = open(os.environ['ROOT']).read()
steps = iter([True, False])
has_work = lambda: next(steps)
solve_next = lambda: print('solved')
if os.environ.get('IMPATIENT'):
    licraft.Checkout = functools.partial(licraft.Checkout, wait=0.05)
";

pub struct Site {
    clock: SharedClock,
    servers: Vec<Child>,
    connection: String,
    ports: Block,
    dir: tempfile::TempDir,
}

impl Site {
    /// A running central, and a server that does not know it yet.
    pub fn new(time: i64) -> Self {
        super::super::need_sdks();
        let dir = tempfile::tempdir().unwrap();
        let clock = SharedClock::new(dir.path(), time);
        let mut site = Self { clock, servers: Vec::new(), connection: String::new(), ports: Block::claim(), dir };
        site.run("central init --name Vendor");
        site.serve("central", &format!("central serve --listen {}", site.address(0)));
        site.configure_node();
        site.serve("node", &format!("node --config {}", site.path("node.toml").display()));
        until("central", || std::net::TcpStream::connect(site.address(0)).is_ok());
        until("the server", || site.try_run("account list").status.success());
        site
    }

    /// Only paths and ports differ from an installed node.
    fn configure_node(&self) {
        let secret = self.path("secret");
        fs::write(&secret, "0123456789abcdef".repeat(4)).unwrap();
        fs::set_permissions(&secret, fs::Permissions::from_mode(0o600)).unwrap();
        let [data, socket] = ["data", "admin.sock"].map(|name| self.path(name));
        let [product, gui, metrics] = [1, 2, 3].map(|n| self.address(n));
        let host = self.host();
        let config = format!(
            "data_dir = {data:?}\naddress = '{host}'\nadmin.socket = {socket:?}\nhttps.product = '{product}'\n\
             https.gui = '{gui}'\nmetrics.listen = '{metrics}'\ncluster.peers = ['{host}']\n\
             cluster.secret_file = {secret:?}\ncluster.password_file = {secret:?}\n"
        );
        fs::write(self.path("node.toml"), config).unwrap();
    }

    /// "License the first product".
    pub fn connect(&mut self) {
        let invitation = text(&self.json("central invite Example"), "invitation");
        self.run(&format!("connect {invitation}"));
        self.connection = text(&self.json("token create"), "connection");
    }

    /// A loopback address of its own, for the ports between nodes.
    fn host(&self) -> String {
        format!("127.75.{}.1", self.ports.port(0) / 100 % 256)
    }

    fn address(&self, port: u16) -> String {
        format!("{}:{}", self.host(), self.ports.port(port))
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn command(&self, words: &str) -> Command {
        let mut command = Command::new(testkit::program());
        command.envs(self.clock.environment()).env("LICRAFT_CENTRAL_DIR", self.path("central")).stdin(Stdio::null());
        if !words.starts_with("central") && !words.starts_with("node") {
            command.arg("--socket").arg(self.path("admin.sock"));
        }
        command.args(words.split_whitespace()).current_dir(&self.dir);
        command
    }

    fn serve(&mut self, name: &str, words: &str) {
        let log = File::create(self.path(&format!("{name}.log"))).unwrap();
        self.servers.push(self.command(words).stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap());
    }

    fn try_run(&self, words: &str) -> Output {
        self.command(words).output().unwrap()
    }

    pub fn run(&self, words: &str) -> String {
        succeeded(words, self.try_run(words))
    }

    pub fn json(&self, words: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{words} -o json"))).unwrap()
    }

    pub fn now(&self) -> i64 {
        self.clock.now()
    }

    /// Lets time pass, and the server do what has become due.
    pub fn go_to(&mut self, time: i64) {
        self.clock.set(time);
        // A single node doubts a jump of its clock. It notices the jump with its next change.
        until("the new time", || {
            self.run(&format!("settings set central-url https://{}", self.address(0)));
            // This fails if a synchronization has just confirmed the time.
            self.try_run("clock accept --yes");
            text(&self.json("clock show"), "stateTime").parse::<Timestamp>().unwrap().as_second() >= time - 1
        });
        self.await_synchronization();
    }

    /// The server alone decides whether it synchronizes.
    pub fn await_synchronization(&self) {
        until("the synchronization that is due", || {
            let status = &self.json("sync status")[0];
            text(status, "next").parse::<Timestamp>().unwrap().as_second() > self.now()
        });
    }

    /// The kind and the message of each alert.
    pub fn alerts(&self) -> Vec<(String, String)> {
        let alerts = self.json("alert list");
        alerts.as_array().unwrap().iter().map(|alert| (text(alert, "kind"), text(alert, "message"))).collect()
    }

    /// Whether the license is in compliance, and has neither unmet demand nor an alert.
    pub fn looks_healthy(&self, tag: &str) -> bool {
        let shown = self.json(&format!("license show {tag}"));
        let pool = &shown["licenses"][0];
        text(pool, "status") == "in-compliance" && pool["unmet"] == 0 && pool["alerts"][0].is_null()
    }

    /// Whether a product on a new desktop can register. It leaves no instance.
    pub fn admits_a_newcomer(&self) -> bool {
        let dir = tempfile::tempdir().unwrap();
        let agent =
            |words: &str| self.try_run(&format!("agent {words} --dir {}", dir.path().display())).status.success();
        agent(&format!("register --connection {}", self.connection)) && agent("deregister")
    }

    /// Starts the README's product for `tag`, on a desktop of its own.
    pub fn start_product(&self, tag: &str, is_impatient: bool) -> Child {
        let product = README.split("```").find_map(|block| block.strip_prefix("python")).unwrap();
        let mut command = Command::new(PYTHON);
        command.arg("-c").arg(format!("{PRELUDE}{}", product.replace("CONSOLE", tag))).envs(self.clock.environment());
        command.env("HOME", self.path(tag)).env("LICRAFT_CONNECTION", &self.connection);
        command.env("ROOT", self.path("central/vendor-root.pem")).envs(is_impatient.then_some(("IMPATIENT", "1")));
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        for server in &mut self.servers {
            _ = server.kill();
            _ = server.wait();
        }
        _ = wait::gone(self.dir.path());
        if std::thread::panicking() {
            let log = fs::read_to_string(self.path("node.log")).unwrap_or_default();
            log.lines().rev().take(20).for_each(|line| println!("{line}"));
        }
    }
}
