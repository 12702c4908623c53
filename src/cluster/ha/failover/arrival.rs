//! Checks after a switchover that products arrive at the new active node, and measures how long they have waited.

use crate::commands::internal;
use crate::judge::{Facts, Member, Reach};
use crate::member::LocalMember;
use crate::observation::facts::{has_shared_address, look};
use crate::probing::name_check;
use crate::probing::probe::{FIRST_PROBE, connector, product_port, ready, ready_by_name, time_to_move};
use config::{PRODUCT_PORT, split_port};
use futures::stream::{FuturesUnordered, StreamExt};
use license::Settings;
use net::AdminError;
use operations::Progress;
use raft::{Outcome, Target};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// The new active node answers within a second. After this timeout, there is a problem.
const GAP_PATIENCE: Duration = Duration::from_secs(5);
/// The time between two checks of the virtual address, and so the precision of the measurement.
const GAP_STEP: Duration = Duration::from_millis(2);
/// How long a load balancer may need to follow. Those of clouds check every 5 to 10 s, and want two answers.
const BALANCER_PATIENCE: Duration = Duration::from_secs(30);
/// [`GAP_STEP`] for a hook, and for a load balancer, which may log each connection.
const BALANCER_STEP: Duration = Duration::from_millis(20);
/// The wait before a check is started beside one without a response. It doubles, so that a slow link is not flooded.
const FIRST_STAGGER: Duration = Duration::from_millis(10);
const LONGEST_STAGGER: Duration = Duration::from_millis(250);

/// The way of products to the active node.
pub(super) enum Way {
    Address(SocketAddr),
    Balancer(String),
    /// The next node's own address, in a cluster without a shared one.
    Node(SocketAddr),
}

pub(super) enum Arrival {
    /// Products have waited this long.
    After(Duration),
    /// Only another node has got through.
    Seen,
    /// Nothing can be checked from here.
    Unknown,
    Failed,
}

impl Way {
    /// The way that this node can check after it has handed over to `target`. Call it before that.
    pub async fn find(local: &LocalMember, facts: &Facts, target: &Member, progress: &Progress) -> Option<Self> {
        if !has_shared_address(local.state().settings()) {
            let address = target.probing.as_ref().and_then(product_port)?;
            return (facts.reach(target) == Reach::Reached).then_some(Self::Node(address));
        }
        let Some(vip) = local.state().settings().vip.first().cloned() else { return balancer(local, progress).await };
        let address = SocketAddr::new(vip.parse().ok()?, local.config.https.product.port());
        can_check(local, facts, target).then_some(Self::Address(address))
    }

    /// What has failed, and what to check.
    pub fn failure(&self, target: &str) -> (String, &'static str) {
        match self {
            Self::Address(address) | Self::Node(address) => {
                (format!("{} port {} did not answer", address.ip(), address.port()), "the public network")
            }
            Self::Balancer(name) => {
                (format!("{name} did not lead to {target} within {BALANCER_PATIENCE:?}"), "the load balancer,")
            }
        }
    }

    /// Waits until `target` serves by this way. The interruption counts from `began`.
    pub async fn follow(&self, local: &LocalMember, target: u64, began: Instant) -> Result<Arrival, AdminError> {
        let is_seen = || !local.replica.serves() && answers_at_the_address(&look(&local.replica), target);
        let is_own = matches!(self, Self::Address(address) if stays_on_this_host(address.ip()));
        let patience = async {
            match self {
                Self::Balancer(_) => return tokio::time::sleep(BALANCER_PATIENCE).await,
                Self::Node(_) => return tokio::time::sleep(GAP_PATIENCE).await,
                Self::Address(_) => {}
            }
            let facts = look(&local.replica);
            let holds = || {
                let facts = look(&local.replica);
                let report = facts.member(target)?.report();
                report.is_none_or(|report| report.holds_vip).then_some(())
            };
            local.wait_for(local.hook_time(), holds).await;
            if !is_own {
                tokio::time::sleep(GAP_PATIENCE + time_to_move(&local.config)).await;
            } else if facts.members.iter().any(|member| member.witness && member.here) {
                local.wait_for(FIRST_PROBE + time_to_move(&local.config), || is_seen().then_some(())).await;
            }
        };
        let gap = tokio::select! {
            gap = clients_gap(local, self, began) => gap?,
            () = patience => None,
        };
        Ok(match gap {
            Some(gap) => Arrival::After(gap),
            None if is_seen() => Arrival::Seen,
            None if is_own && !local.replica.serves() => Arrival::Unknown,
            None => Arrival::Failed,
        })
    }
}

/// Whether this host routes a shared address to itself, as behind a passthrough load balancer, or where a hook moves
/// only the route. A loopback address leads to whichever node listens on it.
fn stays_on_this_host(address: IpAddr) -> bool {
    !address.is_loopback() && vip::is_local(address).unwrap_or(false)
}

/// False if a firewall between the nodes hides the virtual address anyway. Then silence after the switchover means
/// nothing. A node that has just become active has no probes of its address yet, but has itself probed the former holder.
fn can_check(local: &LocalMember, facts: &Facts, target: &Member) -> bool {
    // The first probes of an address that a hook has moved come too late for a drill.
    let is_unprobed = target.probing.is_none() || !local.hook_time().is_zero();
    let seen_before = *local.health.saw_virtual_address.lock() || is_unprobed;
    answers_at_the_address(facts, facts.me) || seen_before && !matches!(facts.reach(target), Reach::Unknown(_))
}

fn answers_at_the_address(facts: &Facts, holder: u64) -> bool {
    let seen = facts.member(holder).and_then(|holder| facts.seen(holder, Target::VirtualAddress));
    matches!(seen, Some(Outcome::Answers | Outcome::Wavers))
}

/// The first name of a cluster without a virtual address, if it leads from here through a load balancer to this node.
/// Otherwise silence after the switchover means nothing.
async fn balancer(local: &LocalMember, progress: &Progress) -> Option<Way> {
    let state = local.state();
    let name = state.settings().names().into_iter().next()?;
    let why = match name_check::verify(&local.identity, &state, &name).await {
        Ok(()) if leads_here(local, &name) => format!("DNS leads {name} to this node, and must follow"),
        Ok(()) if loops_back(local, &name) => format!("this host routes {name} to itself"),
        Ok(()) => return Some(Way::Balancer(name)),
        Err(why) => why.to_string(),
    };
    progress.step(format!("Products may wait longer than this node can measure: {why}."));
    None
}

/// Whether DNS leads `name` straight to this node, without a load balancer.
fn leads_here(local: &LocalMember, name: &str) -> bool {
    let own = net::last_known(&local.config.public_address());
    at_own_port(local, name).iter().any(|ip| *ip == local.config.address || own.contains(ip))
}

fn loops_back(local: &LocalMember, name: &str) -> bool {
    at_own_port(local, name).into_iter().any(stays_on_this_host)
}

/// The addresses of `name`, if its port is the product port of this node.
fn at_own_port(local: &LocalMember, name: &str) -> Vec<IpAddr> {
    let same_port = split_port(name).map_or(PRODUCT_PORT, |(_, port)| port) == local.config.https.product.port();
    if same_port { net::last_known(Settings::host_of(name)).into_iter().collect() } else { Vec::new() }
}

/// The time from `began` until another node serves by this `way`. `None` if this node serves again.
async fn clients_gap(local: &LocalMember, way: &Way, began: Instant) -> Result<Option<Duration>, AdminError> {
    let connector = connector(&local.identity, &local.state()).map_err(internal)?;
    let step = match way {
        Way::Address(_) if local.hook_time().is_zero() => GAP_STEP,
        Way::Node(_) => GAP_STEP,
        Way::Address(_) | Way::Balancer(_) => BALANCER_STEP,
    };
    let check = async || {
        let response = match way {
            Way::Address(address) | Way::Node(address) => {
                timeout(GAP_PATIENCE / 2, ready(&connector, *address, None)).await
            }
            Way::Balancer(name) => timeout(GAP_PATIENCE / 2, ready_by_name(&connector, name)).await,
        };
        matches!(response, Ok(Ok(true)))
    };
    // A check that begins while the address moves may never get a response, so the next one does not wait for it.
    let mut checks = FuturesUnordered::new();
    let mut stagger = FIRST_STAGGER;
    while !local.replica.serves() {
        checks.push(check());
        match timeout(stagger, checks.next()).await {
            Ok(Some(true)) if !local.replica.serves() => return Ok(Some(began.elapsed())),
            Ok(_) => tokio::time::sleep(step).await,
            Err(_) => stagger = (stagger * 2).min(LONGEST_STAGGER),
        }
    }
    Ok(None)
}
