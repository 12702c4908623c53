//! Who runs a command on this machine, for the audit log.

use std::ffi::CStr;
use std::mem::MaybeUninit;

/// The header or gRPC metadata in which a command passes [`sudo_user`] to a server's Unix socket, in UTF-8.
pub const SUDO_USER_KEY: &str = "licraft-sudo-user-bin";

const ROOT: u32 = 0;
/// The kernel's login UID of a process that no login has started.
const NO_LOGIN: u32 = u32::MAX;
/// Leaves room in an actor for the node that forwards a call.
const MAX_NAME_BYTES: usize = 64;
/// Far more than the texts of any entry in the user database.
const ENTRY_BYTES: usize = 16 * 1024;

/// The user of a local process, as the kernel knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalUser {
    pub uid: u32,
    /// The person who has logged in and then switched to `uid`.
    pub login: Option<String>,
}

impl LocalUser {
    /// The user `uid` of the process `pid`. It can block, because the user database may be on the network.
    #[must_use]
    pub fn of(uid: u32, pid: Option<i32>) -> Self {
        // A process without a login UID may choose one. Only root and the owner of the data could forge the log anyway.
        let is_privileged = uid == ROOT || uid == rustix::process::geteuid().as_raw();
        let login = if is_privileged { pid.and_then(login_uid) } else { None };
        let login = login.filter(|login| ![uid, ROOT].contains(login));
        Self { uid, login: login.map(|login| user_name(login).unwrap_or_else(|| format!("uid {login}"))) }
    }

    /// The name in the audit log: `ann via sudo`, or `uid 1000`. `claimed` is the [`sudo_user`] of the process. Anybody
    /// can set that, so it counts only for root, and only if the kernel knows no login, as in a container.
    #[must_use]
    pub fn actor(&self, claimed: Option<&str>) -> String {
        let claimed = if self.uid == ROOT { claimed.filter(|name| is_person(name)) } else { None };
        match self.login.as_deref().or(claimed) {
            Some(person) => format!("{person} via sudo"),
            None => format!("uid {}", self.uid),
        }
    }
}

/// The name of this process's user in the audit log.
#[must_use]
pub fn own_actor() -> String {
    let pid = rustix::process::getpid().as_raw_nonzero().get();
    LocalUser::of(rustix::process::getuid().as_raw(), Some(pid)).actor(sudo_user().as_deref())
}

/// Who has started this process with `sudo`, according to its environment.
#[must_use]
pub fn sudo_user() -> Option<String> {
    std::env::var("SUDO_USER").ok().filter(|name| is_person(name))
}

/// A name with a space could read as another kind of actor.
fn is_person(name: &str) -> bool {
    let is_one_word = !name.contains(|c: char| c.is_whitespace() || c.is_control());
    (1..=MAX_NAME_BYTES).contains(&name.len()) && is_one_word && name != "root"
}

/// PAM sets it at the login, and neither `sudo` nor `su` changes it. `None` also if `/proc` hides the process.
fn login_uid(pid: i32) -> Option<u32> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/loginuid")).ok()?;
    text.trim().parse().ok().filter(|uid| *uid != NO_LOGIN)
}

#[expect(unsafe_code, reason = "only the C library knows the users of a directory")]
fn user_name(uid: u32) -> Option<String> {
    let mut entry = MaybeUninit::<libc::passwd>::uninit();
    let mut texts = vec![0; ENTRY_BYTES];
    let mut found = std::ptr::null_mut();
    // SAFETY: the buffers are valid for the call. `found` is null or points to `entry`, whose name ends with a zero
    // byte in `texts`, and both outlive the copy.
    let name = unsafe {
        libc::getpwuid_r(uid, entry.as_mut_ptr(), texts.as_mut_ptr(), texts.len(), &raw mut found);
        CStr::from_ptr(found.as_ref()?.pw_name)
    };
    name.to_str().ok().filter(|name| is_person(name)).map(str::to_owned)
}
