//! Each command that sets something up can be repeated after a kill.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, THIRD, VIP, path, text};
use testkit::lab::succeeded;
use testkit::{need_program, program};

/// Runs a command, kills the node when it first renames, syncs or removes this file of its data, and starts it again.
fn killed_at(cluster: &mut Cluster, node: &str, file: &str, args: &[&str]) {
    need_program("strace", "strace");
    let mut strace = Command::new("strace");
    strace.args(["-f", "-o", "/dev/null", "-e", "inject=/^(rename.*|fsync|unlink.*)$:signal=KILL", "-P"]);
    strace.arg(cluster.folder(node).join("data").join(file)).args(["-p", &cluster.processes(node)[1].to_string()]);
    let mut strace = strace.stderr(Stdio::piped()).spawn().unwrap();
    let mut said = BufReader::new(strace.stderr.take().unwrap()).lines();
    assert!(said.any(|line| line.unwrap().contains("attached")));
    println!("{file}: {}", cluster.refused(node, args));
    testkit::cluster::until("the kill", || strace.try_wait().unwrap().is_some());
    cluster.kill(node);
    cluster.start(node);
}

#[test]
fn init_can_be_repeated_after_a_kill_of_the_node_or_of_the_command() {
    let mut cluster = Cluster::alone();
    cluster.enter(THIRD, "");
    let data = cluster.folder(THIRD).join("data");
    for (file, kills_node) in [("node.json", true), ("store.made", true), ("node.json", false)] {
        let mut init = cluster.command(THIRD, &["init"]).spawn().unwrap();
        let began = std::time::Instant::now();
        while !data.join(file).exists() {
            assert!(began.elapsed().as_secs() < 30, "no {file}");
            std::thread::yield_now();
        }
        // Frozen, so that the work cannot end before the kill.
        cluster.freeze(THIRD, true);
        init.kill().unwrap();
        init.wait().unwrap();
        if kills_node {
            cluster.kill(THIRD);
            cluster.start(THIRD);
        } else {
            cluster.freeze(THIRD, false);
        }
        cluster.status(THIRD, "a node without data", |s| s["cluster"] == "uninitialised");
    }
    cluster.run(THIRD, &["init"]);
    assert!(cluster.run(THIRD, &["user", "list"]).contains("admin"));
    assert!(cluster.refused(THIRD, &["init"]).contains("already has the data"));
}

#[test]
fn provisioning_can_be_repeated_with_the_same_code() {
    let mut cluster = Cluster::alone();
    cluster.enter(SECONDARY, "");
    cluster.run(SECONDARY, &["init"]);
    let made = cluster.json(PRIMARY, &["ha", "invite", "--nodes", "1"]);
    let (code, join) = (text(&made, "code"), text(&made, "joinAddress"));
    let provision = ["ha", "join", &join, "--code", &code, "--replace", "--yes"];
    for file in ["set-aside/joining.key.new", "node.json", "raft", "node.pem", "node.json.new", "set-aside/joining.key"]
    {
        killed_at(&mut cluster, SECONDARY, file, &provision);
    }
    cluster.run(SECONDARY, &provision);
    assert!(!cluster.folder(SECONDARY).join("data/set-aside/joining.key").exists());
    assert_eq!(cluster.run(PRIMARY, &["event", "list"]).matches("secondary-node joined").count(), 1);
    let kept = text(&cluster.json(SECONDARY, &["ha", "set-aside", "list"]), "name");
    let kept = cluster.folder(SECONDARY).join("data/set-aside").join(kept);
    assert!(["node.json", "sealing.key", "raft"].iter().all(|file| kept.join(file).exists()));

    // The active node dies in each step of the deployment.
    for step in ["Setting the virtual IP", "Copying to"] {
        let mut deploy = cluster.command(PRIMARY, &["ha", "deploy", "--vip", VIP]);
        let (said, writer) = std::io::pipe().unwrap();
        let mut running = deploy.stdout(writer.try_clone().unwrap()).stderr(writer).spawn().unwrap();
        drop(deploy);
        let mut said = BufReader::new(said).lines();
        said.find(|line| line.as_ref().unwrap().contains(step));
        cluster.kill(PRIMARY);
        running.wait().unwrap();
        cluster.start(PRIMARY);
        cluster.active();
    }
    cluster.run(&cluster.active(), &["ha", "deploy", "--vip", VIP]);
    cluster.normal();
}

#[test]
fn a_restore_can_be_repeated() {
    let mut cluster = Cluster::alone();
    let [secret, backup] = ["secret", "saved"].map(|name| path(&cluster.folder(name)));
    std::fs::write(&secret, "correct horse battery staple").unwrap();
    cluster.run(PRIMARY, &["settings", "set", "message-of-the-day", "in the backup"]);
    cluster.run(PRIMARY, &["backup", "save", &backup, "--passphrase-file", &secret]);
    cluster.run(PRIMARY, &["settings", "set", "message-of-the-day", "later"]);
    let restore = ["backup", "restore", &backup, "--passphrase-file", &secret, "--replace", "--yes"];
    for file in ["set-aside/backup.copying/node.pem", "sealing.key", "set-aside/backup.returning/raft"] {
        killed_at(&mut cluster, PRIMARY, file, &restore);
        cluster.status(PRIMARY, "a server", |s| s["cluster"] == "standalone");
    }
    cluster.run(PRIMARY, &restore);
    assert!(cluster.run(PRIMARY, &["settings", "get", "message-of-the-day"]).contains("in the backup"));
}

#[test]
fn the_init_of_central_can_be_repeated_and_removes_no_other_key() {
    need_program("strace", "strace");
    let top = tempfile::tempdir().unwrap();
    let run = |command: &mut Command, line: &str| command.args(line.split(' ')).current_dir(&top).output().unwrap();
    let licraft = |line: &str| run(&mut Command::new(program()), line);
    let mut repeated = 0;
    for nth in 1.. {
        let init = format!("central init --name Vendor --dir {nth} --root-key {nth}.key");
        let kill = format!("inject=fsync:signal=KILL:when={nth}");
        if run(Command::new("strace").args(["-f", "-e", "fsync", "-e", &kill, program()]), &init).status.success() {
            assert!(!licraft(&init).status.success(), "a finished central is never replaced");
            break;
        }
        if !licraft(&format!("central customer list --dir {nth}")).status.success() {
            succeeded(&init, licraft(&init));
            repeated += 1;
        }
        succeeded(
            "its root key",
            licraft(&format!("central issuing-ca rollover --dir {nth} --root-key {nth}.key --yes")),
        );
    }
    assert!(repeated > 5, "{repeated}");
    let key = std::fs::read(top.path().join("1.key")).unwrap();
    for _ in 0..2 {
        assert!(!licraft("central init --name Other --dir other --root-key 1.key").status.success());
    }
    assert_eq!(std::fs::read(top.path().join("1.key")).unwrap(), key);
}
