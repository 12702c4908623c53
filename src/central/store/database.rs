//! Central's embedded store: one redb table with the records, and one for each index. Every commit is atomic, and on disk before it is acknowledged.
//!
//! It is not sled, which the nodes use together with their own log. Without that log, sled can lose data in a power
//! cut: it reuses parts of its file before their replacements are safely on disk (the `store` suite shows it).

use super::{Reader, write_indexed};
use redb::{Database, ReadableDatabase, TableDefinition};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::File;
use std::path::{Path, PathBuf};

/// The file name of the store in central's folder, and its name until it is complete.
pub const FILE: &str = "store.redb";
pub const UNFINISHED: &str = "store.redb.new";
pub const RECORDS: TableDefinition<&str, &[u8]> = TableDefinition::new("records");
/// Central has few records, so it does not need redb's default of 1 GiB.
const CACHE_BYTES: usize = 16 * 1024 * 1024;
/// Separates the parts of a key. Names with control characters are refused earlier.
pub const SEPARATOR: &str = "\0";

/// Why the store cannot continue. After any error except `Locked` and `Missing`, no change may be acknowledged.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    #[error("{} contains no central store: run `licraft central start` first, or, for a central that does not serve, run `licraft central init --dir {}`", .0.display(), input::shell::word(.0.display()))]
    Missing(PathBuf),
    #[error("the central store in {} is in use by another process", .0.display())]
    Locked(PathBuf),
    #[error("the central store {}: {source}", .path.display())]
    Database { path: PathBuf, source: Box<redb::Error> },
    #[error("{what}: {source}")]
    Io { what: String, source: std::io::Error },
    #[error("the central store is damaged: a record cannot be read ({key}): {why}; restore central from a backup")]
    Damaged { key: String, why: String },
    #[error("{} is damaged ({why}); restore central from a backup", .path.display())]
    Unsound { path: PathBuf, why: String },
    #[error("a newer version of licraft has written the central store ({0}); use the newer version")]
    Newer(String),
    #[error("{} has the data of {}, which cannot be converted: {source}", .dir.display(), legacy::VERSION)]
    Older { dir: PathBuf, source: legacy::Error },
}

/// Changes that are committed together or not at all.
#[derive(Clone, Default)]
pub struct Batch(Vec<(String, Option<Vec<u8>>)>);

impl Batch {
    /// # Panics
    /// Never: records are plain structs with string keys.
    pub fn put<T: Serialize>(&mut self, key: &str, value: &T) {
        let json = serde_json::to_vec(value).expect("records are plain structs with string keys");
        self.put_bytes(key, json);
    }

    /// Stores the bytes unchanged, for [`Store::bytes`].
    pub fn put_bytes(&mut self, key: &str, bytes: Vec<u8>) {
        self.0.push((key.to_owned(), Some(bytes)));
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(key, _)| key.as_str())
    }

    /// The value that this batch writes to `key`.
    pub(crate) fn get<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>, StoreError> {
        let written = self.0.iter().rfind(|(known, _)| known == key).and_then(|(_, value)| value.as_ref());
        written.map(|value| decode(key, value)).transpose()
    }

    pub fn remove(&mut self, key: &str) {
        self.0.push((key.to_owned(), None));
    }
}

/// Whether this is the file of a store, complete or not.
#[must_use]
pub fn is_store(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name == FILE || name == UNFINISHED)
}

/// Joins `parts` to one key.
#[must_use]
pub fn key(parts: &[&str]) -> String {
    parts.join(SEPARATOR)
}

/// The store. Reads may run in parallel; the caller must run only one commit at a time.
pub struct Store {
    db: Database,
    path: PathBuf,
}

impl Store {
    /// Creates an empty store in the existing folder `dir`. The file has its final name only when it is complete, so a
    /// crash leaves no incomplete store.
    ///
    /// # Errors
    /// When it cannot be created, or there is already one.
    pub fn create(dir: &Path) -> Result<Self, StoreError> {
        let (path, unfinished) = (dir.join(FILE), dir.join(UNFINISHED));
        let making = || format!("making {}", path.display());
        if path.exists() {
            return Err(io(making)(std::io::ErrorKind::AlreadyExists.into()));
        }
        match std::fs::remove_file(&unfinished) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => return Err(io(making)(error)),
            _ => {}
        }
        let db = Database::builder().create(&unfinished).map_err(|e| database_error(&path, e))?;
        Self { db, path: path.clone() }.commit(Batch::default())?;
        std::fs::rename(&unfinished, &path).map_err(io(making))?;
        Self::open(dir)
    }

    /// Opens the store in `dir`.
    ///
    /// # Errors
    /// [`StoreError::Missing`] if there is none, [`StoreError::Locked`] while another process uses it.
    pub fn open(dir: &Path) -> Result<Self, StoreError> {
        let path = dir.join(FILE);
        let exists = path.try_exists().map_err(io(|| format!("reading {}", path.display())))?;
        if !exists || !path.is_file() {
            return Err(StoreError::Missing(dir.to_owned()));
        }
        // Redb panics on some kinds of damage.
        let opened = std::panic::catch_unwind(|| Database::builder().set_cache_size(CACHE_BYTES).open(&path));
        let unsound = |_| StoreError::Unsound { path: path.clone(), why: "redb cannot open it".into() };
        let db = match opened.map_err(unsound)? {
            Err(redb::DatabaseError::DatabaseAlreadyOpen) => return Err(StoreError::Locked(dir.to_owned())),
            opened => opened.map_err(|e| database_error(&path, e))?,
        };
        sync_names(dir)?;
        Ok(Self { db, path })
    }

    /// # Errors
    /// When the store fails or the record is damaged.
    pub fn get<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>, StoreError> {
        self.reader()?.get(key)
    }

    /// Reads bytes that [`Batch::put_bytes`] has stored.
    ///
    /// # Errors
    /// When the store fails.
    pub fn bytes(&self, key: &str) -> Result<Option<Vec<u8>>, StoreError> {
        self.reader()?.bytes(key)
    }

    /// All records whose key starts with `parts`, in the order of the keys.
    ///
    /// # Errors
    /// When the store fails or a record is damaged.
    pub fn scan<T: DeserializeOwned>(&self, parts: &[&str]) -> Result<Vec<T>, StoreError> {
        self.reader()?.scan(parts)
    }

    /// All keys that start with `parts`, in order.
    ///
    /// # Errors
    /// When the store fails.
    pub fn keys(&self, parts: &[&str]) -> Result<Vec<String>, StoreError> {
        self.reader()?.keys(parts)
    }

    /// Commits `batch`. Returns only after it is on disk.
    ///
    /// # Errors
    /// When the store fails. It is then unknown until the next start whether the batch was stored.
    pub fn commit(&self, batch: Batch) -> Result<(), StoreError> {
        let write = || -> Result<(), redb::Error> {
            // With redb's default durability, a commit is synced to disk.
            let transaction = self.db.begin_write()?;
            write_indexed(&transaction, &batch.0)?;
            Ok(transaction.commit()?)
        };
        write().map_err(|e| database_error(&self.path, e))
    }

    pub(crate) fn reader(&self) -> Result<Reader, StoreError> {
        let open = || Reader::new(self.db.begin_read()?, self.path.clone());
        open().map_err(|e| database_error(&self.path, e))
    }
}

pub fn decode<T: DeserializeOwned>(key: &str, value: &[u8]) -> Result<T, StoreError> {
    serde_json::from_slice(value).map_err(|error| {
        let (key, why) = (key.replace(SEPARATOR, "/"), error.to_string());
        // A newer version may add variants without a new format. Serde has no other sign of one than this text.
        match why.starts_with("unknown variant") {
            true => StoreError::Newer(format!("{key}: {why}")),
            false => StoreError::Damaged { key, why },
        }
    })
}

pub fn database_error(path: &Path, error: impl Into<redb::Error>) -> StoreError {
    use std::io::ErrorKind::{InvalidData, UnexpectedEof};
    let path = path.to_owned();
    match error.into() {
        redb::Error::Corrupted(why) => StoreError::Unsound { path, why },
        redb::Error::Io(error) if matches!(error.kind(), InvalidData | UnexpectedEof) => {
            StoreError::Unsound { path, why: error.to_string() }
        }
        error => StoreError::Database { path, source: Box::new(error) },
    }
}

/// Syncs the folders, because commits are lost if their file loses its name. This runs at every start, since an earlier
/// start may have been interrupted.
fn sync_names(dir: &Path) -> Result<(), StoreError> {
    let full = dir.canonicalize().map_err(io(|| format!("opening {}", dir.display())))?;
    for folder in full.ancestors().take(2) {
        let sync = File::open(folder).and_then(|f| f.sync_all());
        sync.map_err(io(|| format!("syncing {}", folder.display())))?;
    }
    Ok(())
}

fn io(what: impl Fn() -> String) -> impl Fn(std::io::Error) -> StoreError {
    move |source| StoreError::Io { what: what(), source }
}
