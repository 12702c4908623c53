//! Probes the other data nodes the way that products come, and publishes the outcomes for the judge
//! (`judge/reach.rs`).

use super::probe::{PEER_PATIENCE, answers_as_a_product, connects, product_port};
use crate::observation::health::Health;
use config::{Config, NodeRole, VipDriver};
use futures::future::join_all;
use raft::{Losses, MAX_NEIGHBOURS, Outcome, Pace, Probe, Replica, Target, Timing};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};
use tokio::task::spawn_blocking;
use tokio_rustls::TlsConnector;

/// The time between the starts of two rounds. After a failure it is [`PEER_PATIENCE`].
const ROUND: Duration = Duration::from_secs(1);
/// What rarely changes is checked only in each of this many rounds.
const RARELY: u64 = 10;
/// A probe fails after three timeouts. By then, a fault that hits all nodes shows in the reports of all.
const FAILS_AFTER: Duration = Duration::from_millis(2_300);
/// For the same reason, a probe wavers for this time after its last failure.
const STEADY_AFTER: Duration = Duration::from_secs(3);
/// After this time, a lost node is no news, and the neighbours are asked rarely.
const NEWS: Duration = Duration::from_mins(1);

/// The probes of one target.
struct Series {
    address: SocketAddr,
    answered: Option<Instant>,
    failed: Option<Instant>,
    /// The start and the reason of the failures since the last answer.
    failing: Option<(Instant, String)>,
    losses: Losses,
}

impl Series {
    fn outcome(&self, timing: &Timing) -> Option<Outcome> {
        match (&self.failing, self.failed) {
            (Some((since, why)), Some(last)) if last - *since >= timing.extended(FAILS_AFTER) => {
                Some(Outcome::Fails(why.clone()))
            }
            (Some(_), _) => self.answered.map(|_| Outcome::Wavers),
            (None, Some(last)) if last.elapsed() < timing.extended(STEADY_AFTER) => Some(Outcome::Wavers),
            (None, _) => self.answered.map(|_| Outcome::Answers),
        }
    }
}

type Key = (u64, Target);

pub struct Prober<'a> {
    replica: &'a Replica,
    health: &'a Health,
    config: &'a Config,
    connector: TlsConnector,
    series: BTreeMap<Key, Series>,
    /// The virtual address that has answered here, and the holder on which it has failed since. If it never answers
    /// or fails on two holders, a move does not help.
    worked: Option<(SocketAddr, Option<u64>)>,
    /// The virtual address that was last compared with the subnets of this host.
    placed: Option<IpAddr>,
    /// See [`vip::is_routed`], and since when.
    routed: Option<(bool, Instant)>,
}

impl<'a> Prober<'a> {
    #[must_use]
    pub fn new(replica: &'a Replica, health: &'a Health, config: &'a Config, connector: TlsConnector) -> Self {
        Self { replica, health, config, connector, series: BTreeMap::new(), worked: None, placed: None, routed: None }
    }

    pub async fn run(mut self) {
        let mut changes = self.replica.changes(Pace::Normal);
        for round in 0..=u64::MAX {
            let began = Instant::now();
            let rare = round % RARELY == 0;
            let misplaced = self.health.probing.lock().misplaced.is_some();
            if rare || misplaced || self.placed != virtual_address(self.replica) {
                self.placed = virtual_address(self.replica);
                check_place(self.replica, self.health, self.config).await;
            }
            self.check_route().await;
            let targets = self.targets();
            self.round(&targets, rare).await;
            let failing = self.series.values().any(|series| series.failing.is_some());
            let next = began + if failing { PEER_PATIENCE } else { ROUND };
            // A new target is probed at once.
            let known = || {
                self.placed == virtual_address(self.replica)
                    && self.targets().keys().all(|key| targets.contains_key(key))
            };
            while Instant::now() < next && known() {
                changes.next_or(Some(next)).await;
            }
        }
    }

    /// The addresses come only from data nodes, so a witness cannot send this node anywhere.
    fn targets(&self) -> BTreeMap<Key, SocketAddr> {
        let mut targets = BTreeMap::new();
        for (node, probing) in self.replica.probing_of_data_nodes() {
            let product = product_port(&probing);
            let admin = product.map(|product| SocketAddr::new(product.ip(), self.config.admin.listen.port()));
            let held = probing.virtual_address.filter(|_| !self.replica.serves());
            let all = [(Target::Product, product), (Target::VirtualAddress, held), (Target::Admin, admin)];
            targets.extend(all.into_iter().filter_map(|(target, address)| Some(((node, target), address?))));
        }
        targets
    }

    async fn round(&mut self, targets: &BTreeMap<Key, SocketAddr>, rare: bool) {
        let began = Instant::now();
        let lost = self.lost_since();
        let keep = |key: &Key, series: &mut Series| match key.1 {
            Target::Neighbours => lost.is_some(),
            _ => targets.get(key) == Some(&series.address),
        };
        self.series.retain(keep);
        let fails = |key| self.series.get(&key).is_some_and(|series| series.failing.is_some());
        let due = targets.iter().filter(|((node, target), _)| {
            *target != Target::Admin || rare || fails((*node, Target::Product)) || fails((*node, Target::Admin))
        });
        let (connector, patience) = (&self.connector, self.replica.timing().extended(PEER_PATIENCE).min(FAILS_AFTER));
        let probes = join_all(due.map(|(key, address)| async move {
            let result = match key.1 {
                Target::Admin => connects(*address).await,
                _ => answers_as_a_product(connector, *address, patience).await,
            };
            (*key, *address, result.map(|()| began.elapsed()))
        }));
        let neighbours = async {
            let since = lost.filter(|since| rare || since.elapsed() < NEWS)?;
            // The answer tells which of two running nodes is cut off. If the other one has died, the failover needs the
            // ARP budget.
            if !self.data_node_has_reported(since) {
                return None;
            }
            self.ask_neighbours(targets).await
        };
        let (results, neighbours) = tokio::join!(probes, neighbours);
        let me = (self.replica.options().node_id, Target::Neighbours);
        let neighbours =
            neighbours.map(|result| (me, SocketAddr::new(self.config.address, 0), result.map(|()| Duration::ZERO)));
        let busy = self.replica.probing_of_data_nodes().into_iter().filter(|(_, probing)| probing.busy);
        let busy: Vec<u64> = busy.map(|(node, _)| node).collect();
        for (key, address, result) in results.into_iter().chain(neighbours) {
            let new = Series { address, answered: None, failed: None, failing: None, losses: Losses::default() };
            let series = self.series.entry(key).or_insert(new);
            match result {
                Ok(round_trip) => {
                    series.answered = Some(Instant::now());
                    series.failing = None;
                    series.losses.note_response(round_trip, Instant::now());
                }
                Err(why) => {
                    series.losses.note_silence();
                    series.failed = Some(Instant::now());
                    series.failing = Some((series.failing.take().map_or(began, |(since, _)| since), why));
                }
            }
            // Its late responses say nothing about its link.
            if busy.contains(&key.0) {
                series.losses = Losses::default();
            }
        }
        let probes = self.outcomes();
        let losses = self.series.iter().map(|(key, series)| (*key, series.losses.count(Instant::now())));
        self.health.publish(self.replica, |probing| {
            probing.losses = losses.filter(|((_, target), count)| *target == Target::Product && *count > 0).collect();
            probing.probes = probes;
            probing.neighbours.retain(|_| lost.is_some());
        });
    }

    fn outcomes(&mut self) -> Vec<Probe> {
        self.worked.take_if(|_| self.replica.serves());
        let route = self.routed.map(|(routed, since)| Probe {
            node: self.replica.options().node_id,
            target: Target::Route,
            outcome: match routed {
                true => Outcome::Answers,
                // A DHCP client or a restart of the network removes the route for a moment.
                false if since.elapsed() < self.replica.timing().extended(FAILS_AFTER) => Outcome::Wavers,
                false => Outcome::Fails("it has no default route".into()),
            },
        });
        let mut probes = Vec::from_iter(route);
        for (&(node, target), series) in &self.series {
            let Some(outcome) = series.outcome(self.replica.timing()) else { continue };
            if target == Target::VirtualAddress {
                self.worked = match (&outcome, self.worked) {
                    _ if series.failing.is_none() => Some((series.address, None)),
                    (Outcome::Fails(_), Some((address, on))) => {
                        (address == series.address && on.is_none_or(|on| on == node)).then_some((address, Some(node)))
                    }
                    (_, worked) => worked,
                };
                *self.health.saw_virtual_address.lock() |= self.worked.is_some();
            }
            if target != Target::VirtualAddress || self.worked.is_some() {
                probes.push(Probe { node, target, outcome });
            }
        }
        probes
    }

    /// Since when nothing answers at the public address of another data node.
    fn lost_since(&self) -> Option<Instant> {
        let lost = |(&(node, target), series): (&Key, &Series)| {
            let (since, _) = series.failing.as_ref().filter(|_| target == Target::Product)?;
            let admin = self.series.get(&(node, Target::Admin));
            admin.is_none_or(|admin| admin.failing.is_some() || admin.answered < Some(*since)).then_some(*since)
        };
        self.series.iter().filter_map(lost).max()
    }

    fn data_node_has_reported(&self, since: Instant) -> bool {
        let mut data_nodes = self.replica.peer_views().into_values().filter(|view| !view.info.witness);
        data_nodes.any(|view| view.report.is_some_and(|(_, arrived)| arrived - view.round_trip > since))
    }

    /// Whether one of the hosts answers that this node or another one knows on the public link. `None` without hosts.
    async fn ask_neighbours(&self, targets: &BTreeMap<Key, SocketAddr>) -> Option<Result<(), String>> {
        let (interface, own) = link(self.config)?;
        let told = self.replica.probing_of_data_nodes().into_iter().flat_map(|(_, probing)| probing.neighbours);
        let state = self.replica.ledger().state();
        let nodes = state.members().map(|member| &member.public_address).chain(&state.settings().vip);
        let nodes: Vec<IpAddr> =
            nodes.filter_map(|a| a.parse().ok()).chain(targets.values().map(SocketAddr::ip)).collect();
        let wanted = interface.clone();
        let known = blocking(move || vip::neighbours(wanted.as_deref(), own)).await?;
        let known: Vec<Ipv4Addr> =
            known.into_iter().filter(|host| !nodes.contains(&(*host).into())).take(MAX_NEIGHBOURS).collect();
        // The first host is a router, if there is one. The other node's hosts have answered lately.
        let mut hosts: Vec<Ipv4Addr> = Vec::new();
        for host in known.first().copied().into_iter().chain(told).chain(known.iter().copied()) {
            if !hosts.contains(&host) {
                hosts.push(host);
            }
        }
        self.health.publish(self.replica, |probing| probing.neighbours = known);
        hosts.first()?;
        let answers = blocking(move || vip::any_answers(interface.as_deref(), own, &hosts)).await?;
        Some(if answers { Ok(()) } else { Err("no other host answers on its public link".into()) })
    }

    /// The other nodes are in the same subnet, so their probes pass no router.
    async fn check_route(&mut self) {
        let matters = link(self.config).is_some() && self.placed.is_some_and(|address| address.is_ipv4());
        let routed = if matters { blocking(vip::is_routed).await.flatten() } else { None };
        self.routed =
            routed.map(|now| self.routed.filter(|(before, _)| *before == now).unwrap_or((now, Instant::now())));
    }
}

/// The interface and the own address, if this node sets the virtual address itself.
fn link(config: &Config) -> Option<(Option<String>, IpAddr)> {
    let sets_it = config.role == NodeRole::Data && config.vip.driver == VipDriver::Netlink;
    sets_it.then(|| (config.vip.interface.clone(), config.address))
}

fn virtual_address(replica: &Replica) -> Option<IpAddr> {
    replica.ledger().state().settings().vip.first()?.parse().ok()
}

/// The same check as in `ha deploy`, for nodes that have joined or moved since.
pub async fn check_place(replica: &Replica, health: &Health, config: &Config) {
    let misplaced = match link(config).zip(virtual_address(replica)) {
        Some(((interface, own), address)) => blocking(move || vip::misplaced(interface.as_deref(), own, address)).await,
        None => None,
    };
    health.publish(replica, |probing| probing.misplaced = misplaced.flatten());
}

/// `None` if the interface cannot be used. The holder of the address reports that.
async fn blocking<T: Send + 'static>(ask: impl FnOnce() -> std::io::Result<T> + Send + 'static) -> Option<T> {
    let answer = spawn_blocking(ask).await.unwrap_or_else(|error| Err(std::io::Error::other(error)));
    answer.inspect_err(|error| tracing::debug!(%error, "the public link cannot be checked")).ok()
}
