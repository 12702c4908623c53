//! Standard error as a stream to systemd's journal, which stamps each line itself and reads its priority from a
//! prefix such as `<4>` (sd-daemon(3)).
//!
//! `tracing-journald` does not fit: it blocks the logging thread while the journal is busy, and keeps an event's fields
//! out of the message, where `journalctl` shows and searches them.

use crate::stderr::LogWriter;
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::sync::LazyLock;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

/// The variable alone is not enough: a process inherits it even if its output is redirected (systemd.exec(5)).
static IS_CONNECTED: LazyLock<bool> = LazyLock::new(|| {
    let Ok(stream) = std::env::var("JOURNAL_STREAM") else { return false };
    let stderr = io::stderr().as_fd().try_clone_to_owned().and_then(|fd| File::from(fd).metadata());
    stderr.is_ok_and(|file| stream == format!("{}:{}", file.dev(), file.ino()))
});

/// Whether standard error goes to the journal.
#[must_use]
pub fn is_connected() -> bool {
    *IS_CONNECTED
}

/// The journal makes an entry of each line, so each line gets the prefix.
pub(crate) fn with_priority(level: Level, text: &str) -> String {
    let prefix = match level {
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        _ => "<7>",
    };
    text.split_inclusive('\n').flat_map(|line| [prefix, line]).collect()
}

/// Makes the writer for each log message.
pub(crate) struct Journal;

/// Writes a log message of this level.
pub(crate) struct Entry(Level);

impl MakeWriter<'_> for Journal {
    type Writer = Entry;

    fn make_writer(&self) -> Entry {
        Entry(Level::INFO)
    }

    fn make_writer_for(&self, message: &Metadata<'_>) -> Entry {
        Entry(*message.level())
    }
}

impl Write for Entry {
    fn write(&mut self, message: &[u8]) -> io::Result<usize> {
        LogWriter.write_all(with_priority(self.0, &String::from_utf8_lossy(message)).as_bytes())?;
        Ok(message.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
