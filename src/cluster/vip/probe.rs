//! Asks the link whether another host has an address. This does not use or change neighbour caches, because
//! their entries may be old.

use super::arp::{ArpSocket, Mac};
use super::budget::was_sent;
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
/// How long a request waits for room in the ARP budget.
const LONGEST_DELAY: Duration = Duration::from_secs(2);

/// The hardware address of another host on the link with `address`. Blocks for up to 600 ms.
///
/// # Errors
/// When the link cannot be used.
pub(super) fn holder(link: &Link, address: IpAddr) -> io::Result<Option<Mac>> {
    match address {
        IpAddr::V4(address) => {
            let socket = ArpSocket::open(link.index, interface::mac(link)?)?;
            ask(|_| socket.probe(address), || socket.rival(address))
        }
        IpAddr::V6(address) => {
            let socket = DuplicateSocket::open(link.index)?;
            ask(|_| socket.solicit(address), || socket.advertised(address))
        }
    }
}

/// Sends up to [`PROBES`] requests, until there is an answer.
pub(super) fn ask<T>(
    request: impl Fn(usize) -> io::Result<()>,
    answer: impl Fn() -> io::Result<Option<T>>,
) -> io::Result<Option<T>> {
    ask_times(PROBES, request, answer)
}

/// `request` gets the number of its attempt.
pub(super) fn ask_times<T>(
    attempts: usize,
    request: impl Fn(usize) -> io::Result<()>,
    answer: impl Fn() -> io::Result<Option<T>>,
) -> io::Result<Option<T>> {
    for attempt in 0..attempts {
        let began = Instant::now();
        while !was_sent(request(attempt))? {
            if began.elapsed() > LONGEST_DELAY {
                return Err(io::Error::new(io::ErrorKind::TimedOut, "no request could be sent on the link"));
            }
            std::thread::sleep(LOOK);
        }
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
