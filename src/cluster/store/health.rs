//! The health of the store: the first fatal failure, and the free space on the disk.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread::JoinHandle;
use tokio::sync::watch;

/// Below this multiple of the reserve, there is an alert, so that operators can free space before new work is refused.
const LOW: u64 = 2;
/// From this multiple, there is enough space again. It is higher, so that the alert does not change all the time.
const ENOUGH: u64 = 3;

/// The current state of the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreHealth {
    Ok,
    /// Less space than the reserve is free. New work must be refused, so that the current work can be completed.
    DiskLow {
        free: u64,
        reserve: u64,
    },
    /// A write or read failed, or a part of the store panicked. Nothing more may be acknowledged. The node must stop
    /// serving and exit.
    Failed {
        why: Arc<str>,
    },
}

/// Shared by all parts of the store.
#[derive(Debug)]
pub struct Health {
    failed: watch::Sender<Option<Arc<str>>>,
    free: AtomicU64,
    reserve: u64,
    low: AtomicBool,
}

impl Health {
    pub(super) fn new(reserve: u64) -> Self {
        Self { failed: watch::channel(None).0, free: AtomicU64::new(u64::MAX), reserve, low: AtomicBool::new(false) }
    }

    /// The number of free bytes, if there are few.
    #[must_use]
    pub fn disk_low(&self) -> Option<u64> {
        self.low.load(Relaxed).then(|| self.free.load(Relaxed))
    }

    fn note_free(&self, free: u64) {
        self.free.store(free, Relaxed);
        let bound = if self.low.load(Relaxed) { ENOUGH } else { LOW };
        self.low.store(free < self.reserve.saturating_mul(bound), Relaxed);
    }

    /// The current state.
    #[must_use]
    pub fn get(&self) -> StoreHealth {
        if let Some(why) = self.failed.borrow().clone() {
            return StoreHealth::Failed { why };
        }
        match self.free.load(Relaxed) {
            free if free < self.reserve => StoreHealth::DiskLow { free, reserve: self.reserve },
            _ => StoreHealth::Ok,
        }
    }

    /// Becomes `Some(reason)` at the first failure, and does not change after that.
    #[must_use]
    pub fn failed(&self) -> watch::Receiver<Option<Arc<str>>> {
        self.failed.subscribe()
    }

    /// Waits until the store has failed.
    pub(super) async fn until_failed(&self) {
        // The sender lives as long as `self`.
        let _ = self.failed.subscribe().wait_for(Option::is_some).await;
    }

    /// Records the first failure. Later ones follow from it.
    pub(super) fn fail(&self, why: String) {
        self.failed.send_if_modified(|failed| {
            let first = failed.is_none();
            if first {
                tracing::error!(why, "the store failed; this node can acknowledge nothing more");
                *failed = Some(why.into());
            }
            first
        });
    }

    /// Does the work for openraft. An error or a panic ends Raft but not the process. So it also counts as a failure of
    /// the store, which the node watches.
    pub(super) async fn watch<T>(&self, doing: &str, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        let _guard = self.guard(doing);
        work.await.inspect_err(|error| self.fail(format!("cannot {doing}: {error}")))
    }

    /// Starts a thread of the store. A panic in it is a failure.
    pub(super) fn spawn(
        self: &Arc<Self>,
        name: &str,
        work: impl FnOnce() + Send + 'static,
    ) -> io::Result<JoinHandle<()>> {
        let (health, doing) = (self.clone(), format!("continue the thread {name}"));
        std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            let _guard = health.guard(&doing);
            work();
        })
    }

    /// A panic while the guard exists is a failure.
    pub(super) fn guard<'a>(&'a self, doing: &'a str) -> Guard<'a> {
        Guard { health: self, doing }
    }

    /// Measures the free space in `dir`.
    pub(super) fn measure(&self, dir: &Path) {
        match rustix::fs::statvfs(dir) {
            Ok(fs) => {
                let free = fs.f_bavail.saturating_mul(fs.f_frsize);
                let before = self.free.load(Relaxed);
                self.note_free(free);
                if (before < self.reserve) != (free < self.reserve) {
                    tracing::warn!(free, reserve = self.reserve, "free disk space crossed the reserve");
                }
            }
            Err(error) => self.fail(format!("cannot read the free space of {}: {error}", dir.display())),
        }
    }

    /// Reports zero free space after a failed allocation, until the next measurement.
    pub(super) fn no_room(&self) {
        self.note_free(0);
    }
}

/// See [`Health::guard`].
pub(super) struct Guard<'a> {
    health: &'a Health,
    doing: &'a str,
}

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.health.fail(format!("cannot {}: it panicked, which is a fault in this program", self.doing));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_error_or_a_panic_is_the_end_of_the_store() {
        let failed = |health: &Health| matches!(health.get(), StoreHealth::Failed { .. });
        let health = Arc::new(Health::new(0));
        assert_eq!(health.watch("test", async { Ok(7) }).await.unwrap(), 7);
        health.spawn("sound", || {}).unwrap().join().unwrap();
        assert!(!failed(&health));
        health.watch("test", async { Err::<(), _>(io::Error::other("no")) }).await.unwrap_err();
        assert!(failed(&health));

        let health = Arc::new(Health::new(0));
        let task = health.clone();
        let panics = async move { task.watch::<()>("test", async { panic!("on purpose") }).await };
        tokio::spawn(panics).await.unwrap_err();
        assert!(failed(&health));

        let health = Arc::new(Health::new(0));
        health.spawn("unsound", || panic!("on purpose")).unwrap().join().unwrap_err();
        assert!(failed(&health));
    }

    #[test]
    fn little_free_space_is_reported_before_work_is_refused_and_until_there_is_enough() {
        let health = Health::new(100);
        let told = |free| {
            health.note_free(free);
            (health.disk_low(), health.get())
        };
        assert_eq!(told(200), (None, StoreHealth::Ok));
        assert_eq!(told(199), (Some(199), StoreHealth::Ok));
        assert_eq!(told(99), (Some(99), StoreHealth::DiskLow { free: 99, reserve: 100 }));
        assert_eq!(told(299), (Some(299), StoreHealth::Ok));
        assert_eq!(told(300), (None, StoreHealth::Ok));
    }
}
