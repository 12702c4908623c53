//! Duplicate address detection (RFC 4862, section 5.4): the same for IPv6 as ARP probes for IPv4.

use super::arp::{self, Mac, received};
use super::neighbour::{HOP_LIMIT, NEIGHBOUR_ADVERTISEMENT, TARGET_HARDWARE};
use super::segment::{CLAIM, Frame};
use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{Ipv6Addr, SocketAddrV6};
use std::num::NonZeroU32;

pub(super) const NEIGHBOUR_SOLICITATION: u8 = 135;
/// The flag of an advertisement that answers a host (flag S).
const SOLICITED: u8 = 0x40;
/// The option with a nonce of six bytes (RFC 7527).
const NONCE: [u8; 2] = [14, 1];
const ICMPV6: u8 = 58;

/// A raw ICMPv6 socket on one interface, which writes its own IP headers. Needs CAP_NET_RAW.
pub(super) struct DuplicateSocket {
    socket: Socket,
    index: u32,
}

impl DuplicateSocket {
    pub fn open(index: u32) -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV6, Type::RAW, Some(Protocol::ICMPV6))?;
        socket.set_nonblocking(true)?;
        socket.bind_device_by_index_v6(NonZeroU32::new(index))?;
        // Otherwise the kernel would use an address of this host as the source, and this would change caches.
        socket.set_header_included_v6(true)?;
        socket.set_multicast_loop_v6(false)?;
        Ok(Self { socket, index })
    }

    /// Asks which host has `address`.
    pub fn solicit(&self, address: Ipv6Addr) -> io::Result<()> {
        self.send(address, &[])
    }

    /// The same with [`CLAIM`] as its nonce.
    pub fn claim(&self, address: Ipv6Addr) -> io::Result<()> {
        self.send(address, &[&NONCE[..], &CLAIM].concat())
    }

    fn send(&self, address: Ipv6Addr, options: &[u8]) -> io::Result<()> {
        let group = SocketAddrV6::new(solicited_node(address), 0, 0, self.index);
        self.socket.send_to(&solicitation(address, options), &group.into()).map(drop)
    }

    /// Receives the solicitations for `address`.
    pub fn join(&self, address: Ipv6Addr) -> io::Result<()> {
        self.socket.join_multicast_v6(&solicited_node(address), self.index)
    }

    /// The advertisements and claims since the last call.
    pub fn frames(&self) -> io::Result<Vec<Frame>> {
        received(&self.socket, frame)
    }

    /// A host that has reported since the last call that it has `address`.
    pub fn advertised(&self, address: Ipv6Addr) -> io::Result<Option<Mac>> {
        Ok(received(&self.socket, |message| advertiser(message, address))?.first().copied())
    }
}

/// The multicast group of all hosts with such an address (RFC 4291, section 2.7.1).
pub(super) fn solicited_node(address: Ipv6Addr) -> Ipv6Addr {
    let [.., a, b, c] = address.octets();
    Ipv6Addr::from([0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, a, b, c])
}

/// The whole packet, with an unspecified source address.
fn solicitation(address: Ipv6Addr, options: &[u8]) -> Vec<u8> {
    let mut message = vec![NEIGHBOUR_SOLICITATION, 0, 0, 0, 0, 0, 0, 0];
    message.extend(address.octets());
    message.extend(options);
    let length = u8::try_from(message.len()).expect("a solicitation has at most 32 bytes");
    let ends = [Ipv6Addr::UNSPECIFIED.octets(), solicited_node(address).octets()].concat();
    let sum = checksum(&[&ends[..], &[0, 0, 0, length, 0, 0, 0, ICMPV6], &message].concat());
    message[2..4].copy_from_slice(&sum.to_be_bytes());
    // Version 6, no traffic class, no flow label.
    [&[0x60, 0, 0, 0, 0, length, ICMPV6, HOP_LIMIT][..], &ends, &message].concat()
}

/// The checksum of an even number of bytes (RFC 1071).
fn checksum(bytes: &[u8]) -> u16 {
    let sum = bytes.as_chunks::<2>().0.iter().fold(0, |sum: u16, pair| {
        let (sum, carry) = sum.overflowing_add(u16::from_be_bytes(*pair));
        sum + u16::from(carry)
    });
    !sum
}

/// The hardware address of the sender, if the message is an advertisement of `address`.
fn advertiser(message: &[u8], address: Ipv6Addr) -> Option<Mac> {
    let about = message.get(8..24).filter(|_| message[0] == NEIGHBOUR_ADVERTISEMENT)?;
    let hardware = message.get(24..32).filter(|option| option[..2] == TARGET_HARDWARE);
    // An answer to a group must have a hardware address (RFC 4861, section 7.2.4). Even without it,
    // the IP address is in use.
    let mac = hardware.and_then(|option| Mac::try_from(&option[2..]).ok()).unwrap_or_default();
    (about == address.octets()).then_some(mac)
}

fn frame(message: &[u8]) -> Option<Frame> {
    let address = Ipv6Addr::from(<[u8; 16]>::try_from(message.get(8..24)?).ok()?);
    if message[0] == NEIGHBOUR_SOLICITATION {
        return (message[24..].strip_prefix(&NONCE) == Some(&CLAIM)).then_some(Frame::Claims(address.into()));
    }
    let hardware = arp::text(advertiser(message, address)?);
    Some(Frame::Owns { address: address.into(), hardware, is_reply: message[4] & SOLICITED != 0 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_solicitation_has_the_format_of_rfc_4862() {
        let packet = solicitation("fd77::13".parse().unwrap(), &[]);
        let expected = "6000000000183aff\
                        00000000000000000000000000000000ff0200000000000000000001ff000013\
                        87007d0a00000000fd770000000000000000000000000013";
        assert_eq!(hex::encode(packet), expected.replace(char::is_whitespace, ""));
    }

    #[test]
    fn an_advertisement_names_its_sender() {
        // An answer from Linux.
        let answer = hex::decode("8800cf4420000000fd7700000000000000000000000000130201726bb7fe61db").unwrap();
        let (taken, other) = ("fd77::13".parse().unwrap(), "fd77::14".parse().unwrap());
        assert_eq!(advertiser(&answer, taken), Some([0x72, 0x6b, 0xb7, 0xfe, 0x61, 0xdb]));
        assert_eq!(advertiser(&answer[..24], taken), Some(Mac::default()));
        assert_eq!((advertiser(&answer, other), advertiser(&answer[..20], taken)), (None, None));
    }
}
