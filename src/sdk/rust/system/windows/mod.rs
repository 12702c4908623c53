//! Windows 10 and later.
#![allow(unsafe_code, reason = "the standard library has none of these calls")]

mod files;
mod host;
mod names;

pub(crate) use files::{open_private, read, remove, replace};
pub use host::ansi_path;
pub(crate) use host::{has_killed_threads, keep_library_loaded};
pub(super) use names::{account_name, host_name, machine_id};

use std::io;
use std::ptr::null_mut;
use std::time::Duration;
use windows_sys::Wdk::System::SystemInformation::{NtQuerySystemInformation, SystemTimeOfDayInformation};
use windows_sys::Win32::System::Performance::{QueryPerformanceCounter, QueryPerformanceFrequency};

/// Windows counts dates in steps of 100 ns.
const STEPS_PER_MS: u64 = 10_000;

/// It runs on in sleep and in hibernation, and is the same for all processes.
pub(crate) fn uptime() -> Duration {
    let (mut ticks, mut each_second) = (0, 1);
    // SAFETY: each call writes one number. Neither can fail.
    unsafe {
        QueryPerformanceCounter(&raw mut ticks);
        QueryPerformanceFrequency(&raw mut each_second);
    }
    Duration::from_secs_f64(ticks as f64 / each_second as f64)
}

/// The date of the boot. Windows moves it when someone sets the clock, and tells by how much.
pub(crate) fn boot() -> Option<u64> {
    let mut times = [0_u64; 6];
    // SAFETY: the call writes at most the given size.
    let status = unsafe {
        NtQuerySystemInformation(
            SystemTimeOfDayInformation,
            times.as_mut_ptr().cast(),
            size_of_val(&times) as u32,
            null_mut(),
        )
    };
    let [boot, _now, _zone_bias, _zone, moved, _slept] = times;
    (status == 0).then(|| boot.wrapping_sub(moved) / STEPS_PER_MS)
}

/// Where programs keep a user's state. A roaming profile does not copy it to other machines.
pub(crate) fn state_home() -> Option<std::path::PathBuf> {
    super::directory_in("LOCALAPPDATA")
}

/// Where the license files of all users are.
pub(crate) fn license_directory() -> Option<std::path::PathBuf> {
    Some(super::directory_in("ProgramData")?.join("licraft").join("licenses"))
}

fn checked(result: i32) -> io::Result<()> {
    if result == 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}
