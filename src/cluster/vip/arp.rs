//! Sends and reads ARP packets (RFC 826) on one Ethernet interface: announcements (RFC 5227), and
//! the packets of other hosts.

use super::budget::{self, Urgency};
use super::segment::{CLAIM, Frame};
use socket2::{Domain, Protocol, SockAddr, SockAddrStorage, Socket, Type};
use std::io::{self, Read};
use std::net::Ipv4Addr;

/// The hardware address of an Ethernet interface.
pub(super) type Mac = [u8; 6];

const ETHERTYPE: u16 = 0x0806;
const BROADCAST: Mac = [0xff; 6];
/// The target hardware address that marks a search, as [`CLAIM`] marks a claim.
const SEARCH: Mac = *b"\x02where";
const REQUEST: u16 = 1;
const REPLY: u16 = 2;
/// The size of an Ethernet header and an ARP packet for IPv4.
const FRAME: usize = 14 + 28;
/// How many messages are read at a time. A flood must not delay the holder.
const MOST_MESSAGES: usize = 512;
/// How many bytes of an ARP frame or a neighbour advertisement are read.
const MOST_BYTES: usize = 64;

/// A raw socket for ARP. Needs CAP_NET_RAW.
pub(super) struct ArpSocket {
    socket: Socket,
    mac: Mac,
}

impl ArpSocket {
    pub fn open(index: u32, mac: Mac) -> io::Result<Self> {
        let protocol = i32::from(ETHERTYPE.to_be());
        let socket = Socket::new(Domain::PACKET, Type::RAW, Some(Protocol::from(protocol)))?;
        socket.set_nonblocking(true)?;
        socket.bind(&on_link(index)?)?;
        Ok(Self { socket, mac })
    }

    /// Announces to all hosts on the link that `address` is here, with a request.
    pub fn announce(&self, address: Ipv4Addr, urgency: Urgency) -> io::Result<()> {
        self.send(urgency, REQUEST, address, BROADCAST, address)
    }

    /// The same with a reply, because some hosts and switches learn only from those.
    pub fn announce_by_reply(&self, address: Ipv4Addr) -> io::Result<()> {
        self.send(Urgency::Routine, REPLY, address, BROADCAST, address)
    }

    /// Asks the host with `address` for a reply, as the kernel would from its address `own`.
    pub fn ask(&self, own: Ipv4Addr, address: Ipv4Addr, urgency: Urgency) -> io::Result<()> {
        self.send(urgency, REQUEST, own, [0; 6], address)
    }

    /// Asks which other host has the virtual IP `address`, without changing any cache. Use it for no other address: a
    /// probe says that its sender is about to take the address (RFC 5227, 2.1.1), and its owner may give it up.
    pub fn probe(&self, address: Ipv4Addr) -> io::Result<()> {
        self.send(Urgency::Routine, REQUEST, Ipv4Addr::UNSPECIFIED, [0; 6], address)
    }

    /// A probe that [`Self::rival`] ignores, because its sender only wants to know who has `address`.
    pub fn search(&self, address: Ipv4Addr) -> io::Result<()> {
        self.send(Urgency::Routine, REQUEST, Ipv4Addr::UNSPECIFIED, SEARCH, address)
    }

    /// A probe with [`CLAIM`] as its target hardware address, which receivers of a request ignore.
    pub fn claim(&self, address: Ipv4Addr) -> io::Result<()> {
        self.send(Urgency::Watch, REQUEST, Ipv4Addr::UNSPECIFIED, CLAIM, address)
    }

    fn send(
        &self,
        urgency: Urgency,
        operation: u16,
        sender: Ipv4Addr,
        target_mac: Mac,
        target: Ipv4Addr,
    ) -> io::Result<()> {
        budget::take(urgency)?;
        self.socket.send(&frame(operation, self.mac, sender, target_mac, target)).map(drop)
    }

    /// What other hosts have said since the last call.
    pub fn frames(&self) -> io::Result<Vec<Frame>> {
        let frame = |packet: Packet| match packet.sender.is_unspecified() {
            true => (packet.target_mac == CLAIM).then_some(Frame::Claims(packet.target.into())),
            false => Some(Frame::Owns {
                address: packet.sender.into(),
                hardware: text(packet.mac),
                is_reply: packet.target_mac == self.mac,
            }),
        };
        Ok(self.packets()?.into_iter().filter_map(frame).collect())
    }

    /// Another host that has claimed `address` since the last call. A probe also counts, because its sender is
    /// about to use the address.
    pub fn rival(&self, address: Ipv4Addr) -> io::Result<Option<Mac>> {
        let probes =
            |packet: &Packet| packet.sender.is_unspecified() && packet.target == address && packet.target_mac != SEARCH;
        let rival = self.packets()?.into_iter().find(|packet| packet.sender == address || probes(packet));
        Ok(rival.map(|packet| packet.mac))
    }

    /// The packets from other hosts since the last call.
    fn packets(&self) -> io::Result<Vec<Packet>> {
        let packets = received(&self.socket, packet)?;
        Ok(packets.into_iter().filter(|packet| packet.mac != self.mac).collect())
    }
}

/// The content of an ARP packet: the hardware address and the IP address of its sender, and the
/// address that it is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Packet {
    mac: Mac,
    /// Unspecified in a probe.
    sender: Ipv4Addr,
    target_mac: Mac,
    target: Ipv4Addr,
}

/// Reads the waiting messages of a socket with `parse`.
pub(super) fn received<T>(mut socket: &Socket, parse: impl Fn(&[u8]) -> Option<T>) -> io::Result<Vec<T>> {
    let mut parsed = Vec::new();
    let mut buffer = [0; MOST_BYTES];
    for _ in 0..MOST_MESSAGES {
        match socket.read(&mut buffer) {
            Ok(length) => parsed.extend(parse(&buffer[..length])),
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => break,
            Err(e) => return Err(e),
        }
    }
    Ok(parsed)
}

/// The address in the usual notation.
pub(super) fn text(mac: Mac) -> String {
    mac.map(|byte| format!("{byte:02x}")).join(":")
}

/// The link-layer address that binds a packet socket to one interface; see packet(7).
fn on_link(index: u32) -> io::Result<SockAddr> {
    let mut storage = SockAddrStorage::zeroed();
    // SAFETY: sockaddr_storage can hold a sockaddr_ll, and all fields of sockaddr_ll may have any value.
    #[allow(unsafe_code)]
    let link = unsafe { storage.view_as::<libc::sockaddr_ll>() };
    link.sll_family = u16::try_from(libc::AF_PACKET).map_err(io::Error::other)?;
    link.sll_protocol = ETHERTYPE.to_be();
    link.sll_ifindex = i32::try_from(index).map_err(io::Error::other)?;
    let length = libc::socklen_t::try_from(size_of::<libc::sockaddr_ll>()).map_err(io::Error::other)?;
    // SAFETY: the storage was initialised above with this family and length.
    #[allow(unsafe_code)]
    Ok(unsafe { SockAddr::new(storage, length) })
}

fn frame(operation: u16, mac: Mac, sender: Ipv4Addr, target_mac: Mac, target: Ipv4Addr) -> Vec<u8> {
    let mut frame = Vec::with_capacity(FRAME);
    frame.extend(BROADCAST);
    frame.extend(mac);
    frame.extend(ETHERTYPE.to_be_bytes());
    // Ethernet, IPv4, and the lengths of their addresses.
    frame.extend([0, 1, 8, 0, 6, 4]);
    frame.extend(operation.to_be_bytes());
    frame.extend(mac);
    frame.extend(sender.octets());
    frame.extend(target_mac);
    frame.extend(target.octets());
    frame
}

/// `None` for another protocol.
fn packet(frame: &[u8]) -> Option<Packet> {
    let packet = frame.get(14..FRAME).filter(|packet| packet[..6] == [0, 1, 8, 0, 6, 4])?;
    let address = |at: usize| Some(Ipv4Addr::from(<[u8; 4]>::try_from(&packet[at..at + 4]).ok()?));
    let mac = |at: usize| Mac::try_from(&packet[at..at + 6]).ok();
    Some(Packet { mac: mac(8)?, sender: address(14)?, target_mac: mac(18)?, target: address(24)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_have_the_format_of_rfc_826() {
        let (mac, address) = ([2, 0, 0, 0, 0, 5], Ipv4Addr::new(10, 0, 0, 12));
        let announcement = frame(REPLY, mac, address, BROADCAST, address);
        let expected = "ffffffffffff0200000000050806\
                        00010800060400020200000000050a00000cffffffffffff0a00000c";
        assert_eq!(hex::encode(&announcement), expected.replace(char::is_whitespace, ""));
        assert_eq!(
            packet(&announcement),
            Some(Packet { mac, sender: address, target_mac: BROADCAST, target: address })
        );
        let probe = frame(REQUEST, mac, Ipv4Addr::UNSPECIFIED, [0; 6], address);
        assert_eq!(
            packet(&probe),
            Some(Packet { mac, sender: Ipv4Addr::UNSPECIFIED, target_mac: [0; 6], target: address })
        );
        assert_eq!(packet(&announcement[..30]), None);
    }
}
