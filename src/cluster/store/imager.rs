//! The image thread: it regularly writes the changes to the image, so that the log can be purged.

use super::dir::DataDir;
use super::error::StoreError;
use super::health::Health;
use super::image::{Image, ImageError, Position};
use super::log::LogStore;
use super::metrics::StoreMetrics;
use futures::executor::block_on;
use license::{RecordKey, State};
use parking_lot::Mutex;
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// How often the free space is measured.
const DISK_INTERVAL: Duration = Duration::from_secs(1);

/// The changes since the last write of the image.
pub(super) struct Pending {
    pub state: Arc<State>,
    pub changes: HashSet<RecordKey>,
    pub position: Position,
    /// The number of commands since then, which a restart must replay.
    pub commands: usize,
    /// Whether the image thread was already woken for them.
    pub woken: bool,
}

pub(super) enum Order {
    /// There are many commands to replay, so write the image now.
    Wake,
    /// Replaces the whole image.
    Replace { state: Arc<State>, position: Position, done: oneshot::Sender<Result<(), String>> },
    /// Writes the pending changes and replies.
    Flush(oneshot::Sender<()>),
    /// Writes the pending changes, and hands the image over.
    Stop(Sender<OpenImage>),
}

/// The image of a closed store, with its state still in memory. The next store in the same directory takes it, instead
/// of reading all records again. It may be empty, and closes the image when it is dropped.
#[derive(Default)]
pub struct OpenImage(Option<(Image, Position, Arc<State>)>);

impl OpenImage {
    pub(super) fn take(mut self) -> Option<(Image, Position, State)> {
        self.0.take().map(|(image, position, state)| (image, position, Arc::unwrap_or_clone(state)))
    }
}

impl Drop for OpenImage {
    fn drop(&mut self) {
        if let Some((image, ..)) = self.0.take() {
            image.close();
        }
    }
}

pub(super) struct Imager {
    pub dir: Arc<DataDir>,
    /// `None` only while it is replaced.
    pub image: Option<Image>,
    pub written: Position,
    pub pending: Arc<Mutex<Pending>>,
    pub orders: Receiver<Order>,
    pub log: LogStore,
    pub interval: Duration,
    pub health: Arc<Health>,
    pub metrics: Arc<StoreMetrics>,
}

impl Imager {
    pub(super) fn run(mut self) {
        let (mut written, mut measured) = (Instant::now(), Instant::now());
        loop {
            let wait = self.interval.saturating_sub(written.elapsed()).min(DISK_INTERVAL);
            let order = self.orders.recv_timeout(wait);
            if measured.elapsed() >= DISK_INTERVAL {
                self.health.measure(self.dir.root());
                measured = Instant::now();
            }
            let due = !matches!(order, Err(RecvTimeoutError::Timeout)) || written.elapsed() >= self.interval;
            if due {
                // Reports the failure before the order is dropped, so that the waiting caller sees it.
                if let Err(error) = self.write() {
                    return self.report(&error);
                }
                written = Instant::now();
            }
            match order {
                Ok(Order::Replace { state, position, done }) => {
                    let replaced = self.replace(&state, position).inspect_err(|error| self.report(error));
                    // The caller may have ended. Then the new image is not used before the next start.
                    let _ = done.send(replaced.as_ref().copied().map_err(|error| error.to_string()));
                    if replaced.is_err() {
                        return;
                    }
                }
                Ok(Order::Flush(done)) => drop(done.send(())),
                // If nobody receives the image, it is closed here.
                Ok(Order::Stop(next)) => return drop(next.send(self.into_open_image())),
                Err(RecvTimeoutError::Disconnected) => return drop(self.into_open_image()),
                Ok(Order::Wake) | Err(RecvTimeoutError::Timeout) => {}
            }
        }
    }

    fn into_open_image(self) -> OpenImage {
        let (state, position) = {
            let pending = self.pending.lock();
            (pending.state.clone(), pending.position.clone())
        };
        // openraft may apply entries until its last task has ended.
        let is_current = position == self.written;
        let image = OpenImage(self.image.map(|image| (image, position, state)));
        if is_current { image } else { OpenImage::default() }
    }

    fn write(&mut self) -> Result<(), ImageError> {
        let (state, changes, position) = {
            let mut pending = self.pending.lock();
            if pending.position == self.written {
                return Ok(());
            }
            (pending.commands, pending.woken) = (0, false);
            (pending.state.clone(), std::mem::take(&mut pending.changes), pending.position.clone())
        };
        // Entries are applied before they are durable on this node. After a power failure, an image that is newer than
        // the log could contradict it, and the node would not start.
        block_on(self.log.sync()).map_err(StoreError::io("write the log before", &self.dir.image()))?;
        let image = self.image.as_mut().expect("only `replace` takes it, and puts one back or ends the thread");
        let index = |position: &Position| position.applied.map(|id| id.index);
        debug_assert!(index(&position) >= index(&self.written), "only a snapshot moves the image back");
        let started = Instant::now();
        self.metrics.image_begins();
        let records = image.write(&state, &changes, &position)?;
        self.metrics.image_ends();
        self.metrics.image_writes.fetch_add(1, Relaxed);
        self.metrics.image_records.fetch_add(records as u64, Relaxed);
        let took = u64::try_from(started.elapsed().as_micros()).unwrap_or(u64::MAX);
        self.metrics.image_write_us.store(took, Relaxed);
        self.wrote(position);
        Ok(())
    }

    fn replace(&mut self, state: &Arc<State>, position: Position) -> Result<(), ImageError> {
        let image = self.image.take().expect("only `replace` takes it, and puts one back or ends the thread");
        self.image = Some(image.replace(state, &position)?);
        *self.pending.lock() = Pending {
            state: state.clone(),
            changes: HashSet::new(),
            position: position.clone(),
            commands: 0,
            woken: false,
        };
        self.wrote(position);
        Ok(())
    }

    fn report(&self, error: &ImageError) {
        let dir = self.dir.image();
        self.health.fail(format!("cannot write the image of the state in {}: {error}", dir.display()));
    }

    fn wrote(&mut self, position: Position) {
        if let Some(applied) = &position.applied {
            self.log.covered(applied.index);
        }
        self.written = position;
    }
}
