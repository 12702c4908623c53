//! The proxy of a platform that keeps it elsewhere than in the environment.

use std::ffi::{CStr, CString, c_char};

/// More than a URL with a name and a password takes.
const MAX_PROXY: usize = 2048;

/// Writes the proxy for `url` into `buffer`, as http://[NAME:PASSWORD@]HOST:PORT with a zero byte, or leaves it empty.
/// It runs in the thread of the call or the checkout, and must not call this library.
pub type licraft_proxy_lookup = Option<unsafe extern "C" fn(url: *const c_char, buffer: *mut c_char, size: usize)>;

/// Sets the function that all agents of this process ask when a public address cannot be reached directly, and
/// HTTPS_PROXY is not set. NULL removes it. This function is not in liblicraft_core.
#[unsafe(no_mangle)]
pub extern "C" fn licraft_set_proxy_lookup(lookup: licraft_proxy_lookup) {
    let adapt = |lookup: unsafe extern "C" fn(*const c_char, *mut c_char, usize)| -> client::ProxyLookup {
        Box::new(move |url| {
            let url = CString::new(url).ok()?;
            let mut buffer = [0_u8; MAX_PROXY];
            unsafe { lookup(url.as_ptr(), buffer.as_mut_ptr().cast(), buffer.len()) };
            Some(CStr::from_bytes_until_nul(&buffer).ok()?.to_str().ok()?.to_owned())
        })
    };
    client::set_proxy_lookup(lookup.map(adapt));
}
