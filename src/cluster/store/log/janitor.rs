//! A thread that prepares the next segment and deletes purged ones, so that the I/O thread does not have to wait.

use super::segment::Segment;
use crate::dir::sync_dir;
use crate::error::StoreError;
use crate::health::Health;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

/// How often it tries to create a segment while the disk is full.
const RETRY: Duration = Duration::from_millis(500);

/// How long the I/O thread waits for a segment. Filling one took 80 ms in a test; a slow disk may need seconds.
const PATIENCE: Duration = Duration::from_secs(10);

enum Work {
    Prepare(u64),
    Delete(Vec<Arc<Segment>>),
}

/// The side of the I/O thread.
pub(super) struct Janitor {
    work: Sender<Work>,
    ready: Receiver<Segment>,
    thread: Option<JoinHandle<()>>,
}

impl Janitor {
    pub(super) fn start(dir: PathBuf, size: usize, health: Arc<Health>, first: u64) -> Result<Self, StoreError> {
        let (work, queue) = channel();
        let (made, ready) = channel();
        let sweeper = Sweeper { dir: dir.clone(), size, health: health.clone(), queue, made, wanted: Some(first) };
        let thread = health.spawn("log-janitor", move || sweeper.run());
        let thread = thread.map_err(StoreError::io("start the janitor thread of", &dir))?;
        Ok(Self { work, ready, thread: Some(thread) })
    }

    /// Returns the next segment, and starts to prepare another one.
    pub(super) fn next(&self) -> io::Result<Segment> {
        let segment = self.ready.recv_timeout(PATIENCE).map_err(|_| {
            io::Error::new(io::ErrorKind::StorageFull, "no new log segment could be made; make room and start again")
        })?;
        // If the janitor has ended, the next call returns an error.
        let _ = self.work.send(Work::Prepare(segment.number + 1));
        Ok(segment)
    }

    pub(super) fn delete(&self, segments: Vec<Arc<Segment>>) {
        let _ = self.work.send(Work::Delete(segments));
    }
}

impl Drop for Janitor {
    fn drop(&mut self) {
        self.work = channel().0;
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

struct Sweeper {
    dir: PathBuf,
    size: usize,
    health: Arc<Health>,
    queue: Receiver<Work>,
    made: Sender<Segment>,
    wanted: Option<u64>,
}

impl Sweeper {
    fn run(mut self) {
        loop {
            if let Some(number) = self.wanted {
                self.prepare(number);
            }
            let work = match self.wanted {
                Some(_) => self.queue.recv_timeout(RETRY),
                None => self.queue.recv().map_err(|_| RecvTimeoutError::Disconnected),
            };
            match work {
                Ok(Work::Prepare(number)) => self.wanted = Some(number),
                Ok(Work::Delete(segments)) => self.delete(&segments),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    fn prepare(&mut self, number: u64) {
        let path = self.dir.join(Segment::name(number));
        // After a restart, a prepared but unused segment can still be used, because the replay has found it empty.
        let made =
            if path.exists() { Segment::open(&path, true) } else { Segment::create(&self.dir, number, self.size) };
        match made {
            Ok(segment) => {
                self.wanted = None;
                let _ = self.made.send(segment);
            }
            Err(StoreError::Io { source, .. }) if is_full(&source) => self.health.no_room(),
            Err(error) => {
                self.wanted = None;
                self.health.fail(error.to_string());
            }
        }
    }

    /// Deletes the oldest segments first, with a sync after each, so that a power failure leaves no gap.
    fn delete(&self, segments: &[Arc<Segment>]) {
        for segment in segments {
            let removed = std::fs::remove_file(&segment.path).map_err(StoreError::io("remove", &segment.path));
            if let Err(error) = removed.and_then(|()| sync_dir(&self.dir)) {
                return self.health.fail(error.to_string());
            }
        }
    }
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
