//! The Raft log: a write-ahead log in preallocated segments. One I/O thread writes several entries with one sync.

mod index;
mod janitor;
mod record;
mod recover;
mod report;
mod segment;
mod writer;

use super::error::StoreError;
use super::health::{Health, StoreHealth};
use super::metrics::StoreMetrics;
use super::types::{Entry, LeaderId, LogId, TypeConfig, Vote};
use futures::{Stream, TryStreamExt, stream};
use index::{Found, Index};
use janitor::Janitor;
use machine::make_urgent;
use openraft::errors::LeaderChanged;
use openraft::storage::{
    IOFlushed, LeaderBoundedStreamError, LeaderBoundedStreamResult, RaftLogReader, RaftLogStorage,
};
use openraft::{LogState, OptionalSend};
use parking_lot::Mutex;
use record::{Head, Record};
pub use report::LogReport;
pub(super) use report::report;
use segment::{HEADER, Segment};
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds, RangeInclusive};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::thread::JoinHandle;
use tokio::sync::oneshot;
use writer::{Op, Writer};

/// The size of a segment file. Another thread fills it with zeros in 10 to 80 ms. The log is purged in whole segments.
pub const SEGMENT_BYTES: usize = 16 << 20;

/// Space in a segment for the first record and padding, next to the longest entry.
const MIN_ENTRY_ROOM: usize = 4_096;

/// The size of the newest entries in memory, in bytes. Normally, `apply` and the replication never read the disk.
pub const CACHE_BYTES: usize = 4 << 20;

/// The most bytes that one limited read returns. This is far below the limits of one append request.
const READ_BYTES: usize = 1 << 20;

/// The data that the users of the log share with its I/O thread.
pub(super) struct Shared {
    index: Mutex<Index>,
    metrics: Arc<StoreMetrics>,
    health: Arc<Health>,
    /// The I/O thread sleeps, and must be woken to write a committed id.
    idle: AtomicBool,
}

/// The layout of the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct LogOptions {
    pub segment_bytes: usize,
    pub cache_bytes: usize,
}

/// The Raft log for openraft. A clone is another handle of the same log.
#[derive(Clone)]
pub struct LogStore {
    shared: Arc<Shared>,
    queue: Sender<Op>,
    longest: usize,
}

/// Reads the log. Clones are cheap.
#[derive(Clone)]
pub struct LogReader {
    shared: Arc<Shared>,
}

impl LogStore {
    /// Replays the log in `dir` and starts its threads. The I/O thread drops `keep` when it ends.
    pub(super) fn open(
        dir: &Path,
        options: LogOptions,
        metrics: Arc<StoreMetrics>,
        health: Arc<Health>,
        keep: impl Send + 'static,
    ) -> Result<(Self, JoinHandle<()>), StoreError> {
        let size = options.segment_bytes;
        let mut found = recover::read(dir, options.cache_bytes, true)?;
        if let Some((segment, end)) = &found.torn {
            recover::repair(segment, *end)?;
        }
        let (active, end) = match found.active {
            Some((segment, end)) => (segment, end),
            None => (Arc::new(first_segment(dir, size)?), HEADER),
        };
        // If only the process was killed, this data may still be only in the page cache.
        active.file.sync_data().map_err(StoreError::io("sync", &active.path))?;
        found.index.segments.insert(writer::number(&active), active.clone());
        let last_index = found.last_indexes.pop().and_then(|(_, last)| last);
        let head = Head {
            vote: found.index.vote,
            committed: found.index.committed,
            purged: found.index.purged,
            previous_end: 0,
        };
        let janitor = Janitor::start(dir.to_owned(), size, health.clone(), active.number + 1)?;
        let shared = Arc::new(Shared { index: Mutex::new(found.index), metrics, health, idle: AtomicBool::new(false) });
        let (sender, queue) = channel();
        let writer = Writer {
            shared: shared.clone(),
            queue,
            janitor,
            active,
            size,
            end,
            synced: end,
            older: found.last_indexes.into(),
            last_index,
            head,
            pending_purge: None,
            covered: None,
            buffer: Vec::new(),
            marked: true,
        };
        let thread = shared.health.spawn("log-io", move || {
            make_urgent();
            writer.run();
            drop(keep);
        });
        let thread = thread.map_err(StoreError::io("start the IO thread of", dir))?;
        Ok((Self { shared, queue: sender, longest: size - HEADER - MIN_ENTRY_ROOM }, thread))
    }

    /// The newest purged entry.
    #[must_use]
    pub fn purged(&self) -> Option<LogId> {
        self.shared.index.lock().purged
    }

    /// Lowers the committed id so that the replay after `applied` ends before the first entry that `blocks`. A leader
    /// commits the rest again.
    pub(super) fn limit_replay(&self, applied: Option<LogId>, blocks: impl Fn(&Entry) -> bool) -> io::Result<()> {
        let next = |id: Option<LogId>| id.map_or(0, |id| id.index + 1);
        let mut index = self.shared.index.lock();
        let end = next(index.known_committed());
        let mut last = applied;
        loop {
            let entries = collect(index.find(next(last)..end, READ_BYTES), READ_BYTES)?;
            if entries.is_empty() {
                return Ok(());
            }
            for entry in entries {
                if blocks(&entry) {
                    index.committed = last;
                    return Ok(());
                }
                last = Some(entry.log_id);
            }
        }
    }

    /// Tells the log that the image is durable up to `index`, so that purged segments before it can be deleted.
    pub(super) fn covered(&self, index: u64) {
        self.send(Op::Covered(index));
    }

    /// Makes the purge up to `id` durable, even if it frees no segment. The image must have those entries.
    pub(super) async fn record_purge(&self, id: LogId) -> io::Result<()> {
        self.send(Op::Purge { id, at_once: true });
        self.sync().await
    }

    /// Ends the I/O thread after all earlier work.
    pub(super) fn stop(&self) {
        self.send(Op::Stop);
    }

    /// Sends work to the I/O thread. If the store has stopped, waiting callers notice it on their own channel.
    fn send(&self, op: Op) {
        self.shared.metrics.queued();
        if self.queue.send(op).is_err() {
            self.shared.metrics.skipped(1);
        }
    }

    fn check(&self) -> io::Result<()> {
        match self.shared.health.get() {
            StoreHealth::Failed { why } => Err(io::Error::other(why.to_string())),
            StoreHealth::Ok | StoreHealth::DiskLow { .. } => Ok(()),
        }
    }

    async fn durable(&self, op: Op, done: oneshot::Receiver<io::Result<()>>) -> io::Result<()> {
        self.send(op);
        done.await.unwrap_or_else(|_| Err(io::Error::other("the Raft log is closed")))
    }

    /// Adds entries to the index, where they can be read at once.
    fn push(&self, entries: &[Entry]) -> io::Result<()> {
        let mut index = self.shared.index.lock();
        for entry in entries {
            if record::entry_size(entry) > self.longest {
                let why = format!("entry {} is longer than a log segment takes", entry.log_id);
                return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
            }
            if !index.accepts(entry.log_id.index) {
                let why = format!("entry {} would leave a hole after {:?}", entry.log_id, index.last_log_id());
                return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
            }
            index.push(entry.clone());
        }
        Ok(())
    }

    /// Returns when all earlier entries are durable.
    ///
    /// # Errors
    /// When the log has failed or is closed.
    pub async fn sync(&self) -> io::Result<()> {
        let (done, wait) = oneshot::channel();
        self.durable(Op::Sync(done), wait).await
    }
}

fn first_segment(dir: &Path, size: usize) -> Result<Segment, StoreError> {
    match segment::list(dir)?.first() {
        Some(path) => Segment::open(path, true),
        None => Segment::create(dir, 1, size),
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogReader;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let index = self.shared.index.lock();
        Ok(LogState { last_purged_log_id: index.purged, last_log_id: index.last_log_id() })
    }

    async fn get_log_reader(&mut self) -> LogReader {
        LogReader { shared: self.shared.clone() }
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        self.check()?;
        let (done, wait) = oneshot::channel();
        self.durable(Op::Vote { vote: *vote, done }, wait).await?;
        tracing::debug!(%vote, "saved a vote");
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        // It is written with the next group, or at once if the log is idle.
        self.shared.index.lock().committed = committed;
        if self.shared.idle.swap(false, Ordering::AcqRel) {
            self.send(Op::Wake);
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.shared.index.lock().known_committed())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.check()?;
        let entries: Vec<Entry> = entries.into_iter().collect();
        self.shared.health.watch("append to the Raft log", async { self.push(&entries) }).await?;
        self.send(Op::Append { entries, done: callback });
        Ok(())
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        self.check()?;
        // This needs no sync: the old entries do no harm until a later append, whose sync includes this record.
        self.shared.index.lock().truncate_after(last_log_id.as_ref());
        self.send(Op::Truncate(last_log_id));
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        self.check()?;
        let mut index = self.shared.index.lock();
        let hole = log_id.index >= index.range().end;
        index.purge(log_id);
        drop(index);
        tracing::debug!(up_to = %log_id, "purging the log");
        self.send(Op::Purge { id: log_id, at_once: hole });
        Ok(())
    }
}

impl LogReader {
    /// The entries in `range`, oldest first, up to about `limit` bytes. At least one if there are any.
    async fn read(&self, range: Range<u64>, limit: usize) -> io::Result<Vec<Entry>> {
        let read = async {
            let found = self.shared.index.lock().find(range, limit);
            if found.iter().all(|found| matches!(found, Found::Cached(_))) {
                return collect(found, limit);
            }
            tokio::task::spawn_blocking(move || collect(found, limit)).await.map_err(io::Error::other)?
        };
        self.shared.health.watch("read the Raft log", read).await
    }

    /// The entries in `range` as a stream, which has at most [`READ_BYTES`] in memory. It calls `check` before and
    /// after each read. An error of `check` ends the stream.
    fn stream<E: From<io::Error> + Send>(
        &self,
        range: Range<u64>,
        check: impl Fn() -> Result<(), E> + Copy + Send + Sync,
    ) -> impl Stream<Item = Result<Entry, E>> + Send {
        let chunks = stream::try_unfold((self.clone(), range), move |(reader, range)| async move {
            check()?;
            if range.is_empty() {
                return Ok::<_, E>(None);
            }
            let entries = reader.read(range.clone(), READ_BYTES).await?;
            check()?;
            let next = entries.last().map_or(range.end, |last| last.log_id.index + 1);
            Ok(Some((stream::iter(entries.into_iter().map(Ok)), (reader, next..range.end))))
        });
        chunks.try_flatten()
    }

    fn vote(&self) -> Option<Vote> {
        self.shared.index.lock().vote
    }

    fn clamp(&self, range: &impl RangeBounds<u64>) -> Range<u64> {
        let held = self.shared.index.lock().range();
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(start) => start.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(end) => end.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        start.max(held.start)..end.min(held.end)
    }
}

fn collect(found: Vec<Found>, limit: usize) -> io::Result<Vec<Entry>> {
    let mut entries = Vec::with_capacity(found.len());
    let mut size = 0;
    for found in found {
        let entry = match found {
            Found::Cached(entry) => entry,
            Found::Stored(segment, offset) => stored(&segment, offset)?,
        };
        size += record::entry_size(&entry);
        if size > limit && !entries.is_empty() {
            break;
        }
        entries.push(entry);
    }
    Ok(entries)
}

fn stored(segment: &Segment, offset: u32) -> io::Result<Entry> {
    let (kind, payload) = segment.read(offset)?;
    match Record::decode(kind, &payload)? {
        Record::Entry(entry) => Ok(entry),
        other => Err(io::Error::new(io::ErrorKind::InvalidData, format!("expected an entry, found {other:?}"))),
    }
}

impl RaftLogReader<TypeConfig> for LogReader {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        self.read(self.clamp(&range), usize::MAX).await
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.vote())
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        self.read(start..end, READ_BYTES).await
    }

    async fn entries_stream<RB>(&mut self, range: RB) -> impl Stream<Item = io::Result<Entry>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        Box::pin(self.stream(self.clamp(&range), || Ok(())))
    }

    async fn leader_bounded_stream<RB>(
        &mut self,
        leader: LeaderId,
        range: RB,
    ) -> impl Stream<Item = LeaderBoundedStreamResult<TypeConfig>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        // Entries of another leader can follow only after another vote.
        let this = &*self;
        let led = move || match this.vote() {
            Some(vote) if vote.leader_id == leader && vote.committed => Ok(()),
            vote => Err(LeaderBoundedStreamError::LeaderChanged(LeaderChanged::new(leader, vote))),
        };
        Box::pin(this.stream(this.clamp(&range), led))
    }

    async fn get_key_log_ids(&mut self, range: RangeInclusive<LogId>) -> Result<Vec<LogId>, io::Error> {
        let index = self.shared.index.lock();
        let (start, end) = (range.start().index, range.end().index + 1);
        let held = index.range();
        if start < held.start || end > held.end || start >= end {
            let why = format!("log ids {start} to {end} are asked for, {} to {} are held", held.start, held.end);
            return Err(io::Error::new(io::ErrorKind::NotFound, why));
        }
        Ok(index.key_log_ids(start..end))
    }
}
