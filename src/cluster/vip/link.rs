//! What the kernel knows about the way from this host to others.

use super::interface::find;
use super::rtnetlink::Rtnetlink;
use std::io;
use std::net::IpAddr;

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
