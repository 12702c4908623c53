//! The application that has loaded the library: its loader and its code page.

use super::checked;
use std::ffi::{CStr, OsString};
use std::io;
use std::os::windows::ffi::OsStringExt;
use std::path::PathBuf;
use std::ptr::null_mut;
use windows_sys::Win32::Globalization::{CP_ACP, MB_ERR_INVALID_CHARS, MultiByteToWideChar};
use windows_sys::Win32::System::LibraryLoader::{
    GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS, GET_MODULE_HANDLE_EX_FLAG_PIN, GetModuleHandleExW,
};

#[link(name = "ntdll")]
unsafe extern "system" {
    /// Microsoft documents it, but windows-sys lacks it.
    safe fn RtlDllShutdownInProgress() -> u8;
}

/// Makes `FreeLibrary` leave this code in memory, because a thread is about to run it.
pub(crate) fn keep_library_loaded() -> io::Result<()> {
    static IN_THIS_MODULE: u16 = 0;
    let flags = GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_PIN;
    let mut module = null_mut();
    // SAFETY: with these flags, the name is any address in the module. The call writes one handle.
    checked(unsafe { GetModuleHandleExW(flags, &raw const IN_THIS_MODULE, &raw mut module) })
}

/// An exiting process kills its other threads, whatever locks they hold, and only then destroys the objects of its DLLs.
pub(crate) fn has_killed_threads() -> bool {
    RtlDllShutdownInProgress() != 0
}

/// Decodes a path that `argv` or `getenv` has given to a C program. `None` if it is not in the ANSI code page.
#[must_use]
pub fn ansi_path(path: &CStr) -> Option<PathBuf> {
    let size = i32::try_from(path.count_bytes()).ok()?;
    // No byte becomes more than one UTF-16 unit.
    let mut wide = vec![0_u16; path.count_bytes()];
    // SAFETY: the call reads `size` bytes, and writes at most `size` units.
    let length = unsafe {
        MultiByteToWideChar(CP_ACP, MB_ERR_INVALID_CHARS, path.as_ptr().cast(), size, wide.as_mut_ptr(), size)
    };
    checked(length).ok()?;
    Some(OsString::from_wide(&wide[..usize::try_from(length).ok()?]).into())
}
