//! The public link at layer 2, where no IP firewall interferes: ARP for IPv4, and neighbour discovery for IPv6.

use super::arp::{self, ArpSocket, Mac};
use super::budget::{Urgency, was_sent};
use super::duplicate::DuplicateSocket;
use super::interface;
use super::neighbour::NeighbourSocket;
use super::rtnetlink::{Assigned, Link, Rtnetlink};
use super::subnet::Subnet;
use std::io;
use std::net::{IpAddr, Ipv4Addr};

/// Marks a probe as a claim, in a field that other hosts ignore.
pub(super) const CLAIM: [u8; 6] = *b"\x02claim";

/// What another host has said about an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame {
    /// It has the address. `is_reply` shows that it has also heard this host.
    Owns { address: IpAddr, hardware: String, is_reply: bool },
    /// It is a node that is about to serve at the address without its peer.
    Claims(IpAddr),
}

/// The sockets of one Ethernet interface. Needs CAP_NET_RAW. No call blocks: a packet beyond
/// [`super::MAX_ARP_PER_SECOND`] fails with [`io::ErrorKind::WouldBlock`].
pub struct Segment {
    pub(super) link: Link,
    mac: Mac,
    /// This host's own IPv4 addresses on the link.
    sources: Vec<Assigned>,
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
        let (link, sources) = look_up(wanted, own)?;
        Ok(Self { sources, ..Self::on(link)? })
    }

    /// Whether the interface is as it was when it was opened. A bond that fails over may change its hardware address.
    #[must_use]
    pub fn is_current(&self, wanted: Option<&str>, own: IpAddr) -> bool {
        look_up(wanted, own).is_ok_and(|(link, sources)| link == self.link && sources == self.sources)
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
        Ok(Self { link, mac, sources: Vec::new(), arp, ipv6 })
    }

    fn ipv6(&self) -> io::Result<&(NeighbourSocket, DuplicateSocket)> {
        self.ipv6.as_ref().map_err(|error| io::Error::other(format!("{} has no IPv6: {error}", self.link.name)))
    }

    /// Tells all hosts that `address` is here.
    pub(super) fn announce(&self, address: IpAddr, urgency: Urgency) -> io::Result<()> {
        match address {
            IpAddr::V4(address) => self.arp.announce(address, urgency),
            IpAddr::V6(address) => self.ipv6()?.0.announce(address),
        }
    }

    /// Follows [`Self::announce`], for hosts that ignore it, and asks whether another host has `address` too.
    pub(super) fn reinforce(&self, address: IpAddr) -> io::Result<bool> {
        if let IpAddr::V4(address) = address
            && !was_sent(self.arp.announce_by_reply(address))?
        {
            return Ok(false);
        }
        was_sent(self.probe(address))
    }

    /// The address from which this host talks to `address`.
    fn source(&self, address: Ipv4Addr) -> io::Result<Ipv4Addr> {
        let is_beside = |source: &&Assigned| Subnet::of(source).is_some_and(|subnet| subnet.contains(address.into()));
        match self.sources.iter().find(is_beside).or(self.sources.first()).map(|source| source.address) {
            Some(IpAddr::V4(source)) => Ok(source),
            _ => Err(io::Error::other(format!("{} has no IPv4 address", self.link.name))),
        }
    }

    /// Asks the host with `address` for a reply.
    ///
    /// # Errors
    /// When nothing could be sent.
    pub fn ask(&self, address: IpAddr) -> io::Result<()> {
        self.request(address, Urgency::Routine)
    }

    /// As [`Self::ask`], for a request that decides about a failover.
    ///
    /// # Errors
    /// When nothing could be sent.
    pub fn ask_urgently(&self, address: IpAddr) -> io::Result<()> {
        self.request(address, Urgency::Watch)
    }

    fn request(&self, address: IpAddr, urgency: Urgency) -> io::Result<()> {
        match address {
            IpAddr::V4(address) => self.arp.ask(self.source(address)?, address, urgency),
            IpAddr::V6(address) => self.ipv6()?.0.solicit(address),
        }
    }

    /// Asks whether another host has the virtual IP `address`, without changing any cache.
    ///
    /// # Errors
    /// When nothing could be sent.
    pub fn probe(&self, address: IpAddr) -> io::Result<()> {
        match address {
            IpAddr::V4(address) => self.arp.search(address),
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

/// The interface, and its IPv4 addresses without the virtual IP, which has no subnet.
fn look_up(wanted: Option<&str>, own: IpAddr) -> io::Result<(Link, Vec<Assigned>)> {
    let mut kernel = Rtnetlink::open()?;
    let link = interface::find(&mut kernel, wanted, Some(own))?;
    interface::is_up(&link)?;
    let mut sources = kernel.addresses()?;
    sources.retain(|assigned| assigned.index == link.index && assigned.address.is_ipv4());
    sources.retain(|assigned| assigned.address == own || Subnet::of(assigned).is_some());
    Ok((link, sources))
}
