//! The names of the machine and the user. Anybody can change their copies in the environment.

use windows_sys::Win32::System::Registry::{HKEY_LOCAL_MACHINE, RRF_RT_REG_SZ, RRF_SUBKEY_WOW6464KEY, RegGetValueW};
use windows_sys::Win32::System::SystemInformation::{ComputerNamePhysicalDnsHostname, GetComputerNameExW};
use windows_sys::Win32::System::WindowsProgramming::GetUserNameW;
use windows_sys::w;

/// Both names have at most 256 characters, and a zero.
const BUFFER: usize = 257;

fn name(read: impl FnOnce(*mut u16, *mut u32) -> i32) -> Option<String> {
    let mut text = [0_u16; BUFFER];
    let mut size = BUFFER as u32;
    if read(text.as_mut_ptr(), &raw mut size) == 0 {
        return None;
    }
    // The two calls differ in whether `size` counts the zero.
    String::from_utf16(text.split(|unit| *unit == 0).next()?).ok()
}

/// The DNS host name. `COMPUTERNAME` has only its first 15 characters.
pub(crate) fn host_name() -> Option<String> {
    // SAFETY: the call writes at most `size` characters.
    name(|text, size| unsafe { GetComputerNameExW(ComputerNamePhysicalDnsHostname, text, size) })
}

/// The logon name, without its domain.
pub(crate) fn account_name() -> Option<String> {
    // SAFETY: the call writes at most `size` characters.
    name(|text, size| unsafe { GetUserNameW(text, size) })
}

pub(crate) fn machine_id() -> Option<String> {
    let key = w!(r"SOFTWARE\Microsoft\Cryptography");
    let flags = RRF_RT_REG_SZ | RRF_SUBKEY_WOW6464KEY;
    // SAFETY: both names end with a zero. The call counts `size` in bytes, so it fills at most half of the buffer.
    name(|text, size| unsafe {
        let error =
            RegGetValueW(HKEY_LOCAL_MACHINE, key, w!("MachineGuid"), flags, std::ptr::null_mut(), text.cast(), size);
        (error == 0).into()
    })
}
