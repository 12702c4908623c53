//! The JSON of `licraft ha status`.

use calls::{
    ClusterState, ClusterStatus, Daemon, FailedAction, Heartbeat, NodeRole, NodeState, NodeStatus, Replication,
    VipStatus,
};
use license::Millis;

#[test]
fn the_json_is_as_documented() {
    let status = ClusterStatus {
        cluster: ClusterState::NoQuorum,
        this_node: "primary-node".into(),
        version: "0.1.0".into(),
        epoch: 1,
        names: Vec::new(),
        vip: VipStatus { addresses: vec!["10.0.0.12".into()], holder: None },
        heartbeat: Heartbeat::Disconnected,
        failure_tolerance: 0,
        verdict: "No quorum.".into(),
        failed_actions: vec![FailedAction {
            at: Millis(1_000),
            node: "primary-node".into(),
            what: "raise VIP".into(),
            why: "link down".into(),
        }],
        nodes: vec![NodeStatus {
            name: "primary-node".into(),
            public_address: "10.0.0.5".into(),
            cluster_address: "10.0.0.5:7441".into(),
            role: NodeRole::Standby,
            replication: Replication::None,
            state: NodeState::CatchingUp,
            trouble: None,
            version: "0.1.0".into(),
            commit: None,
            installed: None,
            last_contact_ms: Some(0),
            log_term: 2,
            log_index: 1234,
            write_lag_ms: None,
            flush_lag_ms: None,
            replay_lag_ms: Some(0),
            connected_since: Some(Millis(5)),
            resources: None,
        }],
        upgrade: None,
        daemons: vec![Daemon { name: "raft".into(), active: true, enabled: true }],
        changing_since: Some(Millis(7)),
        conflict: vec!["a".into()],
        ..proto::admin::ClusterStatus::default().into()
    };
    let expected = serde_json::json!({
        "cluster": "no-quorum", "this_node": "primary-node", "version": "0.1.0", "epoch": 1,
        "vip": {"addresses": ["10.0.0.12"], "holder": null}, "names": [],
        "heartbeat": "disconnected", "failure_tolerance": 0, "verdict": "No quorum.", "upgrade": null,
        "advice": [], "peer_errors": [], "name_checks": [],
        "failed_actions": [
            {"at": "1970-01-01T00:00:01.000Z", "node": "primary-node", "what": "raise VIP", "why": "link down"}],
        "nodes": [{"name": "primary-node", "public_address": "10.0.0.5", "cluster_address": "10.0.0.5:7441",
            "role": "standby", "replication": "none", "state": "catching-up", "version": "0.1.0",
            "last_contact_ms": 0, "log_term": 2, "log_index": 1234, "commit": null, "installed": null,
            "write_lag_ms": null, "flush_lag_ms": null, "replay_lag_ms": 0}],
    });
    assert_eq!(serde_json::to_value(&status).unwrap(), expected);
}
