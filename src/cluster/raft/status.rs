//! The status of this replica and its peers, for commands, pages and metrics.

use super::core::Metrics;
use super::peer::Leaving;
use super::peers::{PeerView, Peers, hears_distant};
use super::probing::Probing;
use super::role::RoleState;
use machine::Resources;
use openraft::Instant as _;
use std::fmt;
use std::time::{Duration, SystemTime};
use store::{LogId, NodeInfo};

/// Term and index of a log entry, shown as `TERM/INDEX` in hexadecimal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPosition {
    pub term: u64,
    pub index: u64,
}

impl From<LogId> for LogPosition {
    fn from(id: LogId) -> Self {
        Self { term: id.leader_id.term, index: id.index }
    }
}

impl fmt::Display for LogPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:X}/{:X}", self.term, self.index)
    }
}

/// Another member, from the view of this node.
#[derive(Clone, Debug)]
pub struct PeerStatus {
    pub node_id: u64,
    pub info: NodeInfo,
    pub voter: bool,
    /// The last entry that it has acknowledged to this leader. `None` if this node does not lead.
    pub matched: Option<LogPosition>,
    /// The time since its last acknowledgement to this leader, or otherwise since its last report. For a distant node,
    /// the shorter of the two.
    pub last_contact: Option<Duration>,
    /// Since when it has answered every request.
    pub connected_since: Option<SystemTime>,
    /// The estimated time until an entry from here has arrived there, is on disk there, and is applied there.
    pub write_lag: Option<Duration>,
    pub flush_lag: Option<Duration>,
    pub replay_lag: Option<Duration>,
    /// The number of entries that it lacks, if known.
    pub behind: Option<u64>,
    /// Its version and position, as it reports them.
    pub version: Option<String>,
    pub last_log: Option<LogPosition>,
    pub last_applied: Option<LogPosition>,
    pub serving: bool,
    pub leaving: Leaving,
    /// It reports that it acknowledges nothing.
    pub stuck: bool,
    /// Its clock minus ours, in milliseconds.
    pub clock_offset_ms: Option<i64>,
    /// The free bytes on its disk, if there are only few.
    pub disk_low: Option<u64>,
    /// The resources of its machine.
    pub resources: Option<Resources>,
    /// Its problem: the one that it reports, or why it does not answer.
    pub trouble: Option<String>,
    /// The problem that it reports.
    pub own_trouble: Option<String>,
    pub digests: Vec<(u64, [u8; 32])>,
    /// For how long it has lacked an entry, if this is too long.
    pub late: Option<Duration>,
    /// The leader that it follows.
    pub leader: Option<u64>,
    /// From a present report only.
    pub probing: Option<Probing>,
}

/// The status of this replica.
#[derive(Clone, Debug)]
pub struct ReplicaStatus {
    pub node_id: u64,
    pub role: RoleState,
    pub last_log: Option<u64>,
    pub last_applied: Option<LogPosition>,
    pub committed: Option<LogPosition>,
    pub snapshot: Option<LogPosition>,
    pub voter: bool,
    pub voters: Vec<u64>,
    /// The time since a quorum has acknowledged this leader. `None` if it does not lead others.
    pub quorum_ack_age: Option<Duration>,
    pub serving: bool,
    pub draining: bool,
    /// It acknowledges nothing, because its disk completes no sync.
    pub stuck: bool,
    /// See [`PeerStatus::late`].
    pub late: Option<Duration>,
    /// Why Raft or the store has stopped.
    pub trouble: Option<String>,
    pub peers: Vec<PeerStatus>,
}

pub(super) fn peer_statuses(metrics: &Metrics, peers: &Peers, me: u64) -> Vec<PeerStatus> {
    let views = peers.views();
    let voters: Vec<u64> = metrics.membership_config.voter_ids().collect();
    let others = metrics.membership_config.nodes().filter(|(id, _)| **id != me);
    others.map(|(id, info)| peer_status(metrics, peers, views.get(id), *id, info, voters.contains(id))).collect()
}

fn peer_status(
    metrics: &Metrics,
    peers: &Peers,
    view: Option<&PeerView>,
    node_id: u64,
    info: &NodeInfo,
    voter: bool,
) -> PeerStatus {
    let report = view.and_then(|v| v.report.as_ref());
    let matched = metrics.replication.as_ref().and_then(|r| r.get(&node_id).copied().flatten());
    let acked = metrics.heartbeat.as_ref().and_then(|h| h.get(&node_id).copied().flatten());
    let since_ack = acked.map(|at| at.elapsed());
    let since_report = report.map(|(_, at)| at.elapsed());
    let peer_count = metrics.membership_config.nodes().count().saturating_sub(1);
    // The heartbeats to a distant node time out, so in an idle cluster only its reports show that it runs.
    let last_contact = if hears_distant(peer_count) && view.is_some_and(|view| peers.is_distant(view)) {
        since_ack.into_iter().chain(since_report).min()
    } else {
        since_ack.or(since_report)
    };
    let behind = matched.and_then(|m| Some(metrics.last_log_index?.saturating_sub(m.index)));
    let half_trip = view.filter(|v| v.report.is_some()).map(|v| v.round_trip / 2);
    // If no entry is missing, the lag is the time on the network. Otherwise it is at least the
    // time since the last contact.
    let lag = |missing: bool| if missing { last_contact.max(half_trip) } else { half_trip };
    let applied_there = report.and_then(|(r, _)| r.last_applied).map(|id| id.index);
    let applied_here = metrics.last_applied.map(|id| id.index);
    // A report is up to half a second old, so a few missing entries are no lag.
    let replay_missing =
        report.is_some_and(|(_, at)| at.elapsed() > Duration::from_secs(2)) && applied_there < applied_here;
    let own_trouble = report.and_then(|(r, _)| r.trouble.clone());
    PeerStatus {
        node_id,
        info: info.clone(),
        voter,
        matched: matched.map(Into::into),
        last_contact,
        connected_since: view.filter(|v| v.report.is_some()).map(|v| v.since),
        write_lag: half_trip,
        flush_lag: lag(behind.is_some_and(|b| b > 0)),
        replay_lag: lag(replay_missing),
        behind,
        version: report.map(|(r, _)| r.version.clone()),
        last_log: report.and_then(|(r, _)| r.last_log).map(Into::into),
        last_applied: report.and_then(|(r, _)| r.last_applied).map(Into::into),
        serving: report.is_some_and(|(r, _)| r.serving),
        leaving: report.map(|(r, _)| r.leaving).unwrap_or_default(),
        stuck: report.is_some_and(|(r, _)| r.stuck),
        clock_offset_ms: view.filter(|v| v.report.is_some()).map(|v| v.clock_offset_ms),
        disk_low: report.and_then(|(r, _)| r.disk_low),
        resources: report.and_then(|(r, _)| r.resources),
        trouble: view.and_then(|v| v.trouble.clone()).or_else(|| own_trouble.clone()),
        own_trouble,
        late: peers.late(node_id),
        leader: report.and_then(|(r, _)| r.leader),
        probing: view.and_then(PeerView::fresh).and_then(|r| r.probing.clone()),
        digests: report.map(|(r, _)| r.digests.clone()).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_have_the_format_of_the_incumbent() {
        assert_eq!(LogPosition { term: 2, index: 0x53C_DB68 }.to_string(), "2/53CDB68");
    }
}
