//! Metrics of this node's part in the cluster.

use ha::member::LocalMember;
use ha::observation::facts::look;
use pki::ca;
use raft::{ProposerStats, ReplicaStatus};
use std::sync::atomic::{AtomicU64, Ordering};
use store::StoreMetrics;
use telemetry::{Readings, flag, of_licenses};

/// The replica, the address and the certificates. On the active node also the licenses.
pub fn of_member(readings: &mut Readings, member: &LocalMember) {
    let LocalMember { replica, identity, .. } = member;
    let mut status = replica.status();
    let is_active = status.serving;
    status.serving = is_active && !look(replica).stands_still();
    of_replica(readings, &status, replica.proposer_stats(), &member.store.metrics());
    let held = flag(!member.health.holding.borrow().held.is_empty());
    readings.gauge("licraft_vip_held", "1 where this node holds the virtual address", held);
    let end = |certificate: &[u8]| ca::not_after(certificate).ok();
    let own = identity.tls.load().chain.first().and_then(|certificate| end(certificate));
    let mut certificates = vec![("node", own), ("cluster-ca", end(&identity.ca.load().certificate))];
    if is_active {
        let state = member.state();
        certificates.push(("products", state.server_certificate().current.as_ref().map(|c| c.not_after)));
        certificates.push(("browsers", state.browser_certificate().map(|c| c.not_after)));
        of_licenses(readings, &state);
    }
    readings.certificates(certificates);
}

/// The state of Raft and of the log on this node.
pub fn of_replica(readings: &mut Readings, status: &ReplicaStatus, proposer: &ProposerStats, store: &StoreMetrics) {
    let count = |count: &AtomicU64| count.load(Ordering::Relaxed) as f64;
    readings.gauge("licraft_serving", "1 where licenses are served now", flag(status.serving));
    let leads = status.role.leader == Some(status.node_id);
    readings.gauge("licraft_raft_leader", "1 where this node is the Raft leader", flag(leads));
    readings.gauge("licraft_raft_term", "Current Raft term", status.role.term as f64);
    let applied = status.last_applied.map(|id| id.index as f64);
    readings.gauge("licraft_raft_applied_index", "Index of the last applied log entry", applied);
    let age = status.quorum_ack_age.map(|age| age.as_secs_f64());
    readings.gauge("licraft_raft_quorum_ack_age_seconds", "Time since a quorum last acknowledged this leader", age);
    readings.counter("licraft_proposed_batches", "Batches proposed by this process", count(&proposer.batches));
    readings.counter("licraft_proposed_commands", "Commands in them", count(&proposer.commands));
    readings.latency("licraft_log_fsync_latency_seconds", "Duration of a disk sync of the Raft log", &store.barrier_us);
    let made = Some(count(&store.snapshot_made_unix)).filter(|made| *made > 0.0);
    readings.gauge("licraft_snapshot_timestamp_seconds", "When this process last made a snapshot", made);
    let offsets = status.peers.iter().filter_map(|peer| {
        let offset = peer.clock_offset_ms? as f64 / 1e3;
        Some((vec![("node", peer.info.name.clone())], offset))
    });
    readings.gauges("licraft_node_clock_offset_seconds", "How far the clock of a node is ahead of this one's", offsets);
}
