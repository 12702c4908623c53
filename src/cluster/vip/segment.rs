//! The public link at layer 2, where no IP firewall interferes: ARP for IPv4, and neighbour discovery for IPv6.

use super::arp::{self, ArpSocket, Mac};
use super::duplicate::DuplicateSocket;
use super::interface;
use super::neighbour::NeighbourSocket;
use super::rtnetlink::{Link, Rtnetlink};
use std::io;
use std::net::IpAddr;

/// Marks a probe as a claim, in a field that other hosts ignore.
pub(super) const CLAIM: [u8; 6] = *b"\x02claim";

/// What another host has said about an address.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Frame {
    /// It has the address. `is_reply` shows that it has also heard this host.
    Owns { address: IpAddr, hardware: String, is_reply: bool },
    /// It is a node that is about to serve at the address without its peer.
    Claims(IpAddr),
}

/// The sockets of one Ethernet interface. Needs CAP_NET_RAW. No call blocks.
pub struct Segment {
    pub(super) link: Link,
    mac: Mac,
    arp: ArpSocket,
    /// An error on a host without IPv6. It matters only for an IPv6 address.
    ipv6: io::Result<(NeighbourSocket, DuplicateSocket)>,
}

impl Segment {
    /// Opens the interface `wanted`, or the one with the address `own`.
    ///
    /// # Errors
    /// When the interface is missing, down or not Ethernet, or the capability is missing.
    pub fn open(wanted: Option<&str>, own: IpAddr) -> io::Result<Self> {
        let link = interface::find(&mut Rtnetlink::open()?, wanted, Some(own))?;
        interface::is_up(&link)?;
        Self::on(link)
    }

    pub(super) fn on(link: Link) -> io::Result<Self> {
        let mac = interface::mac(&link)?;
        let raw = |e: io::Error| match e.kind() {
            io::ErrorKind::PermissionDenied => {
                io::Error::other(format!("CAP_NET_RAW is missing to announce an address on {}", link.name))
            }
            _ => e,
        };
        let arp = ArpSocket::open(link.index, mac).map_err(raw)?;
        let ipv6 =
            NeighbourSocket::open(link.index, mac).and_then(|socket| Ok((socket, DuplicateSocket::open(link.index)?)));
        let ipv6 = ipv6.map_err(raw);
        Ok(Self { link, mac, arp, ipv6 })
    }

    fn ipv6(&self) -> io::Result<&(NeighbourSocket, DuplicateSocket)> {
        self.ipv6.as_ref().map_err(|error| io::Error::other(format!("{} has no IPv6: {error}", self.link.name)))
    }

    /// Tells all hosts that `address` is here.
    pub(super) fn announce(&self, address: IpAddr) -> io::Result<()> {
        match address {
            IpAddr::V4(address) => self.arp.announce(address),
            IpAddr::V6(address) => self.ipv6()?.0.announce(address),
        }
    }

    /// Asks the host with `address` for a reply.
    ///
    /// # Errors
    /// When nothing could be sent.
    pub fn ask(&self, address: IpAddr) -> io::Result<()> {
        match address {
            IpAddr::V4(address) => self.arp.probe(address),
            IpAddr::V6(address) => self.ipv6()?.0.solicit(address),
        }
    }

    /// Asks whether another host has `address`, without changing any cache.
    ///
    /// # Errors
    /// When nothing could be sent.
    pub fn probe(&self, address: IpAddr) -> io::Result<()> {
        match address {
            IpAddr::V4(address) => self.arp.probe(address),
            IpAddr::V6(address) => self.ipv6()?.1.solicit(address),
        }
    }

    /// As [`Self::probe`], but another node receives it as [`Frame::Claims`].
    ///
    /// # Errors
    /// When nothing could be sent.
    pub fn claim(&self, address: IpAddr) -> io::Result<()> {
        match address {
            IpAddr::V4(address) => self.arp.claim(address),
            IpAddr::V6(address) => self.ipv6()?.1.claim(address),
        }
    }

    /// Receives the claims of `address` from now on.
    ///
    /// # Errors
    /// When its multicast group cannot be joined.
    pub fn listen(&self, address: IpAddr) -> io::Result<()> {
        match address {
            IpAddr::V4(_) => Ok(()),
            IpAddr::V6(address) => self.ipv6()?.1.join(address),
        }
    }

    /// What other hosts have said since the last call.
    ///
    /// # Errors
    /// When the interface has gone down.
    pub fn frames(&self) -> io::Result<Vec<Frame>> {
        let mut frames = self.arp.frames()?;
        if let Ok((_, socket)) = &self.ipv6 {
            frames.extend(socket.frames()?);
        }
        let own = arp::text(self.mac);
        frames.retain(|frame| !matches!(frame, Frame::Owns { hardware, .. } if *hardware == own));
        Ok(frames)
    }
}
