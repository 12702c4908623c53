//! Replacements and restores in an unattended cluster behind HAProxy.

use super::cloud::{BALANCER, Cloud, NODES, SHIPPED, host_name};
use testkit::cluster::{Cluster, FQDN, PRIMARY, SECONDARY, WITNESS, path, text, until};

/// Each host has its own name at 127.0.1.1, as on Debian.
fn unattended() -> Cloud {
    let mut cloud = Cloud::started(|cluster, node| {
        let hosts = format!("/etc/netns/{}/hosts", cluster.host(node).space);
        std::fs::write(hosts, format!("127.0.0.1 localhost\n127.0.1.1 {}\n", host_name(node))).unwrap();
        let secret = path(&cluster.folder("secret"));
        std::fs::write(&secret, "four quite unrelated words").unwrap();
        let role = if node == WITNESS { "witness" } else { "data" };
        let peers = NODES.map(host_name).join(",");
        format!(
            "role = '{role}'\n[cluster]\npeers = '{peers}'\nname = '{FQDN}'\nsecret_file = '{secret}'\n\
             password_file = '{secret}'\n"
        )
    });
    whole(&cloud.cluster);
    cloud.balance(SHIPPED);
    cloud.cluster.licensed();
    cloud
}

fn whole(cluster: &Cluster) {
    for node in NODES {
        cluster.status(node, "three voters", |s| s["cluster"] == "normal" && s["failure_tolerance"] == 1);
    }
}

fn lose_disk(cluster: &mut Cluster, node: &str) {
    cluster.kill(node);
    std::fs::remove_dir_all(cluster.folder(node).join("data")).unwrap();
    cluster.start(node);
}

/// The account gets its new keys after the server, and a backup may be saved between the two.
fn backup_with_new_keys(cluster: &Cluster, folder: &str, secret: &str) -> String {
    let newest = || {
        let files = std::fs::read_dir(folder).unwrap().map(|entry| path(&entry.unwrap().path()));
        files.filter(|file| file.ends_with(".backup")).max().unwrap()
    };
    until("a backup with the new keys of the account", || {
        let events = cluster.run(PRIMARY, &["event", "list", "-o", "json"]);
        let last = events.lines().rfind(|line| line.contains("account-certified"));
        last.is_some_and(|certified| {
            let backup = cluster.json(PRIMARY, &["backup", "verify", &newest(), "--passphrase-file", secret]);
            text(&backup, "asOf") >= text(&serde_json::from_str(certified).unwrap(), "time")
        })
    });
    newest()
}

#[test]
fn a_replacement_renews_the_backup_and_its_restore_meets_the_original() {
    let mut cloud = unattended();
    let cluster = &mut cloud.cluster;
    let [backups, secret] = ["backups", "secret"].map(|name| path(&cluster.folder(name)));
    std::fs::create_dir(&backups).unwrap();
    cluster.run(PRIMARY, &["settings", "set", "backup-passphrase", &format!("@{secret}")]);
    cluster.run(PRIMARY, &["settings", "set", "backup-folder", &backups]);
    cluster.event(PRIMARY, "was saved on");

    lose_disk(cluster, SECONDARY);
    whole(cluster);
    let alerts = |cluster: &Cluster| cluster.run(PRIMARY, &["alert", "list"]);
    assert!(alerts(cluster).contains("secondary-node was replaced automatically"));
    cluster.run(PRIMARY, &["alert", "ack", "node-moved", "replaced/secondary-node"]);
    until("the end of the alert", || !alerts(cluster).contains("replaced"));
    cluster.run(PRIMARY, &["sync", "now"]);
    let newest = backup_with_new_keys(cluster, &backups, &secret);
    cluster.register_at("late", FQDN);
    cluster.request("late", 2);

    cluster.kill(SECONDARY);
    cluster.kill(WITNESS);
    lose_disk(cluster, PRIMARY);
    cluster.run(PRIMARY, &["backup", "restore", &newest, "--passphrase-file", &secret]);
    cluster.request("late", 3);
    cluster.status(PRIMARY, "a verified name", |s| s["name_checks"][0]["state"] == "verified");

    cluster.start(SECONDARY);
    cluster.start(WITNESS);
    for node in [PRIMARY, SECONDARY] {
        cluster.status(node, "the conflict", |s| {
            let verdict = text(s, "verdict");
            verdict.contains("Only the restored server serves")
                && verdict.contains("`licraft ha resolve --keep restored`")
        });
        assert_eq!(cluster.ends(node, &["check"]).0, Some(2));
    }
    assert_eq!([PRIMARY, SECONDARY].map(|node| cluster.ready(&host_name(node))), [Some(200), Some(503)]);
    assert_eq!([PRIMARY, SECONDARY].map(|node| cluster.in_use(node)), [3, 2]);
    assert!(cluster.refused(PRIMARY, &["ha", "resolve", "--keep", "both", "--yes"]).contains("--keep original"));

    cluster.run(PRIMARY, &["ha", "resolve", "--keep", "restored", "--yes"]);
    whole(cluster);
    assert_eq!(cluster.in_use(SECONDARY), 3);
    assert!(cluster.run(SECONDARY, &["ha", "set-aside", "list"]).contains("another copy of this server was kept"));
    until("an answer", || cluster.ready(BALANCER) == Some(200));
}
