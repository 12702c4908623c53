//! A site is lost completely and restored from a backup on other machines.

use std::path::PathBuf;
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, THIRD, VIP, path, text, until};

/// Saves a backup on a node and returns its path.
fn save(cluster: &Cluster, node: &str, secret: &str) -> String {
    let file = path(&cluster.folder(node).join("saved"));
    cluster.run(node, &["backup", "save", &file, "--passphrase-file", secret]);
    file
}

#[test]
fn a_lost_site_continues_from_a_backup_and_the_original_is_refused() {
    let mut cluster = Cluster::two_alone();
    cluster.licensed();
    cluster.register("router-1");
    cluster.request("router-1", 2);
    let secret = path(&cluster.folder(PRIMARY).join("secret"));
    std::fs::write(&secret, "correct horse battery staple").unwrap();
    let file = save(&cluster, PRIMARY, &secret);
    let manifest = cluster.json(PRIMARY, &["backup", "verify", &file, "--passphrase-file", &secret]);
    assert_eq!((manifest["instances"].as_u64(), manifest["inUse"].as_u64()), (Some(1), Some(2)), "{manifest}");
    // A standby can save a backup too, with the data that it has at that time.
    let standby = save(&cluster, SECONDARY, &secret);
    let manifest = cluster.json(SECONDARY, &["backup", "verify", &standby, "--passphrase-file", &secret]);
    assert_eq!((manifest["node"].as_str(), manifest["instances"].as_u64()), (Some(SECONDARY), Some(1)), "{manifest}");

    // The other nodes would continue as a second server.
    for node in [PRIMARY, SECONDARY] {
        let restore = ["backup", "restore", &file, "--replace", "--yes", "--passphrase-file", &secret];
        let refused = cluster.refused(node, &restore);
        assert!(refused.contains("two servers") && refused.contains(&format!("ha remove {node}")), "{refused}");
    }

    // After the backup: more usage, another product, and a synchronization.
    cluster.request("router-1", 3);
    cluster.register("router-2");
    cluster.request("router-2", 1);
    cluster.run(PRIMARY, &["sync", "now", "--account", "TEST-1"]);
    cluster.kill(PRIMARY);
    cluster.kill(SECONDARY);
    until("the expiry of the virtual IP", || !cluster.host(PRIMARY).has(VIP));

    // A new machine becomes the server, at its own address. A machine of the old cluster joins it, and the
    // virtual address is set up again.
    cluster.enter(THIRD, "");
    let said = cluster.run(THIRD, &["backup", "restore", &file, "--passphrase-file", &secret]);
    assert!(
        said.contains("This node is now a stand-alone server. Its data: server") && said.contains("1 product instance"),
        "{said}"
    );
    let again = cluster.refused(THIRD, &["backup", "restore", &file, "--passphrase-file", &secret]);
    assert!(again.contains("already has the data") && again.contains("--replace"), "{again}");
    cluster.status(THIRD, "a server alone", |s| {
        s["cluster"] == "standalone" && s["vip"]["addresses"] == serde_json::json!([])
    });
    assert_eq!(cluster.in_use(THIRD), 2);
    cluster.event(THIRD, "This server was restored from a backup on third-node");
    let audit = cluster.run(THIRD, &["audit", "verify"]);
    assert!(audit.contains("verified"), "{audit}");
    cluster.start(SECONDARY);
    let code = cluster.json(THIRD, &["ha", "invite"]);
    let (code, join) = (text(&code, "code"), text(&code, "joinAddress"));
    cluster.run(SECONDARY, &["ha", "join", "--replace", "--yes", &join, "--code", &code]);
    cluster.run(THIRD, &["ha", "deploy", "--vip", VIP]);
    cluster.held_by(SECONDARY, THIRD);

    // The product continues with its certificate and its request numbers, also after a failover. The product that is
    // not in the backup returns with its certificate, and has its former usage.
    cluster.request("router-1", 4);
    cluster.agent("router-2", "renew", &["--timeout", "30"]);
    assert_eq!(cluster.in_use(THIRD), 5);
    cluster.event(THIRD, "router-2 is now instance");
    cluster.run(THIRD, &["ha", "switchover"]);
    cluster.held_by(SECONDARY, SECONDARY);
    cluster.request("router-1", 5);
    assert_eq!(cluster.in_use(SECONDARY), 6);
    cluster.run(SECONDARY, &["ha", "switchover"]);
    cluster.held_by(THIRD, THIRD);

    // Central knows the original. The vendor decides which of the two continues.
    let refused = cluster.refused(THIRD, &["sync", "now", "--account", "TEST-1"]);
    let uid = text(&manifest, "serverUid");
    assert!(refused.contains(&format!("licraft central server readopt {uid}")), "{refused}");
    let copy = refused.split_once(" --copy ").unwrap().1.split('`').next().unwrap();
    cluster.central(&["central", "server", "readopt", &uid, "--copy", copy, "--yes"]);
    cluster.run(THIRD, &["sync", "now", "--account", "TEST-1"]);

    // The original starts again, and central refuses it.
    cluster.start(PRIMARY);
    cluster.run(PRIMARY, &["ha", "promote", "--yes", "--accept-data-loss"]);
    let refused = cluster.refused(PRIMARY, &["sync", "now", "--account", "TEST-1"]);
    assert!(refused.contains("readopt"), "{refused}");
    cluster.run(THIRD, &["sync", "now", "--account", "TEST-1"]);
}

#[test]
fn a_backup_replaces_the_data_of_a_node_and_the_old_data_is_kept() {
    let mut cluster = Cluster::alone();
    let secret = path(&cluster.folder(PRIMARY).join("secret"));
    std::fs::write(&secret, "correct horse battery staple").unwrap();
    let file = save(&cluster, PRIMARY, &secret);
    cluster.run(PRIMARY, &["user", "create", "late", "--role", "read-only"]);
    let restore = ["backup", "restore", &file, "--replace", "--yes", "--passphrase-file", &secret];
    cluster.run(PRIMARY, &restore);
    let users = cluster.run(PRIMARY, &["user", "list"]);
    assert!(users.contains("admin") && !users.contains("late"), "{users}");
    let kept = cluster.json(PRIMARY, &["ha", "set-aside", "list"]);
    assert_eq!(kept.as_array().unwrap().len(), 1, "{kept}");

    // The next restore deletes an incomplete copy that a crash has left.
    let left: PathBuf = cluster.folder(PRIMARY).join("data/set-aside/backup.copying");
    std::fs::create_dir_all(left.join("raft")).unwrap();
    std::fs::write(left.join("node.json"), "half").unwrap();
    cluster.run(PRIMARY, &restore);
    // The node still has the restored data after a restart.
    cluster.kill(PRIMARY);
    cluster.start(PRIMARY);
    cluster.status(PRIMARY, "a server alone", |s| s["cluster"] == "standalone");
    cluster.run(PRIMARY, &["user", "create", "late", "--role", "read-only"]);
    assert!(!left.exists());
}
