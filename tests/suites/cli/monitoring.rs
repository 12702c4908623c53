//! Tests `licraft check` as a monitoring system calls it, and `licraft health` as a container's probe.

use super::fake::{Node, normal};
use super::{licraft, stdout};
use calls::{ClusterState, NodeRole, NodeState};

/// The exit code and the output.
fn check(node: &Node) -> (i32, String) {
    let run = node.run(&["check"]);
    (run.get_output().status.code().unwrap(), stdout(&run))
}

#[test]
fn a_check_prints_one_line_with_performance_data_and_ends_with_the_level() {
    let node = Node::active();
    let line = "LICRAFT OK - Cluster is normal. | tolerance=0;0:;;0 nodes_online=2;2:;;0;2 lag=0ms;;;0 \
                major_alerts=0;;0;0 minor_alerts=0;0;;0\n";
    assert_eq!(check(&node), (0, line.into()));
    for (state, code, word) in [
        (ClusterState::Degraded, 1, "WARNING"),
        (ClusterState::NoQuorum, 2, "CRITICAL"),
        (ClusterState::Stopped, 2, "CRITICAL"),
        (ClusterState::Standalone, 0, "OK"),
        (ClusterState::Retired, 1, "WARNING"),
        (ClusterState::Uninitialised, 2, "CRITICAL"),
    ] {
        node.cluster.status.lock().cluster = state;
        let (found, text) = check(&node);
        assert!(found == code && text.starts_with(&format!("LICRAFT {word} - ")), "{state:?}: {found} {text}");
    }
    let mut changing = normal();
    changing.cluster = ClusterState::Degraded;
    changing.nodes.remove(0);
    changing.verdict = "Nobody | is active.".into();
    *node.cluster.status.lock() = changing;
    let (code, text) = check(&node);
    assert!(code == 2 && text.starts_with("LICRAFT CRITICAL - Nobody / is active. | tolerance="), "{text}");
}

#[test]
fn an_alert_counts_until_it_is_acknowledged() {
    let node = Node::with_account();
    assert_eq!(check(&node).0, 0);
    node.run(&["sync", "now"]).code(1);
    let (code, text) = check(&node);
    let mut lines = text.lines();
    let first = lines.next().unwrap();
    assert!(first.starts_with("LICRAFT CRITICAL - ") && first.contains("central does not answer"), "{text}");
    assert!(first.contains(" Cluster is normal. | ") && first.contains(" major_alerts=1;;0;0 "), "{text}");
    assert!(code == 2 && lines.next().unwrap().starts_with("MAJOR TEST: "), "{text}");
    node.run(&["alert", "ack", "synchronization-failed", "TEST"]).success();
    assert_eq!(check(&node).0, 0);
}

#[test]
fn a_failed_check_has_its_own_level() {
    let run = licraft().args(["--socket", "/nonexistent/admin.sock", "check"]).assert().code(2);
    assert!(stdout(&run).starts_with("LICRAFT CRITICAL - no node answers on this machine; "), "{}", stdout(&run));
    let run = licraft().args(["check", "--endpoint", "https://10.0.0.5"]).assert().code(3);
    assert!(stdout(&run).starts_with("LICRAFT UNKNOWN - an https endpoint needs"), "{}", stdout(&run));
    licraft().args(["check", "--warning", "5"]).assert().code(3);
    licraft().args(["check", "--help"]).assert().code(0);
}

#[test]
fn a_node_is_healthy_while_the_others_can_count_on_it() {
    let node = Node::active();
    assert_eq!(stdout(&node.run(&["health"]).success()), "primary-node is healthy.\n");
    assert!(stdout(&node.run(&["health", "-o", "json"]).success()).contains("\"healthy\""));
    for (cluster, other, this, code) in [
        (ClusterState::Normal, NodeRole::Active, NodeState::Online, 0),
        (ClusterState::Degraded, NodeRole::Active, NodeState::Online, 0),
        (ClusterState::Degraded, NodeRole::Active, NodeState::CatchingUp, 1),
        (ClusterState::Degraded, NodeRole::Active, NodeState::Joined, 1),
        (ClusterState::Degraded, NodeRole::Standby, NodeState::Online, 1),
        (ClusterState::NoQuorum, NodeRole::Active, NodeState::Online, 1),
        (ClusterState::Stopped, NodeRole::Active, NodeState::Online, 1),
    ] {
        let mut status = normal();
        status.this_node = "secondary-node".into();
        (status.cluster, status.nodes[0].role, status.nodes[1].state) = (cluster, other, this);
        *node.cluster.status.lock() = status;
        node.run(&["health"]).code(code);
        node.run(&["health", "--live"]).code(0);
    }
    licraft().args(["--socket", "/nonexistent/admin.sock", "health", "--live"]).assert().code(1);
}
