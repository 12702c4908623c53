//! Reads the content of a log without changes.

use super::recover;
use crate::error::StoreError;
use crate::inspect::shown;
use crate::types::{LogId, Vote};
use std::fmt;
use std::path::Path;

/// The log of a stopped node.
#[derive(Clone, Debug, PartialEq)]
pub struct LogReport {
    pub vote: Option<Vote>,
    pub committed: Option<LogId>,
    pub purged: Option<LogId>,
    pub first: Option<LogId>,
    pub last: Option<LogId>,
    pub entries: u64,
    pub segments: usize,
    /// The log ends with a write that a crash has interrupted. The next start removes it.
    pub torn: bool,
}

/// Replays the log in `dir` only for reading.
pub(crate) fn report(dir: &Path) -> Result<LogReport, StoreError> {
    let found = recover::read(dir, 0, false)?;
    let index = found.index;
    Ok(LogReport {
        vote: index.vote,
        committed: index.known_committed(),
        purged: index.purged,
        first: index.log_id(index.range().start),
        last: index.last_log_id(),
        entries: index.len() as u64,
        segments: found.last_indexes.len(),
        torn: found.torn.is_some(),
    })
}

impl fmt::Display for LogReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "vote         {}", shown(self.vote.as_ref()))?;
        writeln!(f, "committed    {}", shown(self.committed.as_ref()))?;
        writeln!(f, "purged       {}", shown(self.purged.as_ref()))?;
        let (first, last) = (shown(self.first.as_ref()), shown(self.last.as_ref()));
        write!(f, "log          {} entries, {first} to {last}, in {} segments", self.entries, self.segments)?;
        if self.torn {
            write!(f, "; it ends in an interrupted write that the next start removes")?;
        }
        Ok(())
    }
}
