//! Two data nodes without a witness: when one is lost, the other one continues as far as `pair-mode` allows.

mod agreement;
#[cfg(test)]
mod exhaustive;
mod gauge;
mod link;
mod readmission;
mod responders;
mod rules;
mod times;
mod view;

use crate::judge::{Facts, Member, SelfReport};
use crate::member::LocalMember;
use crate::observation::facts::look;
use crate::observation::finding::{Finding, Reporter};
use crate::probing::ingress::{ALONE, CLUSTER_HEADER, FENCING, PAIR_HEADER, cluster_tag};
use crate::probing::probe::{PEER_PATIENCE, product_port, readiness};
use link::{Addresses, Link};
use operations::PairMode;
use parking_lot::Mutex;
use raft::{Pace, PeerView, Probing};
use readmission::{Readmission, has_worse_link};
use rules::Rules;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio_rustls::TlsConnector;
use view::{PeerPort, View};

/// How often the product port of a lost peer is asked.
const ASK_EVERY: Duration = Duration::from_millis(200);
/// The wait between two checks of what the rules allow.
const CHECK: Duration = Duration::from_millis(20);
/// The wait before a takeover that the node has declined is offered again.
const RETRY: Duration = Duration::from_secs(1);

/// How long a peer with a bad link may take to acknowledge the loss of its vote.
const GIVE_UP_VOTE: Duration = Duration::from_secs(20);

/// What the thread with the rules and the tasks that act on them share.
#[derive(Default)]
pub(super) struct Shared {
    /// The id and the name of the peer, while this node may continue without it.
    won: watch::Sender<Option<(u64, String)>>,
    /// The product port of the peer, while it is lost.
    lost_port: watch::Sender<Option<SocketAddr>>,
    peer_port: Mutex<PeerPort>,
}

/// Applies the rules. It exists while the cluster is a pair of the same two nodes.
pub(super) struct Pair<'a> {
    local: &'a LocalMember,
    shared: &'a Shared,
    pub peer: u64,
    rules: Rules,
    link: Link<'a>,
    is_watching: bool,
}

impl<'a> Pair<'a> {
    pub fn new(local: &'a LocalMember, shared: &'a Shared, peer: u64) -> Self {
        let rules = Rules::new(Instant::now());
        Self { local, shared, peer, rules, link: Link::new(&local.config), is_watching: false }
    }

    /// Returns when it must be called again. `last` has the peer's last report.
    pub fn step(&mut self, facts: &Facts, this: &Member, peer: &Member, last: Option<&PeerView>) -> Instant {
        let LocalMember { replica, own_report, config, .. } = self.local;
        let report =
            last.and_then(|last| last.report.as_ref().map(|(report, arrived)| (report, *arrived - last.round_trip)));
        let probing = report.and_then(|(report, _)| report.probing.as_ref());
        let port = probing.and_then(product_port);
        let setting = PairMode::of(self.local.state().settings());
        let addresses = self.addresses(setting, probing, port);
        let heard = self.link.listen(&addresses);
        let leads = replica.was_elected_last();
        // A disk that was restored from a copy has an old vote, and fewer entries than the peer.
        let has_longer_log = report.and_then(|(report, _)| report.last_log).map(|id| id.index)
            <= replica.raft_metrics().borrow().last_log_index;
        let is_leader = leads && replica.raft_metrics().borrow().state.is_leader();
        let lease_left = replica.lease_left();
        let view = View {
            now: Instant::now(),
            setting,
            patience: replica.timing().extended(Duration::ZERO),
            has_fence: config.fence.is_some(),
            leads,
            follows_peer: replica.last_elected() == Some(peer.id),
            is_upgraded: self.local.state().is_upgraded(),
            is_leader,
            has_lower_id: this.id < peer.id,
            // A standby in the middle of a change may have missed its last entry.
            is_needed: if leads {
                facts.votes(this.id) && has_longer_log
            } else {
                facts.voters == [[this.id, peer.id].into()]
            },
            needs_peer: facts.votes(peer.id),
            peer_has_all: replica.membership().needs(peer.id),
            is_stalled: lease_left.is_zero() || leads && facts.stands_still(),
            is_unplugged: config.fence.is_some() && self.is_watching && vip::is_down(None, config.raft.listen.ip()),
            has_trouble: this.trouble.is_some(),
            is_able: this.is_able() && !this.leaves() && !this.differs && !facts.learning && !replica.guard().barred(),
            peer_name: peer.name.clone(),
            peer_is_able: peer.is_able(),
            peer_report: report.map(|(_, asked)| (asked, probing.and_then(SelfReport::of))),
            reported: replica.inbound().last_report(),
            heard,
            peer_port: *self.shared.peer_port.lock(),
        };
        let orders = self.rules.decide(&view);
        own_report.allow_departure(orders.has_won);
        own_report.publish(replica, |report| {
            report.pair = Some(orders.report.clone());
            report.has_fence = orders.fences;
            report.has_spare_fence = view.has_fence && !orders.fences;
        });
        self.link.send(&addresses, &orders);
        let has_losses = heard.lost_requests > 0 || view.peer_pair().is_some_and(|pair| pair.lost_requests > 0);
        let next_view = self.link.measure(has_losses).map_or(orders.next_view, |due| due.min(orders.next_view));
        *own_report.neighbours.lock() = self.link.answering();
        replace(&self.shared.won, orders.has_won.then(|| (peer.id, peer.name.clone())));
        replace(&self.shared.lost_port, port.filter(|_| orders.watches));
        self.is_watching = orders.watches;
        if lease_left.is_zero() { next_view } else { next_view.min(view.now + lease_left) }
    }

    fn addresses(&self, setting: PairMode, probing: Option<&Probing>, port: Option<SocketAddr>) -> Addresses {
        let state = self.local.state();
        let vips: Vec<IpAddr> = state.settings().vip.iter().filter_map(|vip| vip.parse().ok()).collect();
        let peer = port.map(|port| port.ip());
        let cluster_hosts = state.members().filter_map(|member| member.cluster_address.parse().ok());
        let cluster_hosts = cluster_hosts.map(|address: SocketAddr| address.ip());
        Addresses {
            vip: vips.first().copied(),
            tiebreaker: self.rules.tiebreaker(setting),
            peer,
            cluster: vips.into_iter().chain(peer).chain([self.local.config.address]).chain(cluster_hosts).collect(),
            told: probing.map(|probing| probing.neighbours.clone()).unwrap_or_default(),
        }
    }
}

impl Drop for Pair<'_> {
    fn drop(&mut self) {
        self.local.own_report.allow_departure(false);
        self.local.own_report.publish(&self.local.replica, |report| report.pair = None);
        replace(&self.shared.won, None);
        replace(&self.shared.lost_port, None);
    }
}

fn replace<T: PartialEq>(sender: &watch::Sender<T>, value: T) {
    if *sender.borrow() != value {
        sender.send_replace(value);
    }
}

/// Continues alone whenever the rules allow it.
pub(super) async fn act(local: &LocalMember, shared: &Shared, reporter: &Reporter) {
    let mut won = shared.won.subscribe();
    let mut readmission = Readmission::default();
    // This node may have started a new epoch to continue alone.
    local.replica.changes(Pace::Prompt).next().await;
    let facts = look(&local.replica);
    if let Some(peer) = facts.peer().filter(|peer| facts.votes(facts.me) && !facts.votes(peer.id) && !peer.here) {
        let _excuse = local.excused.excuse(peer.id);
        readmission.until_steady(local, peer.id).await;
    }
    loop {
        let claim = tokio::select! {
            won = won.wait_for(Option::is_some) => Ok(won.ok().and_then(|won| won.clone())),
            unsteady = readmission.until_unsteady(local) => Err(unsteady),
        };
        let (id, name) = match claim {
            Ok(Some(won)) => won,
            Ok(None) => return,
            Err(unsteady) => {
                withhold_vote(local, shared, &mut readmission, unsteady).await;
                continue;
            }
        };
        if local.replica.was_elected_last()
            && let Some(_shrinking) = local.own_report.shrink_if_allowed()
        {
            let _excuse = local.excused.excuse(id);
            match local.replica.continue_alone().await {
                Ok(()) => {
                    tracing::warn!(node = name, "the other node is lost; this node continues alone");
                    readmission.until_steady(local, id).await;
                    continue;
                }
                Err(error) => tracing::info!(%error, "this node needs a new epoch to continue alone"),
            }
        }
        // The rules must allow it again after a failed attempt.
        let deadline = Instant::now() + RETRY;
        while !local.own_report.may_depart() && Instant::now() < deadline {
            tokio::time::sleep(CHECK).await;
        }
        reporter.report(Finding::Fenced(name));
        tokio::time::sleep(RETRY).await;
    }
}

/// Takes the vote of a peer that answers now and then, as if it were about to stop, until its contact is steady. The
/// change needs the peer's acknowledgement, so it is safe without a claim.
async fn withhold_vote(local: &LocalMember, shared: &Shared, readmission: &mut Readmission, id: u64) {
    let _excuse = local.excused.excuse(id);
    let outcome = || {
        let votes = look(&local.replica).votes(id);
        let is_overtaken = shared.won.borrow().is_some() || !local.replica.was_elected_last() || has_worse_link(local);
        (!votes || is_overtaken).then_some(votes)
    };
    if local.wait_for(GIVE_UP_VOTE, outcome).await == Some(false) {
        tracing::warn!("the contact with the other node is not steady; this node continues alone");
        readmission.until_steady(local, id).await;
    }
}

/// Asks a lost peer what it does. This works with every driver, and behind a load balancer.
pub(super) async fn ask_lost_peer(local: &LocalMember, shared: &Shared, connector: &TlsConnector) {
    let tag = cluster_tag(&local.replica.options().cluster_id);
    let mut lost_port = shared.lost_port.subscribe();
    while let Ok(Some(port)) = lost_port.wait_for(Option::is_some).await.map(|port| *port) {
        let began = Instant::now();
        match tokio::time::timeout(PEER_PATIENCE, readiness(connector, port, None)).await {
            Ok(Ok(response)) if response.header(CLUSTER_HEADER) == Some(&tag) => match response.header(PAIR_HEADER) {
                Some(ALONE) => shared.peer_port.lock().left = Some(began),
                Some(FENCING) => shared.peer_port.lock().fences = Some(began),
                _ => {}
            },
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
                shared.peer_port.lock().refused = Some(began)
            }
            _ => {}
        }
        tokio::time::sleep_until((began + ASK_EVERY).into()).await;
    }
}
