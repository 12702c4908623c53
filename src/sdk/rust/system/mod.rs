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

/// The default user of a job. A static binary cannot look up users of LDAP or NIS, so the environment is the fallback.
pub(super) fn login_name() -> Option<String> {
    #[cfg(unix)]
    let account = unix::account_name();
    #[cfg(windows)]
    let account = None;
    let variables = ["LOGNAME", "USER", "USERNAME"].into_iter().filter_map(|name| std::env::var(name).ok());
    let is_valid =
        |name: &String| (1..=agent::message::MAX_TEXT).contains(&name.len()) && !name.contains(char::is_control);
    account.into_iter().chain(variables).find(is_valid)
}
