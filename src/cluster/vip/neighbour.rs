//! Unsolicited neighbour advertisements (RFC 4861, section 7.2.6): the same for IPv6 as ARP announcements for IPv4.

use super::arp::Mac;
use super::duplicate::{NEIGHBOUR_SOLICITATION, solicited_node};
use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{Ipv6Addr, SocketAddrV6};

pub(super) const NEIGHBOUR_ADVERTISEMENT: u8 = 136;
/// Replaces existing cache entries (flag O).
const OVERRIDE: u8 = 0x20;
/// The option with the sender's hardware address. Its length is one unit of eight bytes.
pub(super) const TARGET_HARDWARE: [u8; 2] = [2, 1];
/// The same in a solicitation.
const SOURCE_HARDWARE: [u8; 2] = [1, 1];
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
/// Routers do not forward packets with this hop limit, and receivers accept no other (section 7.1.2).
pub(super) const HOP_LIMIT: u8 = 255;

/// A raw ICMPv6 socket on one interface. Needs CAP_NET_RAW.
pub(super) struct NeighbourSocket {
    socket: Socket,
    index: u32,
    mac: Mac,
}

impl NeighbourSocket {
    pub fn open(index: u32, mac: Mac) -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV6, Type::RAW, Some(Protocol::ICMPV6))?;
        socket.set_nonblocking(true)?;
        socket.set_multicast_if_v6(index)?;
        socket.set_multicast_hops_v6(HOP_LIMIT.into())?;
        socket.set_multicast_loop_v6(false)?;
        Ok(Self { socket, index, mac })
    }

    /// Announces to all hosts on the link that `address` is here.
    pub fn announce(&self, address: Ipv6Addr) -> io::Result<()> {
        let all = SocketAddrV6::new(ALL_NODES, 0, 0, self.index);
        self.socket.send_to(&advertisement(self.mac, address), &all.into()).map(drop)
    }

    /// Asks the host with `address` for an advertisement to this host alone (section 7.2.2).
    pub fn solicit(&self, address: Ipv6Addr) -> io::Result<()> {
        let header = [NEIGHBOUR_SOLICITATION, 0, 0, 0, 0, 0, 0, 0];
        let message = [&header[..], &address.octets(), &SOURCE_HARDWARE, &self.mac].concat();
        let group = SocketAddrV6::new(solicited_node(address), 0, 0, self.index);
        self.socket.send_to(&message, &group.into()).map(drop)
    }
}

/// The kernel fills in the checksum.
fn advertisement(mac: Mac, address: Ipv6Addr) -> Vec<u8> {
    let mut message = vec![NEIGHBOUR_ADVERTISEMENT, 0, 0, 0, OVERRIDE, 0, 0, 0];
    message.extend(address.octets());
    message.extend(TARGET_HARDWARE);
    message.extend(mac);
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_advertisement_has_the_format_of_rfc_4861() {
        let message = advertisement([2, 0, 0, 0, 0, 5], "fd00::12".parse().unwrap());
        let expected = "8800000020000000fd0000000000000000000000000000120201020000000005";
        assert_eq!(hex::encode(message), expected);
    }
}
