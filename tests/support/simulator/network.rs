//! TCP. Both ends of a connection are Unix sockets that lead here, and their bytes travel as delayed segments.

use crate::lan::Lan;
use crate::protocol::{CONNECT_PADDING, GATEWAY, HostId, Link, Namespace, Route, SEND_BUFFER, unix_socket};
use crate::timeline::{Event, Timeline};
use anyhow::{Context, Result};
use rand::RngExt;
use rustix::buffer::spare_capacity;
use rustix::event::epoll;
use rustix::io::Errno;
use rustix::net::{SendFlags, Shutdown, SocketFlags, SocketType};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::time::Duration;

/// The longest delay on a healthy link.
const LATENCY: Duration = Duration::from_micros(400);
/// The first retransmission timeouts of Linux. They double, here only [`MAX_DOUBLINGS`] times.
const DATA_TIMEOUT: Duration = Duration::from_millis(200);
const SYN_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_DOUBLINGS: u32 = 5;
/// The sender gives up after this many retransmissions.
const MAX_RETRIES: u32 = 12;
/// The pause while the receiver's buffer is full.
const WINDOW_PROBE: Duration = Duration::from_millis(5);
const FIRST_EPHEMERAL_PORT: u16 = 32_768;

/// One end of a connection. The two ends differ only in the lowest bit.
pub type EndId = u32;

enum Segment {
    Syn(SocketAddrV4),
    SynAck,
    Data(Vec<u8>),
    Fin,
    Reset,
}

struct End {
    /// The route of its outgoing segments.
    route: Route,
    socket: Option<OwnedFd>,
    /// With their earliest arrival. If there are any, an [`Event::Deliver`] is scheduled.
    outgoing: VecDeque<(Duration, Segment)>,
    retries: u32,
    readable: bool,
}

pub struct Network {
    pub lan: Lan,
    namespace: Namespace,
    switch: OwnedFd,
    epoll: OwnedFd,
    ends: BTreeMap<EndId, End>,
    last_id: EndId,
    /// Which host has last listened on each address, as if it had sent a gratuitous ARP.
    owners: BTreeMap<Ipv4Addr, HostId>,
    /// May include listeners that are closed by now.
    listeners: BTreeMap<SocketAddrV4, BTreeSet<HostId>>,
    pub links: BTreeMap<Route, Link>,
    pub blocked: BTreeMap<(Route, u16), bool>,
    powered_off: BTreeSet<HostId>,
}

impl Network {
    /// `epoll` will report an [`EndId`] when [`Self::collect`] has work.
    pub fn new(namespace: Namespace, epoll: OwnedFd) -> Result<Self> {
        let switch = unix_socket(SocketType::STREAM, SocketFlags::NONBLOCK)?;
        rustix::net::bind(&switch, &namespace.switch()?)?;
        rustix::net::listen(&switch, 1)?;
        Ok(Self {
            lan: Lan::new(&namespace, epoll.try_clone()?)?,
            namespace,
            switch,
            epoll,
            ends: BTreeMap::new(),
            last_id: 0,
            owners: BTreeMap::new(),
            listeners: BTreeMap::new(),
            links: BTreeMap::new(),
            blocked: BTreeMap::new(),
            powered_off: BTreeSet::new(),
        })
    }

    pub fn listen(&mut self, host: HostId, address: SocketAddrV4) {
        self.owners.insert(*address.ip(), host);
        self.listeners.entry(address).or_default().insert(host);
    }

    pub fn stop_listening(&mut self, host: HostId, address: SocketAddrV4) {
        self.listeners.entry(address).or_default().remove(&host);
    }

    /// The hosts that listen on `address`, if there are several among those that `count`.
    pub fn rivals(
        &mut self,
        address: SocketAddrV4,
        now: Duration,
        count: impl Fn(HostId) -> bool,
    ) -> Result<Option<Vec<HostId>>> {
        let hosts = self.listeners.entry(address).or_default();
        let has_address = |host| !self.lan.is_floating(*address.ip()) || self.lan.has(host, *address.ip(), now);
        let mut rivals: Vec<HostId> = hosts.iter().copied().filter(|host| count(*host) && has_address(*host)).collect();
        if rivals.len() < 2 {
            return Ok(None);
        }
        for host in &rivals {
            if !is_listening(&self.namespace, *host, address)? {
                hosts.remove(host);
            }
        }
        rivals.retain(|host| hosts.contains(host));
        Ok((rivals.len() > 1).then_some(rivals))
    }

    pub fn connect(&mut self, from: HostId, address: SocketAddrV4, timeline: &mut Timeline) -> Result<()> {
        let socket = rustix::net::accept_with(&self.switch, SocketFlags::NONBLOCK | SocketFlags::CLOEXEC)?;
        let network = address.ip().octets()[1];
        let to = self.destination(from, address, timeline.now)?;
        self.last_id += 2;
        let end = |route, socket| End { route, socket, outgoing: VecDeque::new(), retries: 0, readable: false };
        self.ends.insert(self.last_id, end(Route { network, from, to }, Some(socket)));
        self.ends.insert(self.last_id + 1, end(Route { network, from: to, to: from }, None));
        self.send(self.last_id, Segment::Syn(address), timeline)
    }

    /// Where several hosts have an address, the caller itself wins, and then its last owner.
    fn destination(&mut self, from: HostId, address: SocketAddrV4, now: Duration) -> Result<HostId> {
        if self.lan.local_routes.contains(&(from, address)) {
            return Ok(from);
        }
        if self.lan.is_floating(*address.ip()) {
            return Ok(self.lan.resolve(from, *address.ip(), now).unwrap_or(GATEWAY));
        }
        let owner = self.owners.get(address.ip()).copied().unwrap_or(address.ip().octets()[3]);
        let has_other_listener = |hosts: &&BTreeSet<HostId>| hosts.iter().any(|host| *host != owner);
        let Some(hosts) = self.listeners.get(&address).filter(has_other_listener) else { return Ok(owner) };
        for host in [from, owner].into_iter().chain(hosts.iter().copied()) {
            if is_listening(&self.namespace, host, address)? {
                return Ok(host);
            }
        }
        Ok(owner)
    }

    pub fn power_on(&mut self, host: HostId) {
        self.powered_off.remove(&host);
    }

    pub fn power_off(&mut self, host: HostId) {
        self.powered_off.insert(host);
        self.lan.power_off(host);
        self.ends.values_mut().filter(|end| end.route.from == host).for_each(End::close);
    }

    /// Delivers the ARP frames that a process has written. They take no time.
    pub fn broadcast(&mut self, device: u32, timeline: &mut Timeline) -> Result<()> {
        self.lan.broadcast(device, timeline.now, |from, to| {
            let loss = self.links.get(&Route { network: 0, from, to }).map_or(0.0, |link| link.loss);
            !self.powered_off.contains(&to) && !timeline.rng.random_bool(loss)
        })
    }

    /// Routes a SYN for a floating address by the present ARP cache. Returns whether it goes to a host without it.
    fn is_misdirected(&mut self, id: EndId, now: Duration) -> Result<bool> {
        let Some(End { route, outgoing, .. }) = self.ends.get(&id) else { return Ok(false) };
        let (Route { from, .. }, Some(&(_, Segment::Syn(address)))) = (*route, outgoing.front()) else {
            return Ok(false);
        };
        if !self.lan.is_floating(*address.ip()) {
            return Ok(false);
        }
        let to = self.destination(from, address, now)?;
        self.end(id)?.route.to = to;
        self.end(id ^ 1)?.route.from = to;
        Ok(!self.lan.has(to, *address.ip(), now))
    }

    /// Sends what a process has written.
    pub fn collect(&mut self, id: EndId, timeline: &mut Timeline) -> Result<()> {
        let Some(End { socket: Some(socket), readable: readable @ true, .. }) = self.ends.get_mut(&id) else {
            return Ok(());
        };
        let mut data = Vec::new();
        while *readable {
            data.reserve(4_096);
            match rustix::io::read(&*socket, spare_capacity(&mut data)) {
                Ok(0) | Err(Errno::CONNRESET) => *readable = false,
                Ok(_) => {}
                Err(Errno::AGAIN) => break,
                Err(error) => return Err(error.into()),
            }
        }
        let finished = !*readable;
        if !data.is_empty() {
            let copies = if timeline.rng.random_bool(self.link(id).duplication) { 2 } else { 1 };
            self.send(id, Segment::Data(data.repeat(copies)), timeline)?;
        }
        if finished { self.send(id, Segment::Fin, timeline) } else { Ok(()) }
    }

    fn send(&mut self, id: EndId, segment: Segment, timeline: &mut Timeline) -> Result<()> {
        let delay = self.link(id).latency + timeline.up_to(LATENCY + self.link(id).delay);
        let end = self.end(id)?;
        if end.outgoing.is_empty() {
            timeline.schedule(delay, Event::Deliver(id));
        }
        end.outgoing.push_back((timeline.now + delay, segment));
        Ok(())
    }

    pub fn deliver(&mut self, id: EndId, timeline: &mut Timeline) -> Result<()> {
        let is_misdirected = self.is_misdirected(id, timeline.now)?;
        let link = self.link(id);
        let Some(end) = self.ends.get_mut(&id) else { return Ok(()) };
        let Some((_, segment)) = end.outgoing.pop_front() else { return Ok(()) };
        let blocked = matches!(segment, Segment::Syn(to) if self.blocked.get(&(end.route, to.port())) == Some(&true));
        let lost = blocked
            || is_misdirected
            || self.powered_off.contains(&end.route.to)
            || timeline.rng.random_bool(link.loss);
        if timeline.rng.random_bool(link.reset) || end.retries == MAX_RETRIES {
            self.remove(id);
            return Ok(());
        }
        if lost {
            let timeout = if matches!(segment, Segment::Syn(_) | Segment::SynAck) { SYN_TIMEOUT } else { DATA_TIMEOUT };
            end.outgoing.push_front((timeline.now + timeout * (1 << end.retries.min(MAX_DOUBLINGS)), segment));
            end.retries += 1;
        } else {
            end.retries = 0;
            self.receive(id ^ 1, segment, timeline)?;
        }
        if let Some((arrival, _)) = self.end(id)?.outgoing.front() {
            timeline.schedule(arrival.saturating_sub(timeline.now), Event::Deliver(id));
        }
        if self.end(id)?.is_done() && self.end(id ^ 1)?.is_done() {
            self.remove(id);
        }
        Ok(())
    }

    fn receive(&mut self, id: EndId, segment: Segment, timeline: &mut Timeline) -> Result<()> {
        let end = self.end(id)?;
        match (segment, &end.socket) {
            (Segment::Syn(address), _) => {
                let response = if self.accept(id, address)? { Segment::SynAck } else { Segment::Reset };
                self.send(id, response, timeline)?;
            }
            (Segment::Reset, _) => end.close(),
            (_, None) => self.send(id, Segment::Reset, timeline)?,
            (Segment::SynAck, Some(socket)) => {
                rustix::io::read(socket, &mut [0; CONNECT_PADDING])?;
                self.establish(id)?;
            }
            (Segment::Fin, Some(socket)) => rustix::net::shutdown(socket, Shutdown::Write)?,
            (Segment::Data(mut data), Some(socket)) => {
                let written = match rustix::net::send(socket, &data, SendFlags::NOSIGNAL) {
                    Err(Errno::AGAIN) => 0,
                    Err(Errno::PIPE | Errno::CONNRESET) => return self.send(id, Segment::Reset, timeline),
                    written => written?,
                };
                if written < data.len() {
                    let rest = Segment::Data(data.split_off(written));
                    self.end(id ^ 1)?.outgoing.push_front((timeline.now + WINDOW_PROBE, rest));
                }
            }
        }
        Ok(())
    }

    /// Connects the server's end to its listener, if there is one.
    fn accept(&mut self, id: EndId, address: SocketAddrV4) -> Result<bool> {
        let Route { network, from: server, to: client } = self.end(id)?.route;
        let source = SocketAddrV4::new(Ipv4Addr::new(10, network, 0, client), (id / 2) as u16 | FIRST_EPHEMERAL_PORT);
        let is_local = self.lan.local_routes.contains(&(server, address));
        let address = if is_local { SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, address.port()) } else { address };
        let socket = unix_socket(SocketType::STREAM, SocketFlags::NONBLOCK)?;
        rustix::net::bind(&socket, &self.namespace.tcp(client, source)?)?;
        match rustix::net::connect(&socket, &self.namespace.tcp(server, address)?) {
            Err(Errno::CONNREFUSED | Errno::AGAIN) => return Ok(false),
            connected => connected?,
        }
        self.end(id)?.socket = Some(socket);
        self.establish(id)?;
        Ok(true)
    }

    fn establish(&mut self, id: EndId) -> Result<()> {
        self.end(id)?.readable = true;
        let socket = self.ends[&id].socket.as_ref().context("the end has no socket")?;
        rustix::net::sockopt::set_socket_send_buffer_size(socket, SEND_BUFFER)?;
        let flags = epoll::EventFlags::IN | epoll::EventFlags::ET;
        Ok(epoll::add(&self.epoll, socket, epoll::EventData::new_u64(id.into()), flags)?)
    }

    fn remove(&mut self, id: EndId) {
        self.ends.remove(&id);
        self.ends.remove(&(id ^ 1));
    }

    fn end(&mut self, id: EndId) -> Result<&mut End> {
        self.ends.get_mut(&id).context("the connection has ended")
    }

    fn link(&self, id: EndId) -> Link {
        self.ends.get(&id).and_then(|end| self.links.get(&end.route)).copied().unwrap_or_default()
    }
}

impl End {
    fn close(&mut self) {
        self.socket = None;
        self.readable = false;
        self.outgoing.clear();
    }

    fn is_done(&self) -> bool {
        !self.readable && self.outgoing.is_empty()
    }
}

/// A listener does not report that it closes, but its name becomes free.
fn is_listening(namespace: &Namespace, host: HostId, address: SocketAddrV4) -> Result<bool> {
    match rustix::net::bind(unix_socket(SocketType::STREAM, SocketFlags::empty())?, &namespace.tcp(host, address)?) {
        Ok(()) => Ok(false),
        Err(Errno::ADDRINUSE) => Ok(true),
        Err(error) => Err(error.into()),
    }
}
