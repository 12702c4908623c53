//! What a cluster does to the other machines and to the switch, with a real kernel and a real dhcpcd.

use std::fs::{self, File};
use testkit::cluster::{CLIENT, Cluster, PRIMARY, SECONDARY, VIP, until};
use testkit::lab::{Net, ip};

const NODES: [&str; 2] = [PRIMARY, SECONDARY];

/// An ARP packet that a node has sent, by its own socket or by its kernel.
#[derive(Debug)]
struct Packet {
    seconds: f64,
    is_request: bool,
    hardware: String,
    sender: String,
    target: String,
}

fn capture(cluster: &mut Cluster) {
    for node in NODES {
        let file = File::create(cluster.folder(node).join("arp")).unwrap();
        cluster.spawn("capture", cluster.host(node).command("python3").arg("tests/suites/network/arp.py").stdout(file));
    }
}

fn sent(cluster: &Cluster, node: &str) -> Vec<Packet> {
    let packet = |line: &str| {
        let [seconds, operation, hardware, sender, target] = Vec::from_iter(line.split(' '))[..] else { return None };
        let [hardware, sender, target] = [hardware, sender, target].map(str::to_owned);
        Some(Packet { seconds: seconds.parse().ok()?, is_request: operation == "1", hardware, sender, target })
    };
    fs::read_to_string(cluster.folder(node).join("arp")).unwrap().lines().filter_map(packet).collect()
}

fn assert_good_neighbours(cluster: &Cluster) {
    for node in NODES {
        let packets = sent(cluster, node);
        assert!(packets.len() > 5, "too little was captured on {node}: {packets:?}");
        let probes = packets.iter().filter(|packet| packet.sender == "0.0.0.0" && packet.target != VIP);
        assert_eq!(probes.count(), 0, "{node} has probed another machine's address: {packets:#?}");
        for run in packets.windows(13) {
            assert!(run[12].seconds - run[0].seconds >= 1.0, "{node} has sent over 12 packets in a second: {run:#?}");
        }
    }
}

#[test]
fn a_tiebreaker_with_dhcpcd_keeps_its_address_and_a_takeover_stays_below_the_arp_limit() {
    testkit::need_program("/usr/sbin/dhcpcd", "dhcpcd-base");
    let mut cluster = Cluster::with(&NODES, "");
    capture(&mut cluster);
    let (tiebreaker, standby) = (cluster.host(CLIENT), cluster.host(SECONDARY));
    let address = tiebreaker.address().to_string();
    cluster.run(PRIMARY, &["ha", "deploy", "--vip", VIP, "--tiebreaker", &address]);

    // The tiebreaker restarts, and checks that its address is free while both nodes ask for it.
    let configuration = cluster.folder(PRIMARY).join("dhcpcd.conf");
    fs::write(&configuration, format!("ipv4only\nnoipv4ll\nscript /bin/true\nstatic ip_address={address}/24\n"))
        .unwrap();
    ip(&["-n", &tiebreaker.space, "-4", "addr", "flush", "dev", "eth0"]);
    // `ip netns exec` makes these mounts private, and the end of the process namespace ends dhcpcd's helpers.
    let start = "mount -t tmpfs none /run && mount -t tmpfs none /var/lib && exec /usr/sbin/dhcpcd -B -f \"$0\" eth0";
    let mut dhcpcd = tiebreaker.command("unshare");
    let log = cluster.folder(PRIMARY).join("dhcpcd.log");
    dhcpcd.stderr(File::create(&log).unwrap());
    cluster.spawn("dhcpcd", dhcpcd.args(["--pid", "--kill-child", "sh", "-c", start]).arg(&configuration));
    until("the tiebreaker's address", || tiebreaker.has(&address));

    // A bond fails over to a card with another MAC address.
    const NEW_HARDWARE: &str = "02:00:00:00:77:10";
    ip(&["-n", &standby.space, "link", "set", "eth0", "address", NEW_HARDWARE]);
    let is_new = |packet: &&Packet| packet.is_request && packet.hardware == NEW_HARDWARE && packet.target == address;
    until("requests from the new card", || sent(&cluster, SECONDARY).iter().filter(is_new).count() > 2);
    cluster
        .status(PRIMARY, "the tolerance", |status| status["cluster"] == "normal" && status["failure_tolerance"] == 1);

    for net in [Net::Public, Net::Private] {
        cluster.lab.cable(&cluster.host(PRIMARY), net, false);
    }
    cluster.held_by(SECONDARY, SECONDARY);
    let announcements = || sent(&cluster, SECONDARY).iter().filter(|packet| packet.sender == VIP).count();
    until("the announcements", || announcements() > 8);
    let log = fs::read_to_string(log).unwrap();
    assert!(tiebreaker.has(&address) && log.contains("probing address") && !log.contains("claims"), "{log}");
    assert_good_neighbours(&cluster);
}

#[test]
fn a_default_pair_leaves_workstations_alone_and_stays_below_the_arp_limit_when_its_cluster_port_is_blocked() {
    let mut cluster = Cluster::with(&NODES, "");
    cluster.lab.add_router();
    capture(&mut cluster);
    cluster.run(PRIMARY, &["ha", "deploy", "--vip", VIP]);
    cluster.normal();
    until("a request of the workstation", || cluster.ready(VIP) == Some(200));

    cluster.host(SECONDARY).block("iifname eth1");
    let verdict = |status: &serde_json::Value| status["verdict"].as_str().unwrap().to_owned();
    let status = cluster.status(SECONDARY, "who serves", |status| verdict(status).contains("serves licenses at"));
    assert!(verdict(&status).lines().count() == 3 && !verdict(&status).contains("ha promote"), "{status}");
    let refusal = cluster.refused(SECONDARY, &["ha", "promote", "--yes", "--accept-data-loss"]);
    assert!(refusal.contains(&cluster.host(PRIMARY).hardware()), "{refusal}");
    cluster.host(SECONDARY).unblock();
    cluster.normal();

    assert_good_neighbours(&cluster);
    let workstation = cluster.host(CLIENT).address().to_string();
    assert!(sent(&cluster, SECONDARY).iter().all(|packet| !packet.is_request || packet.target != workstation));
}
