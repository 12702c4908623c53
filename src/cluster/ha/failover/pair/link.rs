//! One node's ear on the public link: for the virtual IP, and for hosts whose answers show that its network works.

use super::responders::Responders;
use super::view::{Heard, Orders};
use config::{Config, VipDriver};
use raft::MAX_NEIGHBOURS;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};
use vip::{Frame, Segment};

/// While the nodes are in contact, the tiebreaker is asked this often, and a link that cannot be opened is tried.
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
    opened: Option<Instant>,
    checked: Option<Instant>,
    refreshed: Option<Instant>,
    watches: bool,
    /// When a watch has last sent its probes.
    watched: Option<Instant>,
    neighbours: BTreeMap<IpAddr, Neighbour>,
    /// Counts the probes without an answer, to ask the neighbours in turn.
    misses: usize,
    peer_answered: Option<Instant>,
    responders: Option<Responders>,
}

fn is_due(last: Option<Instant>, every: Duration) -> bool {
    last.is_none_or(|at| at.elapsed() >= every)
}

impl<'a> Link<'a> {
    pub const fn new(config: &'a Config) -> Self {
        Self {
            config,
            segment: None,
            opened: None,
            checked: None,
            refreshed: None,
            watches: false,
            watched: None,
            neighbours: BTreeMap::new(),
            misses: 0,
            peer_answered: None,
            responders: None,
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
        let mut heard = Heard::default();
        if let Some(tiebreaker) = addresses.tiebreaker
            && self.responders.as_ref().is_none_or(|responders| responders.tiebreaker != tiebreaker)
        {
            self.responders = Some(Responders::new(tiebreaker));
        }
        let mut responders = addresses.tiebreaker.and(self.responders.as_mut());
        for frame in frames {
            match frame {
                Frame::Claims(address) => heard.claim |= Some(address) == vip,
                Frame::Owns { address, .. } if Some(address) == vip => heard.holder = true,
                Frame::Owns { address, hardware, is_reply: true } => {
                    if Some(address) == addresses.peer {
                        self.peer_answered = Some(now);
                    }
                    if let Some(neighbour) = self.neighbours.get_mut(&address) {
                        (neighbour.answered, neighbour.is_gone) = (Some(now), false);
                    }
                    heard.answer |= match &mut responders {
                        Some(responders) => {
                            address == responders.tiebreaker && vip.is_some() && responders.accept(hardware)
                        }
                        None => self.neighbours.contains_key(&address),
                    };
                }
                _ => {}
            }
        }
        // A watch asks the tiebreaker without the peer, so the peer's last answer says nothing about those replies.
        if let Some(responders) = responders
            && self.peer_answered > self.checked
            && self.checked > self.watched
        {
            heard.answer |= responders.confirm();
        }
        self.misses += usize::from(self.watches && !heard.answer);
        if addresses.tiebreaker.is_none() && (self.segment.is_none() || self.present().next().is_none()) {
            // The carrier is the only evidence, and is of interest only without the peer.
            heard.answer = !self.watches || !vip::is_down(self.config.vip.interface.as_deref(), self.config.address);
        }
        heard
    }

    fn frames(&mut self, vip: Option<IpAddr>) -> io::Result<Vec<Frame>> {
        self.segment.take_if(|(_, listens_for)| *listens_for != vip);
        if self.segment.is_none() && is_due(self.opened, CHECK) {
            self.opened = Some(Instant::now());
            let segment = Segment::open(self.config.vip.interface.as_deref(), self.config.address)?;
            vip.map(|vip| segment.listen(vip)).transpose()?;
            self.segment = Some((segment, vip));
        }
        self.segment.as_ref().map_or(Ok(Vec::new()), |(segment, _)| segment.frames())
    }

    fn close<T: Default>(&mut self, error: &io::Error) -> T {
        tracing::debug!(%error, "the public link cannot be watched");
        self.segment = None;
        T::default()
    }

    pub fn send(&mut self, addresses: &Addresses, orders: &Orders) {
        if self.segment.is_some()
            && (is_due(self.refreshed, REFRESH) && !orders.watches || orders.watches && !self.watches)
        {
            self.refresh(addresses).unwrap_or_else(|error| self.close(&error));
        }
        self.watches = orders.watches;
        let sent = if orders.watches { self.watch(addresses, orders.claims) } else { self.check(addresses) };
        sent.unwrap_or_else(|error| self.close(&error));
    }

    fn watch(&mut self, addresses: &Addresses, claims: bool) -> io::Result<()> {
        self.watched = Some(Instant::now());
        let Some((segment, vip)) = &self.segment else { return Ok(()) };
        vip.map(|vip| if claims { segment.claim(vip) } else { segment.probe(vip) }).transpose()?;
        // One host at a time, because switches limit the rate of ARP.
        let neighbour = self.present().nth(self.misses % self.present().count().max(1));
        addresses.tiebreaker.or(neighbour).map_or(Ok(()), |host| segment.ask(host))
    }

    /// Finds out which hosts answer while the network is known to work.
    fn check(&mut self, addresses: &Addresses) -> io::Result<()> {
        let Some((segment, _)) = self.segment.as_ref().filter(|_| is_due(self.checked, CHECK)) else { return Ok(()) };
        let now = Instant::now();
        self.checked = Some(now);
        let mut hosts = Vec::new();
        for (address, neighbour) in &mut self.neighbours {
            if let Some(asked) = neighbour.asked.filter(|asked| now - *asked >= ANSWER) {
                neighbour.is_gone |= neighbour.answered < Some(asked) && self.peer_answered >= Some(asked);
            }
            if is_due(neighbour.asked, RECHECK) {
                neighbour.asked = Some(now);
                hosts.push(*address);
            }
        }
        let needs_control = self.responders.as_mut().is_some_and(Responders::start_round) || !hosts.is_empty();
        let control = addresses.peer.filter(|_| needs_control);
        hosts.into_iter().chain(control).chain(addresses.tiebreaker).try_for_each(|host| segment.ask(host))
    }

    fn refresh(&mut self, addresses: &Addresses) -> io::Result<()> {
        self.refreshed = Some(Instant::now());
        let (interface, own) = (self.config.vip.interface.as_deref(), self.config.address);
        let routers = vip::ipv6_routers(interface, own)?.into_iter().map(IpAddr::from);
        let hosts = vip::neighbours(interface, own)?.into_iter().chain(addresses.told.iter().copied());
        let known: Vec<IpAddr> =
            routers.chain(hosts.map(IpAddr::from)).filter(|host| !addresses.cluster.contains(host)).collect();
        // The kernel forgets hosts while the link is dead, so only one that is gone may be forgotten here.
        self.neighbours.retain(|address, neighbour| !neighbour.is_gone || known.contains(address));
        // The peer's address may have been unknown at the last refresh.
        self.neighbours.retain(|address, _| !addresses.cluster.contains(address));
        for host in known {
            if self.present().count() < MAX_NEIGHBOURS {
                self.neighbours.entry(host).or_default();
            }
        }
        Ok(())
    }

    fn present(&self) -> impl Iterator<Item = IpAddr> {
        self.neighbours.iter().filter(|(_, neighbour)| !neighbour.is_gone).map(|(address, _)| *address)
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
