//! The public link below TCP: the addresses of each host, rtnetlink, ARP sockets, ARP caches, and a gateway.

use crate::protocol::{Device, GATEWAY, HostId, Namespace, unix_socket};
use anyhow::{Result, bail, ensure};
use netlink_packet_core::{DoneMessage, Emitable, ErrorMessage, NetlinkHeader, NetlinkMessage, NetlinkPayload};
use netlink_packet_route::RouteNetlinkMessage as Message;
use netlink_packet_route::address::{AddressAttribute, AddressMessage};
use netlink_packet_route::link::{LinkAttribute, LinkFlags, LinkMessage};
use netlink_packet_route::route::{RouteAddress, RouteAttribute, RouteType};
use rustix::event::epoll;
use rustix::io::Errno;
use rustix::net::{SendFlags, SocketFlags, SocketType};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::time::Duration;

/// The keys of the devices in the simulator's epoll begin here, above those of the connections.
pub const FIRST_DEVICE: u32 = 1 << 31;
/// Linux removes an expired address up to this much later.
const LATE_EXPIRY: Duration = Duration::from_millis(250);
/// How long a host believes its ARP cache, and how long the router in front of the products does.
const HOST_CACHE: Duration = Duration::from_secs(30);
const ROUTER_CACHE: Duration = Duration::from_hours(4);
const ARP_REQUEST: u8 = 1;
const ARP_REPLY: u8 = 2;
const ARP_FRAME: usize = 42;
/// The most ARP packets that the manual allows a node in any second.
const MAX_ARP_PER_SECOND: usize = 12;
/// Has the address of the gateway, and another hardware address.
const IMPOSTOR: HostId = 253;

pub struct Lan {
    listener: OwnedFd,
    epoll: OwnedFd,
    devices: BTreeMap<u32, (HostId, Device, OwnedFd)>,
    last_id: u32,
    /// The last byte of a host's own addresses, if it is not its id.
    pub numbers: BTreeMap<HostId, u8>,
    /// Each address that has ever moved, and until when each host has it.
    floating: BTreeMap<Ipv4Addr, BTreeMap<HostId, Duration>>,
    /// Where a host sends packets for a floating address, and since when.
    caches: BTreeMap<(HostId, Ipv4Addr), (HostId, Duration)>,
    /// The hosts whose ARP cache is that of a router.
    pub routed: BTreeSet<HostId>,
    pub local_routes: BTreeSet<(HostId, SocketAddrV4)>,
    pub beside_impostor: BTreeSet<HostId>,
    /// Each node's ARP packets in the last second, with the replies of its kernel.
    sent: BTreeMap<HostId, VecDeque<(Duration, String)>>,
}

impl Lan {
    pub fn new(namespace: &Namespace, epoll: OwnedFd) -> Result<Self> {
        let listener = unix_socket(SocketType::SEQPACKET, SocketFlags::NONBLOCK)?;
        rustix::net::bind(&listener, &namespace.devices()?)?;
        rustix::net::listen(&listener, 1)?;
        Ok(Self {
            listener,
            epoll,
            devices: BTreeMap::new(),
            last_id: FIRST_DEVICE,
            numbers: BTreeMap::new(),
            floating: BTreeMap::new(),
            caches: BTreeMap::new(),
            routed: BTreeSet::new(),
            local_routes: BTreeSet::new(),
            beside_impostor: BTreeSet::new(),
            sent: BTreeMap::new(),
        })
    }

    pub fn open(&mut self, host: HostId, device: Device) -> Result<()> {
        let socket = rustix::net::accept_with(&self.listener, SocketFlags::NONBLOCK | SocketFlags::CLOEXEC)?;
        self.last_id += 1;
        if device == Device::Arp {
            let key = epoll::EventData::new_u64(self.last_id.into());
            epoll::add(&self.epoll, &socket, key, epoll::EventFlags::IN | epoll::EventFlags::ET)?;
        }
        self.devices.insert(self.last_id, (host, device, socket));
        Ok(())
    }

    pub fn is_floating(&self, address: Ipv4Addr) -> bool {
        self.floating.contains_key(&address)
    }

    pub fn has(&self, host: HostId, address: Ipv4Addr, now: Duration) -> bool {
        match self.floating.get(&address) {
            Some(holders) => holders.get(&host).is_some_and(|until| now < *until),
            None => address == self.own(host, 0),
        }
    }

    fn own(&self, host: HostId, network: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, network, 0, self.numbers.get(&host).copied().unwrap_or(host))
    }

    /// Where `from` sends a packet for a floating address. `None` if nobody answers for it.
    pub fn resolve(&mut self, from: HostId, address: Ipv4Addr, now: Duration) -> Option<HostId> {
        if self.has(from, address, now) {
            return Some(from);
        }
        let lifetime = if self.routed.contains(&from) { ROUTER_CACHE } else { HOST_CACHE };
        if let Some((host, _)) = self.caches.get(&(from, address)).filter(|(_, since)| now - *since < lifetime) {
            return Some(*host);
        }
        let holder = self.floating.get(&address)?.keys().copied().find(|host| self.has(*host, address, now))?;
        self.caches.insert((from, address), (holder, now));
        Some(holder)
    }

    /// Moves an address as the API of a cloud does, which needs no ARP.
    pub fn assign(&mut self, address: Ipv4Addr, host: Option<HostId>) {
        self.floating.insert(address, host.map(|host| (host, Duration::MAX)).into_iter().collect());
        self.caches.retain(|(_, cached), _| *cached != address);
    }

    /// An address with a lifetime does not survive a reboot.
    pub fn power_off(&mut self, host: HostId) {
        for holders in self.floating.values_mut() {
            holders.retain(|holder, until| *holder != host || *until == Duration::MAX);
        }
        self.caches.retain(|(owner, _), _| *owner != host);
        // A real boot takes longer than the second in which they count.
        self.sent.remove(&host);
    }

    /// The messages that a device's process has written. Forgets the device if it is closed.
    fn read(&mut self, id: u32) -> Result<Vec<Vec<u8>>> {
        let mut messages = Vec::new();
        let mut buffer = [0; 256];
        while let Some((.., socket)) = self.devices.get(&id) {
            match rustix::io::read(socket, &mut buffer) {
                Ok(0) | Err(Errno::CONNRESET) => drop(self.devices.remove(&id)),
                Ok(length) => messages.push(buffer[..length].to_vec()),
                Err(Errno::AGAIN) => break,
                Err(error) => return Err(error.into()),
            }
        }
        Ok(messages)
    }

    /// A full or closed socket loses the message, as a real one does.
    fn write(&self, id: u32, message: &[u8]) -> Result<()> {
        let Some((.., socket)) = self.devices.get(&id) else { return Ok(()) };
        match rustix::net::send(socket, message, SendFlags::NOSIGNAL) {
            Ok(_) | Err(Errno::AGAIN | Errno::PIPE | Errno::CONNRESET) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn devices_on(&self, host: HostId, device: Device) -> Vec<u32> {
        self.devices.iter().filter(|(_, (on, kind, _))| (*on, *kind) == (host, device)).map(|(id, _)| *id).collect()
    }

    /// Answers the open rtnetlink requests of a host.
    pub fn serve_netlink(&mut self, host: HostId, now: Duration) -> Result<()> {
        for id in self.devices_on(host, Device::Netlink) {
            for bytes in self.read(id)? {
                let (header, payload) = NetlinkMessage::<Message>::deserialize(&bytes)?.into_parts();
                let NetlinkPayload::InnerMessage(request) = payload else { bail!("not a request: {payload:?}") };
                let end = match request {
                    Message::GetLink(_) | Message::GetAddress(_) => NetlinkPayload::Done(DoneMessage::default()),
                    _ => NetlinkPayload::Error(acknowledgement(bytes)),
                };
                let replies = self.answer(host, request, now)?.into_iter().map(NetlinkPayload::InnerMessage);
                let mut datagram = Vec::new();
                for reply in replies.chain([end]) {
                    let mut reply_header = NetlinkHeader::default();
                    reply_header.sequence_number = header.sequence_number;
                    NetlinkMessage::new(reply_header, reply).emit(&mut datagram)?;
                }
                self.write(id, &datagram)?;
            }
        }
        Ok(())
    }

    fn answer(&mut self, host: HostId, request: Message, now: Duration) -> Result<Vec<Message>> {
        let networks = [0, 1].into_iter();
        Ok(match request {
            Message::GetLink(_) => networks.map(|network| link(host, network)).collect(),
            Message::GetAddress(_) => {
                let floating = self.floating.keys().filter(|address| self.has(host, **address, now));
                let own = networks.map(|network| address(self.own(host, network), 24));
                own.chain(floating.map(|floating| address(*floating, 32))).collect()
            }
            Message::NewAddress(message) => {
                let (address, lifetime) = address_in(&message)?;
                self.floating.entry(address).or_default().insert(host, now + lifetime + LATE_EXPIRY);
                Vec::new()
            }
            Message::DelAddress(message) => {
                self.floating.entry(address_in(&message)?.0).or_default().remove(&host);
                Vec::new()
            }
            Message::GetRoute(mut route) => {
                let [RouteAttribute::Destination(RouteAddress::Inet(to))] = route.attributes[..] else {
                    bail!("a route without a destination")
                };
                let is_routed_here = self.local_routes.iter().any(|(on, local)| *on == host && *local.ip() == to);
                route.header.kind =
                    if is_routed_here || self.has(host, to, now) { RouteType::Local } else { RouteType::Unicast };
                vec![Message::NewRoute(route)]
            }
            other => bail!("unexpected request {other:?}"),
        })
    }

    /// Broadcasts what an ARP socket has sent. `arrives` decides about each frame from one host to another.
    pub fn broadcast(&mut self, id: u32, now: Duration, mut arrives: impl FnMut(HostId, HostId) -> bool) -> Result<()> {
        let Some(&(from, ..)) = self.devices.get(&id) else { return Ok(()) };
        let hosts: BTreeSet<HostId> = self.numbers.keys().chain(&self.routed).copied().chain([GATEWAY]).collect();
        for frame in self.read(id)? {
            let Ok(frame) = <[u8; ARP_FRAME]>::try_from(frame) else { bail!("not an ARP frame") };
            let address = |at: usize| Ipv4Addr::new(frame[at], frame[at + 1], frame[at + 2], frame[at + 3]);
            let (operation, sender, target) = (frame[21], address(28), address(38));
            let is_foreign_probe = sender.is_unspecified() && hosts.iter().any(|host| self.own(*host, 0) == target);
            ensure!(
                !is_foreign_probe,
                "host {from} has sent an ARP probe for {target}, which is another host's address"
            );
            self.count(from, now, format!("{sender} about {target}"))?;
            let reply = |by| {
                let ethernet = [mac(from, 0), mac(by, 0)].concat();
                let addresses = [&mac(by, 0)[..], &target.octets(), &mac(from, 0), &sender.octets()].concat();
                [&ethernet, &frame[12..21], &[ARP_REPLY], &addresses].concat()
            };
            if operation == ARP_REQUEST && self.beside_impostor.contains(&from) && target == self.own(GATEWAY, 0) {
                self.deliver(from, &reply(IMPOSTOR))?;
            }
            for &to in hosts.iter().filter(|to| **to != from) {
                if !arrives(from, to) {
                    continue;
                }
                self.deliver(to, &frame)?;
                if self.is_floating(sender) {
                    self.caches.insert((to, sender), (from, now));
                }
                if operation == ARP_REQUEST && self.has(to, target, now) {
                    self.count(to, now, format!("reply to {sender}"))?;
                    if arrives(to, from) {
                        self.deliver(from, &reply(to))?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Fails if a node sends too many ARP packets.
    fn count(&mut self, host: HostId, now: Duration, packet: String) -> Result<()> {
        let sent = self.sent.entry(host).or_default();
        sent.retain(|(at, _)| now - *at < Duration::from_secs(1));
        sent.push_back((now, packet));
        let is_node = self.numbers.contains_key(&host);
        ensure!(!is_node || sent.len() <= MAX_ARP_PER_SECOND, "host {host} has sent too many ARP packets: {sent:?}");
        Ok(())
    }

    fn deliver(&self, host: HostId, frame: &[u8]) -> Result<()> {
        self.devices_on(host, Device::Arp).into_iter().try_for_each(|id| self.write(id, frame))
    }
}

const fn mac(host: HostId, network: u8) -> [u8; 6] {
    [2, 0, 0, 0, network, host]
}

fn link(host: HostId, network: u8) -> Message {
    let mut link = LinkMessage::default();
    link.header.index = u32::from(network) + 1;
    link.header.flags = LinkFlags::Up | LinkFlags::LowerUp;
    link.attributes =
        vec![LinkAttribute::IfName(format!("eth{network}")), LinkAttribute::Address(mac(host, network).into())];
    Message::NewLink(link)
}

fn address(address: Ipv4Addr, prefix: u8) -> Message {
    let mut message = AddressMessage::default();
    message.header.family = netlink_packet_route::AddressFamily::Inet;
    message.header.index = u32::from(address.octets()[1]) + 1;
    message.header.prefix_len = prefix;
    message.attributes = vec![AddressAttribute::Local(address.into())];
    Message::NewAddress(message)
}

/// With its lifetime.
fn address_in(message: &AddressMessage) -> Result<(Ipv4Addr, Duration)> {
    match message.attributes[..] {
        [AddressAttribute::Local(IpAddr::V4(address)), _, AddressAttribute::CacheInfo(life)] => {
            Ok((address, Duration::from_secs(life.ifa_valid.into())))
        }
        [AddressAttribute::Local(IpAddr::V4(address)), _] => Ok((address, Duration::ZERO)),
        _ => bail!("unexpected address {message:?}"),
    }
}

/// The kernel quotes the header of the request.
fn acknowledgement(mut request: Vec<u8>) -> ErrorMessage {
    request.truncate(size_of::<NetlinkHeader>());
    ErrorMessage::new(0, request, Vec::new())
}
