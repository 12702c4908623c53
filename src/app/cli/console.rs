//! Writes to standard output and standard error. `println!` and `eprintln!` would panic on a closed pipe.

use super::error::{CliError, FAILED};
use std::io::{self, ErrorKind, Write};
use std::sync::atomic::{AtomicBool, Ordering};

static IS_CLOSED: AtomicBool = AtomicBool::new(false);

/// Prints a line with [`put`].
macro_rules! outln {
    ($($argument:tt)+) => { $crate::cli::console::put(&(format!($($argument)+) + "\n")) };
}

/// Prints a line to standard error. The command continues even if nobody can read it.
macro_rules! errln {
    ($($argument:tt)+) => { ::telemetry::write_stderr(&(format!($($argument)+) + "\n")) };
}

pub(crate) use {errln, outln};

/// Writes to standard output, and ends the process if that fails. After a closed pipe, the command instead finishes its
/// work, so that its exit code is true.
pub fn put(text: &str) {
    match try_put(text) {
        Ok(()) => {}
        Err(error) if error.kind() == ErrorKind::BrokenPipe => IS_CLOSED.store(true, Ordering::Relaxed),
        Err(error) => exit_after(&error),
    }
}

/// Whether [`put`] has met a closed pipe. A command that prints until it is interrupted must then end.
pub(super) fn is_closed() -> bool {
    IS_CLOSED.load(Ordering::Relaxed)
}

/// Writes to standard output, for a caller that must continue after an error.
pub(super) fn try_put(text: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes())?;
    out.flush()
}

/// Ends the process after a write to standard output has failed.
pub(super) fn exit_after(error: &io::Error) -> ! {
    let code = if report_lost_output(error) { FAILED } else { 0 };
    telemetry::flush_logs();
    std::process::exit(code.into())
}

/// Reports a failed write, and returns whether it fails the command.
pub(super) fn report_lost_output(error: &io::Error) -> bool {
    // A reader such as `head` closes the pipe when it has enough.
    if error.kind() == ErrorKind::BrokenPipe {
        return false;
    }
    CliError::failed("the output cannot be written")
        .because(error.to_string())
        .hint("free some space or redirect the output elsewhere; any change that the command made is still in effect")
        .print();
    true
}
