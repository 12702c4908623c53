//! A copy of the old data, and the present program on it.

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use testkit::clock::ShiftedClock;
use testkit::ports::Block;
use testkit::wait::until;

/// The addresses are those in the certificates of the data. The ports are this test's own.
pub const VIP: &str = "127.0.37.12";
const CENTRAL: &str = "127.0.37.20";
const NODES: [(&str, &str); 4] = [
    ("primary-node", "127.0.37.5"),
    ("secondary-node", "127.0.37.10"),
    ("witness", "127.0.37.15"),
    ("single", "127.0.37.30"),
];

fn golden(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/golden/37524fa").join(name)
}

pub struct Site {
    dir: tempfile::TempDir,
    /// What the old program showed, and its secrets.
    pub shown: Value,
    /// Pages, products, Raft, administration, metrics and central.
    ports: [u16; 6],
    _block: Block,
    clock: ShiftedClock,
}

impl Site {
    /// The committed data. The clocks of its programs start a minute after it was made, so it never gets older.
    pub fn committed() -> Self {
        let mut site = Self::of(&golden("data.tar.gz"));
        site.clock.seconds = site.shown["made"].as_i64().unwrap() / 1_000 + 60 - jiff::Timestamp::now().as_second();
        site
    }

    /// The same data, made now by the old `program`.
    pub fn made_by(program: &Path) -> Self {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert!(Command::new("python3").args([&golden("make.py"), program, file.path()]).status().unwrap().success());
        Self::of(file.path())
    }

    fn of(archive: &Path) -> Self {
        let dir = tempfile::tempdir().unwrap();
        assert!(Command::new("tar").arg("-xzf").arg(archive).current_dir(&dir).status().unwrap().success());
        let shown: Value = serde_json::from_slice(&fs::read(dir.path().join("shown.json")).unwrap()).unwrap();
        fs::write(dir.path().join("password"), shown["password"].as_str().unwrap()).unwrap();
        let block = Block::claim();
        let clock = ShiftedClock::new(dir.path(), 0);
        Self { dir, shown, ports: [0, 1, 2, 3, 4, 5].map(|offset| block.port(offset)), _block: block, clock }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn admin_port(&self) -> u16 {
        self.ports[3]
    }

    pub fn shell(&self, script: &str) {
        assert!(
            Command::new("sh").args(["-ec", script]).current_dir(&self.dir).status().unwrap().success(),
            "{script}"
        );
    }

    /// The checksum of each file below a folder, without the data that is set aside or copied in it.
    pub fn files(&self, folder: &str) -> BTreeMap<String, u32> {
        let mut files = BTreeMap::new();
        for entry in fs::read_dir(self.path(folder)).unwrap() {
            let (path, name) = entry.map(|entry| (entry.path(), entry.file_name().into_string().unwrap())).unwrap();
            if path.is_file() {
                files.insert(name, crc32c::crc32c(&fs::read(path).unwrap()));
            } else if name != "set-aside" && name != "backups" {
                let below = self.files(&format!("{folder}/{name}"));
                files.extend(below.into_iter().map(|(file, sum)| (format!("{name}/{file}"), sum)));
            }
        }
        files
    }

    fn command(&self, program: impl AsRef<OsStr>, words: &str) -> Command {
        // It ends with the test, even if the test is killed.
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]).arg(program).args(words.split_whitespace());
        command.current_dir(&self.dir).envs(self.clock.environment());
        command
    }

    /// What a command prints, or its error.
    pub fn output(&self, program: impl AsRef<OsStr>, words: &str) -> Result<String, String> {
        let done = self.command(program, words).output().unwrap();
        let [out, error] = [done.stdout, done.stderr].map(|text| String::from_utf8(text).unwrap());
        if done.status.success() { Ok(out) } else { Err(format!("{error}{out}")) }
    }

    /// Lines of JSON are returned as an array.
    pub fn json(&self, words: &str) -> Value {
        let out = self.output(testkit::program(), &format!("-o json {words}"));
        let out = out.unwrap_or_else(|error| panic!("licraft {words}: {error}"));
        let lines = || out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()).collect();
        serde_json::from_str(&out).unwrap_or_else(|_| lines())
    }

    pub fn refused(&self, words: &str) -> String {
        self.output(testkit::program(), words).expect_err(words)
    }

    /// Writes the node file of a node, and returns the words that start it.
    pub fn node_words(&self, name: &str) -> String {
        let ([gui, product, raft, admin, metrics, _], address) = (self.ports, address(name));
        let data = self.path(if name == "single" { "" } else { "cluster" }).join(name);
        let (data, socket) = (data.display(), self.path(&format!("{name}.sock")).display().to_string());
        let role = if name == "witness" { "witness" } else { "data" };
        let file = format!(
            "name = '{name}'\ndata_dir = '{data}'\nrole = '{role}'\naddress = '{address}'\n\
             raft.listen = '{address}:{raft}'\nadmin.socket = '{socket}'\nadmin.listen = '{address}:{admin}'\n\
             https.product = '{address}:{product}'\nhttps.gui = '{address}:{gui}'\n\
             vip.driver = 'bind'\nmetrics.listen = '{address}:{metrics}'\n"
        );
        fs::write(self.path(&format!("{name}.toml")), file).unwrap();
        format!("node --config {name}.toml")
    }

    fn start(&self, name: &'static str, words: &str, ready: &str) -> Running<'_> {
        let log = File::create(self.path(&format!("{name}.log"))).unwrap();
        let process = self.command(testkit::program(), words).stdout(log.try_clone().unwrap()).stderr(log).spawn();
        let mut running = Running { site: self, name, process: process.unwrap() };
        until(&format!("{name} says {ready:?}"), || {
            assert!(running.process.try_wait().unwrap().is_none(), "{}", running.log());
            running.log().contains(ready)
        });
        running
    }

    pub fn serving(&self, name: &'static str) -> Running<'_> {
        self.start(name, &self.node_words(name), "kind=\"active-changed\"")
    }

    /// Starts a node that does not convert its data, and says this in its log and its status.
    pub fn waiting(&self, name: &'static str, says: &str) -> Running<'_> {
        let node = self.start(name, &self.node_words(name), "INFO ready");
        let (Ok(status) | Err(status)) = node.output("-o json ha status");
        for text in [status, node.log()] {
            assert!(text.contains("the data of an older version of licraft") && text.contains(says), "{text}");
        }
        node
    }

    pub fn central(&self) -> Running<'_> {
        self.start("central", &format!("central serve --dir central --listen {CENTRAL}:{}", self.ports[5]), "Serving")
    }
}

fn address(name: &str) -> &'static str {
    NODES.iter().find(|(known, _)| *known == name).unwrap().1
}

/// A node or central. It is stopped in order when this is dropped.
pub struct Running<'a> {
    site: &'a Site,
    name: &'static str,
    process: Child,
}

impl Running<'_> {
    pub fn log(&self) -> String {
        fs::read_to_string(self.site.path(&format!("{}.log", self.name))).unwrap()
    }

    pub fn output(&self, words: &str) -> Result<String, String> {
        self.site.output(testkit::program(), &format!("--socket {}.sock {words}", self.name))
    }

    pub fn json(&self, words: &str) -> Value {
        self.site.json(&format!("--socket {}.sock {words}", self.name))
    }

    pub fn refused(&self, words: &str) -> String {
        self.output(words).expect_err(words)
    }

    /// The base URL of the pages and of REST.
    pub fn url(&self) -> String {
        match self.name {
            "central" => format!("https://{CENTRAL}:{}", self.site.ports[5]),
            name => format!("https://{}:{}", address(name), self.site.ports[0]),
        }
    }

    /// The virtual address, if there is one.
    fn products(&self) -> String {
        let (Ok(status) | Err(status)) = self.output("-o json ha status");
        let host = if status.contains(VIP) { VIP } else { address(self.name) };
        format!("--url https://{host}:{}/SmartTransport --timeout 20", self.site.ports[1])
    }

    /// Runs an agent with a folder that the old program has written. Only the port is new to it.
    pub fn agent(&self, program: impl AsRef<OsStr>, words: &str, product: &str) {
        let done = self.site.output(program, &format!("agent {words} --dir products/{product} {}", self.products()));
        let said = done.unwrap_or_else(|error| panic!("{words} of {product}: {error}\n{}", self.log()));
        assert!(said.to_lowercase().contains("authorized"), "{said}");
    }

    /// Registers today's agent with a token of the old program, and the authority that the server names today.
    pub fn register_new_product(&self) {
        let (token, ca) = (self.site.shown["token"].as_str().unwrap(), &self.json("cert show")["authorities"]);
        fs::write(self.site.path("ca.pem"), ca.as_str().unwrap()).unwrap();
        let trust = "--root central/vendor-root.pem --ca ca.pem";
        self.site.json(&format!("agent register --dir new --pid P --sn S --token={token} {trust} {}", self.products()));
        self.site.json("agent request --dir new --license BASE=1");
    }

    pub fn synchronize_by_file(&self, account: &str) {
        self.site.shell("rm -f asked.json answered.json");
        self.json(&format!("sync export-request asked.json --account {account}"));
        self.site.json("central --dir central respond asked.json answered.json");
        self.json("sync import-response answered.json");
    }

    /// Sends a request, and returns the status and the body. The dates of the certificates are not today's.
    pub fn https(&self, method: &str, path: &str, headers: &[(&str, &str)], body: String) -> (u16, String) {
        // Fails only if the test has done it before.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let client = reqwest::Client::builder().danger_accept_invalid_certs(true).no_proxy().http1_only();
        let client = client.redirect(reqwest::redirect::Policy::none()).build().unwrap();
        let request = client.request(method.parse().unwrap(), self.url() + path).body(body);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            let answer = request.send().await.unwrap();
            (answer.status().as_u16(), answer.text().await.unwrap())
        })
    }

    /// Whether the pages accept the user with the old password.
    pub fn signs_in(&self, user: &str) -> bool {
        let form = format!("name={user}&password={}", self.site.shown["password"].as_str().unwrap().replace(' ', "+"));
        let headers = [("origin", &*self.url()), ("content-type", "application/x-www-form-urlencoded")];
        self.https("POST", "/sign-in", &headers, form).0 == 303
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        if self.process.try_wait().unwrap().is_none() {
            kill_process(Pid::from_child(&self.process), Signal::TERM).unwrap();
            self.process.wait().unwrap();
        }
    }
}
