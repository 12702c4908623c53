//! The errors of the store.

use super::codec::CodecError;
use std::io;
use std::path::{Path, PathBuf};

/// The reason why the store cannot be opened or used. Each message contains the next step.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A system call failed.
    #[error("cannot {doing} {path}: {source}{}", hint(source))]
    Io {
        doing: &'static str,
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    /// Another process uses the directory.
    #[error("{0} is in use by another licraft process; stop it first")]
    Locked(PathBuf),
    /// A newer version has written the directory.
    #[error("a newer version of licraft has written {path} ({found}); use the newer version on this node")]
    Format { path: PathBuf, found: String },
    /// The directory does not name a format.
    #[error(
        "{path} is damaged, or is not licraft's ({found}); check data_dir, restore a backup, or provision this node again"
    )]
    NoFormat { path: PathBuf, found: String },
    /// A newer version of licraft has written something in the file.
    #[error("{path}: {source}")]
    Newer {
        path: PathBuf,
        #[source]
        source: CodecError,
    },
    /// Acknowledged records are damaged.
    #[error(
        "the Raft log is damaged at {path}, byte {offset}: {why}. Acknowledged records may be lost on this node, so it \
         must not go on with this data: provision this node again (licraft ha join ADDRESS --replace), or restore \
         a backup"
    )]
    LogDamaged { path: PathBuf, offset: u64, why: String },
    /// Image and snapshot are missing or damaged, and the log no longer has its first entries.
    #[error(
        "the data is damaged, and the state cannot be rebuilt in {dir}: {why}. The data is left as it is; provision \
         this node again (licraft ha join ADDRESS --replace), or restore a backup"
    )]
    Reseed { dir: PathBuf, why: String },
    /// There is too little free space to open the store.
    #[error("{dir} has only {free} bytes free, and opening needs {needed}; make room and start again")]
    NoRoom { dir: PathBuf, free: u64, needed: u64 },
}

impl StoreError {
    /// Adds the operation and the file to an I/O error.
    pub(super) fn io(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { doing, path, source }
    }
}

fn hint(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::StorageFull => "; make room on this file system and start again",
        io::ErrorKind::PermissionDenied => "; check that the service user owns the data directory",
        _ => "",
    }
}

impl From<StoreError> for io::Error {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Io { ref source, .. } => Self::new(source.kind(), error),
            other => Self::other(other),
        }
    }
}
