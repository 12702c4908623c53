//! Opens a data directory with log, image and snapshots, and handles damage in one of them.

use super::dir::DataDir;
use super::error::StoreError;
use super::health::{Health, StoreHealth};
use super::image::{Image, ImageError, Position, set_aside};
use super::imager::{Imager, OpenImage, Order, Pending};
use super::log::{CACHE_BYTES, LogOptions, LogStore, SEGMENT_BYTES};
use super::machine::{FetchSnapshot, Machine, Shared, StateDigest, has_unknown_key};
use super::metrics::StoreMetrics;
use super::snapshot::{SnapshotReceiver, Snapshots};
use super::types::{LogId, SnapshotMeta};
use arc_swap::ArcSwap;
use license::BatchAuth;
use license::State;
use parking_lot::Mutex;
use std::collections::{HashSet, VecDeque};
use std::io;
use std::path::Path;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::sync::{oneshot, watch};

/// How long to wait for the image thread after a failure, because it may hang. And how often to check it.
const FAILED_IMAGE: Duration = Duration::from_secs(1);
const END_LOOK: Duration = Duration::from_millis(2);

/// The options of a store. A node uses the defaults, and tests use smaller values.
#[derive(Clone)]
pub struct StoreOptions {
    /// Checks the MAC of batches. `None` on a witness.
    pub auth: Option<Arc<dyn BatchAuth>>,
    /// The size of a log segment, 8 KiB to 1 GiB.
    pub segment_bytes: usize,
    /// The size of the newest log entries in memory, in bytes.
    pub log_cache_bytes: usize,
    /// The time between two writes of the image.
    pub image_interval: Duration,
    /// The number of commands after which the image is written early. It limits the replay after a restart.
    pub image_commands: usize,
    /// The number of changed records after which the image is written early. Limits the memory of sled for a batch.
    pub image_records: usize,
    /// The cache of sled. It can be small, because the state is in memory.
    pub image_cache_bytes: u64,
    /// With less free space, new work is refused.
    pub disk_reserve_bytes: u64,
}

impl Default for StoreOptions {
    fn default() -> Self {
        Self {
            auth: None,
            segment_bytes: machine::limit(SEGMENT_BYTES, 32 << 10),
            log_cache_bytes: machine::limit(CACHE_BYTES, 1 << 10),
            // A longer interval combines more changes. At full load, the number of commands decides.
            image_interval: Duration::from_secs(5),
            // The replay takes less than a second.
            image_commands: 100_000,
            // sled needs a few KiB for each record until the batch is complete.
            image_records: 1_000,
            image_cache_bytes: 2 << 20,
            // Enough for a snapshot, an image and some segments of a large installation.
            disk_reserve_bytes: 256 << 20,
        }
    }
}

/// The store of one node.
pub struct Store;

impl Store {
    /// Checks only that this version knows the format of the store in `dir`, if there is one.
    ///
    /// # Errors
    /// [`StoreError::Format`] for a store of a newer version.
    pub fn check_format(dir: &Path) -> Result<(), StoreError> {
        super::dir::read_format(dir).map(drop)
    }

    /// Whether `dir` has a store, with at least a log.
    #[must_use]
    pub fn exists(dir: &Path) -> bool {
        let files = std::fs::read_dir(dir.join("log")).into_iter().flatten().flatten();
        files.into_iter().any(|file| file.path().extension().is_some_and(|extension| extension == "wal"))
    }

    /// Opens `dir`, creates missing parts, and takes the lock of the directory. Blocks during the replay.
    ///
    /// # Errors
    /// See [`StoreError`]. Each message contains the next step.
    pub fn open(dir: &Path, options: StoreOptions) -> Result<(LogStore, Machine, StoreHandle), StoreError> {
        Self::reopen(dir, options, OpenImage::default())
    }

    /// As [`Self::open`], with the image that the last store in `dir` has left open.
    pub fn reopen(
        dir: &Path,
        options: StoreOptions,
        image: OpenImage,
    ) -> Result<(LogStore, Machine, StoreHandle), StoreError> {
        let dir = Arc::new(DataDir::open(dir)?);
        let health = Arc::new(Health::new(options.disk_reserve_bytes));
        let metrics = Arc::new(StoreMetrics::default());
        check_room(&dir, &options)?;
        health.measure(dir.root());
        let log_options = LogOptions {
            segment_bytes: options.segment_bytes.clamp(8 << 10, 1 << 30).next_multiple_of(4 << 10),
            cache_bytes: options.log_cache_bytes,
        };
        let (log, log_thread) = LogStore::open(&dir.log(), log_options, metrics.clone(), health.clone(), dir.clone())?;
        let snapshots = Snapshots::open(dir.snapshots(), health.clone(), options.auth.clone())?;
        let (image, position, state) =
            image.take().map_or_else(|| open_image(&dir, options.image_cache_bytes, &snapshots, &log), Ok)?;
        if let Some(applied) = &position.applied {
            log.covered(applied.index);
        }
        // openraft replays the log before it starts, and a missing key can only be fetched after that.
        if let Some(auth) = &options.auth {
            let limited = log.limit_replay(position.applied, |entry| has_unknown_key(entry, &**auth));
            limited.map_err(StoreError::io("read the log in", dir.root()))?;
        }
        let published = Arc::new(state.clone());
        let pending = Pending {
            state: published.clone(),
            changes: HashSet::new(),
            position: position.clone(),
            commands: 0,
            woken: false,
        };
        let pending = Arc::new(Mutex::new(pending));
        let (orders, queue) = channel();
        let imager = Imager {
            dir: dir.clone(),
            image: Some(image),
            written: position.clone(),
            pending: pending.clone(),
            orders: queue,
            log: log.clone(),
            interval: options.image_interval,
            health: health.clone(),
            metrics: metrics.clone(),
        };
        let image_thread = health.spawn("image", move || imager.run());
        let image_thread = image_thread.map_err(StoreError::io("start the image thread of", dir.root()))?;
        let shared = Arc::new(Shared {
            root: dir.root().to_owned(),
            published: ArcSwap::new(published),
            own_changes: Mutex::default(),
            applied: watch::channel(position.applied).0,
            pending,
            orders: orders.clone(),
            snapshots,
            fetch: OnceLock::new(),
            log: log.clone(),
            digests: watch::channel(VecDeque::new()).0,
            health,
            metrics,
            image_limits: (options.image_commands, options.image_records),
        });
        let machine = Machine::new(state, position, options.auth, shared.clone());
        let threads = Arc::new(Mutex::new(Some(Threads { image: image_thread, log: log_thread })));
        Ok((log.clone(), machine, StoreHandle { shared, orders, log, threads }))
    }
}

fn check_room(dir: &DataDir, options: &StoreOptions) -> Result<(), StoreError> {
    /// The most that sled and the repair of the log can write during the start.
    const OPENING: u64 = 4 << 20;
    let needed = 2 * options.segment_bytes as u64 + OPENING;
    let fs = rustix::fs::statvfs(dir.root()).map_err(|error| StoreError::io("measure", dir.root())(error.into()))?;
    let free = fs.f_bavail.saturating_mul(fs.f_frsize);
    match free >= needed {
        true => Ok(()),
        false => Err(StoreError::NoRoom { dir: dir.root().to_owned(), free, needed }),
    }
}

/// Opens the image. If it is missing or damaged, builds it from the newest snapshot and the log.
fn open_image(
    dir: &DataDir,
    cache_bytes: u64,
    snapshots: &Snapshots,
    log: &LogStore,
) -> Result<(Image, Position, State), StoreError> {
    let root = dir.image();
    let failed = |error: ImageError| match error {
        ImageError::Store(error) => error,
        error => StoreError::io("open the image", &root)(io::Error::other(error.to_string())),
    };
    let why = match Image::open(&root, cache_bytes) {
        Ok(Some(opened)) => return Ok(opened),
        Ok(None) => None,
        Err(error) if error.is_damage() => Some(error.to_string()),
        Err(error) => return Err(failed(error)),
    };
    let (position, state) = match snapshots.current() {
        Some((SnapshotMeta { last_log_id: applied, last_membership: membership }, file)) => {
            let (_, state) = file.load().map_err(StoreError::io("read snapshot", file.path()))?;
            (Position { applied, membership }, state)
        }
        None => Default::default(),
    };
    let purged = log.purged();
    if purged > position.applied {
        let why = why.unwrap_or_else(|| "the image is missing".into());
        let why = format!("{why}, and no snapshot reaches up to log entry {purged:?}, where the log starts");
        return Err(StoreError::Reseed { dir: dir.root().to_owned(), why });
    }
    if let Some(why) = why {
        let aside = set_aside(&root)?;
        tracing::error!(why, ?aside, position = ?position.applied, "the image was damaged; it is rebuilt from snapshot and log");
    }
    let image = Image::create(&root, cache_bytes, &state, &position).map_err(failed)?;
    Ok((image, position, state))
}

struct Threads {
    image: JoinHandle<()>,
    log: JoinHandle<()>,
}

/// The interface of the store for the other crates. Clones are cheap.
#[derive(Clone)]
pub struct StoreHandle {
    shared: Arc<Shared>,
    orders: Sender<Order>,
    log: LogStore,
    threads: Arc<Mutex<Option<Threads>>>,
}

impl StoreHandle {
    /// The newest applied state. This call is cheap.
    #[must_use]
    pub fn state(&self) -> Arc<State> {
        self.shared.published.load_full()
    }

    /// Seals the newest snapshot with the current key, if its key was replaced.
    ///
    /// # Errors
    /// When its file cannot be read or written.
    pub async fn reseal_snapshot(&self) -> std::io::Result<()> {
        let shared = self.shared.clone();
        tokio::task::spawn_blocking(move || shared.snapshots.reseal()).await?
    }

    /// The states before and after all changes that this process has proposed and applied since the last call. So in a
    /// cluster, each change is seen only once, on the node that made it, and not again in a replay of the log.
    #[must_use]
    pub fn own_changes(&self) -> (Arc<State>, Arc<State>) {
        let mut changes = self.shared.own_changes.lock();
        let now = self.state();
        let (before, after) = changes.take().unwrap_or_else(|| (now.clone(), now));
        *changes = Some((after.clone(), after.clone()));
        (before, after)
    }

    /// The newest applied state, and the log id of its newest entry.
    #[must_use]
    pub fn state_at(&self) -> (Arc<State>, Option<LogId>) {
        let pending = self.shared.pending.lock();
        (pending.state.clone(), pending.position.applied)
    }

    /// The log id of the newest applied entry. When it changes, [`Self::state`] already includes the entry.
    #[must_use]
    pub fn applied(&self) -> watch::Receiver<Option<LogId>> {
        self.shared.applied.subscribe()
    }

    /// Whether new work may be accepted.
    #[must_use]
    pub fn health(&self) -> StoreHealth {
        self.shared.health.get()
    }

    /// The number of free bytes on the disk, if there are few.
    #[must_use]
    pub fn disk_low(&self) -> Option<u64> {
        self.shared.health.disk_low()
    }

    /// Becomes `Some(reason)` at the first failed write or read, or panic. The node must then stop serving and exit.
    #[must_use]
    pub fn failed(&self) -> watch::Receiver<Option<Arc<str>>> {
        self.shared.health.failed()
    }

    /// The counters, and how long the disk has been hanging.
    #[must_use]
    pub fn metrics(&self) -> Arc<StoreMetrics> {
        self.shared.metrics.clone()
    }

    /// The newest digests of the state, oldest first.
    #[must_use]
    pub fn digests(&self) -> watch::Receiver<VecDeque<StateDigest>> {
        self.shared.digests.subscribe()
    }

    /// Lets this store request its snapshots with `fetch` and make none itself. Call this before the first one is due.
    pub fn fetch_snapshots(&self, fetch: FetchSnapshot) {
        // A second call changes nothing.
        let _ = self.shared.fetch.set(fetch);
    }

    /// Starts to receive a snapshot from another node.
    ///
    /// # Errors
    /// When the file cannot be created.
    pub fn receive_snapshot(&self) -> io::Result<SnapshotReceiver> {
        self.shared.snapshots.receive()
    }

    /// Writes the image now, and returns when it is durable.
    ///
    /// # Errors
    /// When the store has failed or is closed.
    pub async fn flush_image(&self) -> io::Result<()> {
        let closed = || io::Error::other("the store has failed or is closed");
        let (done, wait) = oneshot::channel();
        self.orders.send(Order::Flush(done)).map_err(|_| closed())?;
        tokio::select! {
            flushed = wait => flushed.map_err(|_| closed()),
            // The image thread may hang, because sled never returns from some failed writes.
            () = self.shared.health.until_failed() => Err(closed()),
        }
    }

    /// Makes sure that the entries which Raft has purged do not return after a restart.
    pub async fn keep_purged(&self) -> io::Result<()> {
        // This comes first, because the image need not have the entries of a later purge.
        let Some(purged) = self.log.purged() else { return Ok(()) };
        self.flush_image().await?;
        self.log.record_purge(purged).await
    }

    /// Waits for the image thread. After a failure, it waits only for a limited time, because sled may never return.
    fn end_image(&self, image: JoinHandle<()>) {
        let mut patience = FAILED_IMAGE;
        while !image.is_finished() {
            if patience.is_zero() {
                tracing::error!("the image thread hangs in a write that failed; it is left behind");
                return;
            }
            std::thread::sleep(END_LOOK);
            if matches!(self.shared.health.get(), StoreHealth::Failed { .. }) {
                patience = patience.saturating_sub(END_LOOK);
            }
        }
        let _ = image.join();
    }

    /// Writes the image a last time, ends all threads and releases the directory. Call it after openraft has shut down.
    /// Blocks.
    pub fn close(&self) {
        let (nobody, _) = channel();
        self.end_threads(nobody);
    }

    /// As [`Self::close`], for a caller that will [reopen](Store::reopen) the directory unchanged.
    #[must_use]
    pub fn close_except_image(&self) -> OpenImage {
        let (sender, image) = channel();
        self.end_threads(sender);
        image.try_recv().unwrap_or_default()
    }

    fn end_threads(&self, next: Sender<OpenImage>) {
        let Some(Threads { image, log }) = self.threads.lock().take() else { return };
        // The thread may have ended already.
        let _ = self.orders.send(Order::Stop(next));
        self.end_image(image);
        self.log.stop();
        let _ = log.join();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// sled may wait forever for a failed write, but the store must not.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn an_image_thread_that_hangs_does_not_block_a_failed_store() {
        let dir = tempfile::tempdir().unwrap();
        let (_log, _machine, store) = Store::open(dir.path(), StoreOptions::default()).unwrap();
        let (orders, _nobody) = channel();
        let (_end, hung) = channel::<()>();
        let thread = std::thread::spawn(move || {
            let _ = hung.recv();
        });
        let sound = store.threads.lock().as_mut().map(|threads| std::mem::replace(&mut threads.image, thread)).unwrap();
        let stuck = StoreHandle { orders, ..store.clone() };
        let flush = tokio::spawn({
            let stuck = stuck.clone();
            async move { stuck.flush_image().await }
        });
        store.shared.health.fail("the disk is gone".to_owned());
        assert!(flush.await.unwrap().is_err());
        tokio::task::spawn_blocking(move || stuck.close()).await.unwrap();
        store.orders.send(Order::Stop(channel().0)).unwrap();
        sound.join().unwrap();
    }
}
