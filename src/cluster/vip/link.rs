//! What the kernel knows about the way from this host to others.

use super::interface::{find, is_up};
use super::rtnetlink::Rtnetlink;
use std::io;
use std::net::IpAddr;

/// Why no other host can be reached from the address `own`: its interface is down or has no carrier. Blocks
/// for a call to the kernel.
#[must_use]
pub fn cut_off(own: IpAddr) -> Option<String> {
    let link = Rtnetlink::open().and_then(|mut kernel| find(&mut kernel, None, Some(own)));
    link.and_then(|link| is_up(&link)).err().map(|error| error.to_string())
}

/// Whether the interface `wanted`, or the one with the address `own`, exists and is down or has no carrier.
#[must_use]
pub fn is_down(wanted: Option<&str>, own: IpAddr) -> bool {
    Rtnetlink::open().and_then(|mut kernel| find(&mut kernel, wanted, Some(own))).is_ok_and(|link| !link.up)
}

/// Whether connections to `address` never leave this host, because it has the address or a local route to it.
///
/// # Errors
/// When there is no route at all.
pub fn is_local(address: IpAddr) -> io::Result<bool> {
    Rtnetlink::open()?.is_local(address)
}
