//! Decides how a node continues without a quorum, because an operator says that the other nodes are lost, and how a
//! conflict between two promoted nodes ends. The result is a change of epoch, for which the node restarts its replica.

use crate::commands::internal;
use crate::epoch::{self, Change, How, NO_LOSS};
use crate::identity::set_aside::{self, free_name, store_bytes};
use crate::judge::{Facts, Member, Stakes};
use crate::member::LocalMember;
use crate::observation::facts::look;
use license::RESTORED_IDS;
use machine::rfc3339;
use net::{AdminError, Kind};
use operations::{PairMode, Progress, on_behalf};
use proto::admin::cluster_client::ClusterClient;
use proto::admin::{PromotionStakes, ResolveRequest};
use raft::{Branch, Leaving, REPORT_FRESH};
use std::path::Path;
use std::time::{Duration, Instant};
use tonic::transport::Channel;

/// Beside the lease, this is enough to see whether the other node of a pair continues alone.
const SETTLE: Duration = Duration::from_secs(5);
/// After its lease, a node has released the virtual IP within this time, even if it is frozen.
const LINGER: Duration = Duration::from_secs(1);
const SEARCH_AGAIN: Duration = Duration::from_millis(500);

/// The stakes of a node that has continued without its lost peer. A script for a strict pair still promotes it.
fn when_alone(local: &LocalMember, facts: &Facts) -> Option<Stakes> {
    let peer = facts.peer()?;
    let is_lost = !peer.is_able() && peer.leaving == Leaving::Stays && !facts.votes(peer.id);
    let continues = PairMode::of(local.state().settings()) != PairMode::Strict;
    (continues && is_lost && facts.active == Some(facts.me))
        .then(|| Stakes { others: vec![peer.name.clone()], lacks: None })
}

/// Waits until [`stakes`] can tell whether another node has continued alone, or holds the address. A search for a
/// free address takes a moment, so a caller that only looks relies on the last one.
pub async fn until_settled(local: &LocalMember, only_looks: bool) {
    // A node that has just failed or lost its quorum may still hold the address until then.
    let lease_left = local.replica.lease_left();
    let released = Instant::now() + if lease_left.is_zero() { Duration::ZERO } else { lease_left + LINGER };
    let is_settled = || {
        let facts = look(&local.replica);
        (facts.has_quorum() || !facts.this().and_then(Member::pair).is_some_and(|pair| pair.is_unsettled)).then_some(())
    };
    let timing = local.replica.timing();
    local.wait_for(timing.lease() + timing.extended(SETTLE), is_settled).await;
    if local.identity.file.witness || only_looks && local.own_report.get().holder.is_none() {
        return;
    }
    while local.holder_search().refresh().await.is_some() && Instant::now() < released {
        tokio::time::sleep(SEARCH_AGAIN).await;
    }
}

/// Tells a peer that still answers about a promotion. It would otherwise continue alone if its disk recovered.
pub async fn announce(local: &LocalMember) {
    local.own_report.depart();
    let is_heard = look(&local.replica).peer().is_some_and(|peer| peer.here);
    if is_heard && PairMode::of(local.state().settings()) != PairMode::Strict {
        tokio::time::sleep(REPORT_FRESH).await;
    }
}

/// A change of epoch without an operator.
pub struct Takeover {
    pub change: Change,
    /// Whether it is safe only if no other node has been elected by the time this replica has stopped.
    pub needs_last_election: bool,
}

/// How this node continues without `peer`, after [`crate::observation::finding::Finding::Fenced`]. `None` if the rules
/// of the pair no longer allow it.
pub fn takeover(local: &LocalMember, peer: &str) -> Result<Option<Takeover>, AdminError> {
    // The contact may have returned and the mode changed since the finding.
    let is_fenced = local.own_report.get().has_fence && look(&local.replica).lost().is_some();
    if is_fenced {
        local.own_report.depart();
    } else if !local.own_report.depart_if_allowed() {
        return Ok(None);
    }
    let verb = if is_fenced { "fenced" } else { "lost" };
    let why = format!("{} {verb} {peer} and became active without a quorum", local.identity.file.name);
    let has_tiebreaker = local.own_report.get().pair.is_some_and(|pair| pair.mode.tiebreaker().is_some());
    let change = new_epoch(local, local.identity.file.epoch_counter, How::Alone, 0, why)?;
    let change = Change { at: NO_LOSS, aside: String::new(), is_planned: Some(false), ..change };
    Ok(Some(Takeover { change, needs_last_election: !is_fenced && !has_tiebreaker }))
}

/// The risks of promoting this node.
///
/// # Errors
/// When a promotion is not needed or not possible.
pub fn stakes(local: &LocalMember) -> Result<PromotionStakes, AdminError> {
    local.need_no_conflict()?;
    let facts = look(&local.replica);
    let has_data = facts.this().is_some_and(|this| this.replicates);
    if let Some(name) = local.set_aside.as_ref().filter(|_| facts.learning && !has_data) {
        return Err(AdminError::new(Kind::State, "this node has not copied the data of the active node yet")
            .because(format!("it has set its own data aside as {name}"))
            .hint("start the other node; if it is lost, ")
            .run(format!("ha set-aside restore {name}"))
            .then(", and then promote this node"));
    }
    let Stakes { others, lacks } = when_alone(local, &facts).map_or_else(|| facts.stakes(), Ok)?;
    let newest = rfc3339(local.state().now());
    let lacks = lacks.map(|why| format!("licenses granted after {newest} may be unknown here: {why}"));
    Ok(PromotionStakes { others, lacks: lacks.unwrap_or_default(), next: String::new() })
}

/// The change that promotes this node for the reason `why`. If it may lack data, `accept_data_loss` is needed.
pub fn promotion(
    local: &LocalMember,
    accept_data_loss: bool,
    why: String,
) -> Result<(Change, PromotionStakes), AdminError> {
    let stakes = stakes(local)?;
    if !stakes.lacks.is_empty() && !accept_data_loss {
        return Err(AdminError::new(Kind::ClusterState, "this node may not have all licenses that were granted")
            .because(stakes.lacks)
            .hint(
                "start the other nodes, or promote a node with newer data; if they are lost, repeat the command with \
                 --accept-data-loss",
            ));
    }
    room_for_copy(&local.config.data_dir)?;
    let skip_ids = if stakes.lacks.is_empty() { 0 } else { RESTORED_IDS };
    let change = new_epoch(local, local.identity.file.epoch_counter, How::Alone, skip_ids, why)?;
    let at = if stakes.lacks.is_empty() { NO_LOSS } else { change.at };
    Ok((Change { at, ..change }, stakes))
}

/// A change to a new epoch after `counter`. The others may have assigned `skip_ids` ids.
fn new_epoch(local: &LocalMember, counter: u64, how: How, skip_ids: u64, why: String) -> Result<Change, AdminError> {
    let now = (local.clock)();
    let aside = free_name(&local.config.data_dir, now);
    let splits = epoch::splits(&local.config.data_dir).map_err(internal)?;
    Ok(Change { at: now, skip_ids, splits, ..Change::after(counter, how, aside, why) })
}

/// The change with which this node gives way to the node `name` of a higher epoch. `None` if it cannot join that epoch.
pub fn giving_way(local: &LocalMember, name: &str, other: &Branch) -> anyhow::Result<Option<Change>> {
    let data_dir = &local.config.data_dir;
    if epoch::was_in(data_dir, &local.identity.file, other.epoch)? {
        *local.stranded.lock() = Some(name.to_owned());
        return Ok(None);
    }
    let counter = other.epoch.counter;
    tracing::warn!(node = name, epoch = counter, "another node was promoted; the data here is set aside");
    let own = local.replica.branch();
    let next_split = other.splits.iter().find(|split| split.counter == own.epoch.counter + 1);
    // Only in a pair does the same index mean the same entries.
    let peer = look(&local.replica).peer().map(|peer| peer.id);
    // An entry that is not applied may have been acknowledged all the same, unless that has needed the peer.
    let needs_peer = peer.is_some_and(|peer| local.replica.membership().needs(peer));
    let last = if needs_peer { own.last } else { local.replica.status().last_log.unwrap_or_default() };
    let is_redundant = peer.is_some() && next_split.is_some_and(|split| split.at.is_some() && last <= split.index);
    let why = format!("another node was promoted: {name}, to epoch {counter}");
    let mut change = Change::to(other, free_name(data_dir, (local.clock)()), why);
    if is_redundant {
        change.why += "; it has every change of this data";
        change.aside_kind = Some(set_aside::Kind::Redundant);
    }
    Ok(Some(change))
}

/// How a conflict ends.
pub enum Resolution {
    /// This node continues with this change.
    Here(Change),
    /// The node behind this connection continues.
    There(Channel),
}

/// The node `keep` continues, and the other one gives way to it.
pub fn resolution(local: &LocalMember, keep: &str) -> Result<Resolution, AdminError> {
    let me = &local.identity.file.name;
    let Some(conflict) = local.conflict.lock().clone() else {
        return Err(AdminError::new(Kind::State, "there is no conflict to resolve")
            .because("this node knows no other node that was promoted separately")
            .hint("check ")
            .command("ha status")
            .then(" on each node"));
    };
    if local.identity.file.witness {
        return Err(AdminError::new(Kind::State, "a witness has no licenses, so it cannot resolve a conflict")
            .hint("run this command on a data node"));
    }
    if keep == me {
        let why = format!("the data of {me} was kept, not that of {}", conflict.name);
        let counter = local.identity.file.epoch_counter.max(conflict.counter);
        // This is twice the number that the other node has skipped if it was promoted.
        return new_epoch(local, counter, How::Kept, 2 * RESTORED_IDS, why).map(Resolution::Here);
    }
    if keep != conflict.name {
        return Err(AdminError::new(Kind::NotFound, format!("{keep} is not one of the two"))
            .because(format!("the conflict is between {me} and {}", conflict.name)));
    }
    local.admin_of(keep).map(Resolution::There).ok_or_else(|| {
        AdminError::new(Kind::Unreachable, format!("the address of {keep} is not known here"))
            .hint(format!("run this command on {keep}"))
    })
}

/// Asks the node `keep` to end the conflict.
pub async fn resolve_there(channel: Channel, keep: &str, progress: &Progress) -> Result<(), AdminError> {
    progress.step(format!("Asking {keep} to continue..."));
    let refused = |status: tonic::Status| {
        AdminError::new(Kind::Unreachable, format!("{keep} did not complete the command"))
            .because(status.message())
            .hint(format!("run this command on {keep}"))
    };
    let request = ResolveRequest { keep: keep.to_owned() };
    let asked = ClusterClient::new(channel).resolve(on_behalf(request, "resolve")).await;
    let mut steps = asked.map_err(refused)?.into_inner();
    while let Some(step) = steps.message().await.map_err(refused)? {
        progress.step(step.text);
    }
    Ok(())
}

fn room_for_copy(data_dir: &Path) -> Result<(), AdminError> {
    let needed = store_bytes(data_dir).map_err(internal)?;
    let fs = rustix::fs::statvfs(data_dir).map_err(internal)?;
    let free = fs.f_bavail.saturating_mul(fs.f_frsize);
    // Require twice the space, so that the node can continue afterwards.
    match free / 2 >= needed {
        true => Ok(()),
        false => Err(AdminError::new(Kind::State, "there is not enough disk space for a copy of the data")
            .because(format!("the copy needs {needed} bytes, and {free} are free in {}", data_dir.display()))
            .hint("free some disk space, or delete old copies")
            .with("ha set-aside delete NAME")),
    }
}
