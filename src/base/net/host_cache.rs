//! Keeps the resolver's last answers in a file, so that a cluster starts while DNS is down.

use crate::resolve;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

pub(crate) type Answers = BTreeMap<String, BTreeSet<IpAddr>>;

static CURRENT: Mutex<Weak<HostCache>> = Mutex::new(Weak::new());

/// A file that receives each changed answer, until this is dropped.
pub struct HostCache {
    path: PathBuf,
    saved: Mutex<Answers>,
    failing: Mutex<bool>,
}

impl HostCache {
    /// Loads the file. A damaged one is ignored, because DNS can replace it.
    #[must_use]
    pub fn open(path: PathBuf) -> Arc<Self> {
        let saved: Answers = match fs::read(&path).and_then(|json| Ok(serde_json::from_slice(&json)?)) {
            Ok(saved) => saved,
            Err(error) => {
                if error.kind() != io::ErrorKind::NotFound {
                    tracing::warn!(path = %path.display(), %error, "ignoring the saved DNS answers");
                }
                Answers::new()
            }
        };
        for (name, addresses) in &saved {
            resolve::preload(name, addresses.iter().copied().collect());
        }
        let cache = Arc::new(Self { path, saved: Mutex::new(saved), failing: Mutex::default() });
        *CURRENT.lock() = Arc::downgrade(&cache);
        cache
    }

    fn write(&self, answers: &Answers) -> io::Result<()> {
        let temporary = self.path.with_extension("new");
        let mut file = File::create(&temporary)?;
        file.write_all(&serde_json::to_vec_pretty(answers)?)?;
        file.sync_all()?;
        fs::rename(temporary, &self.path)?;
        self.path.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())
    }
}

/// Blocks while it writes.
pub(crate) fn save() {
    let Some(cache) = CURRENT.lock().upgrade() else { return };
    // Lookup threads must not pile up behind a disk that hangs. The one that writes checks again.
    let Some(mut saved) = cache.saved.try_lock() else { return };
    while let Some(answers) = Some(resolve::answers()).filter(|answers| *answers != *saved) {
        let result = cache.write(&answers);
        let was_failing = std::mem::replace(&mut *cache.failing.lock(), result.is_err());
        match result {
            Ok(()) => *saved = answers,
            Err(_) if was_failing => return,
            Err(error) => return tracing::warn!(%error, "cannot save DNS answers; the next start needs DNS"),
        }
    }
}
