//! deploy/compose.yaml, started by the real Docker Compose on podman.

use super::engine::{Engine, attach, run, source};
use std::path::Path;
use std::process::Command;
use testkit::cluster::{Cluster, PRIMARY, Topology, VIP, path};
use testkit::wait::until;

/// Makes an image of Debian's HAProxy, with the user of the official one.
const HAPROXY: &str = "tar -chf haproxy.tar /usr/sbin/haproxy $(ldd /usr/sbin/haproxy | grep -o '/[^ ]*') &&
    podman import --change 'USER 99' haproxy.tar localhost/haproxy";

pub struct Stack {
    // First, because it must end before its host.
    pub engine: Engine,
    pub cluster: Cluster,
}

pub fn container(service: &str) -> String {
    format!("licraft-{service}-1")
}

impl Stack {
    /// A normal cluster whose primary is active.
    pub fn start() -> Self {
        let cluster = Cluster::empty(testkit::program());
        let engine = Engine::start(&cluster);
        run(engine.command("sh").args(["-c", HAPROXY]));
        let guide = std::fs::read_to_string(source("docs/containers.md")).unwrap();
        let preparation = guide.split("```").find(|block| block.contains("mkdir -m 700 secrets")).unwrap();
        run(engine.command("sh").args(["-ec", &preparation.replace("licenses.example.com", VIP)]));
        let stack = Self { engine, cluster };
        stack.up(&[]);
        if stack.cluster.active() != PRIMARY {
            stack.cluster.run(&stack.cluster.active(), &["ha", "switchover"]);
        }
        stack
    }

    pub fn compose(&self, args: &[&str]) -> Command {
        let compose = testkit::tools::conda("docker-compose=5.5.1").join("bin/docker-compose");
        let mut command = self.engine.command(&path(&compose));
        command.args(args).env("HAPROXY_IMAGE", "localhost/haproxy");
        command
    }

    /// `docker compose up`, until all nodes are healthy and the balancer has found the active one.
    pub fn up(&self, args: &[&str]) {
        run(self.compose(&["up", "--detach", "--pull=never"]).args(args));
        for node in Topology::WithWitness.nodes() {
            let folder = r#"{{range .Mounts}}{{if eq .Destination "/run/licraft"}}{{.Source}}{{end}}{{end}}"#;
            attach(&self.cluster, node, Path::new(&self.engine.inspect(&container(node), folder)));
            until(&format!("a healthy {node}"), || self.cluster.ends(node, &["health"]).0 == Some(0));
        }
        self.cluster.normal();

        until("an answer through the balancer", || (0..4).all(|_| self.cluster.ready(VIP) == Some(200)));
    }
}
