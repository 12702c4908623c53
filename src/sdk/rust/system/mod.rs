//! What differs between operating systems: the clock, private files, and how a file is replaced.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
pub(super) use unix::{boot, open_private, read, replace, uptime};
#[cfg(windows)]
pub(super) use windows::{boot, open_private, read, replace, uptime};

/// What `open_private` does with a file that exists.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Existing {
    Keep,
    Refuse,
}

/// For error messages.
pub(super) fn host_name() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").or_else(|_| std::env::var("COMPUTERNAME"));
    name.map_or_else(|_| "name unknown".into(), |name| name.trim().into())
}
