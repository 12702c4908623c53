//! The state of an open central: its store, its keys, and the lock for changes.

use crate::keys::Keys;
use crate::refusal::Result;
use crate::store::{Change, Snapshot, Store, Touched};
use arc_swap::ArcSwap;
use machine::Clock;
use parking_lot::Mutex;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::Notify;

/// The vendor's authority, with its store and its keys.
pub struct Service {
    pub(crate) store: Store,
    /// The current keys. A new issuing CA replaces all of them together.
    pub(crate) keys: ArcSwap<Keys>,
    pub(crate) dir: PathBuf,
    pub(crate) clock: Clock,
    /// One change at a time: each one reads, decides and commits.
    pub(crate) writer: Mutex<()>,
    pub(crate) upgraded: Option<String>,
    pub(crate) touched: Mutex<Touched>,
    /// Wakes the job that delivers changes to the hosting cluster.
    pub(crate) committed: Notify,
}

impl fmt::Debug for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Service")
    }
}

impl Service {
    /// What the operator must know, if [`Service::open`] has just converted the data of an older version.
    #[must_use]
    pub fn upgraded(&self) -> Option<&str> {
        self.upgraded.as_deref()
    }

    /// The current keys.
    #[must_use]
    pub fn keys(&self) -> Arc<Keys> {
        self.keys.load_full()
    }

    pub(crate) fn set_keys(&self, keys: Keys) {
        self.keys.store(Arc::new(keys));
    }

    /// Starts a change. The caller must hold `writer`.
    pub(crate) fn begin(&self, actor: &str) -> Result<Change> {
        Ok(Change::new(self.snapshot()?.meta()?, (self.clock)(), actor))
    }

    /// Commits the change.
    pub(crate) fn finish(&self, change: Change) -> Result<()> {
        let batch = change.into_batch(&self.store.reader()?)?;
        let subjects = Touched::subjects_of(&batch);
        self.store.commit(batch)?;
        self.touched.lock().add(subjects);
        self.committed.notify_one();
        Ok(())
    }

    /// A consistent view of all records. It neither waits for a change nor delays one.
    pub(crate) fn snapshot(&self) -> Result<Snapshot> {
        Ok(Snapshot::new(self.store.reader()?, self.keys(), self.dir.clone(), (self.clock)()))
    }
}
