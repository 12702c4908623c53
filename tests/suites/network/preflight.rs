//! `ha deploy` refuses an address or a cluster that cannot work, with the reason. Nothing is changed.

use std::os::unix::fs::PermissionsExt;
use testkit::cluster::{CLIENT, Cluster, PRIMARY, SECONDARY, THIRD, Topology, VIP};
use testkit::lab::{Net, ip};

#[test]
fn an_unusable_address_is_refused_before_anything_changes() {
    let cluster = Cluster::joined();
    let client = cluster.host(CLIENT);
    ip(&["-n", &client.space, "addr", "add", "10.77.0.13/24", "dev", "eth0"]);
    ip(&["-n", &client.space, "addr", "add", "fd77::13/64", "dev", "eth0", "nodad"]);
    let taken = format!("is in use: {} answers for it on eth0", client.hardware());
    for (args, says) in [
        (vec!["--vip", "10.77.0.13"], format!("10.77.0.13 {taken}")),
        (vec!["--vip", "fd77::13"], format!("fd77::13 {taken}")),
        (vec!["--vip", "10.79.0.12"], "10.79.0.12 is in no subnet of eth0: it has 10.77.0.0/24, fd77::/64".into()),
        (vec!["--vip", VIP, "--interface", "eth9"], "the configuration file puts 10.77.0.12 on eth0".into()),
    ] {
        let said = cluster.refused(PRIMARY, &[&["ha", "deploy"][..], &args].concat());
        assert!(said.contains(&says), "no {says:?} in\n{said}");
        assert!(said.contains("nothing was changed"), "{said}");
    }
    addresses(&cluster, &[]);
    // A good address still works after these errors.
    cluster.run(PRIMARY, &["ha", "deploy", "--vip", VIP, "--interface", "eth0"]);
    cluster.normal();
    cluster.held_by(SECONDARY, PRIMARY);
}

#[test]
fn a_problem_of_another_node_is_reported_before_anything_changes() {
    let cluster = Cluster::joined();
    let (primary, secondary) = (cluster.host(PRIMARY), cluster.host(SECONDARY));
    let refused = |vip: &str, what: &str, why: &str| {
        let said = cluster.refused(PRIMARY, &["ha", "deploy", "--vip", vip]);
        let line = said.lines().find(|line| line.contains(what) && line.contains(why));
        assert!(line.is_some() && said.contains("nothing was changed"), "no {what:?} with {why:?} in\n{said}");
    };
    // The secondary is not in this network.
    ip(&["-n", &primary.space, "addr", "add", "10.79.0.5/24", "dev", "eth0"]);
    let network = "10.79.0.12 is in no subnet of eth0: it has 10.77.0.0/24, fd77::/64";
    refused("10.79.0.12", "secondary-node: virtual address", network);
    // A firewall blocks commands from the secondary to the primary.
    secondary.nft("add table inet wall");
    secondary.nft("add chain inet wall out { type filter hook output priority 0; }");
    secondary.nft("add rule inet wall out ip daddr 10.77.0.5 tcp dport 7440 reject with tcp reset");
    refused(VIP, "secondary-node: reach the active node", "10.77.0.5:7440 does not answer");
    secondary.nft("delete table inet wall");
    // The cluster addresses cannot reach each other.
    cluster.lab.connect(&secondary, Net::Private, false);
    refused(VIP, "reach secondary-node", "10.78.0.10:7441");
    cluster.lab.connect(&secondary, Net::Private, true);
    addresses(&cluster, &[]);
    cluster.run(PRIMARY, &["ha", "deploy", "--vip", VIP]);
    cluster.normal();
}

#[test]
fn an_address_that_no_host_can_have_or_a_node_has_is_refused_with_the_reason() {
    let cluster = Cluster::joined();
    for (address, says) in [
        ("10.77.0.0", "is the network address of 10.77.0.0/24 on eth0"),
        ("10.77.0.255", "is the broadcast address of 10.77.0.0/24 on eth0"),
        ("fd77::", "is the routers' anycast address of fd77::/64 on eth0"),
        ("0.0.0.0", "is not the address of a host"),
        ("ff02::12", "is a multicast address"),
        ("127.0.0.12", "is a loopback address"),
        ("169.254.0.12", "is link-local"),
        ("fe80::12", "is link-local"),
        ("10.77.0.5", "is the own address of primary-node"),
        ("10.78.0.10", "is the own address of secondary-node"),
        ("10.77.0.15", "is the own address of witness"),
    ] {
        let said = cluster.refused(PRIMARY, &["ha", "deploy", "--vip", address]);
        assert!(said.contains(&format!("{address} {says}")), "no {says:?} in\n{said}");
        assert!(said.contains("choose a") && said.contains("nothing was changed"), "{said}");
    }
    addresses(&cluster, &[]);
}

#[test]
fn an_address_is_in_use_only_if_a_host_answers_now() {
    let cluster = Cluster::joined();
    let client = cluster.host(CLIENT).space;
    for (address, with_prefix) in [("10.77.0.13", "10.77.0.13/24"), ("fd77::13", "fd77::13/64")] {
        let look = ["ha", "deploy", "--dry-run", "--vip", address];
        ip(&["-n", &client, "addr", "add", with_prefix, "dev", "eth0", "nodad"]);
        assert!(cluster.refused(PRIMARY, &look).contains(&format!("{address} is in use")));
        ip(&["-n", &client, "addr", "del", with_prefix, "dev", "eth0"]);
        // Neighbour caches still contain the address for 30 s.
        cluster.run(PRIMARY, &look);
        for node in [PRIMARY, SECONDARY] {
            let entry = ["neigh", "replace", address, "lladdr", "02:00:00:00:00:13", "dev", "eth0", "nud", "reachable"];
            ip(&[&["-n", &cluster.host(node).space][..], &entry].concat());
        }
        cluster.run(PRIMARY, &look);
    }
}

#[test]
fn every_data_node_must_be_able_to_take_the_address() {
    let mut cluster = Cluster::of(Topology::WithWitness);
    // The secondary already has a vote, but is not in this subnet.
    ip(&["-n", &cluster.host(PRIMARY).space, "addr", "add", "10.79.0.5/24", "dev", "eth0"]);
    let refused = |cluster: &Cluster, args: &[&str], node: &str, why: &str| {
        let said = cluster.refused(PRIMARY, &[&["ha", "deploy"], args].concat());
        let what = format!("{node}: virtual address");
        assert!(said.lines().any(|line| line.contains(&what) && line.contains(why)), "no {why:?} of {node} in\n{said}");
        addresses(cluster, &[VIP]);
    };
    refused(&cluster, &["--vip", "10.79.0.12", "--yes"], SECONDARY, "10.79.0.12 is in no subnet of eth0");
    // A node that is off cannot check an address. This matters only for a new address.
    cluster.kill(SECONDARY);
    cluster.run(PRIMARY, &["ha", "deploy"]);
    let said = cluster.refused(PRIMARY, &["ha", "deploy", "--vip", "10.77.0.14", "--yes"]);
    assert!(said.contains("ask secondary-node") && said.contains("licraft ha remove secondary-node"), "{said}");
    addresses(&cluster, &[VIP]);
    // Its replacement has an interface without a subnet.
    cluster.run(PRIMARY, &["ha", "remove", SECONDARY, "--yes"]);
    let third = cluster.host(THIRD).space;
    ip(&["-n", &third, "addr", "del", "10.77.0.25/24", "dev", "eth0"]);
    ip(&["-n", &third, "addr", "add", "10.77.0.25/32", "dev", "eth0"]);
    ip(&["-n", &third, "route", "add", "10.77.0.0/24", "dev", "eth0", "src", "10.77.0.25"]);
    cluster.enter(THIRD, "");
    cluster.join(THIRD, &[]);
    refused(&cluster, &[], THIRD, "10.77.0.12 is in no subnet of eth0");
    ip(&["-n", &third, "addr", "add", "10.77.0.25/24", "dev", "eth0"]);
    cluster.run(PRIMARY, &["ha", "deploy"]);
    cluster.status(PRIMARY, "a normal cluster", |s| s["cluster"] == "normal");
    cluster.run(PRIMARY, &["ha", "switchover", "--to", THIRD]);
    cluster.held_by(THIRD, THIRD);
}

#[test]
fn nothing_changes_if_the_operators_command_cannot_add_the_address() {
    let dir = tempfile::tempdir().unwrap();
    let (script, full) = (dir.path().join("address"), dir.path().join("full"));
    let text = format!(
        "#!/bin/sh\nif [ -e {} ]; then echo no address is left >&2; exit 1; fi\nip addr $1 $2/24 dev eth0\n",
        full.display()
    );
    std::fs::write(&script, text).unwrap();
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
    let script = script.display();
    let lines = format!(
        "[vip]\ndriver = \"hook\"\nadd_command = [\"{script}\", \"add\"]\nremove_command = [\"{script}\", \"del\"]\n"
    );
    let cluster = Cluster::with(&[PRIMARY, SECONDARY], &lines);
    std::fs::write(&full, "").unwrap();
    let settings = cluster.json(PRIMARY, &["settings", "get"]);
    let said = cluster.refused(PRIMARY, &["ha", "deploy", "--vip", VIP]);
    assert!(said.contains("could not be set") && said.contains("no address is left"), "{said}");
    assert_eq!(cluster.json(PRIMARY, &["settings", "get"]), settings);
    addresses(&cluster, &[]);
    std::fs::remove_file(&full).unwrap();
    cluster.run(PRIMARY, &["ha", "deploy", "--vip", VIP]);
    cluster.normal();
    cluster.run(PRIMARY, &["ha", "switchover"]);
    cluster.held_by(SECONDARY, SECONDARY);
    assert!(cluster.host(SECONDARY).has(VIP) && !cluster.host(PRIMARY).has(VIP));
}

/// Checks the virtual addresses of the cluster.
fn addresses(cluster: &Cluster, expected: &[&str]) {
    let status = cluster.json(PRIMARY, &["ha", "status"]);
    assert_eq!(status["vip"]["addresses"], serde_json::json!(expected), "{status}");
}
