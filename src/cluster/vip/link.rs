//! Checks whether this host's own interface prevents connections to the other nodes.

use super::interface::{find, is_up};
use super::rtnetlink::Rtnetlink;
use std::net::IpAddr;

/// Why no other host can be reached from the address `own`: its interface is down or has no carrier. Blocks
/// for a call to the kernel.
#[must_use]
pub fn cut_off(own: IpAddr) -> Option<String> {
    let link = Rtnetlink::open().and_then(|mut kernel| find(&mut kernel, None, Some(own)));
    link.and_then(|link| is_up(&link)).err().map(|error| error.to_string())
}
