//! The key with which a node asks to join. It is on disk before the cluster learns it, so that the cluster recognises a
//! node that was killed before it had stored the answer.

use super::set_aside::FOLDER;
use super::{NodeIdentity, remove_leftover, replace};
use anyhow::{Context, Result};
use pki::jws::{Algorithm, SigningKey};
use std::io::ErrorKind;
use std::path::Path;
use zeroize::Zeroizing;

/// It is in the only folder that `--replace` does not move.
const FILE: &str = "joining.key";

/// The key of an unfinished attempt, or a new one.
///
/// # Errors
/// When the file cannot be read or written.
pub fn prepare(data_dir: &Path) -> Result<SigningKey> {
    if let Some(key) = load(data_dir)? {
        return Ok(key);
    }
    let (folder, key) = (data_dir.join(FOLDER), SigningKey::generate(Algorithm::Es256)?);
    std::fs::create_dir_all(&folder)?;
    std::fs::File::open(data_dir)?.sync_all()?;
    replace(&folder, FILE, &key.to_pkcs8_der()?)?;
    Ok(key)
}

/// Must run before a node takes part. With the same key, it could later get its id again, but without its votes.
pub(crate) fn forget(data_dir: &Path, identity: &NodeIdentity) -> Result<()> {
    if load(data_dir)?.map(|key| key.public_key().hash()) == Some(identity.key_hash()?) {
        discard(data_dir)?;
        std::fs::File::open(data_dir.join(FOLDER))?.sync_all()?;
    }
    Ok(())
}

/// Drops the key of an unfinished attempt, so that the next one joins as a new node.
///
/// # Errors
/// When the file cannot be removed.
pub fn discard(data_dir: &Path) -> Result<()> {
    Ok(remove_leftover(&data_dir.join(FOLDER).join(FILE))?)
}

fn load(data_dir: &Path) -> Result<Option<SigningKey>> {
    let path = data_dir.join(FOLDER).join(FILE);
    let read = || match std::fs::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        der => anyhow::Ok(Some(SigningKey::from_pkcs8_der(&Zeroizing::new(der?))?)),
    };
    read().with_context(|| format!("reading {}", path.display()))
}
