//! The pinned requests of data version 11: those of version 10, then the upgrade. While the version is open, add a request
//! for each new effect here.

use super::results::{Requests, pinned};
use super::version_6::Server;
use license::{Command, Member, Settings};

pub fn requests() -> Vec<Requests> {
    let mut server = Server::after(pinned(10).swap_remove(0));
    server.run(Command::UseDataVersion { version: 11 });
    assert_eq!(server.state.data_version(), 11);
    let instance = server.state.instances(None).next().unwrap().id;
    for host in ["10.0.0.5", "10.0.0.12"] {
        server.run(Command::NoteUsedHosts { sightings: vec![(instance, Some(host.into()))] });
    }
    let member = Member {
        node_id: 90,
        name: "direct".into(),
        public_address: "10.0.0.90".into(),
        cluster_address: "10.0.0.90:7441".into(),
        witness: false,
        key_hash: [90; 32],
        joined: license::Millis(0),
        retired: None,
    };
    server.run(Command::PutMember { member });
    let mut settings = server.state.settings().clone();
    settings.named.insert(Settings::DIRECT.into(), "on".into());
    server.run(Command::SetSettings { settings });
    server.run(Command::Resume { node_id: 90, term: 900, cause: "start".into(), planned: true, gap_ms: 0 });
    server.run(Command::NoteInterruption { node_id: 90, term: 900, cause: "paused".into(), gap_ms: 2_000 });
    server.run(Command::NoteGap { term: 900, gap_ms: 2_100 });
    server.run(Command::EndCluster { node_id: 90 });
    vec![server.requests]
}
