//! A cluster of two versions. The older one is this version. The newer one is the same code with one more field and one
//! more command (the feature `next`). Each member is a separate process (`versions/member.rs`).

use ha::identity::certificate::{node_certificate, node_life};
use license::DATA_VERSION;
use pki::ca::{Authority, csr};
use pki::jws::{Algorithm, SigningKey};
use pki::seal::Sealer;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

const DEADLINE: Duration = Duration::from_secs(30);

/// Builds the program of one version and copies it, because both have the same name.
fn build(dir: &Path, name: &str, features: &[&str]) -> PathBuf {
    let mut cargo = Command::new(env!("CARGO"));
    // With the options of all tests, so that only the differences are compiled.
    cargo
        .args(["build", "--quiet", "--locked", "--workspace", "--example", "member", "--features", "test-clock"])
        .args(["--profile", "test"])
        .args(features);
    assert!(cargo.current_dir(env!("CARGO_MANIFEST_DIR")).status().unwrap().success());
    let built = Path::new(env!("CARGO_BIN_EXE_licraft")).with_file_name("examples").join("member");
    let program = dir.join(name);
    std::fs::copy(&built, &program).unwrap();
    program
}

struct Member {
    process: Child,
    answers: BufReader<ChildStdout>,
}

impl Member {
    /// The answer of the program to `line`.
    fn ask(&mut self, line: &str) -> String {
        writeln!(self.process.stdin.as_mut().unwrap(), "{line}").unwrap();
        self.answer()
    }

    fn answer(&mut self) -> String {
        let mut answer = String::new();
        self.answers.read_line(&mut answer).unwrap();
        answer.trim_end().to_owned()
    }

    fn done(&mut self, line: &str) {
        assert_eq!(self.ask(line), "Done", "{line}");
    }

    /// The version of the data, whether the node serves, and the last applied entry with the digest.
    fn state(&mut self) -> (String, bool, String) {
        let state = self.ask("state");
        let (version, rest) = state.split_once(' ').unwrap();
        let (serving, rest) = rest.split_once(' ').unwrap();
        (version.to_owned(), serving == "true", rest.to_owned())
    }

    fn end(mut self) {
        drop(self.process.stdin.take());
        assert!(self.process.wait().unwrap().success());
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

struct Lab {
    dir: tempfile::TempDir,
    ports: [u16; 2],
}

impl Lab {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let now = machine::wall_clock()();
        let (authority, sealer) = (Authority::self_signed("cluster", 1, now).unwrap(), Sealer::generate());
        for id in [1, 2] {
            let key = SigningKey::generate(Algorithm::Es256).unwrap();
            let name = format!("node-{id}");
            let hosts = vec!["127.0.0.1".to_owned()];
            let leaf = node_certificate(id, "c0ffee", &name, hosts, node_life(now, now));
            let certificate = authority.issue_leaf(&csr(&key, &name).unwrap(), &leaf).unwrap();
            let own = dir.path().join(id.to_string());
            std::fs::create_dir(&own).unwrap();
            std::fs::write(own.join("ca"), authority.cert_der()).unwrap();
            std::fs::write(own.join("certificate"), certificate).unwrap();
            std::fs::write(own.join("key"), key.to_pkcs8_der().unwrap()).unwrap();
            std::fs::write(own.join("sealing"), sealer.to_bytes()).unwrap();
        }
        let free = || std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let (one, two) = (free(), free());
        let ports = [one, two].map(|listener| listener.local_addr().unwrap().port());
        Self { dir, ports }
    }

    fn address(&self, id: usize) -> String {
        format!("127.0.0.1:{}", self.ports[id - 1])
    }

    fn spawn(&self, program: &Path, id: usize) -> Member {
        let mut command = Command::new(program);
        command.arg(self.dir.path().join(id.to_string())).args([id.to_string(), self.address(id)]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn().unwrap();
        let answers = BufReader::new(process.stdout.take().unwrap());
        Member { process, answers }
    }

    fn start(&self, program: &Path, id: usize) -> Member {
        let mut member = self.spawn(program, id);
        assert_eq!(member.answer(), "ready");
        member
    }

    /// The error of a program that does not start.
    fn refusal(&self, program: &Path, id: usize) -> String {
        let mut member = self.spawn(program, id);
        let mut said = String::new();
        member.process.stderr.take().unwrap().read_to_string(&mut said).unwrap();
        assert!(!member.process.wait().unwrap().success());
        said
    }
}

/// Waits until both have applied the same entries, and returns the version of the data.
fn equal(one: &mut Member, other: &mut Member) -> String {
    let deadline = Instant::now() + DEADLINE;
    loop {
        let (here, there) = (one.state(), other.state());
        if here.2 == there.2 && here.1 != there.1 {
            return here.0;
        }
        assert!(Instant::now() < deadline, "{here:?} and {there:?}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Makes `wanted`, which is the node `id`, the active node.
fn lead(wanted: &mut Member, id: u64, other: &mut Member) {
    let deadline = Instant::now() + DEADLINE;
    while !wanted.state().1 {
        if other.state().1 {
            other.ask(&format!("hand-over {id}"));
        }
        assert!(Instant::now() < deadline);
        std::thread::sleep(Duration::from_millis(20));
    }
}

#[test]
#[ignore = "long: builds a second version"]
fn two_versions_form_one_cluster_until_all_nodes_have_the_newer_one() {
    let (this, next) = (DATA_VERSION.to_string(), (DATA_VERSION + 1).to_string());
    let lab = Lab::new();
    let newer = build(lab.dir.path(), "newer", &["--features", "licraft-raft/next"]);
    let older = build(lab.dir.path(), "older", &[]);
    let mut one = lab.start(&older, 1);
    one.done("found");
    let mut two = lab.start(&newer, 2);
    one.done(&format!("add 2 {}", lab.address(2)));
    one.done("user ann");
    assert_eq!(equal(&mut one, &mut two), this);

    // The newer version leads. It does nothing that the older one does not know.
    lead(&mut two, 2, &mut one);
    two.done("user bob");
    assert!(two.ask("note ann purchasing").contains("older version of licraft"));
    assert_eq!(equal(&mut one, &mut two), this);
    let snapshot = lab.dir.path().join("snapshot");
    two.done(&format!("write {}", snapshot.display()));
    let digest = two.state().2.split(' ').next_back().unwrap().to_owned();
    assert_eq!(one.ask(&format!("read {}", snapshot.display())), digest);

    // The update can be undone. The older version can read the data that the newer one has written.
    two.end();
    let mut two = lab.start(&older, 2);
    lead(&mut one, 1, &mut two);
    one.done("user cid");
    assert_eq!(equal(&mut one, &mut two), this);

    // When the upgrade is finished, the new command works and the older version no longer starts.
    two.end();
    let mut two = lab.start(&newer, 2);
    one.end();
    let mut one = lab.start(&newer, 1);
    lead(&mut two, 2, &mut one);
    assert_eq!(equal(&mut one, &mut two), this);
    two.done("finish");
    two.done("note ann purchasing");
    assert_eq!(equal(&mut one, &mut two), next);
    one.end();
    assert!(lab.refusal(&older, 1).contains("use the newer version on this node"));
    let mut one = lab.start(&newer, 1);
    lead(&mut two, 2, &mut one);
    two.done("user dan");
    equal(&mut one, &mut two);
}
