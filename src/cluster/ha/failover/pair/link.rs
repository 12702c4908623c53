//! One node's ear on the public link: for the virtual IP, and for hosts whose answers show that its network works.

use super::gauge::Gauge;
use super::responders::Responders;
use super::times::ROUND;
use super::view::{Heard, Orders, Responder, Round};
use crate::judge::Standing;
use config::{Config, VipDriver};
use raft::MAX_NEIGHBOURS;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};
use vip::{Frame, Segment};

/// While the nodes are in contact, the tiebreaker is asked this often, and the interface is looked up again.
const CHECK: Duration = Duration::from_millis(900);
/// The same for the kernel's list of neighbours.
const REFRESH: Duration = Duration::from_secs(5);
/// A neighbour that is already known is asked again only after this time.
const RECHECK: Duration = Duration::from_secs(30);
/// A host on the link answers within this time.
const ANSWER: Duration = Duration::from_millis(400);

/// The addresses that matter at present.
pub(super) struct Addresses {
    pub vip: Option<IpAddr>,
    pub tiebreaker: Option<IpAddr>,
    pub peer: Option<IpAddr>,
    /// The addresses of the cluster, which are no neighbours.
    pub cluster: Vec<IpAddr>,
    /// The neighbours that the peer knows.
    pub told: Vec<Ipv4Addr>,
}

#[derive(Default)]
struct Neighbour {
    is_router: bool,
    /// While the nodes were in contact.
    asked: Option<Instant>,
    answered: Option<Instant>,
    /// It has not answered while the peer has, so its silence means nothing.
    is_gone: bool,
}

pub(super) struct Link<'a> {
    config: &'a Config,
    /// With the virtual IP whose claims it receives.
    segment: Option<(Segment, Option<IpAddr>)>,
    looked_up: Option<Instant>,
    checked: Option<Instant>,
    refreshed: Option<Instant>,
    watches: bool,
    /// Whether this node has continued without its peer.
    is_alone: bool,
    /// When a watch has last sent a request.
    watched: Option<Instant>,
    neighbours: BTreeMap<IpAddr, Neighbour>,
    /// The position of the host that this watch asks, among those that it asks in turn.
    turn: usize,
    /// How many more requests that host gets without an answer.
    chances: u32,
    /// Whether the ARP budget has withheld a request of the watch since the last call of `listen`.
    was_withheld: bool,
    peer_answered: Option<Instant>,
    responders: Option<Responders>,
    gauge: Option<Gauge>,
}

fn is_due(last: Option<Instant>, every: Duration) -> bool {
    last.is_none_or(|at| at.elapsed() >= every)
}

fn note_request(gauge: &mut Option<Gauge>, host: IpAddr) {
    if let Some(gauge) = gauge.as_mut().filter(|gauge| gauge.host == host) {
        gauge.note_request(Instant::now());
    }
}

impl<'a> Link<'a> {
    pub const fn new(config: &'a Config) -> Self {
        Self {
            config,
            segment: None,
            looked_up: None,
            checked: None,
            refreshed: None,
            watches: false,
            is_alone: false,
            watched: None,
            neighbours: BTreeMap::new(),
            turn: 0,
            chances: 0,
            was_withheld: false,
            peer_answered: None,
            responders: None,
            gauge: None,
        }
    }

    /// Other drivers move the virtual IP where the link does not show it.
    fn shows_vip(&self) -> bool {
        self.config.vip.driver == VipDriver::Netlink
    }

    pub fn listen(&mut self, addresses: &Addresses) -> Heard {
        let vip = addresses.vip.filter(|_| self.shows_vip());
        let frames = self.frames(vip).unwrap_or_else(|error| self.close(&error));
        let now = Instant::now();
        let was_withheld = std::mem::take(&mut self.was_withheld);
        let mut heard = Heard { other_packets: vip::packets_beside_watch(), was_withheld, ..Heard::default() };
        if let Some(tiebreaker) = addresses.tiebreaker
            && self.responders.as_ref().is_none_or(|responders| responders.tiebreaker != tiebreaker)
        {
            self.responders = Some(Responders::new(tiebreaker));
        }
        let third_party = addresses.tiebreaker.or_else(|| self.present().find(|host| self.is_router(*host)));
        if self.gauge.as_ref().map(|gauge| gauge.host) != third_party {
            self.gauge = third_party.map(Gauge::new);
        }
        let mut responders = addresses.tiebreaker.and(self.responders.as_mut());
        for frame in frames {
            match frame {
                Frame::Claims(address) => heard.claim |= Some(address) == vip,
                Frame::Owns { address, .. } if Some(address) == vip => heard.holder = true,
                Frame::Owns { address, hardware, is_reply: true } => {
                    if let Some(gauge) = self.gauge.as_mut().filter(|gauge| gauge.host == address) {
                        gauge.note_answer(now);
                    }
                    if Some(address) == addresses.peer {
                        self.peer_answered = Some(now);
                        heard.peer = vip.is_some();
                        heard.any_host = true;
                    }
                    if let Some(neighbour) = self.neighbours.get_mut(&address) {
                        neighbour.answered = Some(now);
                        neighbour.is_gone = false;
                        heard.any_host = true;
                    }
                    if let Some(responders) = responders.as_mut().filter(|responders| responders.tiebreaker == address)
                    {
                        // A node that starts alone has no peer to confirm the reply, which then decides nothing.
                        let is_only_for_status = self.is_alone && responders.is_unknown();
                        heard.tiebreaker |= vip.is_some() && (responders.accept(hardware) || is_only_for_status);
                    }
                }
                Frame::Owns { .. } => {}
            }
        }
        // A watch asks the tiebreaker without the peer, so the peer's last answer says nothing about those replies.
        if let Some(responders) = responders
            && self.peer_answered > self.checked
            && self.checked > self.watched
        {
            heard.tiebreaker |= responders.confirm();
        }
        heard.lost_requests = self.gauge.as_ref().map_or(0, |gauge| gauge.losses.count(now));
        if heard.any_host {
            // One lost packet must not move the watch to a host that may be gone.
            self.chances = 2;
        }
        if self.segment.is_none() || self.present().next().is_none() {
            // The carrier is the only evidence, and is of interest only without the peer.
            heard.any_host = !self.watches || !vip::is_down(self.config.vip.interface.as_deref(), self.config.address);
        }
        heard
    }

    fn frames(&mut self, vip: Option<IpAddr>) -> io::Result<Vec<Frame>> {
        let frames = self.segment.as_ref().map_or(Ok(Vec::new()), |(segment, _)| segment.frames())?;
        self.segment.take_if(|(_, listens_for)| *listens_for != vip);
        if is_due(self.looked_up, CHECK) {
            self.looked_up = Some(Instant::now());
            self.reopen_if_changed(vip).unwrap_or_else(|error| self.close(&error));
        }
        Ok(frames)
    }

    fn reopen_if_changed(&mut self, vip: Option<IpAddr>) -> io::Result<()> {
        let (interface, own) = (self.config.vip.interface.as_deref(), self.config.address);
        if self.segment.as_ref().is_some_and(|(segment, _)| segment.is_current(interface, own)) {
            return Ok(());
        }
        let segment = Segment::open(interface, own)?;
        vip.map(|vip| segment.listen(vip)).transpose()?;
        self.segment = Some((segment, vip));
        Ok(())
    }

    fn close<T: Default>(&mut self, error: &io::Error) -> T {
        tracing::debug!(%error, "the public link cannot be watched");
        self.segment = None;
        T::default()
    }

    pub fn send(&mut self, addresses: &Addresses, orders: &Orders) {
        let begins_watch = orders.watches && !self.watches;
        self.watches = orders.watches;
        self.is_alone = orders.report.standing == Standing::Alone && !orders.watches;
        if self.segment.is_some() && (begins_watch || !self.watches && is_due(self.refreshed, REFRESH)) {
            self.refresh(addresses).unwrap_or_else(|error| self.close(&error));
        }
        if begins_watch {
            self.turn = 0;
            self.chances = 1;
        }
        let sent = match orders.round {
            Some(round) => self.watch(addresses, round),
            None if self.watches => Ok(()),
            None => self.check(addresses),
        };
        if let Err(error) = sent {
            // Any other error counts as a lost packet.
            if orders.round.is_some() && error.kind() == io::ErrorKind::WouldBlock {
                self.was_withheld = true;
                // The host was not asked, so it keeps its turn.
                self.chances += 1;
            }
            tracing::debug!(%error, "a packet could not be sent on the public link");
        }
    }

    fn watch(&mut self, addresses: &Addresses, round: Round) -> io::Result<()> {
        self.watched = Some(Instant::now());
        let host = match round.responder {
            Responder::Tiebreaker => addresses.tiebreaker,
            Responder::Peer => addresses.peer.filter(|_| self.shows_vip()),
            Responder::AnyHost => self.next_host(addresses),
        };
        let Some((segment, vip)) = &self.segment else { return Ok(()) };
        // An answer vouches for the claim, so no request is sent if the claim was not.
        vip.filter(|_| round.claims).map(|vip| segment.claim(vip)).transpose()?;
        let Some(host) = host else { return Ok(()) };
        segment.ask_urgently(host)?;
        note_request(&mut self.gauge, host);
        Ok(())
    }

    /// Asks the third party if nothing else has, and often while either node `has_losses`. Returns when that is due again.
    pub fn measure(&mut self, has_losses: bool) -> Option<Instant> {
        if self.watches {
            return None;
        }
        let (segment, _) = self.segment.as_ref()?;
        let gauge = self.gauge.as_mut()?;
        if is_due(gauge.asked, if has_losses { ROUND } else { CHECK }) {
            // At the pace of a watch, so these requests need not delay a claim.
            let sent = if has_losses { segment.ask_urgently(gauge.host) } else { segment.ask(gauge.host) };
            sent.inspect_err(|error| tracing::debug!(%error, "the public link could not be measured")).ok()?;
            gauge.note_request(Instant::now());
        }
        if has_losses { gauge.asked.map(|asked| asked + ROUND) } else { None }
    }

    /// The routers, the peer, and only then workstations. The first host that answers is asked again.
    fn next_host(&mut self, addresses: &Addresses) -> Option<IpAddr> {
        match self.chances.checked_sub(1) {
            Some(left) => self.chances = left,
            None => self.turn += 1,
        }
        let (routers, others): (Vec<IpAddr>, Vec<IpAddr>) = self.present().partition(|host| self.is_router(*host));
        let hosts = match routers.is_empty() {
            true => [others, Vec::from_iter(addresses.peer)].concat(),
            false => [routers, Vec::from_iter(addresses.peer), others].concat(),
        };
        hosts.get(self.turn % hosts.len().max(1)).copied()
    }

    /// Finds out which hosts answer while the network is known to work.
    fn check(&mut self, addresses: &Addresses) -> io::Result<()> {
        let has_router = self.has_router();
        let Some((segment, _)) = self.segment.as_ref().filter(|_| is_due(self.checked, CHECK)) else { return Ok(()) };
        let now = Instant::now();
        self.checked = Some(now);
        for neighbour in self.neighbours.values_mut() {
            if let Some(asked) = neighbour.asked.filter(|asked| now - *asked >= ANSWER) {
                neighbour.is_gone |= neighbour.answered < Some(asked) && self.peer_answered >= Some(asked);
            }
        }
        let mut needs_control = false;
        if let Some(responders) = self.responders.as_mut().filter(|_| addresses.tiebreaker.is_some()) {
            needs_control = responders.start_round();
            (0..responders.requests()).try_for_each(|_| segment.ask(responders.tiebreaker))?;
            note_request(&mut self.gauge, responders.tiebreaker);
            // Until the peer has answered too, this node cannot take over.
            if let Some(peer) = addresses.peer
                && responders.is_unknown()
            {
                segment.ask_urgently(peer)?;
            }
        }
        // One neighbour at a time, because switches limit the rate of ARP.
        let is_needed =
            |neighbour: &Neighbour| (neighbour.is_router || !has_router) && is_due(neighbour.asked, RECHECK);
        if let Some((address, neighbour)) = self.neighbours.iter_mut().find(|(_, neighbour)| is_needed(neighbour)) {
            let sent = segment.ask(*address);
            // A request that must wait for the ARP budget is repeated at the next check.
            if !sent.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
                neighbour.asked = Some(now);
            }
            sent?;
            note_request(&mut self.gauge, *address);
            needs_control = true;
        }
        addresses.peer.filter(|_| needs_control).map_or(Ok(()), |peer| segment.ask(peer))
    }

    /// Lists the routers. Other hosts are listed only without a router, and for a watch in which it stays silent.
    fn refresh(&mut self, addresses: &Addresses) -> io::Result<()> {
        self.refreshed = Some(Instant::now());
        let (interface, own) = (self.config.vip.interface.as_deref(), self.config.address);
        let routers = vip::routers(interface, own)?;
        let hosts = vip::neighbours(interface, own)?.into_iter().chain(addresses.told.iter().copied());
        let known: Vec<IpAddr> = routers.iter().copied().chain(hosts.map(IpAddr::from)).collect();
        // The kernel forgets hosts while the link is dead, so only one that is gone may be forgotten here.
        self.neighbours.retain(|address, neighbour| !neighbour.is_gone || known.contains(address));
        // The peer's address may have been unknown at the last refresh.
        self.neighbours.retain(|address, _| !addresses.cluster.contains(address));
        if self.has_router() && !self.watches {
            self.neighbours.retain(|_, neighbour| neighbour.is_router);
        }
        for host in known.into_iter().filter(|host| !addresses.cluster.contains(host)) {
            let is_router = routers.contains(&host);
            let has_room = self.present().count() < MAX_NEIGHBOURS;
            if is_router && !self.has_router() || has_room && (is_router || self.watches || !self.has_router()) {
                self.neighbours.entry(host).or_default().is_router |= is_router;
            }
        }
        Ok(())
    }

    fn present(&self) -> impl Iterator<Item = IpAddr> {
        self.neighbours.iter().filter(|(_, neighbour)| !neighbour.is_gone).map(|(address, _)| *address)
    }

    fn is_router(&self, host: IpAddr) -> bool {
        self.neighbours.get(&host).is_some_and(|neighbour| neighbour.is_router)
    }

    fn has_router(&self) -> bool {
        self.present().any(|host| self.is_router(host))
    }

    /// The neighbours that have answered, for a peer that knows none.
    pub fn answering(&self) -> Vec<Ipv4Addr> {
        let answering =
            self.neighbours.iter().filter(|(_, neighbour)| neighbour.answered.is_some() && !neighbour.is_gone);
        answering
            .filter_map(|(address, _)| if let IpAddr::V4(address) = address { Some(*address) } else { None })
            .collect()
    }
}
