//! Programs to install, and products that must not notice it.

use node::supervisor::node_process;
use serde_json::Value;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;
use testkit::cluster::{CLIENT, Cluster, PRIMARY, Topology, VIP, path};
use testkit::lab::succeeded;

pub const ALL: &[&str] = Topology::WithWitness.nodes();

pub struct Programs(tempfile::TempDir);

impl Programs {
    pub fn new() -> Self {
        Self(tempfile::tempdir_in(testkit::target()).unwrap())
    }

    /// Today's program as another file.
    pub fn copy(&self, name: &str) -> PathBuf {
        let file = self.0.path().join(name);
        std::fs::copy(testkit::program(), &file).unwrap();
        file
    }

    pub fn script(&self, name: &str, text: &str) -> PathBuf {
        let file = self.0.path().join(name);
        std::fs::write(&file, format!("#!/bin/sh\n{text}\n")).unwrap();
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o755)).unwrap();
        file
    }
}

pub fn cluster_of(program: &Path, nodes: &[&str]) -> Cluster {
    let mut cluster = Cluster::empty(&path(program));
    for node in nodes {
        cluster.install(node, program);
        cluster.enter(node, "");
    }
    cluster.run(PRIMARY, &["init"]);
    if nodes.len() > 1 {
        nodes[1..].iter().for_each(|node| cluster.join(node, &[]));
        cluster.run(PRIMARY, &["ha", "deploy", "--vip", VIP]);
        cluster.normal();
    }
    cluster
}

pub fn node<'a>(status: &'a Value, name: &str) -> &'a Value {
    status["nodes"].as_array().unwrap().iter().find(|node| node["name"] == name).unwrap_or(&Value::Null)
}

/// Also waits until the status shows it.
pub fn install(cluster: &Cluster, nodes: &[&str], program: &Path) {
    nodes.iter().for_each(|name| cluster.install(name, program));
    let shown = |status: &Value| nodes.iter().all(|name| node(status, name)["installed"]["needs_restart"] == true);
    cluster.status(PRIMARY, "the installed programs", shown);
}

/// Asks the kernel about the process that the test has started, and about its child.
#[track_caller]
pub fn runs(cluster: &Cluster, nodes: &[&str], program: &Path) {
    for name in nodes {
        let first = cluster.first_process(name);
        let child = (*name != testkit::cluster::WITNESS).then(|| node_process(first).unwrap());
        for process in child.into_iter().chain([first]) {
            let running = std::fs::read_link(format!("/proc/{process}/exe")).unwrap();
            assert_eq!(running, program.canonicalize().unwrap(), "{name}");
        }
    }
}

/// Two products hold the seats, a third one waits for one, and a router asks for ever more licenses.
pub struct Products {
    seats: Value,
    going_on: Sender<()>,
    router: JoinHandle<u64>,
}

impl Products {
    /// The router has the agent of `program`. Central is today's.
    pub fn start(cluster: &mut Cluster, program: &Path) -> Self {
        cluster.licensed_for(&[("BASE", "Base", 100_000)]);
        let order = "central entitle --smart-account Corp --virtual-account TEST-1 --license SEAT --name Seat \
                     --quantity 2 --perpetual --overage refuse --lease 15";
        cluster.central(&order.split(' ').collect::<Vec<_>>());
        cluster.run(PRIMARY, &["sync", "now", "--account", "TEST-1"]);
        for (desk, granted) in [("desk-1", true), ("desk-2", true), ("rival", false)] {
            cluster.register(desk);
            assert_eq!(cluster.try_agent(desk, "request", &["--license", "SEAT=1"]).status.success(), granted);
            cluster.run_agent(desk);
        }
        let (host, program, folder) = (cluster.host(CLIENT), path(program), cluster.folder("router"));
        let agent = move |line: &str| {
            let mut command = host.command(&program);
            command.arg("agent").args(line.split(' ')).args(["--timeout", "60", "--dir"]).arg(&folder);
            succeeded(line, command.output().unwrap())
        };
        let (ca, token) = (path(&cluster.folder("authorities.pem")), &cluster.token);
        agent(&format!(
            "register --url https://{VIP}/SmartTransport --ca {ca} --token={token} --sn 1 --host-name router"
        ));
        let (going_on, ended) = channel();
        let router = std::thread::spawn(move || {
            let mut count = 0;
            while ended.recv_timeout(Duration::from_millis(100)) == Err(RecvTimeoutError::Timeout) {
                count += 1;
                agent(&format!("request --license BASE={count}"));
            }
            count
        });
        Self { seats: seats(cluster), going_on, router }
    }

    pub fn end(self, cluster: &Cluster) {
        drop(self.going_on);
        let count = self.router.join().expect("a request has failed for good");
        assert_eq!(cluster.json(PRIMARY, &["instance", "show", "router"])["licenses"][0]["count"], count);
        assert_eq!(seats(cluster), self.seats);
        println!("all {count} requests of the router were granted");
    }
}

/// A seat that was lost and taken again has a new time.
fn seats(cluster: &Cluster) -> Value {
    let seats = cluster.json(PRIMARY, &["seat", "list"]);
    assert!(seats[1]["since"].is_string(), "{seats}");
    seats.as_array().unwrap().iter().flat_map(|seat| [seat["instance"].clone(), seat["since"].clone()]).collect()
}
