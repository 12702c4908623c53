//! The start and the end of the running part of a node.

use calls::{ClusterControl, Initialize};
use config::Config;
use ha::observation::finding::Finding;
use license::{Millis, Retirement};
use machine::wall_clock;
use node::internals::{Installation, Node, Process, carry_out};
use tokio::sync::mpsc::unbounded_channel;

fn config(dir: &std::path::Path) -> Config {
    let dir = dir.display();
    let text = format!(
        "name = \"one\"\ndata_dir = \"{dir}/data\"\nrole = \"data\"\naddress = \"127.93.0.1\"\n[raft]\nlisten = \"127.93.0.1:7441\"\n\
         [admin]\nsocket = \"{dir}/admin.sock\"\n[https]\nproduct = \"127.93.0.1:7443\"\ngui = \"127.93.0.1:7444\"\n\
         [vip]\ndriver = \"bind\"\n"
    );
    Config::parse(&text).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_finding_of_an_earlier_running_part_does_not_end_the_present_one() {
    let dir = tempfile::tempdir().unwrap();
    let process = Process::new(
        config(dir.path()),
        Installation::find("node.toml".as_ref()).unwrap(),
        wall_clock(),
        None,
        unbounded_channel().0,
        unbounded_channel().0,
    );
    let node = Node::new(process);
    let password_hash = "never signs in".to_owned();
    let first = Initialize { administrator: "admin".into(), password_hash, must_change: true, node_name: None };
    node.initialize(first).await.unwrap();
    let before = node.member().unwrap().identity.clone();
    node.stop_running("for the test").await;

    // A start that fails leaves nothing behind that would make the next one fail.
    let taken = std::net::TcpListener::bind("127.93.0.1:7443").unwrap();
    assert!(format!("{:#}", node.start_running().await.unwrap_err()).contains("127.93.0.1:7443"));
    drop(taken);
    let (started, meanwhile) = tokio::join!(node.start_running(), node.status());
    started.unwrap();
    assert_eq!(meanwhile.cluster, calls::ClusterState::Starting);

    // The status must not block while the holder of the address writes its report.
    let health = node.member().unwrap().health.clone();
    let asked = node.clone();
    let runtime = tokio::runtime::Handle::current();
    let asking = std::thread::spawn(move || (0..2_000).for_each(|_| drop(runtime.block_on(asked.status()))));
    let (done, finished) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        while !asking.is_finished() {
            health.holding.send_if_modified(|_| false);
        }
        done.send(()).unwrap();
    });
    finished.recv_timeout(std::time::Duration::from_secs(60)).expect("the status and the holder block each other");

    let end = Retirement { at: Millis(1), by: "ann".into() };
    carry_out(&node, &before, Finding::Retired(end.clone())).await;
    let now = node.member().expect("the running part continues").identity.clone();
    carry_out(&node, &now, Finding::Retired(end)).await;
    assert!(node.member().is_none(), "its own retirement ends it");
    node.shutdown().await;
}
