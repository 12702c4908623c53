//! The door for data that is older than the last release's. Only the entry points use it: the start of a node
//! ([`folder`]), backups ([`backup`]), the start of central ([`central`]), and `audit verify --file`
//! ([`audit`]). `docs/upgrade.md` describes the upgrade for operators. [`license::former`] has the old rules.
//!
//! Most of it reads licraft `37524fa`, from before data had versions, with its own copy of each format of that program.
//! That part writes records and commands as data version 1 has them, so a new field or command needs no change here.

pub mod audit;
pub mod backup;
pub mod central;
mod commands;
pub mod folder;
mod image;
mod log;
mod records;
mod replay;
mod server;
mod snapshot;

pub use server::Server;

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io;
use std::path::Path;

/// The program from before data had versions, for messages.
pub const VERSION: &str = "an older version of licraft (37524fa)";

/// The most memory that the decoder takes for one value, as in that program.
const MAX_VALUE_BYTES: usize = 8 << 20;

/// Why the data cannot be converted. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("it is damaged: {0}")]
    Damaged(String),
    /// The checksums are right, so the bytes are as they were written.
    #[error("an older version of licraft has written it, and not 37524fa, which is the one that can be read ({0})")]
    OtherVersion(String),
    #[error("another licraft process uses it; stop it first")]
    InUse,
    #[error(transparent)]
    Io(#[from] io::Error),
}

type Result<T> = std::result::Result<T, Error>;

fn damaged(why: impl ToString) -> Error {
    Error::Damaged(why.to_string())
}

/// Adds the file to an error. A missing file is damage.
fn at(path: &Path) -> impl Fn(io::Error) -> Error {
    move |error| match error.kind() {
        io::ErrorKind::NotFound => damaged(format!("{} is missing", path.display())),
        kind => io::Error::new(kind, format!("{}: {error}", path.display())).into(),
    }
}

/// The paths in a folder, sorted.
fn list(folder: &Path) -> Result<Vec<std::path::PathBuf>> {
    let paths = std::fs::read_dir(folder).and_then(|all| all.map(|entry| Ok(entry?.path())).collect());
    let mut paths: Vec<_> = paths.map_err(at(folder))?;
    paths.sort();
    Ok(paths)
}

/// Reads the first value of `bytes`, and returns its length too. That program wrote plain bincode, without frames.
fn decode_first<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, usize)> {
    let config = bincode::config::standard().with_limit::<MAX_VALUE_BYTES>();
    bincode::serde::decode_from_slice(bytes, config).map_err(|error| Error::OtherVersion(error.to_string()))
}

/// Reads exactly `bytes`.
fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    match decode_first(bytes)? {
        (value, used) if used == bytes.len() => Ok(value),
        _ => Err(Error::OtherVersion("bytes follow a value".into())),
    }
}

/// Turns an old value into today's type, through the bytes of data version 1.
fn carry<T: DeserializeOwned>(old: &impl Serialize) -> Result<T> {
    let new = store::codec::encode(old).and_then(|bytes| store::codec::decode(&bytes));
    new.map_err(|error| Error::OtherVersion(error.to_string()))
}
