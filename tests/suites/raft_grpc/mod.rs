//! Tests replicas with gRPC and mutual TLS on loopback: a cluster forms, new nodes receive snapshots,
//! and strangers are refused.

mod grpc;

use self::grpc::*;
use license::Outcome;
use openraft::storage::{RaftLogReader, RaftLogStorage};
use pki::ca::Authority;
use pki::tls::{NodeTls, client_config};
use raft::{KEEP_BEHIND_SNAPSHOT, ReplicaOptions};
use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use store::{Epoch, state_digest};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_form_a_cluster_and_replicate() {
    let mut cluster = Cluster::form(3).await;
    for n in 0..50 {
        cluster.create(&format!("account {n}")).await;
    }
    cluster.equal(&[1, 2, 3]).await;
    // Any two of them continue without the third.
    cluster.stop(1).await;
    cluster.create("without node 1").await;
    cluster.start(1, EPOCH).await;
    cluster.equal(&[1, 2, 3]).await;
    assert!(cluster.has(1, "without node 1"));
    cluster.end().await;
}

/// Node 1 has first called the other node from this runtime, as when a node joins. The
/// heartbeats must not depend on it.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_process_that_is_busy_elsewhere_keeps_its_lease() {
    let mut cluster = Cluster::form(1).await;
    cluster.start(2, EPOCH).await;
    let first = cluster.nodes[&1].replica.clone();
    first.ask(2, &cluster.info(2)).await.unwrap();
    cluster.join(2).await;
    cluster.create("before").await;
    let (busy, free) = std::sync::mpsc::channel::<()>();
    let blocked = tokio::spawn(async move { free.recv() });
    let (began, lease) =
        (Instant::now(), ReplicaOptions::new(1, String::new(), EPOCH, cluster.info(1)).timings.lease());
    while first.guard().serving_until().expect("it lost its lease") < began + lease * 5 {
        std::thread::sleep(Duration::from_millis(5));
    }
    drop(busy);
    blocked.await.unwrap().unwrap_err();
    cluster.end().await;
}

/// The leader has only the end of its log, so a new node must get the start from the snapshot.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_newcomer_behind_the_purged_log_gets_a_snapshot() {
    let mut cluster = Cluster::form(1).await;
    for n in 0..100 {
        cluster.create(&format!("account {n}")).await;
    }
    // openraft deletes a thousand entries at a time. A refused command is also an entry.
    for _ in 0..KEEP_BEHIND_SNAPSHOT + 1_100 {
        assert_matches!(cluster.propose(request_account("account 0")).await, Outcome::Refused(_));
    }
    let first = cluster.nodes[&1].replica.clone();
    first.take_snapshot().await.unwrap();
    let mut metrics = first.raft_metrics();
    let purged = within("purged", metrics.wait_for(|m| m.purged.is_some())).await.unwrap().purged.unwrap();
    assert!(purged.index > 100, "the accounts are still in the log: {purged:?}");
    cluster.start(2, EPOCH).await;
    cluster.join(2).await;
    cluster.create("after the snapshot").await;
    cluster.equal(&[1, 2]).await;
    let second = &cluster.nodes[&2];
    assert!(second.replica.raft_metrics().borrow().snapshot.is_some_and(|s| s.index > purged.index));
    let mut log = second.log.clone().get_log_reader().await;
    let first_entry = log.try_get_log_entries(0..u64::MAX).await.unwrap().first().unwrap().log_id;
    assert!(first_entry.index > purged.index, "the log of the new node starts with {first_entry:?}");
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn impostors_are_refused_and_change_nothing() {
    let cluster = Cluster::form(3).await;
    cluster.create("before").await;
    cluster.equal(&[1, 2, 3]).await;
    let before = cluster.standing(2);
    let ca = cluster.ca.cert_der();
    let other = Authority::self_signed("another", 1, now()).unwrap();
    let tls =
        |authority: &Authority, node, name: &str| NodeTls::new(ca, &identity(authority, node, name)).unwrap().client();
    let mut nobody = client_config([ca]).unwrap();
    nobody.alpn_protocols = vec![b"h2".to_vec()];
    let impostors = [
        ("another node", tls(&cluster.ca, 1, CLUSTER), (3, CLUSTER), Some("the certificate is of node 1")),
        ("another cluster", tls(&cluster.ca, 3, "other"), (3, CLUSTER), Some("the caller is of cluster")),
        ("openly another cluster", tls(&cluster.ca, 3, "other"), (3, "other"), Some("is of cluster other")),
        ("another CA", tls(&other, 3, CLUSTER), (3, CLUSTER), None),
        ("no certificate", Arc::new(nobody), (3, CLUSTER), None),
    ];
    for (who, tls, claimed, why) in impostors {
        for (call, answer) in cluster.call_all(2, tls, claimed, before.0).await {
            let status = answer.expect_err(&format!("{call} by {who} was answered"));
            assert!(status.message().contains(why.unwrap_or_default()), "{call} by {who}: {status:?}");
            // Without a certificate of this cluster, no call arrives at all.
            assert_eq!(status.code() == tonic::Code::PermissionDenied, why.is_some(), "{call} by {who}: {status:?}");
        }
        assert_eq!(cluster.standing(2), before, "{who} changed something");
    }
    cluster.create("after").await;
    cluster.equal(&[1, 2, 3]).await;
    // The same calls from node 3 itself are accepted. They change the term of node 2.
    let (term, rightful) = (before.0, tls(&cluster.ca, 3, CLUSTER));
    let answers = cluster.call_all(2, rightful, (3, CLUSTER), term).await;
    assert!(answers.iter().any(|(call, answer)| *call == "vote" && answer.is_ok()), "{answers:?}");
    assert!(cluster.standing(2).0 > term, "the calls would not have changed anything");
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_of_another_epoch_is_refused_and_recorded() {
    let mut cluster = Cluster::form(3).await;
    cluster.create("before").await;
    cluster.equal(&[1, 2, 3]).await;
    let newer = Epoch { counter: EPOCH.counter + 1, id: 99 };
    cluster.stop(3).await;
    cluster.start(3, newer).await;
    let told =
        |c: &Cluster, id: u64, epoch| c.nodes[&id].replica.other_branches().iter().any(|(_, b)| b.epoch == epoch);
    cluster
        .until("each side knows of the other", |c| told(c, 1, newer) && told(c, 2, newer) && told(c, 3, EPOCH))
        .await;
    let before = state_digest(&cluster.nodes[&3].store.state()).unwrap();
    for n in 0..20 {
        cluster.create(&format!("missed {n}")).await;
    }
    cluster.equal(&[1, 2]).await;
    cluster
        .until("each sees why", |c| {
            let refused = |id: u64, by| {
                let peers = c.nodes[&id].replica.status().peers;
                peers.iter().any(|p| p.node_id == by && p.trouble.as_deref().is_some_and(|t| t.contains("epoch")))
            };
            refused(1, 3) && refused(3, 1)
        })
        .await;
    assert_eq!(state_digest(&cluster.nodes[&3].store.state()).unwrap(), before, "took entries of another epoch");
    cluster.stop(3).await;
    cluster.start(3, EPOCH).await;
    cluster.equal(&[1, 2, 3]).await;
    cluster.end().await;
}

/// Node 3 is gone. A server at its address accepts connections but never answers. With `handshake`, it also
/// completes the handshake as node 3.
async fn silent(handshake: bool) {
    let mut cluster = Cluster::form(3).await;
    cluster.create("before").await;
    cluster.equal(&[1, 2, 3]).await;
    cluster.stop(3).await;
    let connections = Arc::new(AtomicUsize::new(0));
    let listener = cluster.listen(3).await;
    let server = cluster.tls(3).server();
    let counted = connections.clone();
    let mute = tokio::spawn(async move {
        let (mut plain, mut secured) = (Vec::new(), Vec::new());
        loop {
            let (stream, _) = TcpListener::accept(&listener).await.unwrap();
            if handshake {
                let Ok(stream) = TlsAcceptor::from(server.clone()).accept(stream).await else { continue };
                secured.push(stream);
            } else {
                plain.push(stream);
            }
            counted.fetch_add(1, Ordering::Relaxed);
        }
    });
    cluster.until("a node calls the silent server", |_| connections.load(Ordering::Relaxed) > 0).await;
    for n in 0..50 {
        cluster.create(&format!("account {n}")).await;
    }
    cluster.equal(&[1, 2]).await;
    // A hand-over and a new node also do not need it.
    let active = cluster.active().await;
    cluster.nodes[&active].replica.transfer_to(3 - active, async {}).await.unwrap();
    cluster.create("after the hand-over").await;
    cluster.start(4, EPOCH).await;
    cluster.join(4).await;
    cluster.equal(&[1, 2, 4]).await;
    mute.abort();
    assert!(mute.await.unwrap_err().is_cancelled(), "the silent server has ended");
    cluster.start(3, EPOCH).await;
    cluster.equal(&[1, 2, 3, 4]).await;
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_that_accepts_and_never_answers_stops_no_other_node() {
    silent(false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_that_is_silent_after_its_handshake_stops_no_other_node() {
    silent(true).await;
}

/// Node 3's address now belongs to node 2. A caller closes the connection after the handshake,
/// and tries again and again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn there_is_a_pause_between_calls_to_a_wrong_peer() {
    let mut cluster = Cluster::form(3).await;
    cluster.create("before").await;
    cluster.equal(&[1, 2, 3]).await;
    cluster.stop(3).await;
    let listener = cluster.listen(3).await;
    let server = cluster.tls(2).server();
    let mut calls = 0;
    let wrong = async {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            calls += 1;
            let _ = TlsAcceptor::from(server.clone()).accept(stream).await;
        }
    };
    // Check the rate, not the time: there are tens of calls.
    assert!(tokio::time::timeout(Duration::from_secs(2), wrong).await.is_err());
    assert!((1..200).contains(&calls), "{calls} calls in two seconds");
    drop(listener);
    cluster.start(3, EPOCH).await;
    cluster.equal(&[1, 2, 3]).await;
    cluster.end().await;
}
