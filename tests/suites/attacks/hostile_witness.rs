//! An attacker controls the witness. It votes and has its own key, but none of its statements
//! about the data may be trusted.

use ha::identity::{NodeFile, NodeIdentity};
use license::BatchAuth;
use license::{Changes, Command, Millis, Request, RequestId, Role, Sealed, Stamp, State, User};
use pki::seal::Sealer;
use pki::tls::NodeTls;
use raft::{Connect, GrpcConnect, Header, Lane};
use store::{LeaderId, LogId, NodeInfo, SnapshotMeta, Vote, write_snapshot};
use testkit::caller::Caller;
use testkit::demo::{Lab, SECONDARY, WITNESS, port};

/// A state in which the attacker is the administrator.
fn made_up() -> State {
    let mut state = State::default();
    let administrator = User::new("mallory".into(), Role::SystemAdministrator, Sealed(vec![1]), false);
    let command = Command::Initialize { server_uid: "00".into(), administrator, data_version: license::DATA_VERSION };
    let request = Request { id: RequestId::own(1), actor: "mallory".into(), command };
    state.apply(Stamp::at(Millis(1)), &request, &mut Changes::new());
    state
}

#[test]
fn a_witness_cannot_forge_a_state() {
    let lab = Lab::start();
    let data = |node: &str| lab.folder().join(node).join("data");
    let witness = NodeIdentity::load(&data(WITNESS)).unwrap();
    let victim = NodeFile::load(&data(SECONDARY)).unwrap().node_id;
    let (file, tls) = (&witness.file, NodeTls::new(&witness.ca.load().certificate, &witness.shown()).unwrap());
    let header = Header {
        from: file.node_id,
        to: victim,
        cluster: file.cluster_id.as_str().into(),
        epoch: file.epoch().unwrap(),
        timings: file.timings(),
    };
    let place = NodeInfo {
        name: SECONDARY.into(),
        public_address: "127.0.0.10".into(),
        cluster_address: format!("127.0.0.10:{}", port(2)),
        witness: false,
    };
    let leader_id = LeaderId { term: 1_000, node_id: file.node_id };
    let meta = SnapshotMeta { last_log_id: Some(LogId { leader_id, index: 1 << 40 }), ..SnapshotMeta::default() };
    Caller::new(&lab, 1).runtime.block_on(async {
        let peer = GrpcConnect::new(tls, None, header).peer(victim, &place, Lane::Main);
        peer.report().await.expect("the call of a witness must be accepted, otherwise this test proves nothing");
        let own = Sealer::generate();
        for seal in [None, Some(&own as &dyn BatchAuth)] {
            let mut snapshot = Vec::new();
            write_snapshot(&made_up(), &meta, seal, &mut snapshot).unwrap();
            let vote = Vote { leader_id, committed: true };
            let refused = peer.snapshot(vote, meta.clone(), Box::pin(std::io::Cursor::new(snapshot))).await;
            let refused = refused.unwrap_err().to_string();
            assert!(refused.contains("no seal of a data node"), "{refused}");
        }
    });
    let users = lab.json(SECONDARY, &["user", "list"]);
    assert!(users.as_array().unwrap().iter().all(|user| user["name"] != "mallory"), "{users}");
}
