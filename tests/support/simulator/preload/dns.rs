//! Answers lookups from the files that a scenario writes to [`DNS_DIRECTORY`].

use crate::connection::HOST;
use libc::{addrinfo, c_char, c_int};
use simulator::protocol::DNS_DIRECTORY;
use std::ffi::{CStr, CString};
use std::time::Duration;

/// The default timeout of libc for one server.
const TIMEOUT: Duration = Duration::from_secs(5);

fn read(file: &str) -> String {
    std::fs::read_to_string(format!("{DNS_DIRECTORY}/{file}")).unwrap_or_default()
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getaddrinfo(
    name: *const c_char,
    service: *const c_char,
    hints: *const addrinfo,
    mut list: *mut *mut addrinfo,
) -> c_int {
    let resolver = read(&format!("resolver-{}", *HOST));
    if !resolver.is_empty() {
        std::thread::sleep(TIMEOUT);
    }
    if resolver == "down" {
        return libc::EAI_AGAIN;
    }
    let numeric = addrinfo { ai_flags: libc::AI_NUMERICHOST, ..*hints };
    let mut result = libc::EAI_NONAME;
    for address in read(&CStr::from_ptr(name).to_string_lossy()).split_whitespace().flat_map(CString::new) {
        result = real!(getaddrinfo(address.as_ptr(), service, &raw const numeric, list));
        if result == 0 {
            list = &raw mut (**list).ai_next;
        }
    }
    result
}
