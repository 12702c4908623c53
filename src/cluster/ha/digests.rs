//! Compares the states of the replicas. From time to time, the active node makes all replicas take a digest after the
//! same log entry. Then each replica compares its digest with those of the others.

use super::control::{Control, commit};
use super::facts::is_fresh;
use super::failed::{Failed, Unrecorded};
use super::finding::{Finding, Teller};
use super::running::Running;
use super::switchover::released;
use calls::{FailedAction, NodeDigest};
use license::{Command, Millis, UPKEEP};
use machine::Clock;
use net::AdminError;
use pki::random;
use raft::{Agreement, CAUGHT_UP_WITHIN, PeerStatus, Replica};
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::{StateDigest, StoreHandle};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use vip::Holding;

/// How often to check whether a digest is due and whether digests differ. Peers report every half second.
const LOOK: Duration = Duration::from_millis(500);
/// A digest is due after this many entries, but not before the shortest time between two digests. The digest of a large
/// state keeps a processor busy for some hundred milliseconds.
const ENTRIES: u64 = 10_000;
const SHORTEST: Duration = Duration::from_secs(60);
/// After this time, all replicas have reported a digest.
const TAKES: Duration = Duration::from_secs(10);
/// An outvoted node waits for this time before it stops, so that the others receive its digest and
/// can say why it has stopped.
const HEARD: Duration = Duration::from_millis(1_500);
/// After this time, a digest is due even if there were fewer changes.
const LONGEST: Duration = Duration::from_hours(1);

/// Peers need up to a second for the digest of 300,000 instances, and report every half second.
const PATIENCE: Duration = Duration::from_secs(5);
const LOOK_FOR_ALL: Duration = Duration::from_millis(50);

impl Control {
    /// Makes all replicas take a digest after the same log entry, and collects the digests.
    pub(super) async fn collect_all_digests(&self) -> Result<Vec<NodeDigest>, AdminError> {
        let running = self.need_running()?;
        let nonce = u64::from_le_bytes(random::bytes());
        commit(&*running.ledger(), "doctor", Command::DigestMark { nonce }).await?;
        let deadline = tokio::time::Instant::now() + PATIENCE;
        loop {
            let digests = collect_digests(&running, nonce);
            let complete = !digests.is_empty() && digests.iter().all(|d| d.digest.is_some());
            if complete || tokio::time::Instant::now() > deadline {
                return Ok(digests);
            }
            tokio::time::sleep(LOOK_FOR_ALL).await;
        }
    }
}

fn collect_digests(running: &Running, nonce: u64) -> Vec<NodeDigest> {
    let mine = running.store.digests().borrow().iter().find(|d| d.nonce == nonce).copied();
    let Some(StateDigest { index, digest, .. }) = mine else { return Vec::new() };
    let mut all = vec![NodeDigest { node: running.identity.file.name.clone(), digest: Some(hex::encode(digest)) }];
    for peer in running.replica.status().peers {
        let theirs = peer.digests.iter().find(|(i, _)| *i == index);
        all.push(NodeDigest { node: peer.info.name.clone(), digest: theirs.map(|(_, d)| hex::encode(d)) });
    }
    all
}

/// On the active node: makes all replicas take a digest when one is due.
pub(super) async fn mark(replica: Arc<Replica>, store: StoreHandle, stop: CancellationToken) {
    let mut last: Option<Mark> = None;
    while !stop.is_cancelled() {
        let serving = replica.guard().serving_until().is_some();
        last = last.filter(|_| serving);
        let (company, index) = (company(&replica), applied(&replica));
        // Do not start at once after a take-over, because products reconnect and need the processor.
        let before = last.get_or_insert_with(|| Mark { index, at: Instant::now() });
        let newest = store.digests().borrow().back().map(|digest| digest.index);
        if serving && !company.is_empty() && before.another_is_due(index, newest, &company) {
            let command = Command::DigestMark { nonce: u64::from_le_bytes(random::bytes()) };
            match replica.ledger().propose(random::u128(), UPKEEP, command).await {
                Ok(_) => last = Some(Mark { index: applied(&replica), at: Instant::now() }),
                Err(error) => tracing::info!(%error, "the replicas took no digest"),
            }
        }
        tokio::select! {
            () = tokio::time::sleep(LOOK) => {}
            () = stop.cancelled() => {}
        }
    }
}

/// The time of the last digest and its log entry. At first, the time when this node became active.
struct Mark {
    index: u64,
    at: Instant,
}

impl Mark {
    /// A digest is also due when a node without the `newest` one has connected. After that, it may be promoted.
    fn another_is_due(&self, index: u64, newest: Option<u64>, company: &[PeerStatus]) -> bool {
        let (changed, age) = (index.saturating_sub(self.index), self.at.elapsed());
        let has_newest = |peer: &PeerStatus| peer.digests.iter().any(|(index, _)| Some(*index) == newest);
        (age >= TAKES && !company.iter().all(has_newest))
            || (changed >= ENTRIES && age >= SHORTEST)
            || (changed > 0 && age >= LONGEST)
    }
}

/// The connected peers that have the whole log.
fn company(replica: &Replica) -> Vec<PeerStatus> {
    let here = |behind: Option<u64>| behind.is_some_and(|behind| behind <= CAUGHT_UP_WITHIN);
    let peers = replica.status().peers.into_iter();
    peers.filter(|peer| is_fresh(peer) && here(peer.behind)).collect()
}

fn applied(replica: &Replica) -> u64 {
    replica.status().last_applied.map_or(0, |id| id.index)
}

/// Compares the digests and reports the result.
pub(super) struct Compare {
    pub name: String,
    pub replica: Arc<Replica>,
    pub holding: watch::Receiver<Holding>,
    pub failed: Arc<Failed>,
    pub teller: Teller,
    pub clock: Clock,
}

impl Compare {
    /// Runs until most nodes have a different state than this one. Then this node stops serving and reports it.
    pub(super) async fn run(self, stop: CancellationToken) {
        let mut since: Option<Millis> = None;
        let mut unrecorded = Unrecorded::default();
        while !stop.is_cancelled() {
            match self.replica.agreement() {
                Agreement::Equal => {
                    since = None;
                    unrecorded.forget();
                    self.failed.set("digests", Vec::new());
                }
                Agreement::Differs { index, peers } => {
                    let at = *since.get_or_insert_with(|| (self.clock)());
                    if let Some(message) = self.note(at, index, &self.replica.names(&peers)) {
                        unrecorded.put(message);
                    }
                }
                Agreement::Outvoted { index } => {
                    tracing::error!(index, "most nodes have a different state than this one, so it stops");
                    self.leave().await;
                    self.replica.guard().bar();
                    tokio::select! {
                        () = tokio::time::sleep(HEARD) => self.teller.tell(Finding::Outvoted { index }),
                        () = stop.cancelled() => {}
                    }
                    return;
                }
            }
            unrecorded.record(&self.replica, "replicas-differ").await;
            tokio::select! {
                () = tokio::time::sleep(LOOK) => {}
                () = stop.cancelled() => {}
            }
        }
    }

    /// Shows in the status that these nodes differ. Returns the message for an event if this is new.
    fn note(&self, at: Millis, index: u64, names: &[String]) -> Option<String> {
        let action = |name: &String| FailedAction {
            at,
            node: name.clone(),
            what: "comparing the data".into(),
            why: format!(
                "its data differs from that of {} after entry {index:X}; do not promote this node or switch over to \
                 it. Run `licraft doctor` on each node, and provision the node with the wrong data again",
                self.name
            ),
        };
        if !self.failed.set("digests", names.iter().map(action).collect()) {
            return None;
        }
        let message = format!("the data of {} and {} differs after entry {index:X}", self.name, names.join(" and "));
        tracing::error!(message, "the replicas differ");
        Some(message)
    }

    /// If this node is active, hands over to a node with the data of the majority.
    async fn leave(&self) {
        let fit = |peer: &PeerStatus| peer.voter && !peer.info.witness && is_fresh(peer);
        let Some(target) = self.replica.status().peers.into_iter().find(fit) else { return };
        if self.replica.guard().serving_until().is_none() {
            return;
        }
        match self.replica.transfer_to(target.node_id, released(self.holding.clone())).await {
            Ok(_) => tracing::info!(to = target.info.name, "handed over"),
            Err(error) => tracing::error!(%error, "the hand-over failed; the other nodes elect a new leader"),
        }
    }
}
