//! Disk syncs and free space, and the files that describe the real machine.

use crate::connection::{call, wait};
use crate::finish;
use libc::{c_char, c_int, c_uint, c_void, mode_t};
use simulator::protocol::{Blocker, Call};
use std::ffi::CStr;

#[unsafe(no_mangle)]
unsafe extern "C" fn pwrite64(fd: c_int, buffer: *const c_void, length: usize, offset: u64) -> isize {
    call(Call::BeforeWrite { fd, offset, length });
    real!(pwrite64(fd, buffer, length, offset))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fsync(fd: c_int) -> c_int {
    finish(wait(Blocker::DiskSync(fd), None))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdatasync(fd: c_int) -> c_int {
    finish(wait(Blocker::DiskSync(fd), None))
}

/// It makes nothing durable.
#[unsafe(no_mangle)]
extern "C" fn sync_file_range(_fd: c_int, _offset: u64, _length: u64, _flags: c_uint) -> c_int {
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn statvfs64(_path: *const c_char, result: *mut libc::statvfs64) -> c_int {
    result.write_bytes(0, 1);
    (*result).f_frsize = 1;
    (*result).f_bavail = call(Call::FreeSpace).cast_unsigned();
    0
}

unsafe fn redirect(path: *const c_char) -> *const c_char {
    match CStr::from_ptr(path).to_bytes() {
        // Where this device exists, AWS-LC takes its entropy from `getrandom` instead of CPU jitter.
        b"/dev/sysgenid" => c"/dev/zero".as_ptr(),
        b"/proc/stat" | b"/proc/meminfo" | b"/proc/cpuinfo" => c"".as_ptr(),
        // See `PROC_DIRECTORY`.
        b"/proc/self/net/route" => c"proc/route".as_ptr(),
        b"/proc/self/net/arp" => c"proc/arp".as_ptr(),
        b"/proc/self/status" => c"proc/status".as_ptr(),
        b"/proc/self/net/ipv6_route" => c"".as_ptr(),
        other if other.starts_with(b"/sys/") => c"".as_ptr(),
        _ => path,
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn stat(path: *const c_char, result: *mut c_void) -> c_int {
    real!(stat(redirect(path), result))
}

#[expect(invalid_runtime_symbol_definitions, reason = "lib.rs says why a variadic function has fixed arguments")]
#[unsafe(no_mangle)]
unsafe extern "C" fn open(path: *const c_char, flags: c_int, mode: mode_t) -> c_int {
    real!(open(redirect(path), flags, mode))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn open64(path: *const c_char, flags: c_int, mode: mode_t) -> c_int {
    real!(open64(redirect(path), flags, mode))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn opendir(path: *const c_char) -> *mut c_void {
    real!(opendir(redirect(path)))
}
