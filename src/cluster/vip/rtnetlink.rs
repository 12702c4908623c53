//! Reads and changes the kernel's addresses and links with rtnetlink(7).

use netlink_packet_core::{
    Emitable, NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP, NLM_F_REPLACE, NLM_F_REQUEST, NetlinkHeader, NetlinkMessage,
    NetlinkPayload,
};
use netlink_packet_route::address::{AddressAttribute, AddressCacheInfo, AddressFlags, AddressMessage};
use netlink_packet_route::link::{LinkAttribute, LinkFlags, LinkMessage};
use netlink_packet_route::route::{RouteAttribute, RouteMessage, RouteType};
use netlink_packet_route::{AddressFamily, RouteNetlinkMessage};
use netlink_sys::{Socket, SocketAddr};
use std::io;
use std::net::IpAddr;

/// The alignment of messages (NLMSG_ALIGNTO).
const ALIGN: usize = 4;

/// An address on an interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Assigned {
    pub index: u32,
    pub address: IpAddr,
    pub prefix: u8,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Link {
    pub index: u32,
    pub name: String,
    /// Empty if the link has no hardware address.
    pub hardware: Vec<u8>,
    /// Turned on and with a carrier.
    pub up: bool,
}

/// A socket to the kernel. Calls wait for the answer, which arrives at once.
pub(super) struct Rtnetlink {
    socket: Socket,
    sequence: u32,
}

impl Rtnetlink {
    pub fn open() -> io::Result<Self> {
        let socket = Socket::new(libc::NETLINK_ROUTE)?;
        socket.bind_auto()?;
        socket.connect(&SocketAddr::new(0, 0))?;
        Ok(Self { socket, sequence: 0 })
    }

    /// Adds an address as /32 or /128 for `seconds`, or extends its lifetime. With a preferred lifetime of 0, it is
    /// never chosen as a source address.
    pub fn put(&mut self, index: u32, address: IpAddr, seconds: u32) -> io::Result<()> {
        let mut message = host_address(index, address);
        let mut life = AddressCacheInfo::default();
        life.ifa_valid = seconds;
        message.attributes.push(AddressAttribute::CacheInfo(life));
        if address.is_ipv6() {
            // Duplicate address detection would take a second, and the lease already decides which
            // node may hold the address.
            let flags = AddressFlags::NoDad | AddressFlags::NoPrefixRoute;
            message.attributes.push(AddressAttribute::Flags(flags));
        }
        self.ask(RouteNetlinkMessage::NewAddress(message), NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE).map(drop)
    }

    /// Removes an address. It is no error if it does not exist.
    pub fn remove(&mut self, assigned: Assigned) -> io::Result<()> {
        let mut message = host_address(assigned.index, assigned.address);
        message.header.prefix_len = assigned.prefix;
        match self.ask(RouteNetlinkMessage::DelAddress(message), NLM_F_ACK) {
            Err(e) if [Some(libc::EADDRNOTAVAIL), Some(libc::ENODEV)].contains(&e.raw_os_error()) => Ok(()),
            other => other.map(drop),
        }
    }

    /// All addresses of this host.
    pub fn addresses(&mut self) -> io::Result<Vec<Assigned>> {
        let replies = self.ask(RouteNetlinkMessage::GetAddress(AddressMessage::default()), NLM_F_DUMP)?;
        Ok(replies.into_iter().filter_map(assigned).collect())
    }

    /// All interfaces of this host.
    pub fn links(&mut self) -> io::Result<Vec<Link>> {
        let replies = self.ask(RouteNetlinkMessage::GetLink(LinkMessage::default()), NLM_F_DUMP)?;
        Ok(replies.into_iter().filter_map(link).collect())
    }

    /// Whether the route to `address` ends on this host.
    pub fn is_local(&mut self, address: IpAddr) -> io::Result<bool> {
        let host = host_address(0, address).header;
        let mut message = RouteMessage::default();
        message.header.address_family = host.family;
        message.header.destination_prefix_length = host.prefix_len;
        message.attributes.push(RouteAttribute::Destination(address.into()));
        let replies = self.ask(RouteNetlinkMessage::GetRoute(message), NLM_F_ACK)?;
        let is_local = |reply: &RouteNetlinkMessage| matches!(reply, RouteNetlinkMessage::NewRoute(route) if route.header.kind == RouteType::Local);
        Ok(replies.iter().any(is_local))
    }

    /// Sends one request and reads all its replies.
    fn ask(&mut self, message: RouteNetlinkMessage, flags: u16) -> io::Result<Vec<RouteNetlinkMessage>> {
        self.sequence = self.sequence.wrapping_add(1);
        let mut header = NetlinkHeader::default();
        header.flags = NLM_F_REQUEST | flags;
        header.sequence_number = self.sequence;
        let mut bytes = Vec::new();
        NetlinkMessage::new(header, NetlinkPayload::from(message)).emit(&mut bytes).map_err(io::Error::other)?;
        self.socket.send(&bytes, 0)?;
        let mut replies = Vec::new();
        loop {
            let (datagram, _) = self.socket.recv_from_full()?;
            let mut rest = datagram.as_slice();
            while !rest.is_empty() {
                let reply = NetlinkMessage::<RouteNetlinkMessage>::deserialize(rest).map_err(io::Error::other)?;
                let length = (reply.header.length as usize).next_multiple_of(ALIGN);
                rest = rest.get(length..).unwrap_or_default();
                // This reply belongs to an earlier request that failed.
                if reply.header.sequence_number != self.sequence {
                    continue;
                }
                match reply.payload {
                    NetlinkPayload::InnerMessage(inner) => replies.push(inner),
                    NetlinkPayload::Done(_) => return Ok(replies),
                    NetlinkPayload::Error(error) if error.is_ack() => return Ok(replies),
                    NetlinkPayload::Error(error) => return Err(error.to_io()),
                    _ => {}
                }
            }
        }
    }
}

fn host_address(index: u32, address: IpAddr) -> AddressMessage {
    let mut message = AddressMessage::default();
    message.header.index = index;
    (message.header.family, message.header.prefix_len) = match address {
        IpAddr::V4(_) => (AddressFamily::Inet, 32),
        IpAddr::V6(_) => (AddressFamily::Inet6, 128),
    };
    message.attributes = vec![AddressAttribute::Local(address), AddressAttribute::Address(address)];
    message
}

fn assigned(reply: RouteNetlinkMessage) -> Option<Assigned> {
    let RouteNetlinkMessage::NewAddress(message) = reply else { return None };
    let local = message.attributes.iter().find_map(|a| match a {
        AddressAttribute::Local(address) => Some(*address),
        _ => None,
    });
    // IPv6 has only this attribute, except on point-to-point links.
    let other = message.attributes.iter().find_map(|a| match a {
        AddressAttribute::Address(address) => Some(*address),
        _ => None,
    });
    Some(Assigned { index: message.header.index, address: local.or(other)?, prefix: message.header.prefix_len })
}

fn link(reply: RouteNetlinkMessage) -> Option<Link> {
    let RouteNetlinkMessage::NewLink(message) = reply else { return None };
    let (mut name, mut hardware) = (None, Vec::new());
    for attribute in message.attributes {
        match attribute {
            LinkAttribute::IfName(found) => name = Some(found),
            LinkAttribute::Address(found) => hardware = found,
            _ => {}
        }
    }
    let up = message.header.flags.contains(LinkFlags::Up | LinkFlags::LowerUp);
    Some(Link { index: message.header.index, name: name?, hardware, up })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernel_reports_loopback() {
        let mut kernel = Rtnetlink::open().unwrap();
        let links = kernel.links().unwrap();
        let lo = links.iter().find(|l| l.name == "lo").unwrap();
        let home = Assigned { index: lo.index, address: IpAddr::from([127, 0, 0, 1]), prefix: 8 };
        assert!(kernel.addresses().unwrap().contains(&home));
        assert!(kernel.is_local(home.address).unwrap());
    }
}
