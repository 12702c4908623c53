//! What a replica says about itself to the other nodes.

use super::branch::{Backing, Branch};
use super::clock::Watch;
use super::core::{Core, Metrics};
use super::lease::LeaseGuard;
use super::options::ReplicaOptions;
use super::parts::StoreView;
use super::peer::NodeReport;
use super::peers::Peers;
use license::DATA_VERSION;
use std::sync::Arc;

/// The problem that prevents this node from serving well.
pub(super) fn trouble(
    metrics: &Metrics,
    guard: &LeaseGuard,
    options: &ReplicaOptions,
    peers: &Peers,
) -> Option<String> {
    let store = guard.store();
    let stalled = || guard.stalled().map(|waited| format!("the disk has completed no sync for {} s", waited.as_secs()));
    let raft = metrics.running_state.as_ref().err().map(ToString::to_string);
    let clock = || {
        let clocks = peers.clocks((options.clock)());
        // If it is unclear which clock is wrong, the node that serves continues, and the others do not take over.
        let yields = || clocks.disputed() && guard.serving_until().is_none() && peers.somebody_serves();
        clocks.disagreement().or_else(|| yields().then(|| clocks.describe()))
    };
    let here = raft.or_else(|| store.failed()).or_else(|| store.refuses()).or_else(stalled);
    here.or_else(|| (options.trouble)()).or_else(clock)
}

pub(super) fn brancher(
    options: &ReplicaOptions,
    core: &Arc<dyn Core>,
    view: &Arc<dyn StoreView>,
) -> Arc<dyn Fn() -> Branch + Send + Sync> {
    let (metrics, view) = (core.metrics(), view.clone());
    let (node, epoch, splits) = (options.node_id, options.epoch, options.splits.clone());
    Arc::new(move || {
        let changed = view.state().meta().changed;
        let metrics = metrics.borrow();
        let members = &metrics.membership_config;
        let is_majority = members.nodes().count() > 2 && members.voter_ids().count() > 1;
        let last = metrics.last_applied.map_or(0, |id| id.index);
        let backing = if is_majority { Backing::Majority } else { Backing::OneNode };
        Branch { node, epoch, splits: splits.clone(), last, changed, backing }
    })
}

pub(super) fn reporter(
    options: &ReplicaOptions,
    core: &Arc<dyn Core>,
    guard: &LeaseGuard,
    view: &Arc<dyn StoreView>,
    peers: &Arc<Peers>,
    watch: Arc<Watch>,
) -> Arc<dyn Fn() -> NodeReport + Send + Sync> {
    let (metrics, core, guard, view) = (core.metrics(), core.clone(), guard.clone(), view.clone());
    let (me, options, peers) = (options.node_id, options.clone(), peers.clone());
    Arc::new(move || {
        let serving = guard.serving_until().is_some();
        let reading = watch.read(&view.state());
        // Copy the metrics: the code below reads them again, and two reads at the same time may block forever.
        let metrics = metrics.borrow().clone();
        NodeReport {
            node_id: me,
            version: options.version.clone(),
            data_version: DATA_VERSION,
            program: (options.program)(),
            wall: reading.wall,
            steady: reading.steady,
            disk_low: view.disk_low(),
            resources: (options.resources)(),
            term: metrics.current_term,
            leader: metrics.current_leader,
            last_log: core.last_log(),
            last_applied: metrics.last_applied,
            voter: metrics.membership_config.voter_ids().any(|id| id == me),
            serving,
            leaving: (options.leaving)(),
            stuck: guard.stalled().is_some(),
            trouble: trouble(&metrics, &guard, &options, &peers),
            digests: view.digests(),
            stretch: guard.timing.promised(),
            probing: (options.probing)()
                .map(|probing| peers.with_silent(peers.with_losses(guard.with_slow_disk(probing)))),
            keys: view.state().members().filter(|m| !m.is_retired()).map(|m| (m.node_id, m.key_hash)).collect(),
        }
    })
}
