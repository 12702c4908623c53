//! The I/O thread of the log. It takes all work from its queue, writes it, syncs once, and calls back.

use super::Shared;
use super::index::Place;
use super::janitor::Janitor;
use super::record::{Head, Record, entry_size};
use super::segment::{HEADER, Segment};
use crate::types::{Entry, LogId, TypeConfig, Vote};
use openraft::storage::IOFlushed;
use std::collections::VecDeque;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// A group ends at this size. A larger one is not faster, and delays its first caller.
const GROUP_BYTES: usize = 1 << 20;

/// After this time without work, one more record is written after the last sync. It has the newest committed id, and
/// proves that everything before it was durable (see [`super::segment::scan`]).
const IDLE: Duration = Duration::from_millis(20);

/// Work for the I/O thread, which does it in this order.
pub(super) enum Op {
    Append {
        entries: Vec<Entry>,
        done: IOFlushed<TypeConfig>,
    },
    Vote {
        vote: Vote,
        done: oneshot::Sender<io::Result<()>>,
    },
    Truncate(Option<LogId>),
    /// Removes entries up to `id`. It is recorded only when the image includes these entries and a segment becomes free,
    /// or `at_once`. That is needed if `id` comes after the last entry, which makes a gap.
    Purge {
        id: LogId,
        at_once: bool,
    },
    /// The image is durable up to this index.
    Covered(u64),
    /// Replies when all earlier work is durable.
    Sync(oneshot::Sender<io::Result<()>>),
    /// There is a new committed id.
    Wake,
    Stop,
}

impl Op {
    fn size(&self) -> usize {
        match self {
            Self::Append { entries, .. } => entries.iter().map(entry_size).sum(),
            _ => 0,
        }
    }
}

/// The callers to inform when the group is durable.
enum Done {
    Append(IOFlushed<TypeConfig>),
    Vote(Vote, oneshot::Sender<io::Result<()>>),
    Sync(oneshot::Sender<io::Result<()>>),
}

pub(super) struct Writer {
    pub shared: Arc<Shared>,
    pub queue: Receiver<Op>,
    pub janitor: Janitor,
    /// The current segment, and its size.
    pub active: Arc<Segment>,
    pub size: usize,
    /// The position of the next write, and the position up to which the segment is durable.
    pub end: usize,
    pub synced: usize,
    /// Full segments, oldest first, with the highest entry index in each.
    pub older: VecDeque<(Arc<Segment>, Option<u64>)>,
    pub last_index: Option<u64>,
    /// The latest values of the log, with which each new segment starts.
    pub head: Head,
    pub pending_purge: Option<LogId>,
    pub covered: Option<u64>,
    /// Encoded records that are not written yet.
    pub buffer: Vec<u8>,
    /// Whether a record was written after the last sync.
    pub marked: bool,
}

impl Writer {
    pub(super) fn run(mut self) {
        let mut stop = false;
        while !stop {
            let first = if self.marked {
                self.shared.idle.store(true, Ordering::Release);
                let first = self.queue.recv().map_err(|_| RecvTimeoutError::Disconnected);
                self.shared.idle.store(false, Ordering::Release);
                first
            } else {
                self.queue.recv_timeout(IDLE)
            };
            let result = match first {
                Ok(first) => {
                    let group = self.collect(first);
                    stop = group.iter().any(|op| matches!(op, Op::Stop));
                    self.commit(group)
                }
                Err(RecvTimeoutError::Timeout) => self.mark(),
                Err(RecvTimeoutError::Disconnected) => break,
            };
            if let Err(error) = result {
                return self.fail(&error);
            }
        }
    }

    fn collect(&self, first: Op) -> Vec<Op> {
        let mut size = first.size();
        let mut group = vec![first];
        while size < machine::limit(GROUP_BYTES, 1 << 10) {
            match self.queue.try_recv() {
                Ok(op) => {
                    size += op.size();
                    group.push(op);
                }
                Err(TryRecvError::Empty | TryRecvError::Disconnected) => break,
            }
        }
        group
    }

    /// Writes a group, makes it durable and calls back. The callers are also informed of an error.
    fn commit(&mut self, group: Vec<Op>) -> io::Result<()> {
        let started = Instant::now();
        let works = group.len() as u64;
        let (mut done, mut places, mut purged) = (Vec::new(), Vec::new(), false);
        let result = self.encode(group, &mut done, &mut places, &mut purged);
        let result = result.and_then(|()| self.write()).and_then(|()| {
            let needs_barrier = purged || !done.is_empty() || self.synced == HEADER;
            if needs_barrier { self.barrier() } else { Ok(()) }
        });
        if let Err(error) = result {
            // The failure must be visible before the callers are informed.
            self.report(&error);
            done.into_iter().for_each(|done| done.tell(Err(copy(&error))));
            return Err(error);
        }
        debug_assert!(done.is_empty() || self.synced == self.end, "acknowledging what is not durable");
        self.publish(&places, &done);
        if done.is_empty() {
            self.shared.metrics.skipped(works);
        } else {
            self.shared.metrics.passed(works, places.len() as u64, started.elapsed());
        }
        done.into_iter().for_each(|done| done.tell(Ok(())));
        if purged {
            self.delete_purged();
        }
        Ok(())
    }

    fn encode(
        &mut self,
        group: Vec<Op>,
        done: &mut Vec<Done>,
        places: &mut Vec<(LogId, Place)>,
        purged: &mut bool,
    ) -> io::Result<()> {
        // All callers must be informed of an error, so this continues with the group.
        let mut result = Ok(());
        for op in group {
            let put = match op {
                Op::Append { entries, done: callback } => {
                    done.push(Done::Append(callback));
                    if result.is_ok() { self.entries(entries, places) } else { Ok(()) }
                }
                Op::Vote { vote, done: reply } => {
                    self.head.vote = Some(vote);
                    done.push(Done::Vote(vote, reply));
                    self.put(&Record::Vote(vote)).map(drop)
                }
                Op::Sync(reply) => {
                    done.push(Done::Sync(reply));
                    Ok(())
                }
                Op::Truncate(id) => self.put(&Record::Truncate(id)).map(drop),
                // A snapshot from another node may have overtaken it.
                Op::Purge { id, .. } if self.head.purged.is_some_and(|known| known.index > id.index) => Ok(()),
                Op::Purge { id, at_once } => {
                    self.pending_purge = Some(id);
                    self.purge(at_once).map(|now| *purged |= now)
                }
                Op::Covered(index) => {
                    self.covered = Some(index);
                    self.purge(false).map(|now| *purged |= now)
                }
                Op::Wake | Op::Stop => Ok(()),
            };
            result = result.and(put);
        }
        result.and_then(|()| self.committed())
    }

    fn entries(&mut self, entries: Vec<Entry>, places: &mut Vec<(LogId, Place)>) -> io::Result<()> {
        for entry in entries {
            let id = entry.log_id;
            places.push((id, self.put(&Record::Entry(entry))?));
            self.last_index = self.last_index.max(Some(id.index));
        }
        Ok(())
    }

    /// Adds the newest committed id, if the log does not have it yet. It needs no sync, because it only helps a
    /// restarted node to start faster, without a leader.
    fn committed(&mut self) -> io::Result<()> {
        let committed = self.shared.index.lock().committed;
        if committed != self.head.committed {
            self.head.committed = committed;
            self.put(&Record::Committed(committed))?;
        }
        Ok(())
    }

    /// Records the pending purge if this is allowed and frees a segment. Returns whether it did.
    fn purge(&mut self, at_once: bool) -> io::Result<bool> {
        let Some(id) = self.pending_purge else { return Ok(false) };
        let covered = self.covered.is_some_and(|covered| covered >= id.index);
        let frees = self.older.front().is_some_and(|(_, last)| last.is_none_or(|last| last <= id.index));
        let may = at_once || (covered && frees);
        if !may {
            return Ok(false);
        }
        self.pending_purge = None;
        self.head.purged = Some(id);
        self.put(&Record::Purge(id))?;
        Ok(true)
    }

    fn delete_purged(&mut self) {
        let Some(purged) = self.head.purged else { return };
        let mut gone = Vec::new();
        while self.older.front().is_some_and(|(_, last)| last.is_none_or(|last| last <= purged.index)) {
            gone.extend(self.older.pop_front().map(|(segment, _)| segment));
        }
        let mut index = self.shared.index.lock();
        for segment in &gone {
            index.segments.remove(&number(segment));
        }
        drop(index);
        self.janitor.delete(gone);
    }

    /// Encodes `record` for the active segment. If it does not fit, starts the next one.
    fn put(&mut self, record: &Record) -> io::Result<Place> {
        if self.end == HEADER && self.buffer.is_empty() {
            self.begin(0)?;
        }
        let start = self.buffer.len();
        record.write(self.active.number, offset(self.synced), &mut self.buffer)?;
        if self.end + self.buffer.len() <= self.size {
            return Ok(Place { segment: number(&self.active), offset: offset(self.end + start) });
        }
        self.buffer.truncate(start);
        self.rotate()?;
        let start = self.buffer.len();
        record.write(self.active.number, offset(self.synced), &mut self.buffer)?;
        if self.end + self.buffer.len() > self.size {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "a record is longer than a log segment"));
        }
        Ok(Place { segment: number(&self.active), offset: offset(self.end + start) })
    }

    /// Completes the active segment and continues in a new one. The replay relies on this: the old segment is durable
    /// to its end before anything is written to the new one.
    fn rotate(&mut self) -> io::Result<()> {
        self.write()?;
        self.barrier()?;
        let next = Arc::new(self.janitor.next()?);
        self.shared.index.lock().segments.insert(number(&next), next.clone());
        let full = std::mem::replace(&mut self.active, next);
        self.older.push_back((full, self.last_index.take()));
        let previous_end = offset(self.end);
        (self.end, self.synced) = (HEADER, HEADER);
        self.begin(previous_end)
    }

    fn begin(&mut self, previous_end: u32) -> io::Result<()> {
        self.head.previous_end = previous_end;
        let head = Record::Head(self.head.clone());
        Ok(head.write(self.active.number, offset(self.synced), &mut self.buffer)?)
    }

    fn write(&mut self) -> io::Result<()> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        debug_assert!(self.synced <= self.end, "overwriting durable records");
        self.active.file.write_all_at(&self.buffer, self.end as u64)?;
        self.end += self.buffer.len();
        self.shared.metrics.log_bytes.fetch_add(self.buffer.len() as u64, Ordering::Relaxed);
        self.buffer.clear();
        self.marked = true;
        Ok(())
    }

    /// Syncs the segment. After `fdatasync` returns, a power failure cannot undo the writes. The size of the file and
    /// its blocks were durable before its first use.
    fn barrier(&mut self) -> io::Result<()> {
        if self.synced < self.end {
            let started = Instant::now();
            self.active.file.sync_data()?;
            self.shared.metrics.synced(started.elapsed());
            self.synced = self.end;
            self.marked = false;
        }
        Ok(())
    }

    /// Writes the record after the last sync, without another sync.
    fn mark(&mut self) -> io::Result<()> {
        self.head.committed = self.shared.index.lock().committed;
        self.put(&Record::Committed(self.head.committed))?;
        self.write()?;
        if self.synced == HEADER { self.barrier() } else { Ok(()) }
    }

    fn publish(&self, places: &[(LogId, Place)], done: &[Done]) {
        let mut index = self.shared.index.lock();
        for (id, place) in places {
            index.written(id, *place);
        }
        index.trim_cache();
        for done in done {
            if let Done::Vote(vote, _) = done {
                index.vote = Some(*vote);
            }
        }
        self.shared.metrics.log_entries.store(index.len() as u64, Ordering::Relaxed);
    }

    /// After a failed write, nothing may be acknowledged, because it is not known whether earlier bytes are durable.
    fn fail(self, error: &io::Error) {
        self.report(error);
        while let Ok(op) = self.queue.recv() {
            let error = copy(error);
            match op {
                Op::Append { done, .. } => done.io_completed(Err(error)),
                Op::Vote { done, .. } | Op::Sync(done) => drop(done.send(Err(error))),
                Op::Stop => return,
                Op::Truncate(_) | Op::Purge { .. } | Op::Covered(_) | Op::Wake => {}
            }
        }
    }
}

impl Writer {
    fn report(&self, error: &io::Error) {
        self.shared.health.fail(format!("cannot write the Raft log {}: {error}", self.active.path.display()));
    }
}

impl Done {
    fn tell(self, result: io::Result<()>) {
        match self {
            Self::Append(callback) => callback.io_completed(result),
            // The caller may have ended.
            Self::Vote(_, reply) | Self::Sync(reply) => drop(reply.send(result)),
        }
    }
}

fn copy(error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), error.to_string())
}

fn offset(at: usize) -> u32 {
    u32::try_from(at).expect("segments are far smaller than 4 GiB")
}

pub(super) fn number(segment: &Segment) -> u32 {
    u32::try_from(segment.number).expect("a segment number that took 4 billion segments")
}
