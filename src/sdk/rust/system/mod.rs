//! What differs between operating systems: clocks, names, files, and the life of a library.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
use unix as native;
#[cfg(windows)]
use windows as native;

pub(super) use native::{
    boot, has_killed_threads, keep_library_loaded, license_directory, open_private, read, remove, replace, state_home,
    uptime,
};
#[cfg(unix)]
pub(super) use unix::make_private;
#[cfg(windows)]
pub use windows::ansi_path;

/// What `open_private` does with a file that exists.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Existing {
    Keep,
    Refuse,
}

/// Whether the server takes it.
fn is_name(name: &str) -> bool {
    (1..=agent::message::MAX_TEXT).contains(&name.len()) && !name.contains(char::is_control)
}

/// The ID that the system got at its installation, in hexadecimal digits. A container may have none.
pub(super) fn machine_id() -> Option<String> {
    let id = native::machine_id()?.trim().replace('-', "");
    (!id.is_empty() && id.bytes().all(|digit| digit.is_ascii_hexdigit())).then_some(id)
}

/// A directory that this variable names. A relative one would depend on where the product is started.
fn directory_in(variable: &str) -> Option<std::path::PathBuf> {
    std::env::var_os(variable).map(std::path::PathBuf::from).filter(|path| path.is_absolute())
}

pub(super) fn host_name() -> Option<String> {
    native::host_name().filter(|name| is_name(name))
}

/// A static binary cannot look up users of LDAP or NIS, so the environment is the fallback. The user of a container may
/// have only a number.
#[cfg(unix)]
pub(super) fn login_name() -> Option<String> {
    let names = ["LOGNAME", "USER", "USERNAME"].into_iter().filter_map(|name| std::env::var(name).ok());
    let number = format!("uid-{}", rustix::process::geteuid().as_raw());
    unix::account_name().into_iter().chain(names).chain([number]).find(|name| is_name(name))
}

#[cfg(windows)]
pub(super) fn login_name() -> Option<String> {
    windows::account_name().filter(|name| is_name(name))
}
