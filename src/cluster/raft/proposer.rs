//! Combines commands into batches. It adds the time stamp and the MAC, proposes the batch, and returns the outcomes.
//!
//! It has no task. A caller first lets others add their commands. Then it sends the next batch itself, if the pipeline
//! has space. If the pipeline is full, the commands wait until a batch is complete, and the task that completes it
//! sends them.

use super::clock::Stamper;
use super::confirmation::Confirmations;
use super::core::{Core, Written};
use super::lease::{Leading, LeaseGuard};
use super::{Ledger, ProposeError};
use license::{BatchAuth, Outcome, Request, State};
use openraft::errors::ClientWriteError;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use store::codec::{Batch, CodecError, Epoch};
use store::{Callback, Envelope};
use tokio::sync::{self, Notify, oneshot};
use tokio::time::Instant;

/// The highest number of commands that wait or are in progress. More are refused. At full speed, this is the work of a
/// quarter of a second, so each accepted command is answered soon.
pub const MAX_WAITING: usize = 16_384;
/// The highest number of commands in one batch. This is enough to share the cost of one disk sync, and keeps the batch
/// far below the size limit.
pub const MAX_BATCH: usize = 256;
/// The highest number of batches in progress. Two are enough to keep all steps busy; more would only
/// make the batches smaller.
pub const MAX_IN_FLIGHT: usize = 2;
/// A batch of this size does not wait for more commands.
const LARGE_BATCH: usize = 64;
/// A batch waits for more commands at most until this time after the previous batch.
const GATHER: Duration = Duration::from_millis(25);
/// How long a caller waits. It is longer than any election. After it, the outcome is unknown.
pub const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a batch is created again because leadership was lost and won again before it was appended.
const MAX_ATTEMPTS: u32 = 3;

type Reply = Result<Outcome, ProposeError>;

struct Waiting {
    request: Request,
    reply: oneshot::Sender<Reply>,
    attempts: u32,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<Waiting>,
    /// A caller lets other tasks add their commands before it sends.
    gathering: bool,
    /// A caller is sending batches.
    sealing: bool,
    in_flight: usize,
    in_flight_commands: usize,
    /// An estimate of the number of callers: the recent peak of [`Queue::pending`].
    callers: usize,
    /// When the previous batch was sent.
    sent: Option<Instant>,
    stopped: Option<String>,
}

impl Queue {
    fn pending(&self) -> usize {
        self.waiting.len() + self.in_flight_commands
    }

    fn push(&mut self, waiting: Waiting) {
        self.waiting.push_back(waiting);
        self.callers = self.callers.max(self.pending());
    }

    /// Whether the waiting commands should wait for more. A batch costs as much processor time as several requests, so
    /// it waits for half of the callers. The other half keeps the pipeline busy.
    fn expects_more(&self) -> bool {
        (1..(self.callers / 2).min(LARGE_BATCH)).contains(&self.waiting.len())
    }

    fn take_batch(&mut self) -> Vec<Waiting> {
        let count = self.waiting.len().min(MAX_BATCH);
        debug_assert!(count > 0 && self.in_flight < MAX_IN_FLIGHT, "no room for a batch of {count}");
        self.in_flight += 1;
        self.in_flight_commands += count;
        // The estimate follows a load that falls slowly.
        self.callers = self.callers * 15 / 16;
        self.sent = Some(Instant::now());
        self.waiting.drain(..count).collect()
    }
}

#[derive(Debug, Default)]
pub struct ProposerStats {
    pub batches: AtomicU64,
    pub commands: AtomicU64,
    pub refused_busy: AtomicU64,
    pub unknown: AtomicU64,
    pub resealed: AtomicU64,
}

/// What a proposer needs from its node.
pub(super) struct ProposerParts {
    pub core: Arc<dyn Core>,
    pub guard: LeaseGuard,
    pub stamper: Stamper,
    /// `None` on a witness, which never proposes.
    pub auth: Option<Arc<dyn BatchAuth>>,
    pub epoch: Epoch,
    pub me: u64,
    pub state: Arc<dyn StateSource>,
    pub active_name: Arc<dyn Fn() -> Option<String> + Send + Sync>,
}

/// Returns the newest applied state.
pub trait StateSource: Send + Sync + 'static {
    /// The call is cheap, and the state does not change.
    fn state(&self) -> Arc<State>;
}

/// Every command goes through this type into the log.
pub struct Proposer {
    parts: ProposerParts,
    queue: Mutex<Queue>,
    /// Wakes the caller that gathers commands.
    enough: Notify,
    /// Only one [bulk command](license::Command::is_bulk) is in progress. Raft's thread applies them, and several in a row
    /// would hold back the heartbeats until the lease expires.
    bulk: sync::Mutex<()>,
    /// The number of batches since the start.
    sealed: AtomicU64,
    pub(super) confirmations: Confirmations,
    pub stats: ProposerStats,
}

impl Proposer {
    pub(super) fn new(parts: ProposerParts) -> Arc<Self> {
        let confirmations = Confirmations::new(parts.core.clone(), parts.guard.clone());
        Arc::new(Self {
            parts,
            confirmations,
            queue: Mutex::default(),
            enough: Notify::new(),
            bulk: sync::Mutex::default(),
            sealed: AtomicU64::new(0),
            stats: ProposerStats::default(),
        })
    }

    /// The number of commands that wait or are in progress.
    #[must_use]
    pub fn pending(&self) -> usize {
        self.queue.lock().pending()
    }

    pub(super) fn is_active(&self) -> bool {
        self.parts.guard.serving().is_some()
    }

    /// Whether the next command would report a change in the doubt about this node's clock.
    #[must_use]
    pub(super) fn clock_news(&self) -> bool {
        self.parts.stamper.news(&self.parts.state.state())
    }

    /// Ends all waiting commands. They were not proposed.
    pub(super) fn stop(&self, why: &str) {
        let waiting = {
            let mut queue = self.queue.lock();
            queue.stopped = Some(why.to_owned());
            std::mem::take(&mut queue.waiting)
        };
        reply_all(waiting, &ProposeError::Stopped { why: why.to_owned() });
    }

    async fn bulk_turn(&self) -> Result<sync::MutexGuard<'_, ()>, ProposeError> {
        tokio::time::timeout(PROPOSE_TIMEOUT, self.bulk.lock()).await.map_err(|_| {
            self.stats.refused_busy.fetch_add(1, Ordering::Relaxed);
            ProposeError::Busy { retry_after_ms: 1_000 }
        })
    }

    fn admit(self: &Arc<Self>, request: Request) -> Result<oneshot::Receiver<Reply>, ProposeError> {
        if self.parts.guard.serving().is_none() {
            return Err(self.not_active());
        }
        if let Some(why) = self.parts.guard.store().refuses() {
            tracing::warn!(why, "refusing new work");
            return Err(ProposeError::Busy { retry_after_ms: 5_000 });
        }
        let (reply, outcome) = oneshot::channel();
        let mut queue = self.queue.lock();
        if let Some(why) = &queue.stopped {
            return Err(ProposeError::Stopped { why: why.clone() });
        }
        if queue.pending() >= MAX_WAITING {
            drop(queue);
            self.stats.refused_busy.fetch_add(1, Ordering::Relaxed);
            return Err(ProposeError::Busy { retry_after_ms: 250 });
        }
        let expected = queue.expects_more();
        queue.push(Waiting { request, reply, attempts: 0 });
        if expected && !queue.expects_more() {
            drop(queue);
            self.enough.notify_waiters();
        }
        Ok(outcome)
    }

    /// Lets all ready tasks run, waits for the commands that are expected, and then sends all.
    async fn gather(self: &Arc<Self>) {
        if std::mem::replace(&mut self.queue.lock().gathering, true) {
            return;
        }
        let gathering = Gathering(self);
        // A yield wakes another thread, which would only delay a lone caller.
        if self.queue.lock().callers <= 1 {
            return;
        }
        // A yield ends at its next poll, which a connection may make at once. In a task of its own, it lasts until the
        // other tasks have run. That task fails only when the runtime ends.
        if tokio::spawn(tokio::task::yield_now()).await.is_err() {
            return;
        }
        let enough = self.enough.notified();
        let previous = {
            let queue = self.queue.lock();
            queue.sent.filter(|_| queue.expects_more())
        };
        if let Some(end) = previous.map(|sent| sent + GATHER)
            && (end <= Instant::now() || tokio::time::timeout_at(end, enough).await.is_err())
        {
            // There are fewer callers than before.
            let mut queue = self.queue.lock();
            queue.callers = queue.pending();
        }
        drop(gathering);
    }

    fn send_gathered(self: &Arc<Self>) {
        self.queue.lock().gathering = false;
        self.pump();
    }

    /// Sends the commands that wait for others. Call it before this node stops accepting commands.
    pub(super) fn flush(self: &Arc<Self>) {
        self.queue.lock().callers = 0;
        self.send_gathered();
        self.enough.notify_waiters();
    }

    /// Sends batches while the pipeline has space. Only one caller does this at a time, so that batches reach the log
    /// in the order of their time stamps. It also sends the commands that others add in the meantime.
    fn pump(self: &Arc<Self>) {
        let mut queue = self.queue.lock();
        while !queue.gathering && !queue.sealing && queue.in_flight < MAX_IN_FLIGHT && !queue.waiting.is_empty() {
            let batch = queue.take_batch();
            queue.sealing = true;
            drop(queue);
            self.send(batch);
            queue = self.queue.lock();
            queue.sealing = false;
        }
    }

    /// Stamps and proposes `batch`. If this fails, answers its callers.
    fn send(self: &Arc<Self>, batch: Vec<Waiting>) {
        let Some(leading) = self.parts.guard.serving() else { return self.give_up(batch, &self.not_active()) };
        let (requests, callers): (Vec<_>, Vec<_>) =
            batch.into_iter().map(|w| (w.request, (w.reply, w.attempts))).unzip();
        let (requests, sealed) = self.seal(leading, requests);
        let rejoin = |(request, (reply, attempts))| Waiting { request, reply, attempts };
        let mut batch: Vec<Waiting> = requests.into_iter().zip(callers).map(rejoin).collect();
        match sealed {
            Ok(envelope) => self.write(leading, envelope, batch),
            Err(SealError::Codec(CodecError::TooLong { .. })) if batch.len() > 1 => {
                let rest = batch.split_off(batch.len() / 2);
                self.queue.lock().in_flight += 1;
                self.send(batch);
                self.send(rest);
            }
            Err(error) => {
                tracing::error!(%error, "cannot seal a batch");
                self.give_up(batch, &ProposeError::Stopped { why: error.to_string() });
            }
        }
    }

    fn write(self: &Arc<Self>, leading: Leading, envelope: Envelope, batch: Vec<Waiting>) {
        self.stats.batches.fetch_add(1, Ordering::Relaxed);
        self.stats.commands.fetch_add(batch.len() as u64, Ordering::Relaxed);
        let flight = Flight { proposer: self.clone(), batch };
        let done = Callback::new(move |written| flight.complete(written));
        // After an error, the callback is dropped without a call, and this answers the batch.
        if let Err(why) = self.parts.core.write(envelope, leading.leader, done) {
            tracing::error!(why, "cannot hand a batch to Raft");
        }
    }

    fn give_up(&self, batch: Vec<Waiting>, error: &ProposeError) {
        self.landed(batch.len());
        reply_all(batch, error);
    }

    /// Creates the batch with its MAC. Returns the requests, too.
    fn seal(&self, leading: Leading, requests: Vec<Request>) -> (Vec<Request>, Result<Envelope, SealError>) {
        let Some(auth) = &self.parts.auth else { return (requests, Err(SealError::Witness)) };
        let state = self.parts.state.state();
        let stamp = match self.parts.stamper.stamp(&state) {
            Ok(stamp) => stamp,
            Err(why) => return (requests, Err(SealError::Clock(why))),
        };
        debug_assert!(stamp.at >= state.now(), "the time of the state never goes back");
        debug_assert_eq!(leading.leader.node_id, self.parts.me, "only the leader proposes");
        let batch = Batch {
            epoch: self.parts.epoch,
            term: leading.leader.term,
            node_id: self.parts.me,
            // Batches reach the log in the order of these numbers, and a restart starts a new term.
            seq: self.sealed.fetch_add(1, Ordering::Relaxed) + 1,
            stamp,
            requests,
        };
        let key = state.sealing().map(|sealing| sealing.key);
        let sealed = Envelope::seal(&batch, &|body| auth.seal(key, body));
        (batch.requests, sealed.map_err(SealError::Codec))
    }

    fn not_active(&self) -> ProposeError {
        ProposeError::NotActive { active: (self.parts.active_name)() }
    }

    /// Handles a batch that was not appended, because leadership or the sealing key has changed. Its commands are sent
    /// again if this node still serves.
    fn again(&self, mut batch: Vec<Waiting>) {
        batch.iter_mut().for_each(|w| w.attempts += 1);
        let serving = self.parts.guard.serving().is_some();
        let (retry, over): (Vec<_>, Vec<_>) = batch.into_iter().partition(|w| serving && w.attempts < MAX_ATTEMPTS);
        if !over.is_empty() {
            reply_all(over, &self.not_active());
        }
        if !retry.is_empty() {
            self.stats.resealed.fetch_add(1, Ordering::Relaxed);
            let mut queue = self.queue.lock();
            for waiting in retry.into_iter().rev() {
                queue.waiting.push_front(waiting);
            }
        }
    }

    fn unknown(&self, batch: Vec<Waiting>, why: &str) {
        self.stats.unknown.fetch_add(batch.len() as u64, Ordering::Relaxed);
        reply_all(batch, &ProposeError::Unknown { why: why.to_owned() });
    }

    fn landed(&self, commands: usize) {
        let mut queue = self.queue.lock();
        queue.in_flight -= 1;
        queue.in_flight_commands -= commands;
    }
}

#[derive(Debug, thiserror::Error)]
enum SealError {
    #[error("{0}")]
    Codec(CodecError),
    #[error("{0}")]
    Clock(String),
    #[error("a witness proposes nothing")]
    Witness,
}

fn reply_all(batch: impl IntoIterator<Item = Waiting>, error: &ProposeError) {
    for waiting in batch {
        // The caller may have gone away.
        let _ = waiting.reply.send(Err(error.clone()));
    }
}

/// Sends the waiting commands when it is dropped, even if the caller that waits is dropped.
struct Gathering<'a>(&'a Arc<Proposer>);

impl Drop for Gathering<'_> {
    fn drop(&mut self) {
        self.0.send_gathered();
    }
}

/// A batch in progress. If it is dropped because the node stops, its callers learn that the outcome is unknown.
struct Flight {
    proposer: Arc<Proposer>,
    batch: Vec<Waiting>,
}

impl Flight {
    fn complete(mut self, written: Written) {
        let batch = std::mem::take(&mut self.batch);
        self.proposer.landed(batch.len());
        match written {
            Ok(applied) if applied.data.0.len() == batch.len() => {
                for (waiting, outcome) in batch.into_iter().zip(applied.data.0) {
                    let _ = waiting.reply.send(Ok(outcome));
                }
            }
            Ok(applied) if applied.data.0.is_empty() => self.proposer.again(batch),
            Ok(applied) => {
                tracing::error!(outcomes = applied.data.0.len(), commands = batch.len(), "outcomes do not fit");
                self.proposer.unknown(batch, "the outcomes do not fit the commands");
            }
            Err(ClientWriteError::ForwardToLeader(_)) => self.proposer.again(batch),
            Err(error) => self.proposer.unknown(batch, &error.to_string()),
        }
        self.proposer.pump();
    }
}

impl Drop for Flight {
    fn drop(&mut self) {
        let batch = std::mem::take(&mut self.batch);
        if !batch.is_empty() {
            self.proposer.landed(batch.len());
            self.proposer.unknown(batch, "the node stopped");
        }
    }
}

/// The proposer as a ledger.
pub(super) struct ProposerLedger(pub Arc<Proposer>);

#[async_trait::async_trait]
impl Ledger for ProposerLedger {
    async fn submit(&self, mut request: Request) -> Reply {
        let _turn = if request.command.is_bulk() { Some(self.0.bulk_turn().await?) } else { None };
        request.command = match self.state().for_log(request.command) {
            Ok(command) => command,
            Err(refusal) => return Ok(Outcome::Refused(refusal)),
        };
        let outcome = self.0.admit(request)?;
        self.0.gather().await;
        match tokio::time::timeout(PROPOSE_TIMEOUT, outcome).await {
            Ok(Ok(reply)) => reply,
            Ok(Err(_)) => Err(ProposeError::Unknown { why: "the node stopped".to_owned() }),
            Err(_) => {
                self.0.stats.unknown.fetch_add(1, Ordering::Relaxed);
                Err(ProposeError::Unknown { why: format!("no answer within {} s", PROPOSE_TIMEOUT.as_secs()) })
            }
        }
    }

    /// Writes nothing to the log.
    async fn confirm(&self) -> Result<(), ProposeError> {
        let result = self.0.confirmations.confirm().await;
        if !self.0.is_active() {
            return Err(self.0.not_active());
        }
        result.map_err(|why| ProposeError::Unknown { why })
    }

    fn state(&self) -> Arc<State> {
        self.0.parts.state.state()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds commands until no more are expected, and returns the size of the batch. The previous one is complete.
    fn next_batch(queue: &mut Queue, at_once: usize) -> usize {
        (queue.in_flight, queue.in_flight_commands) = (0, 0);
        while queue.waiting.len() < at_once || queue.expects_more() {
            let request = Request { id: None, actor: String::new(), command: license::Command::PassTime };
            queue.push(Waiting { request, reply: oneshot::channel().0, attempts: 0 });
        }
        queue.take_batch().len()
    }

    #[test]
    fn a_batch_waits_for_at_most_half_of_the_recent_callers() {
        for (callers, expected) in [(1, 1), (4, 1), (17, 7), (64, 30), (MAX_BATCH, LARGE_BATCH)] {
            let mut queue = Queue::default();
            assert_eq!(next_batch(&mut queue, callers), callers);
            assert!(!queue.expects_more(), "an empty batch waits");
            assert_eq!(next_batch(&mut queue, 1), expected, "after {callers} callers");
        }
    }

    #[test]
    fn waiting_does_not_keep_the_batches_large() {
        let mut queue = Queue::default();
        next_batch(&mut queue, MAX_BATCH);
        assert!((0..100).any(|_| next_batch(&mut queue, 1) == 1));
    }
}
