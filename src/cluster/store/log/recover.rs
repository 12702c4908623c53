//! Opens the log: replays all segments into the index, and repairs an incomplete end.

use super::index::{Index, Place};
use super::record::{self, Frame, Head, Record};
use super::segment::{self, HEADER, Segment, Tail};
use crate::codec::CodecError;
use crate::error::StoreError;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

/// The log as found on disk.
pub(super) struct Recovered {
    pub index: Index,
    /// The segment and the position for new records. `None` if the log is new.
    pub active: Option<(Arc<Segment>, usize)>,
    /// The highest entry index ever written to each used segment, oldest segment first.
    pub last_indexes: Vec<(Arc<Segment>, Option<u64>)>,
    /// The start of a write that a crash has interrupted: after the end of the active segment, or in an unused one.
    pub torn: Option<(Arc<Segment>, usize)>,
}

/// Reads the segments in `dir`. Changes nothing on disk.
pub(super) fn read(dir: &Path, cache_limit: usize, writable: bool) -> Result<Recovered, StoreError> {
    let mut found = Recovered { index: Index::new(cache_limit), active: None, last_indexes: Vec::new(), torn: None };
    let mut previous: Option<u64> = None;
    let mut unused: Option<u64> = None;
    for path in segment::list(dir)? {
        let segment = Arc::new(Segment::open(&path, writable)?);
        if previous.is_some_and(|previous| previous + 1 != segment.number) {
            return Err(damaged(&segment, 0, format!("the segment file {:016x} is missing", segment.number - 1)));
        }
        previous = Some(segment.number);
        let mut replay = Replay { found: &mut found, segment: &segment, last: None };
        let (end, tail) = segment::scan(&segment, |offset, frame| replay.record(offset, frame))?;
        let last = replay.last;
        if end == HEADER && tail == Tail::Clean {
            unused.get_or_insert(segment.number);
            continue;
        }
        if let Some(unused) = unused {
            return Err(damaged(
                &segment,
                HEADER,
                format!("it has records, but the segment {unused:016x} before it none"),
            ));
        }
        if found.torn.is_some() {
            return Err(damaged(&segment, HEADER, "it has records, but the segment before it ends in damage".into()));
        }
        if tail == Tail::Torn {
            found.torn = Some((segment.clone(), end));
        }
        if end == HEADER {
            // The first write to this segment was lost, so the log ends in the previous one.
            unused = Some(segment.number);
            continue;
        }
        found.active = Some((segment.clone(), end));
        found.last_indexes.push((segment, last));
    }
    let held = found.index.range();
    match (found.index.purged, &found.active) {
        (Some(purged), Some((segment, end))) if !held.is_empty() && held.start > purged.index + 1 => {
            let why = format!("entries {} to {} are missing", purged.index + 1, held.start - 1);
            Err(damaged(segment, *end, why))
        }
        _ => Ok(found),
    }
}

/// Overwrites the bytes after `end` that a crash has left, so that they are never read as records.
pub(super) fn repair(segment: &Segment, end: usize) -> Result<(), StoreError> {
    let bytes = std::fs::read(&segment.path).map_err(StoreError::io("read", &segment.path))?;
    let used = bytes.iter().rposition(|byte| *byte != 0).map_or(end, |last| last + 1);
    tracing::warn!(
        segment = %segment.path.display(), end, bytes = used - end,
        "the log ends in a write that was interrupted; it was never acknowledged and is removed"
    );
    let zero = || {
        segment.file.write_all_at(&vec![0; used - end], end as u64)?;
        segment.file.sync_data()
    };
    zero().map_err(StoreError::io("repair", &segment.path))
}

fn damaged(segment: &Segment, offset: usize, why: String) -> StoreError {
    StoreError::LogDamaged { path: segment.path.clone(), offset: offset as u64, why }
}

struct Replay<'a> {
    found: &'a mut Recovered,
    segment: &'a Arc<Segment>,
    last: Option<u64>,
}

impl Replay<'_> {
    fn record(&mut self, offset: u32, frame: Frame<'_>) -> Result<(), StoreError> {
        let number = u32::try_from(self.segment.number).expect("a segment number that took 4 billion segments");
        self.found.index.segments.entry(number).or_insert_with(|| self.segment.clone());
        let refused = |error: CodecError| match error.is_newer() {
            true => StoreError::Newer { path: self.segment.path.clone(), source: error },
            false => damaged(self.segment, offset as usize, error.to_string()),
        };
        if let Some(id) = record::entry_id(&frame).map_err(refused)? {
            if !self.found.index.accepts(id.index) {
                let why = format!("entry {id} does not follow {:?}", self.found.index.last_log_id());
                return Err(damaged(self.segment, offset as usize, why));
            }
            self.last = self.last.max(Some(id.index));
            self.found.index.push_place(id, Place { segment: number, offset });
            return Ok(());
        }
        let index = &mut self.found.index;
        match Record::decode(frame.kind, frame.payload).map_err(refused)? {
            Record::Head(head) => return self.head(offset, head),
            Record::Vote(vote) => index.vote = Some(vote),
            Record::Committed(id) => index.committed = id,
            Record::Truncate(id) => index.truncate_after(id.as_ref()),
            Record::Purge(id) => index.purge(id),
            Record::Entry(_) => unreachable!("entries were handled above"),
        }
        Ok(())
    }

    fn head(&mut self, offset: u32, head: Head) -> Result<(), StoreError> {
        let index = &mut self.found.index;
        match &self.found.active {
            None => {
                index.vote = head.vote;
                index.committed = head.committed;
                if let Some(purged) = head.purged {
                    index.purge(purged);
                }
            }
            // Earlier versions wrote 0 after a power failure during the first write to a segment, and continued in it.
            Some((previous, end)) if head.previous_end != 0 && *end != head.previous_end as usize => {
                let why = format!("{} ends at {end}, but had reached {}", previous.path.display(), head.previous_end);
                return Err(damaged(self.segment, offset as usize, why));
            }
            Some(_) => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A log of two segments. Each has only the end of the previous one.
    fn noted(previous_ends: [u32; 2]) -> Result<Recovered, StoreError> {
        let dir = tempfile::tempdir().unwrap();
        for (number, previous_end) in (1..).zip(previous_ends) {
            let segment = Segment::create(dir.path(), number, 8 << 10).unwrap();
            let mut bytes = Vec::new();
            Record::Head(Head { previous_end, ..Head::default() }).write(number, 0, &mut bytes).unwrap();
            segment.file.write_all_at(&bytes, HEADER as u64).unwrap();
        }
        read(dir.path(), 0, false)
    }

    #[test]
    fn a_lost_end_is_noticed_and_logs_of_earlier_versions_can_be_read() {
        assert!(matches!(noted([0, 4_000]), Err(StoreError::LogDamaged { .. })));
        assert!(noted([0, 0]).is_ok());
    }
}
