//! A data node that starts takes no role until it knows that the others have not gone on without it. Its log may say
//! that it is the only voter, although another node was promoted since, or its disk was reverted to a snapshot.

use crate::observation::own_report::OwnReport;
use crate::probing::holder::Search;
use raft::{Meeting, NodeReport, Pace, Replica, ReplicaStatus};
use std::time::{Duration, Instant};

/// The time between two searches for another holder of the address.
const SEARCH_EVERY: Duration = Duration::from_secs(1);
/// A peer with newer data has taken the lead by then, if it can.
const ELECTION: Duration = Duration::from_secs(5);

/// What the other data nodes have said. The worst answer is the greatest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Answer {
    /// Nothing has happened without this node, or Raft knows about it.
    Clear,
    /// Only the address of the products can tell.
    Silent,
    /// It has not been asked yet, serves, or is in an epoch that has priority.
    Wait,
    /// The node with this name has committed entries that this one lacks.
    Newer(String),
}

/// Releases the held replica as soon as that is safe.
pub(super) async fn run(search: Search<'_>) {
    let (replica, began) = (search.replica, Instant::now());
    let mut changes = replica.changes(Pace::Prompt);
    let mut searched: Option<Instant> = None;
    let mut has_logged = false;
    while replica.guard().is_held() {
        let answer = ask(replica);
        note_outdated(search.own_report, replica, &answer, began);
        let is_clear = match answer {
            Answer::Clear => true,
            // Without a carrier, the search proves nothing, and no product would be served.
            Answer::Silent if vip::is_down(search.config.vip.interface.as_deref(), search.config.address) => false,
            Answer::Silent if searched.is_none_or(|at| at.elapsed() >= SEARCH_EVERY) => {
                searched = Some(Instant::now());
                // A restored backup and its original settle who serves between themselves.
                let rival = search.refresh().await.filter(|holder| !holder.is_other_cluster);
                if let Some(holder) = rival.as_ref().filter(|_| !has_logged) {
                    tracing::warn!(%holder, "this node cannot reach the other data nodes, and waits");
                    has_logged = true;
                }
                rival.is_none() && ask(replica) <= Answer::Silent
            }
            Answer::Silent | Answer::Wait | Answer::Newer(_) => false,
        };
        if is_clear { replica.guard().release() } else { changes.next_or(Some(Instant::now() + SEARCH_EVERY)).await }
    }
    note_outdated(search.own_report, replica, &Answer::Clear, began);
}

fn note_outdated(own_report: &OwnReport, replica: &Replica, answer: &Answer, began: Instant) {
    let trouble = match answer {
        Answer::Newer(name) if began.elapsed() > replica.timing().extended(ELECTION) => Some(format!(
            "its data is older than that of {name}, as after a reverted snapshot, so stop it and promote {name}"
        )),
        _ => None,
    };
    if std::mem::replace(&mut *own_report.outdated.lock(), trouble.clone()) != trouble {
        replica.announce_change();
    }
}

fn ask(replica: &Replica) -> Answer {
    let status = replica.status();
    if status.voters.is_empty() {
        return Answer::Wait;
    }
    let (views, meetings, state) = (replica.peer_views(), replica.meetings(), replica.ledger().state());
    let is_removed = |id| state.member(id).is_some_and(license::Member::is_retired);
    let data_nodes = status.peers.iter().filter(|peer| !peer.info.witness && !is_removed(peer.node_id));
    let mut worst = Answer::Clear;
    for peer in data_nodes {
        let view = views.get(&peer.node_id);
        let report = view.and_then(|view| view.fresh());
        if status.role.leader == Some(peer.node_id) && replica.inbound().heard(peer.node_id).is_some() {
            if has_caught_up(&status, report) {
                return Answer::Clear;
            }
            // If the leader dies now, its report gets old, and the address decides.
            if report.is_some() {
                return Answer::Wait;
            }
        }
        let meeting = meetings.iter().find(|(_, branch, _)| branch.node == peer.node_id).map(|(.., meeting)| *meeting);
        worst = worst.max(match (report, meeting) {
            (_, Some(Meeting::GiveWay | Meeting::Conflict { yields: true })) => Answer::Wait,
            (Some(report), None) if report.serving => Answer::Wait,
            (Some(report), None) if is_outdated(&status, report) => Answer::Newer(peer.info.name.clone()),
            (Some(_), None) => Answer::Clear,
            _ if view.is_none() => Answer::Wait,
            _ => Answer::Silent,
        });
    }
    worst
}

/// Until then, old entries may show this node as the only voter.
fn has_caught_up(status: &ReplicaStatus, leader: Option<&NodeReport>) -> bool {
    let committed = leader.and_then(|leader| leader.last_applied).map(|id| id.index);
    status.last_applied.is_some_and(|applied| applied.term == status.role.term) && status.last_log >= committed
}

/// Whether this node would elect itself although it lacks committed entries. With more voters, the others prevent that.
/// A longer log alone proves nothing, because a leader sends entries before it has stored them.
fn is_outdated(status: &ReplicaStatus, peer: &NodeReport) -> bool {
    let has_later_term = peer.last_log.is_some_and(|id| id.leader_id.term > status.role.term);
    let has_applied_more = peer.last_applied.map(|id| id.index) > status.last_log;
    status.voters == [status.node_id] && (has_later_term || has_applied_more)
}
