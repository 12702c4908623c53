//! Private files, at paths of any length, beside virus scanners and backup programs.

use super::checked;
use crate::system::Existing;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::windows::ffi::OsStrExt;
use std::os::windows::io::{AsRawHandle, FromRawHandle, OwnedHandle};
use std::path::{Component, Path, Prefix};
use std::ptr::null_mut;
use std::time::{Duration, Instant};
use windows_sys::Win32::Foundation::{
    ERROR_ACCESS_DENIED, ERROR_DELETE_PENDING, ERROR_LOCK_VIOLATION, ERROR_SHARING_VIOLATION, ERROR_USER_MAPPED_FILE,
    GENERIC_READ, GENERIC_WRITE, INVALID_HANDLE_VALUE, LocalFree,
};
use windows_sys::Win32::Security::Authorization::{
    ConvertSidToStringSidA, ConvertStringSecurityDescriptorToSecurityDescriptorA, SDDL_REVISION_1,
};
use windows_sys::Win32::Security::{GetTokenInformation, SECURITY_ATTRIBUTES, TOKEN_QUERY, TOKEN_USER, TokenUser};
use windows_sys::Win32::Storage::FileSystem::{
    CREATE_NEW, CreateFileW, FILE_ATTRIBUTE_NORMAL, FILE_SHARE_READ, FILE_SHARE_WRITE, OPEN_ALWAYS,
};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, OpenProcessToken};

/// How long another program can have a file open.
const LONG_WAIT: Duration = Duration::from_secs(2);
/// Enough for a rename, during which Windows denies access. It is short, because a lasting denial looks the same.
const SHORT_WAIT: Duration = Duration::from_millis(100);

/// The SID of this process. The owner of a file will not do: for an elevated process, that is a group.
fn user() -> io::Result<String> {
    let (mut token, mut text, mut buffer, mut size) = (null_mut(), null_mut(), [0_u64; 16], 0);
    let (room, user) = (size_of_val(&buffer) as u32, buffer.as_mut_ptr().cast::<TOKEN_USER>());
    // SAFETY: the buffer is aligned, and holds the longest SID. Each result is used only after its call has succeeded.
    unsafe {
        checked(OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &raw mut token))?;
        let token = OwnedHandle::from_raw_handle(token);
        checked(GetTokenInformation(token.as_raw_handle(), TokenUser, user.cast(), room, &raw mut size))?;
        checked(ConvertSidToStringSidA((*user).User.Sid, &raw mut text))?;
        let sid = std::ffi::CStr::from_ptr(text.cast()).to_string_lossy().into_owned();
        LocalFree(text.cast());
        Ok(sid)
    }
}

/// The path with the prefix `\\?\`, without which Windows refuses more than 259 characters.
fn extended(path: &Path) -> io::Result<Vec<u16>> {
    // After the prefix, Windows resolves neither `/` nor `..`. This call does, and rejects a zero.
    let path = std::path::absolute(path)?;
    let (prefix, replaced) = match path.components().next() {
        Some(Component::Prefix(start)) if matches!(start.kind(), Prefix::Disk(_)) => (r"\\?\", 0),
        Some(Component::Prefix(start)) if matches!(start.kind(), Prefix::UNC(..)) => (r"\\?\UNC\", r"\\".len()),
        _ => ("", 0),
    };
    Ok(prefix.encode_utf16().chain(OsString::from(path).encode_wide().skip(replaced)).chain([0]).collect())
}

/// Opens a file for writing. A new one inherits no rights: it is for this user, the system and administrators.
pub(crate) fn open_private(path: &Path, existing: Existing) -> io::Result<File> {
    let name = extended(path)?;
    let rights = format!("D:P(A;;FA;;;{})(A;;FA;;;SY)(A;;FA;;;BA)\0", user()?);
    let mut security = SECURITY_ATTRIBUTES { nLength: size_of::<SECURITY_ATTRIBUTES>() as u32, ..Default::default() };
    // A deleted file denies access to its name until the last program has closed it.
    let (how, denial_wait) =
        if existing == Existing::Refuse { (CREATE_NEW, LONG_WAIT) } else { (OPEN_ALWAYS, SHORT_WAIT) };
    // On a network path, a file that is open only for writing cannot be cached, and can even be denied.
    let access = GENERIC_READ | GENERIC_WRITE;
    let share = FILE_SHARE_READ | FILE_SHARE_WRITE;
    // SAFETY: both texts end with a zero, the descriptor is freed after its last use, and nobody else has the handle.
    unsafe {
        let descriptor = &raw mut security.lpSecurityDescriptor;
        checked(ConvertStringSecurityDescriptorToSecurityDescriptorA(
            rights.as_ptr(),
            SDDL_REVISION_1,
            descriptor,
            null_mut(),
        ))?;
        let file = patiently(denial_wait, || {
            let flags = FILE_ATTRIBUTE_NORMAL;
            let handle = CreateFileW(name.as_ptr(), access, share, &raw const security, how, flags, null_mut());
            checked((handle != INVALID_HANDLE_VALUE).into()).map(|()| File::from_raw_handle(handle))
        });
        LocalFree(security.lpSecurityDescriptor);
        file
    }
}

/// Repeats `attempt` while another program has the file open. A denial of access can also mean that.
fn patiently<T>(denial_wait: Duration, attempt: impl Fn() -> io::Result<T>) -> io::Result<T> {
    let start = Instant::now();
    loop {
        let result = attempt();
        let patience = match result.as_ref().err().and_then(io::Error::raw_os_error).map(i32::cast_unsigned) {
            Some(ERROR_SHARING_VIOLATION | ERROR_LOCK_VIOLATION | ERROR_USER_MAPPED_FILE | ERROR_DELETE_PENDING) => {
                LONG_WAIT
            }
            Some(ERROR_ACCESS_DENIED) => denial_wait,
            _ => return result,
        };
        if start.elapsed() > patience {
            return result;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
}

pub(crate) fn read(path: &Path) -> io::Result<Vec<u8>> {
    patiently(SHORT_WAIT, || fs::read(path))
}

pub(crate) fn remove(path: &Path) -> io::Result<()> {
    patiently(SHORT_WAIT, || fs::remove_file(path))
}

/// Renames a file, so that the new name survives a power cut. NTFS syncs the name with the file.
pub(crate) fn replace(from: &Path, to: &Path) -> io::Result<()> {
    patiently(LONG_WAIT, || fs::rename(from, to))?;
    patiently(LONG_WAIT, || File::options().write(true).open(to))?.sync_all()
}
