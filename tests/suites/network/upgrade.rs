//! `licraft ha upgrade`. The end of an upgrade is in `compatibility/finish.rs`.

mod release;
mod rig;
mod vendors;

use rig::{ALL, Products, Programs, cluster_of, install, node, runs};
use testkit::cluster::{PRIMARY, SECONDARY, WITNESS};

const UPGRADE: &[&str] = &["ha", "upgrade", "--yes"];

#[track_caller]
fn says(said: &str, parts: &[&str]) {
    parts.iter().fold(said, |rest, part| rest.split_once(part).unwrap_or_else(|| panic!("no {part:?} in {said}")).1);
}

#[test]
fn nodes_restart_in_order_and_the_first_problem_stops_it() {
    let programs = Programs::new();
    let [old, new] = ["old", "new"].map(|name| programs.copy(name));
    let mut cluster = cluster_of(&old, ALL);
    let products = Products::start(&mut cluster, &old);

    // The last node has the bad program, and not even the first one stops.
    install(&cluster, ALL, &new);
    cluster.install(PRIMARY, &programs.script("broken", "echo 'libc is too old' >&2; exit 1"));
    says(&cluster.refused(SECONDARY, UPGRADE), &["primary-node cannot run", "does not start: libc is too old"]);
    cluster.status(WITNESS, "the problem", |status| node(status, PRIMARY)["installed"]["problem"].is_string());
    let status = cluster.run(WITNESS, &["ha", "status"]);
    says(&status, &["primary-node: running 0.", "installed unusable", "secondary-node: running", "not started yet"]);
    cluster.install(PRIMARY, &new);
    let plan = cluster.json(SECONDARY, &["ha", "upgrade", "--dry-run"]);
    assert_eq!([0, 1, 2].map(|n| plan[n]["node"].clone()), [WITNESS, SECONDARY, PRIMARY]);
    says(&cluster.refused(WITNESS, UPGRADE), &["run this command on a data node"]);
    runs(&cluster, ALL, &old);

    // This one passes the trial.
    let dies = format!("[ \"$2\" != --config ] && exec {} \"$@\"", new.display());
    cluster.install(WITNESS, &programs.script("dies", &dies));
    let said = cluster.refused(PRIMARY, &["ha", "upgrade", "--yes", "--timeout", "10"]);
    says(&said, &["has stopped at witness", "To roll back", "`systemctl restart licraft` on witness"]);
    says(&cluster.refused(PRIMARY, &["ha", "upgrade", "--yes", "--timeout", "1"]), &["no node was restarted"]);
    runs(&cluster, &[PRIMARY, SECONDARY], &old);
    cluster.install(WITNESS, &old);
    cluster.kill(WITNESS);
    cluster.start(WITNESS);
    cluster.normal();

    cluster.install(WITNESS, &new);
    let said = cluster.run(SECONDARY, UPGRADE);
    says(&said, &["witness runs", "secondary-node runs", "secondary-node is active now", "primary-node runs"]);
    runs(&cluster, ALL, &new);
    cluster.status(PRIMARY, "nothing to do", |status| node(status, WITNESS)["installed"]["needs_restart"] == false);
    cluster.event(PRIMARY, "asked for a restart of primary-node");
    products.end(&cluster);
}

#[test]
fn a_stand_alone_server_restarts_only_with_a_program_that_fits() {
    let programs = Programs::new();
    let [old, new] = ["old", "new"].map(|name| programs.copy(name));
    let mut cluster = cluster_of(&old, &[PRIMARY]);
    let before = cluster.processes(PRIMARY);
    let version = r#"echo '{"version": "0.1.0"}'"#;
    for (program, why) in [
        (old.with_extension("gone"), "does not start"),
        (programs.script("picky", &format!("[ $1 = version ] && {version}")), "rejects the configuration file"),
        (programs.script("older", version), "0.1.0 is too old"),
    ] {
        cluster.install(PRIMARY, &program);
        cluster.status(PRIMARY, "another program", |s| node(s, PRIMARY)["installed"]["needs_restart"] == true);
        says(&cluster.refused(PRIMARY, UPGRADE), &[why]);
    }
    cluster.install(PRIMARY, &new);
    says(&cluster.refused(PRIMARY, &["ha", "upgrade"]), &["no licenses are served during the restart"]);
    assert_eq!(cluster.processes(PRIMARY), before);

    cluster.run(PRIMARY, UPGRADE);
    runs(&cluster, &[PRIMARY], &new);
    assert_eq!(cluster.run(PRIMARY, UPGRADE), "Each node runs its installed binary.\n");
    says(&cluster.run(PRIMARY, &["ha", "upgrade", "--finish"]), &["no upgrade to finish"]);
    assert_eq!(cluster.terminate(PRIMARY), Some(0));
}

#[test]
#[ignore = "long: more topologies"]
fn clusters_without_a_witness_are_upgraded_too() {
    use testkit::cluster::Topology::{Three, TwoAlone};
    let programs = Programs::new();
    let [old, new] = ["old", "new"].map(|name| programs.copy(name));
    for nodes in [TwoAlone.nodes(), Three.nodes()] {
        let mut cluster = cluster_of(&old, nodes);
        let products = Products::start(&mut cluster, &old);
        install(&cluster, nodes, &new);
        cluster.run(PRIMARY, UPGRADE);
        runs(&cluster, nodes, &new);
        products.end(&cluster);
    }
}
