//! The image: a sled tree with all records, and the log entry up to which it has them.

use super::snapshot::LogId;
use super::{Error, Result, at, damaged, decode_first, list, records};
use license::Record;
use sha2::{Digest, Sha256};
use std::fs;
use std::panic::catch_unwind;
use std::path::Path;

/// The key of the position. It sorts before all records.
const POSITION: &[u8] = &[0];
const FORMAT: &[u8] = &[1, 0];
/// The records are read once, so sled needs little.
const CACHE_BYTES: u64 = 2 << 20;

/// All records, and the index of the last log entry in them.
pub type Base = (Vec<Record>, Option<u64>);

/// Reads the image under `root`. Sled writes when it opens, so it gets a copy in the new folder `scratch`.
pub fn read(root: &Path, scratch: &Path) -> Result<Base> {
    let current = root.join("CURRENT");
    let generation = String::from_utf8_lossy(&fs::read(&current).map_err(at(&current))?).trim_end().parse::<u64>();
    let generation = generation.map_err(|_| damaged(format!("{} names no image", current.display())))?;
    let read = copy(&root.join(generation.to_string()), scratch).and_then(|()| {
        // Sled panics on some kinds of damage.
        catch_unwind(|| load(scratch)).unwrap_or_else(|_| Err(damaged("sled cannot open the image")))
    });
    fs::remove_dir_all(scratch).map_err(at(scratch))?;
    read
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to).map_err(at(to))?;
    for path in list(from)? {
        let to = to.join(path.file_name().unwrap_or_default());
        if path.is_dir() {
            copy(&path, &to)?;
        // A crash leaves such a file, and then sled calls the whole image corrupt.
        } else if path.extension().is_none_or(|extension| extension != "generating") {
            fs::copy(&path, &to).map_err(at(&path))?;
        }
    }
    Ok(())
}

fn load(path: &Path) -> Result<Base> {
    let db = sled::Config::new().path(path).cache_capacity(CACHE_BYTES).flush_every_ms(None).open().map_err(failed)?;
    let position = db.get(POSITION).map_err(failed)?.unwrap_or_default();
    let position = position.strip_prefix(FORMAT).and_then(<[u8]>::split_first_chunk);
    let (sum, position) = position.ok_or_else(|| damaged("the image has no position"))?;
    // After a power cut, sled can lack a record or have an old one, and not say so.
    let mut found = 0_u64;
    for entry in db.range([1]..) {
        let (key, value) = entry.map_err(failed)?;
        let hash = Sha256::digest([&(key.len() as u64).to_le_bytes(), &*key, &*value].concat());
        found = found.wrapping_add(hash.first_chunk().map_or(0, |first| u64::from_le_bytes(*first)));
    }
    if found != u64::from_le_bytes(*sum) {
        return Err(damaged("the image does not match its sum"));
    }
    let mut all = Vec::new();
    for entry in db.range([1]..) {
        let (key, value) = entry.map_err(failed)?;
        // A key ends with the number of a part, and the first part starts with the number of parts.
        let (Some((0, key)), Some((parts, first))) = (key.split_last(), value.split_first()) else { continue };
        let mut whole = first.to_vec();
        for number in 1..*parts {
            let part = db.get([key, &[number]].concat()).map_err(failed)?;
            whole.extend_from_slice(&part.ok_or_else(|| damaged("the image lacks a part of a record"))?);
        }
        all.push(records::read(&whole)?);
    }
    Ok((all, decode_first::<Option<LogId>>(position)?.0.map(|(_, _, index)| index)))
}

fn failed(error: sled::Error) -> Error {
    match error {
        sled::Error::Io(error) if error.raw_os_error().is_some() => error.into(),
        error => damaged(format!("the image: {error}")),
    }
}
