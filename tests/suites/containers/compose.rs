//! The image and the Compose file: stories A and B behind the balancer, and the life of the containers.

use super::engine::run;
use super::stack::{Stack, container};
use crate::network::{story_a, story_b};
use testkit::cluster::{PRIMARY, SECONDARY, Topology, VIP, WITNESS};
use testkit::wait::until;

#[test]
fn confined_containers_serve_a_product_through_a_failover() {
    let mut stack = Stack::start();
    stack.cluster.licensed();
    stack.cluster.register("router-1");
    stack.cluster.request("router-1", 3);

    let Stack { engine, cluster } = &stack;
    for name in [PRIMARY, SECONDARY, WITNESS].map(container) {
        let process = format!("/proc/{}", engine.inspect(&name, "{{.State.Pid}}"));
        let read = |file: &str| run(engine.command("cat").arg(format!("{process}/{file}")));
        let status = read("status");
        for line in ["Uid:\t65532\t65532", "CapBnd:\t0000000000000000", "NoNewPrivs:\t1"] {
            assert!(status.contains(line), "no {line:?} in\n{status}");
        }
        assert!(read("mountinfo").contains(" / / ro,"));
        assert!(read("root/etc/ssl/certs/ca-certificates.crt").matches("BEGIN CERTIFICATE").count() > 50);
        until("a passed health check", || healthy(&stack, &name));
    }

    engine.podman(&["kill", &container(PRIMARY)]);
    cluster.request("router-1", 4);
    assert_eq!(cluster.in_use(SECONDARY), 4);
    // The first process of a container gets only the signals that it handles.
    for name in [WITNESS, SECONDARY].map(container) {
        engine.podman(&["stop", &name]);
        assert_eq!(engine.inspect(&name, "{{.State.ExitCode}}"), "0");
    }
    engine.podman(&["start", &container(WITNESS)]);
    until("a living witness", || cluster.ends(WITNESS, &["health", "--live"]).0 == Some(0));
    assert!(!healthy(&stack, &container(WITNESS)), "healthy without a cluster");
}

#[test]
#[ignore = "long: CI plays it in network::story_a and stories::story_a"]
fn story_a_plays_in_containers() {
    story_a::play(&mut Stack::start().cluster, Topology::WithWitness);
}

#[test]
#[ignore = "long: CI plays it in network::story_b and stories::story_b"]
fn story_b_plays_in_containers() {
    story_b::play(&mut Stack::start().cluster);
}

#[test]
#[ignore = "long: replaces every container twice"]
fn the_data_outlives_the_containers() {
    let mut stack = Stack::start();
    stack.cluster.licensed();
    let cluster = &stack.cluster;
    cluster.register("router");
    for (count, node) in (1..).zip([WITNESS, SECONDARY, PRIMARY]) {
        stack.up(&["--force-recreate", node]);
        cluster.request("router", count);
    }
    run(&mut stack.compose(&["down"]));
    stack.up(&[]);
    assert_eq!((cluster.in_use(PRIMARY), cluster.ready(VIP)), (3, Some(200)));

    let active = cluster.active();
    let licraft = |args: &[&str]| run(stack.compose(&["exec", "-T", &active, "licraft"]).args(args));
    for verb in ["save", "verify"] {
        licraft(&["backup", verb, "/var/lib/licraft/licraft.backup", "--passphrase-file", "/run/secrets/join"]);
    }
    licraft(&["doctor"]);

    let nameless = stack.compose(&["config"]).env("LICRAFT_NAME", "").output().unwrap();
    assert!(String::from_utf8_lossy(&nameless.stderr).contains("set it to the DNS name"), "{nameless:?}");
}

/// Runs the image's own check. Without systemd, podman has no timer for it.
fn healthy(stack: &Stack, name: &str) -> bool {
    stack.engine.command("podman").args(["healthcheck", "run", name]).output().unwrap().status.success()
}
