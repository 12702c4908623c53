//! Two nodes without a witness, but with a fence command. They continue automatically, and only one of them serves.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, until};
use testkit::lab::{Lab, Net};

/// Records the node that it must fence, kills the processes in `victims`, and exits with the code in `code`.
const COMMAND: &str = "#!/bin/sh
cd \"$(dirname \"$0\")\"
echo \"$LICRAFT_PEER_NAME $LICRAFT_PEER_ADDRESS\" >> asked
kill -9 $(cat victims) 2> /dev/null
exit \"$(cat code)\"
";

/// The folder of [`COMMAND`].
struct Fence(tempfile::TempDir);

impl Fence {
    /// Two licensed nodes that fence each other, and a product.
    fn two() -> (Self, Cluster) {
        let dir = tempfile::tempdir().unwrap();
        let command = dir.path().join("fence");
        fs::write(&command, COMMAND).unwrap();
        fs::set_permissions(&command, fs::Permissions::from_mode(0o755)).unwrap();
        let mut cluster =
            Cluster::two_with(&format!("[fence]\ncommand = [\"{}\", \"--password=s3cret\"]\n", command.display()));
        cluster.licensed();
        cluster.register("router-1");
        (Self(dir), cluster)
    }

    fn say(&self, name: &str, what: &str) {
        fs::write(self.0.path().join(name), what).unwrap();
    }

    /// The nodes that the command had to fence so far.
    fn asked(&self) -> Vec<String> {
        fs::read_to_string(self.0.path().join("asked")).unwrap_or_default().lines().map(str::to_owned).collect()
    }
}

#[test]
fn a_drill_turns_the_other_one_off_and_waits_until_it_is_back() {
    let (fence, mut cluster) = Fence::two();
    let drill = ["ha", "drill", "--fence", "--yes"];
    assert!(cluster.refused(SECONDARY, &drill).contains("the active node is primary-node"), "drilled from a standby");

    // A command that fails, and one that reports success without any effect.
    fence.say("victims", "");
    for (code, why) in [("3", "exit status: 3"), ("0", "ended with success, but secondary-node still answers")] {
        fence.say("code", code);
        let said = cluster.refused(PRIMARY, &drill);
        assert!(
            said.contains("secondary-node was not fenced") && said.contains(why) && !said.contains("s3cret"),
            "{said}"
        );
        cluster.request("router-1", 2);
        cluster.normal();
    }

    fence.say("victims", &cluster.processes(SECONDARY).map(|pid| pid.to_string()).join(" "));
    let running = cluster.command(PRIMARY, &drill).stdout(Stdio::piped()).spawn().unwrap();
    cluster.status(PRIMARY, "the loss", |s| s["nodes"][1]["state"] == "offline");
    cluster.request("router-1", 3);
    cluster.kill(SECONDARY);
    cluster.start(SECONDARY);
    let output = running.wait_with_output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && said.contains("2 nodes have equal data"), "{said}");
    cluster.normal();
    assert_eq!(cluster.status(PRIMARY, "a status", |_| true)["epoch"], 1);
}

/// Its network is dead, with or without a carrier, so it does not know the state of the other node, which soon serves.
#[test]
fn a_node_that_is_cut_off_does_not_fence_the_other_one() {
    for (nets, has_carrier) in [(&[Net::Public, Net::Private][..], true), (&[Net::Private], false)] {
        let (fence, cluster) = Fence::two();
        fence.say("code", "0");
        fence.say("victims", "");
        let primary = cluster.host(PRIMARY);
        let connect = if has_carrier { Lab::connect } else { Lab::cable };
        nets.iter().for_each(|net| connect(&cluster.lab, &primary, *net, false));
        let alone = |s: &serde_json::Value| s["vip"]["holder"] == SECONDARY && s["epoch"] == 2;
        cluster.status(SECONDARY, "the address, in a new epoch", alone);
        assert_eq!(fence.asked(), ["primary-node 10.77.0.5"], "the fenced nodes");
        assert!(cluster.log(PRIMARY).contains("this one may be the cause"), "the log says why it did not fence");
        cluster.request("router-1", 2);
        nets.iter().for_each(|net| connect(&cluster.lab, &primary, *net, true));
        cluster.normal();
        assert_eq!(cluster.in_use(PRIMARY), 2);
    }
}

#[test]
fn the_former_leader_fences_first_and_the_other_node_later() {
    let (fence, mut cluster) = Fence::two();
    cluster.request("router-1", 2);

    // Any result except success means that the other node may still run. Then this node waits.
    fence.say("code", "1");
    fence.say("victims", "");
    cluster.kill(SECONDARY);
    until("the command", || fence.asked() == ["secondary-node 10.77.0.10"]);
    until("the result", || cluster.log(PRIMARY).contains("this node waits"));
    let status = cluster.status(PRIMARY, "no quorum", |s| s["cluster"] == "no-quorum");
    assert_eq!((&status["epoch"], &status["failed_actions"][0]["what"]), (&1.into(), &"fencing secondary-node".into()));
    cluster.start(SECONDARY);
    cluster.normal();
    cluster.event(PRIMARY, "primary-node could not fence secondary-node at ");
    assert!(!cluster.log(PRIMARY).contains("s3cret"), "the log, and so the support bundle, has the password");
    assert!(cluster.status(PRIMARY, "a status", |_| true)["failed_actions"].as_array().unwrap().is_empty());

    // Both nodes run, but cannot see each other. The former leader is faster, so the other one never fences.
    fence.say("code", "0");
    fence.say("victims", &cluster.processes(SECONDARY).map(|pid| pid.to_string()).join(" "));
    let primary = cluster.host(PRIMARY);
    cluster.lab.connect(&primary, Net::Private, false);
    cluster.status(PRIMARY, "the address, in a new epoch", |s| s["vip"]["holder"] == PRIMARY && s["epoch"] == 2);
    cluster.kill(SECONDARY);
    cluster.request("router-1", 3);
    cluster.event(PRIMARY, "primary-node fenced secondary-node");
    cluster.lab.connect(&primary, Net::Private, true);
    cluster.start(SECONDARY);
    cluster.normal();
    assert_eq!(cluster.in_use(SECONDARY), 3);

    // The former leader is off, so the other node fences it.
    fence.say("victims", "");
    cluster.kill(PRIMARY);
    cluster.status(SECONDARY, "the address, in a new epoch", |s| s["vip"]["holder"] == SECONDARY && s["epoch"] == 3);
    cluster.request("router-1", 4);
    assert_eq!(fence.asked(), ["secondary-node 10.77.0.10", "secondary-node 10.77.0.10", "primary-node 10.77.0.5"]);
    cluster.start(PRIMARY);
    cluster.normal();
    assert_eq!(cluster.in_use(PRIMARY), 4);
}
