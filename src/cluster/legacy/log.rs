//! The Raft log: numbered files, each with a header of 32 bytes and then records.
//!
//! ```text
//! magic u32 | crc32c u32 | length u32 | synced u32 | kind u8, three zero bytes | payload, padded to four bytes
//! ```
//! `synced` says how much of the file was on disk when the record was written.

use super::snapshot::LogId;
use super::{Result, at, damaged, decode, list};
use std::collections::BTreeMap;
use std::path::Path;

/// The magic and the format of a file.
const START: &[u8] = b"LICRAFTW\x01\x00";
const HEADER: usize = 32;
const RECORD_HEAD: usize = 20;
const ALIGN: usize = 4;

/// The kinds of records that matter here. The others are votes and marks.
const HEAD: u8 = 1;
const ENTRY: u8 = 2;
const TRUNCATE: u8 = 5;
const PURGE: u8 = 6;
/// The kind of an entry with commands.
const BATCH: u8 = 1;

/// The entries after a given one.
#[derive(Default)]
pub struct Tail {
    /// The sealed batches by index. `None` for an entry without commands.
    pub entries: BTreeMap<u64, Option<Vec<u8>>>,
    purged: Option<u64>,
}

/// Reads all entries after `applied`. Whether they were committed does not matter: this node goes on alone, and a
/// leader commits all that it has.
pub fn read(folder: &Path, applied: Option<u64>) -> Result<Tail> {
    let mut files = list(folder)?;
    files.retain(|path| path.extension().is_some_and(|extension| extension == "wal"));
    let (mut tail, mut before) = (Tail::default(), None);
    for path in &files {
        let wrong = |why: &str| damaged(format!("{}: {why}", path.display()));
        let bytes = std::fs::read(path).map_err(at(path))?;
        let number = path.file_stem().and_then(|stem| u64::from_str_radix(stem.to_str()?, 16).ok());
        let number = number.filter(|_| bytes.starts_with(START)).ok_or_else(|| wrong("it is not a log file"))?;
        if before.is_some_and(|(before, _)| before + 1 != number) {
            return Err(wrong("the file before it is missing"));
        }
        let mut end = HEADER;
        while let Some(record) = bytes.get(end..).and_then(|rest| Record::at(number, rest)) {
            let previous_end = tail.take(&record, applied)?;
            if previous_end.zip(before).is_some_and(|(expected, (_, end))| expected != end) {
                return Err(wrong("the file before it lacks records"));
            }
            end += (RECORD_HEAD + record.payload.len()).next_multiple_of(ALIGN);
        }
        // A write that a crash has interrupted was never acknowledged. Anything else here is damage.
        let rest = bytes.get(end..).unwrap_or_default();
        let claimed = rest.strip_prefix(b"LRec").and_then(|rest| rest.get(4..)?.first_chunk());
        if claimed.map_or(rest.len() < RECORD_HEAD && !bytes.len().is_multiple_of(4 << 10), |len| {
            RECORD_HEAD + u32::from_le_bytes(*len) as usize > rest.len()
        }) {
            return Err(wrong("it is cut short"));
        }
        let mut later = (0..rest.len()).step_by(ALIGN).filter_map(|skip| Record::at(number, &rest[skip..]));
        if later.any(|record| record.synced > end) {
            return Err(wrong(&format!("the record at byte {end} does not match its checksum")));
        }
        before = Some((number, end));
    }
    let next = applied.map_or(0, |applied| applied + 1);
    if files.is_empty() || tail.purged > applied || tail.entries.keys().zip(next..).any(|(index, next)| *index != next)
    {
        return Err(damaged(format!("the log lacks entries from {next} on, and no image or snapshot has them")));
    }
    Ok(tail)
}

impl Tail {
    /// Follows a record. If it is the first of a file, returns where the file before has ended.
    fn take(&mut self, record: &Record<'_>, applied: Option<u64>) -> Result<Option<usize>> {
        let index = |id: Option<LogId>| id.map(|(_, _, index)| index);
        match record.kind {
            HEAD => {
                type Head = (Option<(u64, u64, bool)>, Option<LogId>, Option<LogId>, u32);
                let (_vote, _committed, purged, previous_end): Head = decode(record.payload)?;
                self.purged = self.purged.max(index(purged));
                return Ok(Some(previous_end as usize));
            }
            ENTRY => {
                // Term and node come before the index.
                let entry = record.payload.get(16..).and_then(<[u8]>::split_first_chunk);
                let Some((index, [kind, body @ ..])) = entry else { return Err(damaged("a log entry is cut short")) };
                let index = u64::from_le_bytes(*index);
                if Some(index) > applied {
                    self.entries.insert(index, (*kind == BATCH).then(|| body.to_vec()));
                }
            }
            TRUNCATE => {
                let last = index(decode(record.payload)?);
                self.entries.retain(|index, _| Some(*index) <= last);
            }
            PURGE => self.purged = self.purged.max(index(Some(decode(record.payload)?))),
            _ => {}
        }
        Ok(None)
    }
}

struct Record<'a> {
    kind: u8,
    synced: usize,
    payload: &'a [u8],
}

impl<'a> Record<'a> {
    /// The whole record at the start of `bytes`, in the file with this number.
    fn at(file: u64, bytes: &'a [u8]) -> Option<Self> {
        let word = |at: usize| Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?));
        if !bytes.starts_with(b"LRec") {
            return None;
        }
        let whole = bytes.get(..RECORD_HEAD + word(8)? as usize)?;
        let checksum = crc32c::crc32c_append(crc32c::crc32c(&file.to_le_bytes()), &whole[8..]);
        (checksum == word(4)?).then_some(Self {
            kind: whole[16],
            synced: word(12)? as usize,
            payload: &whole[RECORD_HEAD..],
        })
    }
}
