//! Nodes that set themselves up from `[cluster]` in their node files.

use serde_json::Value;
use testkit::cluster::{CLIENT, Cluster, PRIMARY, SECONDARY, THIRD, VIP, WITNESS, text, until};
use testkit::program;

const NODES: [&str; 3] = [PRIMARY, SECONDARY, WITNESS];
const PEERS: &str = "10.77.0.5, 10.77.0.10, 10.77.0.15";
const SECRET: &str = "5d41402abc4b2a76b9719d911017c592";
const PASSWORD: &str = "correct-horse-battery-staple";

fn enter(cluster: &mut Cluster, node: &str, peers: &str, secret: &str) {
    let dir = cluster.folder(node);
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("secret"), secret).unwrap();
    std::fs::write(dir.join("password"), format!("{PASSWORD}\n")).unwrap();
    let files = format!("secret_file = '{0}/secret'\npassword_file = '{0}/password'", dir.display());
    cluster.enter(node, &format!("[cluster]\npeers = '{peers}'\nvip = '{VIP}'\n{files}"));
}

/// Waits until the status gives this reason, and checks that the node has stored nothing.
fn waits(cluster: &Cluster, node: &str, why: &str) {
    let status = cluster.status(node, why, |s| text(s, "verdict").contains(why));
    assert_eq!(status["cluster"], "uninitialised");
    assert_eq!(std::fs::read_dir(cluster.folder(node).join("data")).into_iter().flatten().count(), 0);
}

/// The id of the cluster, when all three nodes vote.
fn formed(cluster: &Cluster) -> Value {
    for node in NODES {
        cluster.status(node, "three voters", |s| s["cluster"] == "normal" && s["failure_tolerance"] == 1);
    }
    let [first, others @ ..] = NODES.map(|node| identity(cluster, node)["cluster_id"].clone());
    assert!(first.is_string() && others.iter().all(|id| *id == first));
    first
}

fn identity(cluster: &Cluster, node: &str) -> Value {
    serde_json::from_slice(&std::fs::read(cluster.folder(node).join("data/node.json")).unwrap()).unwrap()
}

fn lose_disk(cluster: &mut Cluster, node: &str) {
    cluster.kill(node);
    std::fs::remove_dir_all(cluster.folder(node).join("data")).unwrap();
}

#[test]
fn bad_settings_are_named_and_change_nothing() {
    let mut cluster = Cluster::empty(program());
    cluster.lab.name("other.example", "10.77.0.25");
    let resolver = format!("/etc/netns/{}/resolv.conf", cluster.host(PRIMARY).space);
    std::fs::write(resolver, "nameserver 127.0.0.1\n").unwrap();
    enter(&mut cluster, PRIMARY, "10.77.0.5, typo.example", "short");
    waits(&cluster, PRIMARY, "fewer than 16 characters");
    std::fs::write(cluster.folder(PRIMARY).join("secret"), SECRET).unwrap();
    waits(&cluster, PRIMARY, "the name typo.example does not resolve");
    let mut check = cluster.host(PRIMARY).command(program());
    let check = check.args(["node", "--check", "--config"]).arg(cluster.folder(PRIMARY).join("node.toml"));
    let check = check.output().unwrap();
    assert!(
        !check.status.success() && String::from_utf8_lossy(&check.stderr).contains("typo.example does not resolve")
    );

    cluster.kill(PRIMARY);
    enter(&mut cluster, PRIMARY, PEERS, SECRET);
    enter(&mut cluster, SECONDARY, "10.77.0.10, 10.77.0.5, 10.77.0.15", SECRET);
    enter(&mut cluster, WITNESS, PEERS, &SECRET.replace('5', "6"));
    for node in [PRIMARY, SECONDARY] {
        waits(&cluster, node, "there are two founders");
        waits(&cluster, node, "10.77.0.15: the join secrets differ");
    }
    let password = cluster.folder(PRIMARY).join("password");
    std::fs::write(&password, "short").unwrap();
    std::fs::write(cluster.folder(WITNESS).join("secret"), format!("\u{feff}{SECRET} \r\n\r\n")).unwrap();
    cluster.kill(SECONDARY);
    enter(&mut cluster, SECONDARY, PEERS, SECRET);
    waits(&cluster, PRIMARY, "`cluster.password_file`");
    waits(&cluster, WITNESS, "10.77.0.5 has not founded the cluster yet");
    std::fs::write(&password, format!("{PASSWORD}\r\n")).unwrap();
    formed(&cluster);

    let sign_in = |password: &str| {
        let mut curl = cluster.host(CLIENT).command("curl");
        curl.args(["-sko", "/dev/null", "-w", "%{http_code}", "-H", &format!("Origin: https://{VIP}:8443")]);
        curl.args(["-d", &format!("name=admin&password={password}"), &format!("https://{VIP}:8443/sign-in")]);
        curl.output().unwrap().stdout == b"303"
    };
    assert!(sign_in(PASSWORD) && !sign_in("another-long-password"));

    // The secret alone makes no data node: neither of another host, nor of the witness.
    enter(&mut cluster, THIRD, &format!("{PEERS}, 10.77.0.25"), SECRET);
    waits(&cluster, THIRD, "lacks 10.77.0.25");
    lose_disk(&mut cluster, WITNESS);
    let file = cluster.folder(WITNESS).join("node.toml");
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace("role = \"witness\"", "")).unwrap();
    cluster.start(WITNESS);
    waits(&cluster, WITNESS, "had another role");
}

#[test]
fn a_node_that_lost_its_disk_founds_nothing_and_comes_back_as_a_replacement() {
    let mut cluster = Cluster::empty(program());
    NODES.into_iter().rev().for_each(|node| enter(&mut cluster, node, PEERS, SECRET));
    let id = formed(&cluster);
    cluster.licensed();
    cluster.register("router");
    cluster.request("router", 1);

    cluster.kill(SECONDARY);
    cluster.kill(WITNESS);
    lose_disk(&mut cluster, PRIMARY);
    cluster.start(PRIMARY);
    waits(&cluster, PRIMARY, "10.77.0.10 does not answer");
    // Under its old identity, it would now make a quorum.
    cluster.start(SECONDARY);
    waits(&cluster, PRIMARY, "10.77.0.10 has the data of a cluster, but no active node");
    cluster.start(WITNESS);
    assert_eq!((formed(&cluster), &identity(&cluster, PRIMARY)["node_id"]), (id.clone(), &4.into()));

    for (node, new_id) in [(WITNESS, 5), (SECONDARY, 6)] {
        lose_disk(&mut cluster, node);
        cluster.start(node);
        cluster.status(node, "its return", |s| s["cluster"] == "normal");
        assert_eq!((formed(&cluster), &identity(&cluster, node)["node_id"]), (id.clone(), &new_id.into()));
    }
    assert_eq!(cluster.in_use(PRIMARY), 1);
    cluster.request("router", 0);
    assert_eq!(cluster.in_use(PRIMARY), 0);
    cluster.equal(PRIMARY);
}

#[test]
fn nodes_that_are_killed_during_the_set_up_form_one_cluster() {
    let moments = ["this node is active", "a node joined", "virtual address held", "step=Vote"];
    let victims = if testkit::all() { &[&NODES[..], &[PRIMARY], &[SECONDARY, WITNESS]][..] } else { &[&NODES[..]] };
    for victims in victims {
        let mut cluster = Cluster::empty(program());
        NODES.into_iter().for_each(|node| enter(&mut cluster, node, PEERS, SECRET));
        for moment in moments {
            until(moment, || cluster.log(PRIMARY).contains(moment));
            victims.iter().for_each(|node| cluster.kill(node));
            victims.iter().for_each(|node| cluster.start(node));
        }
        formed(&cluster);
        until("an answer at the virtual address", || cluster.ready(VIP) == Some(200));
    }
}
