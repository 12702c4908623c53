//! The state machine. It applies committed batches to the state in memory, and publishes the state once for each group.

use super::codec::{Batch, CodecError, check_version};
use super::health::Health;
use super::image::Position;
use super::imager::{Order, Pending};
use super::log::LogStore;
use super::metrics::StoreMetrics;
use super::open::Store;
use super::snapshot::{SnapshotFile, Snapshots, state_digest};
use super::types::{Entry, Envelope, LeaderId, LogId, Outcomes, SnapshotMeta, StoredMembership, TypeConfig};
use arc_swap::ArcSwap;
use futures::future::BoxFuture;
use futures::{Stream, TryStreamExt};
use license::{BatchAuth, Changes, Command, State, former};
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine, Snapshot};
use openraft::{EntryPayload, OptionalSend};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::Sender;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

/// After this many entries, the state is published and the callers are answered, even if there are more entries.
const GROUP_ENTRIES: usize = 256;

/// How long commands are applied before the other tasks of Raft's thread may run, so that a long row of entries
/// does not hold back the heartbeats.
const TIME_SLICE: Duration = Duration::from_millis(10);

/// A write of the image takes milliseconds. After this time, it will never return.
const IMAGE_STALL: Duration = Duration::from_secs(30);

/// How often a node without the current sealing key checks whether the key has arrived.
const KEY_LOOK: Duration = Duration::from_millis(50);

/// The number of digests that are kept to compare them with other nodes.
const DIGESTS: usize = 8;

/// The digest of the state directly after the first `DigestMark` command of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateDigest {
    /// The log index of the entry with the mark.
    pub index: u64,
    pub nonce: u64,
    pub digest: [u8; 32],
}

/// Requests a snapshot from another node. It is newer than the given one, and this node has applied all its entries.
/// `None` if this node ends before.
pub type FetchSnapshot =
    Box<dyn Fn(Option<LogId>) -> BoxFuture<'static, Option<(SnapshotMeta, SnapshotFile)>> + Send + Sync>;

/// The data that the machine shares with readers, the image thread and snapshot builders.
pub(super) struct Shared {
    pub root: PathBuf,
    pub published: ArcSwap<State>,
    /// See [`super::StoreHandle::own_changes`]. `None` before the first call.
    pub own_changes: Mutex<Option<(Arc<State>, Arc<State>)>>,
    pub applied: watch::Sender<Option<LogId>>,
    pub pending: Arc<Mutex<Pending>>,
    pub orders: Sender<Order>,
    pub snapshots: Snapshots,
    /// Only for a store that makes no snapshots itself.
    pub fetch: OnceLock<FetchSnapshot>,
    pub log: LogStore,
    pub digests: watch::Sender<VecDeque<StateDigest>>,
    pub health: Arc<Health>,
    pub metrics: Arc<StoreMetrics>,
    /// The numbers of commands and changed records after which the image is written early.
    pub image_limits: (usize, usize),
}

impl Shared {
    /// The error for data that is too old. Its mark makes the next start wait for an operator instead of failing again.
    fn refuse_older(&self) -> io::Error {
        match Store::set_base_version(&self.root, 0) {
            Ok(()) => CodecError::Older.into(),
            Err(error) => error.into(),
        }
    }
}

/// The state machine for openraft. There is only one. Readers use [`super::StoreHandle`].
pub struct Machine {
    state: State,
    position: Position,
    changes: Changes,
    commands: usize,
    auth: Option<Arc<dyn BatchAuth>>,
    /// Whether this process has proposed the entries that are not published yet.
    own: bool,
    /// Whether the state is too old to run with, or was so before an entry that this machine has applied.
    has_older_data: bool,
    shared: Arc<Shared>,
}

type Answer = (ApplyResponder<TypeConfig>, Outcomes);

impl Machine {
    pub(super) fn new(state: State, position: Position, auth: Option<Arc<dyn BatchAuth>>, shared: Arc<Shared>) -> Self {
        let has_older_data = is_too_old(&state);
        Self { state, position, changes: Changes::new(), commands: 0, auth, own: false, has_older_data, shared }
    }

    pub(super) const fn has_older_data(&self) -> bool {
        self.has_older_data
    }

    /// Applies one entry. After an error, the machine cannot be used. An unknown entry must never be skipped, because
    /// the replicas would then differ. `slice_start` is when the current [`TIME_SLICE`] began.
    async fn entry(&mut self, entry: Entry, slice_start: &mut Instant) -> Result<Outcomes, CodecError> {
        let next = self.position.applied.map_or(0, |applied| applied.index + 1);
        if entry.log_id.index != next {
            return Err(CodecError::OutOfOrder { next });
        }
        let mut outcomes = Vec::new();
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Membership(membership) => {
                self.position.membership = StoredMembership::new(Some(entry.log_id), membership);
            }
            // It may come from a removed node. If a member has proposed it in time, the member proposes it again.
            EntryPayload::Normal(envelope) if self.is_outdated(&envelope) => {}
            EntryPayload::Normal(envelope) => {
                if let Some(batch) = self.batch(&envelope, entry.log_id.leader_id)? {
                    outcomes.reserve_exact(if self.own { batch.requests.len() } else { 0 });
                    self.commands += batch.requests.len();
                    // Nodes compare their digests by index. So all marks of an entry get the state at the first one.
                    // It is boxed, because a `State` would make this future and those of its callers very large.
                    let mut marked = None;
                    for request in &batch.requests {
                        // Readers see only the published state, and so never a part of a batch.
                        if slice_start.elapsed() >= TIME_SLICE {
                            tokio::task::yield_now().await;
                            *slice_start = Instant::now();
                        }
                        let outcome = former::apply(&mut self.state, batch.stamp, request, &mut self.changes);
                        self.has_older_data |= is_too_old(&self.state);
                        // Without a caller it is dropped at once, so that the next one uses the same memory.
                        outcomes.extend(self.own.then_some(outcome));
                        if let Command::DigestMark { nonce } = request.command {
                            let state = marked.get_or_insert_with(|| Box::new(self.state.clone()));
                            self.digest((**state).clone(), entry.log_id.index, nonce);
                        }
                    }
                    check_version(self.state.meta())?;
                }
            }
        }
        self.position.applied = Some(entry.log_id);
        Ok(Outcomes(outcomes))
    }

    /// The state after these further entries. Nothing is published or stored, so Raft cannot use the machine afterwards.
    pub(super) async fn preview(&mut self, entries: Vec<Entry>) -> io::Result<State> {
        let mut slice_start = Instant::now();
        for entry in entries {
            let id = entry.log_id;
            if self.lacks_key(&entry) {
                return Err(io::Error::other(format!("entry {id}: {}", CodecError::UnknownKey)));
            }
            self.entry(entry, &mut slice_start)
                .await
                .map_err(|error| io::Error::other(format!("entry {id}: {error}")))?;
        }
        Ok(self.state.clone())
    }

    /// The content of an entry. If no data node has made it for this position, it comes from a malicious witness. It
    /// counts as empty on all data nodes. If a node stopped here, it would stop here again at every start.
    fn batch(&mut self, envelope: &Envelope, leader: LeaderId) -> Result<Option<Batch>, CodecError> {
        let forged = match envelope.open(leader, self.auth.as_deref()) {
            Ok(batch) if self.state.admit_batch((batch.term, batch.node_id, batch.seq), &mut self.changes) => {
                return Ok(Some(batch));
            }
            Ok(batch) => CodecError::Replayed { term: batch.term, seq: batch.seq },
            Err(error) if error.is_forgery() => error,
            Err(error) => return Err(error),
        };
        tracing::error!(error = %forged, "ignored a log entry that no data node has made; remove the witness");
        Ok(None)
    }

    /// Whether it is sealed with an old key.
    fn is_outdated(&self, envelope: &Envelope) -> bool {
        let (sealing, seal) = (self.state.sealing(), envelope.seal_of());
        sealing.zip(seal).is_some_and(|(sealing, seal)| sealing.key != seal.key)
    }

    /// Whether `entry` needs the current sealing key, and this node does not have it.
    fn lacks_key(&self, entry: &Entry) -> bool {
        let (EntryPayload::Normal(envelope), Some(auth)) = (&entry.payload, &self.auth) else { return false };
        self.state.sealing().is_some() && !self.is_outdated(envelope) && has_unknown_key(entry, &**auth)
    }

    /// Calculates the digest in another thread, so that applies continue.
    fn digest(&self, state: State, index: u64, nonce: u64) {
        let shared = self.shared.clone();
        tokio::task::spawn_blocking(move || {
            let _guard = shared.health.guard("compute the digest of the state");
            match state_digest(&state) {
                Ok(digest) => shared.digests.send_modify(|digests| {
                    digests.push_back(StateDigest { index, nonce, digest });
                    if digests.len() > DIGESTS {
                        digests.pop_front();
                    }
                }),
                Err(error) => shared.health.fail(format!("cannot compute the digest of the state at {index}: {error}")),
            }
        });
    }

    /// Publishes everything that was applied, gives the changes to the image thread, and then answers the callers. So a
    /// caller with an answer can also read its effect here.
    fn publish(&mut self, answers: &mut Vec<Answer>) {
        let state = Arc::new(self.state.clone());
        self.shared.published.store(state.clone());
        self.note_own(&state);
        let mut pending = self.shared.pending.lock();
        pending.state = state;
        pending.changes.extend(std::mem::take(&mut self.changes));
        pending.position = self.position.clone();
        pending.commands += std::mem::take(&mut self.commands);
        let (most_commands, most_records) = self.shared.image_limits;
        let full = pending.commands >= most_commands || pending.changes.len() >= most_records;
        let wake = full && !std::mem::replace(&mut pending.woken, true);
        drop(pending);
        if wake {
            // If the image thread has ended, the store has already reported a failure.
            let _ = self.shared.orders.send(Order::Wake);
        }
        let stalled = self.shared.metrics.image_stalled_for();
        if stalled > IMAGE_STALL {
            self.shared.health.fail(format!("a write of the image of the state has not returned for {stalled:?}"));
        }
        self.shared.applied.send_replace(self.position.applied);
        for (responder, outcomes) in answers.drain(..) {
            responder.send(outcomes);
        }
    }

    fn note_own(&self, state: &Arc<State>) {
        let mut changes = self.shared.own_changes.lock();
        let Some((before, after)) = changes.as_mut() else { return };
        if self.own {
            *after = state.clone();
        } else if Arc::ptr_eq(before, after) {
            (*before, *after) = (state.clone(), state.clone());
        }
    }

    async fn apply_all<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut answers = Vec::new();
        let mut count = 0;
        let mut slice_start = Instant::now();
        while let Some((entry, responder)) = entries.try_next().await? {
            // Only entries of this process have a caller to answer.
            if responder.is_some() != self.own {
                self.publish(&mut answers);
                self.own = responder.is_some();
            }
            if self.lacks_key(&entry) {
                tracing::warn!("this node waits for the present sealing key from another data node");
                self.publish(&mut answers);
                while self.lacks_key(&entry) {
                    tokio::time::sleep(KEY_LOOK).await;
                }
            }
            let id = entry.log_id;
            let outcomes = self
                .entry(entry, &mut slice_start)
                .await
                .map_err(|error| io::Error::other(format!("entry {id}: {error}")))?;
            if self.has_older_data {
                return Err(self.shared.refuse_older());
            }
            answers.extend(responder.map(|responder| (responder, outcomes)));
            count += 1;
            if count == GROUP_ENTRIES {
                self.publish(&mut answers);
                count = 0;
            }
        }
        self.publish(&mut answers);
        Ok(())
    }

    async fn install(&mut self, meta: SnapshotMeta, snapshot: SnapshotFile) -> io::Result<()> {
        let shared = self.shared.clone();
        let position = Position { applied: meta.last_log_id, membership: meta.last_membership.clone() };
        // Entries that the snapshot has replaced must be removed from the disk before the snapshot is stored.
        shared.log.sync().await?;
        let load = move || -> io::Result<State> {
            let (found, state) = snapshot.load()?;
            if found != meta {
                let why = format!("the snapshot sent as {meta} is one of {found}");
                return Err(io::Error::new(io::ErrorKind::InvalidData, why));
            }
            if is_too_old(&state) {
                return Err(shared.refuse_older());
            }
            // The snapshot must be durable before the image. After a crash in between, it is installed again.
            shared.snapshots.install(&meta, &snapshot)?;
            Ok(state)
        };
        let state = Arc::new(tokio::task::spawn_blocking(load).await.map_err(io::Error::other)??);
        let (done, wait) = oneshot::channel();
        let ended = || io::Error::other("the image thread has ended");
        let order = Order::Replace { state: state.clone(), position: position.clone(), done };
        self.shared.orders.send(order).map_err(|_| ended())?;
        tokio::select! {
            replaced = wait => replaced.map_err(|_| ended())?.map_err(io::Error::other)?,
            // The image thread may hang, because sled never returns from some failed writes.
            () = self.shared.health.until_failed() => return Err(io::Error::other("the store has failed")),
        }
        self.state = (*state).clone();
        self.position = position;
        self.changes.clear();
        self.commands = 0;
        self.own = false;
        self.publish(&mut Vec::new());
        Ok(())
    }
}

/// A replay of older entries does not give the bytes that the other replicas have, so only a conversion may do it. The
/// last release begins its log with a few such entries, before it has members, and these are exact.
fn is_too_old(state: &State) -> bool {
    former::is_older(state) && state.members().next().is_some()
}

pub(super) fn has_unknown_key(entry: &Entry, auth: &dyn BatchAuth) -> bool {
    let EntryPayload::Normal(envelope) = &entry.payload else { return false };
    envelope.seal_of().is_some_and(|seal| auth.verify(&[], &seal).is_none())
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok((self.position.applied, self.position.membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let health = self.shared.health.clone();
        health.watch("apply the log", self.apply_all(entries)).await
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        let meta =
            SnapshotMeta { last_log_id: self.position.applied, last_membership: self.position.membership.clone() };
        SnapshotBuilder { state: Arc::new(self.state.clone()), meta, shared: self.shared.clone() }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotFile) -> Result<(), io::Error> {
        let health = self.shared.health.clone();
        health.watch("install a snapshot", self.install(meta.clone(), snapshot)).await
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<super::StoredSnapshot>, io::Error> {
        Ok(self.shared.snapshots.current().map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

/// Writes a snapshot of the state at the time when the builder was created.
pub struct SnapshotBuilder {
    state: Arc<State>,
    meta: SnapshotMeta,
    shared: Arc<Shared>,
}

impl SnapshotBuilder {
    /// Requests a snapshot from another node, and makes it the current one.
    async fn fetched(&self, fetch: &FetchSnapshot) -> io::Result<super::StoredSnapshot> {
        let newest = self.shared.snapshots.current().and_then(|(meta, _)| meta.last_log_id);
        let fetched = fetch(newest).await.ok_or_else(|| io::Error::other("this node ends"))?;
        self.shared.log.sync().await?;
        let shared = self.shared.clone();
        let install = move || -> io::Result<_> {
            let (meta, snapshot) = fetched;
            Ok(Snapshot { snapshot: shared.snapshots.install(&meta, &snapshot)?, meta })
        };
        self.shared.health.watch("keep a snapshot", async { tokio::task::spawn_blocking(install).await? }).await
    }
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> Result<super::StoredSnapshot, io::Error> {
        if let Some(fetch) = self.shared.fetch.get() {
            return self.fetched(fetch).await;
        }
        let (state, meta, shared) = (self.state.clone(), self.meta.clone(), self.shared.clone());
        let build = async {
            // Entries are applied before they are durable on this node. After a power failure, a snapshot that is newer
            // than the log could contradict it, and the node would not start.
            self.shared.log.sync().await?;
            let build = move || shared.snapshots.build(&state, &meta);
            Ok(tokio::task::spawn_blocking(build).await.map_err(io::Error::other)??)
        };
        let snapshot = self.shared.health.watch("build a snapshot", build).await?;
        let metrics = &self.shared.metrics;
        metrics.snapshot_bytes.store(snapshot.len(), Relaxed);
        metrics.snapshot_made_unix.store(machine::now().0 / 1_000, Relaxed);
        Ok(Snapshot { meta: self.meta.clone(), snapshot })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{Batch, Epoch};
    use crate::image::Image;
    use crate::{Envelope, LeaderId, Store, StoreOptions};
    use license::Seal;
    use license::*;
    use std::time::{Duration, Instant};

    fn large_state(instances: u64) -> State {
        let certificate =
            IdCertificate { serial: [1; 16], key_hash: [2; 32], not_before: Millis(0), not_after: Millis(1 << 40) };
        let instance = |id: u64| Instance {
            id: InstanceId(id),
            va: VirtualAccountId(2),
            udi: Udi::new("TEST-PID", format!("SN{id:08}")).into(),
            host_name: Some(format!("router-{id}").into()),
            product_type: "router".into(),
            software_version: "17.9.4".into(),
            registered: Millis(1),
            last_contact: Millis(1),
            certificate: certificate.clone(),
            token: TokenId(3),
            usage: vec![(LicenseId(4), 1)].into(),
            authorized_until: Some(Millis(1 << 40)),
            ..Instance::default()
        };
        let records = (10..10 + instances).map(|id| Record::Instance(instance(id)));
        State::from_records(records.map(|record| (record.key(), record)))
    }

    fn event_entry(index: u64) -> Entry {
        let command = Command::NoteEvent {
            event: NewEvent {
                severity: Severity::Informational,
                account: None,
                kind: "test".into(),
                message: "text".into(),
                values: None,
            },
        };
        let batch = Batch {
            epoch: Epoch::default(),
            term: 1,
            node_id: 1,
            seq: index + 1,
            stamp: Stamp::at(Millis(index)),
            requests: vec![Request { id: None, actor: "test".into(), command }],
        };
        let envelope = Envelope::seal(&batch, &|_| Some(Seal::default())).unwrap();
        let log_id = LogId { leader_id: LeaderId { term: 1, node_id: 1 }, index };
        Entry { log_id, payload: EntryPayload::Normal(envelope) }
    }

    #[tokio::test]
    async fn a_slow_apply_lets_the_other_tasks_of_its_thread_run() {
        let dir = tempfile::tempdir().unwrap();
        let (_log, mut machine, handle) = Store::open(dir.path(), StoreOptions::default()).unwrap();
        // The sleep stands for a slow command.
        let entries = (0..2).map(|index| Ok((event_entry(index), None))).inspect(|_| std::thread::sleep(TIME_SLICE));
        let heartbeat = tokio::spawn(async {});
        machine.apply(futures::stream::iter(entries)).await.unwrap();
        assert!(heartbeat.is_finished());
        assert_eq!(handle.state_at().1.map(|applied| applied.index), Some(1));
        handle.close();
    }

    /// Prints how long applies are delayed by a snapshot, and how long it takes to open a large store.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "takes long; run it in release for figures"]
    async fn applies_continue_while_a_snapshot_is_written() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("image")).unwrap();
        let state = large_state(100_000);
        Image::create(&dir.path().join("image"), 8 << 20, &state, &Position::default()).unwrap().close();
        let started = Instant::now();
        let (_log, mut machine, handle) = Store::open(dir.path(), StoreOptions::default()).unwrap();
        eprintln!("opened with 100,000 instances in {:?}", started.elapsed());
        let mut builder = machine.get_snapshot_builder().await;
        let snapshot = tokio::spawn(async move { builder.build_snapshot().await });
        let (mut worst, mut index) = (Duration::ZERO, 0);
        while !snapshot.is_finished() {
            let entry = event_entry(index);
            let started = Instant::now();
            machine.apply(futures::stream::iter([Ok((entry, None))])).await.unwrap();
            worst = worst.max(started.elapsed());
            index += 1;
        }
        let size = snapshot.await.unwrap().unwrap().snapshot.len();
        eprintln!("{index} applies beside a snapshot of {size} bytes, the longest took {worst:?}");
        assert!(index > 0);
        handle.close();
    }
}
