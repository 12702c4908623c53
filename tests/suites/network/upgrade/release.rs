//! The steps of `docs/upgrade.md` with the real programs of the last release. A link stands for the package, and the test
//! for systemd.

use super::rig::{ALL, Products, Programs, cluster_of, install, runs};
use super::{UPGRADE, says};
use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, WITNESS, until};
use testkit::lab::succeeded;
use testkit::pins::{Release, Site};

const ROLLING: &str = "Upgrade a cluster";
const SYNC: &[&str] = &["sync", "now", "--account", "TEST-1"];

fn release() -> PathBuf {
    testkit::release(Release::previous().commit)
}

/// The witness, the standby and the active node of a normal cluster.
fn roles(cluster: &Cluster) -> [&'static str; 3] {
    cluster.normal();
    cluster.status(WITNESS, "a normal cluster", |status| status["cluster"] == "normal");
    if cluster.active() == PRIMARY { [WITNESS, SECONDARY, PRIMARY] } else { [WITNESS, PRIMARY, SECONDARY] }
}

/// Carries out the numbered steps under a heading, with `package` as what they install.
pub fn follow(cluster: &mut Cluster, heading: &str, package: &Path, mut after_step: impl FnMut(&mut Cluster)) {
    let guide = include_str!("../../../../docs/upgrade.md");
    let section = guide.split("\n## ").find(|section| section.starts_with(heading)).unwrap();
    let steps: Vec<&str> = section.split(". On ").skip(1).collect();
    assert!(!steps.is_empty(), "{section}");
    for step in steps {
        let [witness, standby, active] = roles(cluster);
        let places =
            [("each node", ALL), ("the witness", &[witness]), ("the standby", &[standby]), ("the active", &[active])];
        let (_, nodes) = places.iter().find(|(words, _)| step.starts_with(words)).unwrap();
        for line in step.split("```").nth(1).unwrap().trim().lines() {
            nodes.iter().for_each(|node| enter(cluster, node, line.trim(), package));
        }
        roles(cluster);
        after_step(cluster);
    }
}

fn enter(cluster: &mut Cluster, node: &str, line: &str, package: &Path) {
    println!("{node}# {line}");
    match line.split(' ').collect::<Vec<_>>()[..] {
        ["apt", "install", ..] => cluster.install(node, package),
        ["systemctl", "restart", "licraft"] => {
            assert_eq!(cluster.terminate(node), Some(0));
            cluster.start(node);
        }
        ["licraft", ref args @ ..] => {
            let (folder, here) = (cluster.folder(node), tempfile::tempdir().unwrap());
            std::fs::write(here.path().join("typed"), "four quite unrelated words").unwrap();
            let typed: &[&str] = match args {
                ["backup", ..] => &["--passphrase-file", "typed"],
                ["ha", "upgrade", ..] => &["--yes"],
                _ => &[],
            };
            let mut command = Command::new(folder.join("licraft"));
            command.current_dir(&here).args(args).args(typed).arg("--socket").arg(folder.join("admin.sock"));
            print!("{}", succeeded(line, command.output().unwrap()));
        }
        _ => panic!("the test does not know `{line}`"),
    }
}

/// Prints the longest wait of a product that asks without a pause for so many seconds.
fn measure(cluster: &mut Cluster, what: &str, seconds: &str, work: impl FnOnce(&mut Cluster)) {
    let instances = |cluster: &Cluster| cluster.json(PRIMARY, &["instance", "list"]).as_array().unwrap().len();
    let before = instances(cluster);
    let mut load = cluster.simulate(&["--instances", "1", "--request-timeout", "500", "--duration", seconds]);
    until("the load", || instances(cluster) > before);
    work(cluster);
    let part = if load.try_wait().unwrap().is_some() { ", which ended too early" } else { "" };
    let report: Value = serde_json::from_str(&succeeded(what, load.wait_with_output().unwrap())).unwrap();
    println!(
        "{what}: longest wait {:.0} ms in {} requests{part}",
        report["maxMs"].as_f64().unwrap(),
        report["requests"]
    );
}

#[test]
fn the_last_release_is_upgraded_and_rolled_back_while_products_work() {
    let old = release();
    let mut cluster = cluster_of(&old, ALL);
    let products = Products::start(&mut cluster, &old);
    for program in [Path::new(testkit::program()), &old] {
        follow(&mut cluster, ROLLING, program, |_| ());
        runs(&cluster, ALL, program);
        cluster.run(PRIMARY, SYNC);
        cluster.equal(PRIMARY);
    }
    products.end(&cluster);
}

#[test]
fn a_cluster_with_older_data_is_not_restarted_node_by_node() {
    let mut site = Site::unpack(&release(), &Release::named("7dbed239").file("pair.tar.gz"));
    site.play("start primary-node secondary-node\nuntil upgrade.data_version=10 ha status");
    site.program = std::path::absolute(testkit::program()).unwrap();
    says(&site.attempt("ha upgrade --yes").1.unwrap(), &["too old for a rolling upgrade", "ha upgrade --finish"]);
    site.play("retry ha upgrade --finish --yes\nuntil upgrade=null ha status\nha upgrade --dry-run");
}

#[test]
#[ignore = "long: restarts each node many times"]
fn the_guide_leads_there_and_back_until_the_upgrade_is_finished() {
    let programs = Programs::new();
    let (old, new, next) = (release(), programs.copy("new"), programs.copy("next"));
    let mut cluster = cluster_of(&old, ALL);
    let products = Products::start(&mut cluster, &old);
    let switchover = |cluster: &mut Cluster| drop(cluster.run(roles(cluster)[2], &["ha", "switchover"]));
    measure(&mut cluster, "a switchover of the last release", "20", switchover);
    for (heading, program) in [(ROLLING, &new), (ROLLING, &next), ("Roll back", &old)] {
        measure(&mut cluster, heading, "70", |cluster| follow(cluster, heading, program, |_| ()));
        runs(&cluster, ALL, program);
        cluster.run(PRIMARY, SYNC);
        cluster.equal(PRIMARY);
    }
    follow(&mut cluster, ROLLING, &new, |_| ());
    measure(&mut cluster, "a switchover", "20", switchover);

    install(&cluster, &[WITNESS], &old);
    cluster.status(roles(&cluster)[2], "the older program", |status| status["upgrade"]["waits_for"][0] == WITNESS);
    says(&cluster.refused(PRIMARY, &["ha", "upgrade", "--finish", "--yes"]), &["cannot be finished yet", WITNESS]);
    cluster.install(WITNESS, &new);
    cluster.status(roles(&cluster)[2], "the new program", |status| status["upgrade"]["finishes"].is_string());
    follow(&mut cluster, "Finish", &new, |_| ());
    cluster.run(PRIMARY, SYNC);
    install(&cluster, ALL, &old);
    says(&cluster.refused(PRIMARY, UPGRADE), &["is too old", "only from a backup"]);
    products.end(&cluster);
}

#[test]
#[ignore = "long: restarts each node many times"]
fn a_node_is_killed_at_each_step_of_the_guide() {
    let programs = Programs::new();
    let (old, new) = (release(), programs.copy("new"));
    let mut cluster = cluster_of(&old, ALL);
    let products = Products::start(&mut cluster, &old);
    // Each node in turn. It comes back with the program that it had, so that each mix of versions has a failover.
    let kill = |cluster: &mut Cluster| {
        let before = roles(cluster);
        for node in before {
            let running = std::fs::read_link(format!("/proc/{}/exe", cluster.first_process(node))).unwrap();
            let installed = std::fs::read_link(cluster.folder(node).join("licraft")).unwrap();
            cluster.kill(node);
            if node == before[2] {
                cluster.held_by(before[1], before[1]);
            }
            cluster.install(node, &running);
            cluster.start(node);
            roles(cluster);
            cluster.install(node, &installed);
        }
        until("the former roles", || {
            cluster.run_any(before[1], &["ha", "switchover"]);
            roles(cluster) == before
        });
    };
    for (heading, program) in [(ROLLING, &new), ("Roll back", &old)] {
        follow(&mut cluster, heading, program, kill);
        runs(&cluster, ALL, program);
        cluster.equal(PRIMARY);
    }
    products.end(&cluster);
}

#[test]
#[ignore = "long: restarts each node many times"]
fn the_command_is_repeated_after_a_kill_at_each_step() {
    let programs = Programs::new();
    let (old, mut new) = (release(), ["a", "b"].map(|name| programs.copy(name)));
    let mut cluster = cluster_of(&old, ALL);
    let products = Products::start(&mut cluster, &old);
    follow(&mut cluster, ROLLING, &new[0], |_| ());
    // The fourth victim is the command.
    for (step, victim) in (0..3).flat_map(|step| (0..4).map(move |victim| (step, victim))) {
        new.reverse();
        install(&cluster, ALL, &new[0]);
        let victim = roles(&cluster).get(victim).copied();
        let mut command = cluster.command(PRIMARY, &[UPGRADE, &["--timeout", "15"]].concat());
        let mut command = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(command.stdout.take().unwrap()).lines().map(Result::unwrap);
        let at = lines.by_ref().filter(|line| line.starts_with("Restarting")).nth(step).unwrap();
        match victim {
            Some(node) => {
                cluster.kill(node);
                cluster.start(node);
            }
            None => command.kill().unwrap(),
        }
        let ended = command.wait().unwrap();
        println!("{at} {} is killed: {ended}", victim.unwrap_or("the command"));
        if !ended.success() {
            cluster.run(PRIMARY, UPGRADE);
        }
        runs(&cluster, ALL, &new[0]);
    }
    // Today's command also leads back.
    install(&cluster, ALL, &old);
    cluster.run(roles(&cluster)[2], UPGRADE);
    runs(&cluster, ALL, &old);
    products.end(&cluster);
}
