//! Linux and macOS.

use super::Existing;
use rustix::time::{ClockId, clock_gettime};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

pub(crate) use std::fs::read;

pub(crate) fn remove(path: &Path) -> io::Result<()> {
    fs::remove_file(path)
}

/// It runs on in sleep, unlike `Instant`.
pub(crate) fn uptime() -> Duration {
    #[cfg(target_os = "macos")]
    const CLOCK: ClockId = ClockId::Monotonic;
    #[cfg(not(target_os = "macos"))]
    const CLOCK: ClockId = ClockId::Boottime;
    clock_gettime(CLOCK).try_into().unwrap_or_default()
}

/// Differs after each start of the machine. It is below 2^53, up to which JSON has exact integers.
pub(crate) fn boot() -> Option<u64> {
    u64::from_str_radix(boot_uuid()?.replace('-', "").get(..12)?, 16).ok()
}

#[cfg(not(target_os = "macos"))]
fn boot_uuid() -> Option<String> {
    fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()
}

#[cfg(target_os = "macos")]
#[allow(unsafe_code, reason = "rustix has no sysctl")]
fn boot_uuid() -> Option<String> {
    let (name, mut text) = (c"kern.bootsessionuuid", [0_u8; 64]);
    let mut size = text.len();
    // SAFETY: the call writes at most `size` bytes.
    let code =
        unsafe { libc::sysctlbyname(name.as_ptr(), text.as_mut_ptr().cast(), &raw mut size, std::ptr::null_mut(), 0) };
    (code == 0).then(|| String::from_utf8_lossy(&text).into())
}

/// Opens a file for writing. Only its owner can read a new one.
pub(crate) fn open_private(path: &Path, existing: Existing) -> io::Result<File> {
    // NFS grants a shared lock only on a file that is open for reading.
    File::options()
        .read(true)
        .write(true)
        .mode(0o600)
        .create(true)
        .truncate(false)
        .create_new(existing == Existing::Refuse)
        .open(path)
}

/// Closes a directory of this user to others, unless it also serves another purpose, as `/tmp` or a home directory does.
pub(crate) fn make_private(directory: &Path, is_own_file: fn(&str) -> bool) -> io::Result<()> {
    const STICKY: u32 = 0o1000;
    let metadata = fs::metadata(directory)?;
    let mode = metadata.mode();
    let is_open = mode & 0o077 != 0;
    if !is_open || mode & STICKY != 0 || metadata.uid() != rustix::process::geteuid().as_raw() {
        return Ok(());
    }
    for entry in fs::read_dir(directory)? {
        if !entry?.file_name().to_str().is_some_and(is_own_file) {
            return Ok(());
        }
    }
    fs::set_permissions(directory, fs::Permissions::from_mode(mode & 0o700))
}

/// Renames a file, so that the new name survives a power cut.
pub(crate) fn replace(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    File::open(to.with_file_name("."))?.sync_all()
}

/// The loader keeps a library while one of its threads has variables to destroy.
#[allow(clippy::unnecessary_wraps, reason = "it can fail on Windows")]
pub(crate) const fn keep_library_loaded() -> io::Result<()> {
    Ok(())
}

/// Threads run on during the handlers of `exit`.
pub(crate) const fn has_killed_threads() -> bool {
    false
}

/// Where programs keep a user's state.
pub(crate) fn state_home() -> Option<PathBuf> {
    let home = || std::env::home_dir().filter(|home| home.is_absolute());
    if cfg!(target_os = "macos") {
        return Some(home()?.join("Library/Application Support"));
    }
    super::directory_in("XDG_STATE_HOME").or_else(|| Some(home()?.join(".local/state")))
}

/// Where the license files of all users are.
#[allow(clippy::unnecessary_wraps, reason = "it can be unknown on Windows")]
pub(crate) fn license_directory() -> Option<PathBuf> {
    let is_mac = cfg!(target_os = "macos");
    Some(if is_mac { "/Library/Application Support/licraft/licenses" } else { "/etc/licraft-licenses" }.into())
}

#[cfg(not(target_os = "macos"))]
pub(super) fn machine_id() -> Option<String> {
    ["/etc/machine-id", "/var/lib/dbus/machine-id"].into_iter().find_map(|path| fs::read_to_string(path).ok())
}

#[cfg(target_os = "macos")]
#[allow(unsafe_code, reason = "rustix has no gethostuuid")]
pub(super) fn machine_id() -> Option<String> {
    let mut uuid = [0_u8; 16];
    let wait = libc::timespec { tv_sec: 1, tv_nsec: 0 };
    // SAFETY: the call writes 16 bytes.
    let code = unsafe { libc::gethostuuid(uuid.as_mut_ptr(), &raw const wait) };
    (code == 0).then(|| format!("{:032x}", u128::from_be_bytes(uuid)))
}

/// The name that `id -un` prints.
#[allow(unsafe_code, reason = "rustix has no user database")]
pub(super) fn account_name() -> Option<String> {
    let mut entry = std::mem::MaybeUninit::<libc::passwd>::uninit();
    let mut texts = vec![0; 16 * 1024];
    let mut found = std::ptr::null_mut();
    // SAFETY: the call writes only to these buffers. `found` is null, or the entry, whose texts end with a zero.
    let name = unsafe {
        libc::getpwuid_r(libc::geteuid(), entry.as_mut_ptr(), texts.as_mut_ptr(), texts.len(), &raw mut found);
        std::ffi::CStr::from_ptr(found.as_ref()?.pw_name)
    };
    name.to_str().ok().map(str::to_owned)
}

/// The name that `hostname` prints.
#[allow(unsafe_code, reason = "the standard library has no such call")]
pub(super) fn host_name() -> Option<String> {
    let mut text = [0_u8; 256];
    // SAFETY: the call writes at most the given size.
    if unsafe { libc::gethostname(text.as_mut_ptr().cast(), text.len()) } != 0 {
        return None;
    }
    Some(std::ffi::CStr::from_bytes_until_nul(&text).ok()?.to_string_lossy().into())
}
