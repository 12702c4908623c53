//! Asks the link whether another host has an address. This does not use or change neighbour caches, because
//! their entries may be old.

use super::arp::{ArpSocket, Mac};
use super::duplicate::DuplicateSocket;
use super::interface;
use super::rtnetlink::Link;
use std::io;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// The same number as in RFC 5227, because a probe may be lost.
const PROBES: usize = 3;
/// The wait after each probe. Hosts on a link answer within milliseconds. RFC 5227 waits seconds, for the case that
/// many hosts start at the same time.
const ANSWER: Duration = Duration::from_millis(200);
/// The wait between two checks for answers.
const LOOK: Duration = Duration::from_millis(5);

/// The hardware address of another host on the link with `address`. Blocks for up to 600 ms.
///
/// # Errors
/// When the link cannot be used.
pub(super) fn holder(link: &Link, address: IpAddr) -> io::Result<Option<Mac>> {
    match address {
        IpAddr::V4(address) => {
            let socket = ArpSocket::open(link.index, interface::mac(link)?)?;
            ask(|| socket.probe(address), || socket.rival(address))
        }
        IpAddr::V6(address) => {
            let socket = DuplicateSocket::open(link.index)?;
            ask(|| socket.solicit(address), || socket.advertised(address))
        }
    }
}

pub(super) fn ask<T>(
    probe: impl Fn() -> io::Result<()>,
    answer: impl Fn() -> io::Result<Option<T>>,
) -> io::Result<Option<T>> {
    for _ in 0..PROBES {
        probe()?;
        let sent = Instant::now();
        while sent.elapsed() < ANSWER {
            std::thread::sleep(LOOK);
            if let Some(found) = answer()? {
                return Ok(Some(found));
            }
        }
    }
    Ok(None)
}
