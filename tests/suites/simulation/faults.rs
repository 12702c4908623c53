//! Faults and operator commands that may overlap. Each fault ends after its duration.

use crate::dns::{self, Resolver};
use crate::node::Node;
use crate::operator;
use crate::setup::{Access, DISK_LATENCY, gateway};
use crate::world::{CLIENT_HOST, PRIVATE_NETWORK, PUBLIC_NETWORK, World, control, note};
use anyhow::Result;
use futures::future::try_join_all;
use simulator::protocol::{Control, GATEWAY, HostId, Link, Route};
use std::time::Duration;
use tokio::time::sleep;

pub const PARTITION: Link =
    Link { latency: Duration::ZERO, delay: Duration::ZERO, loss: 1.0, duplication: 0.0, reset: 0.0 };
const AMPLE_SPACE: u64 = 1 << 40;

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum Fault {
    Crash,
    PowerCut,
    /// Of one node only.
    PowerLoss,
    Terminate,
    Freeze,
    /// A paused virtual machine, whose kernel is silent too.
    Pause,
    StuckWorkers,
    BusyCpu,
    Partition,
    BrokenLink,
    PublicOutage,
    /// Both networks of a node, with a carrier.
    NetworkOutage,
    /// The same, and another machine there has the gateway's address.
    WrongVlan,
    GatewayOutage,
    SwitchRestart,
    FlakyLink,
    SlowDisk,
    HungDisk,
    FullDisk,
    LostDisk,
    ClockDrift,
    ClockJump,
    Switchover,
    Stop,
    Replace,
    RotateKeys,
    ChangeTiming,
    ChangePairMode,
    CompareReplicas,
    SlowDns,
    DnsOutage,
    LostDnsRecord,
    Unlisted,
}

impl Fault {
    pub fn fits(self, access: Access) -> bool {
        access.has_balancer() || !matches!(self, Self::SlowDns | Self::DnsOutage | Self::LostDnsRecord | Self::Unlisted)
    }

    /// Whether it can cut the way between the products and a node.
    pub const fn cuts_products_off(self) -> bool {
        use Fault::{FlakyLink, NetworkOutage, Partition, PublicOutage, SwitchRestart, WrongVlan};
        matches!(self, Partition | PublicOutage | NetworkOutage | WrongVlan | SwitchRestart | FlakyLink)
    }

    pub async fn inject(self, world: &World, node: &Node, duration: Duration) -> Result<()> {
        let host = node.host;
        let toggle = async |on: Control, off: Control| {
            note(format!("{node}: {on:?} for {duration:?}"));
            control(on);
            sleep(duration).await;
            control(off);
        };
        match self {
            Self::Crash => keep(node.crash(), duration).await,
            Self::PowerCut | Self::Terminate => self.stop_several(world, node, duration).await?,
            Self::Freeze => toggle(Control::Freeze(host, true), Control::Freeze(host, false)).await,
            Self::PowerLoss => keep(node.power_off(), duration).await,
            Self::Pause => {
                let routes = all_routes(world, node);
                let freeze = toggle(Control::Freeze(host, true), Control::Freeze(host, false));
                tokio::join!(impair(&routes, PARTITION, duration), freeze);
            }
            Self::StuckWorkers => toggle(Control::StallWorkers(host, true), Control::StallWorkers(host, false)).await,
            Self::NetworkOutage => impair(&all_routes(world, node), PARTITION, duration).await,
            Self::WrongVlan => {
                // A node of a pair that continues alone takes the impostor for its router, and has no other observer.
                if world.nodes.len() == 2 {
                    world.gaps.lose_sight();
                }
                let routes = all_routes(world, node);
                let impostor = toggle(Control::Impostor(host, true), Control::Impostor(host, false));
                tokio::join!(biased; impair(&routes, PARTITION, duration), impostor);
            }
            Self::GatewayOutage => toggle(Control::PowerOff(GATEWAY), Control::PowerOn(GATEWAY)).await,
            Self::SwitchRestart => {
                let routes: Vec<Route> = world.nodes.iter().flat_map(|node| all_routes(world, node)).collect();
                impair(&routes, PARTITION, duration).await;
            }
            Self::ChangePairMode => {
                let tiebreaker = format!("tiebreaker {}", gateway());
                let setting = world.pick(["pair-mode strict", "pair-mode continue", &tiebreaker]);
                on_active(world, &format!("settings set {setting}")).await;
            }
            Self::BusyCpu => {
                toggle(
                    Control::SchedulingDelay(host, world.millis(1, 4)),
                    Control::SchedulingDelay(host, Duration::ZERO),
                )
                .await;
            }
            Self::Partition => impair(&some_routes(world, node), PARTITION, duration).await,
            Self::BrokenLink => {
                let other = world.pick(world.others(node)).host;
                impair(&routes(PRIVATE_NETWORK, host, [other].into_iter()), PARTITION, duration).await;
            }
            Self::HungDisk => {
                toggle(Control::DiskLatency(host, 100 * duration), Control::DiskLatency(host, DISK_LATENCY)).await
            }
            Self::PublicOutage => impair(&public_routes(world, node), PARTITION, duration).await,
            Self::FlakyLink => impair(&some_routes(world, node), flaky_link(world), duration).await,
            Self::SlowDisk => {
                toggle(Control::DiskLatency(host, world.millis(20, 30_000)), Control::DiskLatency(host, DISK_LATENCY))
                    .await;
            }
            Self::FullDisk => {
                node.disk_full.set(true);
                node.may_fail.set(true);
                toggle(Control::FreeSpace(host, world.pick([0, 100 << 20])), Control::FreeSpace(host, AMPLE_SPACE))
                    .await;
                node.disk_full.set(false);
            }
            Self::ClockDrift => {
                let ppm = world.pick([-10_000, -500, 500, 10_000]);
                toggle(Control::ClockDrift { host, ppm }, Control::ClockDrift { host, ppm: 0 }).await;
            }
            Self::ClockJump => {
                let seconds = world.pick([5, 30, 600, 7_200, 172_800]) * world.pick([-1, 1]);
                toggle(Control::ClockOffset { host, seconds }, Control::ClockOffset { host, seconds: 0 }).await;
            }
            // One data node must keep its data.
            Self::LostDisk | Self::Replace
                if world.data_nodes().all(|other| other.host == host || other.discarded.get()) => {}
            Self::LostDisk => keep(node.lose_disk()?, duration).await,
            Self::Replace => replace(world, node, duration).await,
            Self::Stop => {
                node.attempt(world.pick(["ha stop --yes", "ha stop --yes --force", "ha stop --yes --all"])).await;
                sleep(duration).await;
                node.attempt("ha start").await;
            }
            Self::Switchover => on_active(world, "ha switchover --yes").await,
            Self::RotateKeys => on_active(world, "cert rotate-keys --yes").await,
            Self::ChangeTiming => {
                on_active(world, &format!("settings set failover-timing {}", world.pick(["fast", "moderate"]))).await;
            }
            Self::CompareReplicas => on_active(world, "doctor").await,
            Self::SlowDns | Self::DnsOutage => {
                let resolver = if matches!(self, Self::SlowDns) { Resolver::Slow } else { Resolver::Down };
                let victims: Vec<_> = world.others(node).filter(|_| world.chance(0.7)).chain([node]).collect();
                victims.iter().try_for_each(|victim| dns::set_resolver(victim, resolver))?;
                sleep(duration).await;
                victims.iter().try_for_each(|victim| dns::set_resolver(victim, Resolver::Healthy))?;
            }
            Self::LostDnsRecord => {
                note(format!("DNS lacks {node} for {duration:?}"));
                node.announce(false)?;
                sleep(duration).await;
                node.announce(true)?;
            }
            Self::Unlisted => {
                note(format!("the balancer lacks {node} for {duration:?}"));
                world.balancer.unlisted.borrow_mut().insert(host);
                sleep(duration).await;
                world.balancer.unlisted.borrow_mut().remove(&host);
            }
        }
        Ok(())
    }

    /// Stops `node` and any set of the others, at random offsets.
    async fn stop_several(self, world: &World, node: &Node, duration: Duration) -> Result<()> {
        let victims = world.others(node).filter(|_| world.chance(0.4)).chain([node]);
        let stops = victims.map(async |victim| {
            sleep(world.millis(1, 2_000)).await;
            let outage = if matches!(self, Self::PowerCut) { victim.power_off() } else { victim.terminate().await? };
            keep(outage, duration).await;
            Ok(())
        });
        try_join_all(stops).await.map(drop)
    }
}

async fn keep<T>(_outage: T, duration: Duration) {
    sleep(duration).await;
}

async fn on_active(world: &World, command: &str) {
    if let Some((active, _)) = world.active().await {
        active.attempt(command).await;
    }
}

async fn replace(world: &World, node: &Node, pause: Duration) {
    node.discarded.set(true);
    let Some((active, _)) = world.active().await else { return };
    let replacement = async {
        active.run(&format!("ha remove {node} --yes")).await?;
        sleep(pause).await;
        operator::provision(node, active).await
    };
    if let Err(error) = replacement.await {
        note(format!("refused: {error:#}"));
    }
}

fn flaky_link(world: &World) -> Link {
    let healthy = Link::default();
    world.pick([
        Link { delay: world.millis(10, 1_500), ..healthy },
        Link { loss: world.pick([0.05, 0.3]), ..healthy },
        Link { duplication: 0.05, ..healthy },
        Link { reset: 0.05, ..healthy },
    ])
}

/// Both directions between `host` and each of `others`.
pub fn routes(network: u8, host: HostId, others: impl Iterator<Item = HostId>) -> Vec<Route> {
    others
        .flat_map(|other| [Route { network, from: host, to: other }, Route { network, from: other, to: host }])
        .collect()
}

/// All routes of a node on the cluster network.
pub fn isolation(world: &World, node: &Node) -> Vec<Route> {
    routes(PRIVATE_NETWORK, node.host, world.others(node).map(|other| other.host))
}

pub fn public_routes(world: &World, node: &Node) -> Vec<Route> {
    routes(PUBLIC_NETWORK, node.host, world.others(node).map(|other| other.host).chain([CLIENT_HOST, GATEWAY]))
}

pub fn all_routes(world: &World, node: &Node) -> Vec<Route> {
    [isolation(world, node), public_routes(world, node)].concat()
}

/// All or some routes of a node on the cluster network.
fn some_routes(world: &World, node: &Node) -> Vec<Route> {
    let mut routes = world.shuffled(isolation(world, node));
    routes.truncate(world.pick([1, 2, 4]));
    routes
}

pub async fn impair(routes: &[Route], link: Link, duration: Duration) {
    let names: Vec<_> =
        routes.iter().map(|Route { network, from, to }| format!("10.{network}.0.{from}>{to}")).collect();
    note(format!("{}: {link:?} for {duration:?}", names.join(" ")));
    routes.iter().for_each(|route| control(Control::Link(*route, link)));
    sleep(duration).await;
    routes.iter().for_each(|route| control(Control::Link(*route, Link::default())));
}
