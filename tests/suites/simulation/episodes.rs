//! A run is a series of episodes. Each begins with a normal cluster, and the operator must make it normal again.

use crate::faults::{Fault, PARTITION, all_routes, impair, isolation};
use crate::gaps::Baseline;
use crate::moments::{self, Moment};
use crate::node::{Node, Outage};
use crate::operator::Operator;
use crate::products::Products;
use crate::setup::Access;
use crate::story::Story;
use crate::world::{PRIVATE_NETWORK, SECOND, World, control, note, spawn};
use crate::{
    Options, clocks, disasters, durability, history, leases, losses, named_users, names, partitions, queue, runs,
    setup, unattended,
};
use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use futures::future::try_join_all;
use simulator::protocol::{Control, Link, Route};
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// How long the status may take to notice a fault.
const DETECTION: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Episode {
    /// Overlapping faults and commands; then some nodes stay dead
    Storm,
    /// Faults just after a vote, a commit, a purge and a start
    Aimed,
    /// A voter restarts while the lease rests on it and a candidate asks for its vote
    RestartedVoter,
    /// The leader is cut off just after a switchover, a new timing and a key rotation
    CutOffCommand,
    /// The leader is frozen together with its clock
    SuspendedLeader,
    /// The standby is promoted as early as possible, while the other node runs
    HastyPromotion,
    /// A node loses power while its disk is behind the quorum
    LaggingDisk,
    /// The two nodes that have the last writes fail
    BareQuorum,
    /// A lasting fault, which three nodes must tolerate; if the status then tolerates a failure, a node fails
    Tolerance,
    /// One node fails for good, and no operator acts
    LastingFault,
    /// Links, the gateway and nodes come and go around the waits of a pair; then a node may die
    Flapping,
    /// A node is stopped, and the service continues, even if another one of three is dead
    PlannedStop,
    /// SIGTERM to all nodes; of three, any two must serve again
    Shutdown,
    /// The nodes stop one by one, and the last one is lost
    LastNodeLost,
    /// A switchover whose messages are delayed
    SlowSwitchover,
    /// A node restarts from an older copy of its disk
    RevertedDisk,
    /// A node that is only cut off is promoted
    SplitBrain,
    /// The only voter fails, another node is promoted, and the old one starts again
    OldNodeReturns,
    /// The last node to stop is reverted to a copy of that time, while another one serves
    ColdSnapshot,
    /// Both networks between the nodes of a pair are cut, and the standby is promoted plainly
    TwoRooms,
    /// A standby loses only the cluster network, and an operator tries to promote it
    BlockedClusterPort,
    /// One node loses packets for over a minute, and then its cable fails
    LossyLink,
    /// All data disks are lost, and a backup is restored
    Restore,
    /// A backup is restored on one node while the others are off, and they come back
    RestoreBesideOriginal,
    /// The first host is restored from a disk image that is older than the cluster, perhaps after its removal
    OldImage,
    /// Nodes restart with each other's addresses
    SwappedAddresses,
    /// The cluster's name stops working
    NameFailure,
    /// The load balancer cannot use one node
    UnlistedNode,
    /// All nodes restart while DNS is down
    BootWithoutDns,
    /// All nodes start with clocks that are far ahead, which are corrected later
    WrongStart,
}

impl Episode {
    /// The access that it needs.
    pub fn access(self) -> Option<Access> {
        match self {
            Self::NameFailure | Self::UnlistedNode | Self::BootWithoutDns => Some(Access::Balancer),
            Self::SuspendedLeader => Some(Access::Vip),
            Self::OldImage => Some(Access::Direct),
            _ => None,
        }
    }

    pub const fn needs_pair(self) -> bool {
        matches!(self, Self::TwoRooms)
    }
}

pub async fn run(options: &Options) -> Result<()> {
    let story = Story::load()?;
    let options = &story.as_ref().map_or(Ok(options.clone()), |story| story.options(options))?;
    let world = setup::start_nodes(options)?;
    let mut faults = world.shuffled(Fault::value_variants().iter().copied().filter(|fault| fault.fits(world.access)));
    faults.truncate(world.pick(2..=10));
    let token = setup::license(world, options).await?;
    let mut first_products = None;
    if world.access == Access::Direct {
        first_products = Some((Products::start(world, &token).await?, crate::products::sleeper(world, &token).await?));
        copy_directory(&world.nodes[0].data_directory(), Path::new(disasters::FIRST_IMAGE))?;
    }
    setup::deploy(world).await?;
    Operator::new(world).restore_cluster().await?;
    let products = match first_products {
        Some((products, sleeper)) => products.until_all_informed(&sleeper).await.map(|()| products)?,
        None => Products::start(world, &token).await?,
    };
    world.data_nodes().for_each(|node| spawn(history::administer(world, node)));
    if options.queue {
        queue::check(world, &token).await?;
    }
    if options.counting {
        named_users::check_during(world, &token, runs::check(world, &token)).await?;
    }
    if let Some(story) = story {
        let baseline = Baseline::take(world).await?;
        story.tell(world).await?;
        Operator::new(world).restore_cluster().await?;
        baseline.check(world).await?;
    }
    for _ in 0..options.episodes {
        let possible = Episode::value_variants()
            .iter()
            .filter(|episode| episode.access().is_none_or(|access| access == world.access))
            .filter(|episode| world.pair.is_some() || !episode.needs_pair());
        let common = if world.pair.is_some() {
            world.pick([Episode::Storm, Episode::LastingFault, Episode::Flapping])
        } else {
            Episode::Storm
        };
        let any = if world.chance(0.5) { common } else { *world.pick(possible) };
        let episode = options.episode.unwrap_or(any);
        note(format!("episode {episode:?}"));
        let baseline = Baseline::take(world).await?;
        sleep(world.millis(1, 2_000)).await;
        match episode {
            Episode::Storm => storm(world, &faults).await?,
            Episode::Aimed => moments::aimed(world).await?,
            Episode::RestartedVoter => moments::restarted_voter(world).await?,
            Episode::CutOffCommand => leases::cut_off_command(world).await?,
            Episode::SuspendedLeader => leases::suspended_leader(world, &token).await?,
            Episode::HastyPromotion => leases::hasty_promotion(world).await?,
            Episode::LaggingDisk => durability::lagging_disk(world).await?,
            Episode::BareQuorum => durability::bare_quorum(world).await?,
            Episode::Tolerance => tolerance(world).await?,
            Episode::LastingFault => unattended::lasting_fault(world).await?,
            Episode::Flapping => unattended::flapping(world).await?,
            Episode::PlannedStop => planned_stop(world).await?,
            Episode::Shutdown => shutdown(world).await?,
            Episode::LastNodeLost => last_node_lost(world).await?,
            Episode::SlowSwitchover => slow_switchover(world).await?,
            Episode::RevertedDisk => reverted_disk(world).await?,
            Episode::SplitBrain => split_brain(world).await?,
            Episode::OldNodeReturns => partitions::old_node_returns(world).await?,
            Episode::ColdSnapshot => partitions::cold_snapshot(world).await?,
            Episode::TwoRooms => partitions::two_rooms(world).await?,
            Episode::BlockedClusterPort => partitions::blocked_cluster_port(world).await?,
            Episode::LossyLink => losses::lossy_link(world).await?,
            Episode::Restore => disasters::restore(world).await?,
            Episode::RestoreBesideOriginal => disasters::restore_beside_original(world).await?,
            Episode::OldImage => disasters::old_image(world).await?,
            Episode::SwappedAddresses => names::swapped_addresses(world).await?,
            Episode::NameFailure => names::name_failure(world).await?,
            Episode::UnlistedNode => names::unlisted_node(world).await?,
            Episode::BootWithoutDns => names::boot_without_dns(world).await?,
            Episode::WrongStart => clocks::wrong_start(world).await?,
        }
        Operator::new(world).restore_cluster().await?;
        baseline.check(world).await?;
    }
    let roles = async {
        if options.episodes > 0 && options.episode.is_none() { unattended::roles_stay(world).await } else { Ok(()) }
    };
    tokio::try_join!(products.until_all_granted(), roles).map(drop)
}

async fn storm(world: &'static World, faults: &[Fault]) -> Result<()> {
    let end = Instant::now() + 20 * SECOND;
    let mut injections = JoinSet::new();
    let mut victim = world.pick(&world.nodes);
    while Instant::now() < end {
        let fault = world.pick(faults);
        // Only another node can see that, and the other faults may keep it from looking.
        if fault.cuts_products_off() {
            world.gaps.lose_sight();
        }
        injections.spawn_local(fault.inject(world, victim, world.millis(100, 15_000)));
        victim = pause(world).await;
    }
    let survivor = world.pick(world.data_nodes().filter(|node| !node.discarded.get()));
    let dead = world.others(survivor).filter(|_| world.chance(0.35)).map(Node::power_off).collect();
    injections.join_all().await.into_iter().collect::<Result<()>>()?;
    recover_without(world, dead).await
}

/// Returns the next victim. Half of the pauses end just after a [`Moment`], and then mostly pick its node.
async fn pause(world: &World) -> &Node {
    let longest = world.millis(200, 8_000);
    let any = world.pick(&world.nodes);
    if world.chance(0.5) {
        sleep(longest).await;
        return any;
    }
    let node = world.pick(Moment::ALL).next(world, longest).await;
    sleep(world.millis(1, 20) / 2).await;
    if world.chance(0.7) { node.unwrap_or(any) } else { any }
}

/// Restores the service while these nodes are dead. They then come back, with or without their disks.
pub async fn recover_without(world: &World, dead: Vec<Outage<'_>>) -> Result<()> {
    Operator::new(world).restore_service().await?;
    if dead.is_empty() {
        return fail_if_tolerated(world).await;
    }
    sleep(world.millis(100, 10_000)).await;
    for Outage(node) in &dead {
        if world.chance(0.4) {
            node.lose_disk()?;
        }
    }
    Ok(())
}

async fn fail_if_tolerated(world: &World) -> Result<()> {
    let Some((active, status)) = world.active().await.filter(|(_, status)| status.failure_tolerance > 0) else {
        return Ok(());
    };
    note(format!("status of {active}: {}", status.verdict));
    let victim = world.pick(world.nodes.iter().chain([active]));
    let _outage = if world.chance(0.5) { victim.crash() } else { victim.power_off() };
    world.until_served("the failure is tolerated").await
}

async fn tolerance(world: &World) -> Result<()> {
    use Fault::{
        BrokenLink, ClockDrift, ClockJump, Crash, Freeze, FullDisk, HungDisk, Partition, PublicOutage, SlowDisk,
    };
    let fault = world.pick([
        BrokenLink,
        HungDisk,
        ClockDrift,
        ClockJump,
        Crash,
        Freeze,
        FullDisk,
        Partition,
        PublicOutage,
        SlowDisk,
    ]);
    let node = world.pick(&world.nodes);
    let (before, status) = world.active().await.context("no node is active")?;
    let failure = async {
        sleep(DETECTION).await;
        if status.failure_tolerance > 0 {
            let limit = if world.has_fence { world.failover_limit() } else { DETECTION };
            world.eventually("the fault is tolerated", limit, async || Ok(world.serves().await)).await?;
        }
        let keeps_its_lease =
            matches!(fault, SlowDisk | HungDisk) || status.failure_tolerance > 0 && world.pair.is_none();
        if node.host != before.host && keeps_its_lease {
            let stayed = world.active().await.is_some_and(|(active, _)| active.host == before.host);
            ensure!(stayed, "a fault of {node} has cost {before} its role");
        }
        fail_if_tolerated(world).await
    };
    tokio::try_join!(fault.inject(world, node, 2 * DETECTION + world.failover_limit()), failure).map(drop)
}

async fn planned_stop(world: &World) -> Result<()> {
    let survivor = world.pick(world.data_nodes());
    let others = world.shuffled(world.others(survivor));
    let mut outages = Vec::from_iter(others.get(1).filter(|_| world.chance(0.7)).map(|node| node.power_off()));
    sleep(DETECTION).await;
    if world.chance(0.5) {
        outages.push(others[0].terminate().await?);
    } else {
        others[0].run("ha stop --yes").await?;
    }
    world.eventually("the service continues", 2 * SECOND, async || Ok(world.serves().await)).await
}

async fn shutdown(world: &World) -> Result<()> {
    let stops = world.shuffled(&world.nodes).into_iter().map(async |node| {
        sleep(world.millis(1, 10_000)).await;
        node.terminate().await
    });
    let mut outages = try_join_all(stops).await?;
    outages.drain(..2);
    world.until_served("two nodes serve after a shutdown").await
}

async fn last_node_lost(world: &World) -> Result<()> {
    let (last, _) = world.active().await.context("no node is active")?;
    let mut outages = Vec::new();
    for node in world.shuffled(world.others(last)) {
        if world.chance(0.5) {
            outages.push(node.terminate().await?);
        } else {
            node.attempt("ha stop --yes").await;
        }
        sleep(world.millis(100, 5_000)).await;
    }
    let dead = last.terminate().await?;
    drop(outages);
    recover_without(world, vec![dead]).await
}

/// The successor stalls somewhere in its election, and continues when another node may lead.
async fn slow_switchover(world: &World) -> Result<()> {
    let (active, _) = world.active().await.context("no node is active")?;
    let successor = world.pick(world.others(active).filter(|node| !node.is_witness()));
    let command = format!("ha switchover --yes --to {successor}");
    let stall = async {
        sleep(world.millis(3, 20)).await;
        let duration = world.millis(500, 4_000);
        note(format!("{successor} is frozen for {duration:?}"));
        control(Control::Freeze(successor.host, true));
        sleep(duration).await;
        control(Control::Freeze(successor.host, false));
        let leader = world.pick(world.others(successor));
        impair(&isolation(world, leader), PARTITION, 2 * SECOND).await;
    };
    tokio::join!(active.attempt(&command), stall);
    Ok(())
}

/// No other node fails meanwhile: until this one has caught up, its vote could elect a leader that lacks entries.
async fn reverted_disk(world: &World) -> Result<()> {
    let node = world.pick(&world.nodes);
    let copy = Path::new("disk-copy");
    copy_directory(&node.data_directory(), copy)?;
    if world.chance(0.3) {
        world.need_active().await?.run("cert rotate-keys --yes").await?;
    }
    sleep(world.millis(500, 20_000)).await;
    let reversion = async {
        sleep(2 * SECOND).await;
        let _outage = node.crash();
        note(format!("revert the disk of {node}"));
        std::fs::remove_dir_all(node.data_directory())?;
        std::fs::rename(copy, node.data_directory())?;
        sleep(world.millis(10, 5_000)).await;
        Ok(())
    };
    // A follower's acknowledgements arrive after it has lost their entries.
    let (active, _) = world.active().await.context("no node is active")?;
    let route = [Route { network: PRIVATE_NETWORK, from: node.host, to: active.host }];
    let slow = Link { delay: world.millis(1, 250), ..Link::default() };
    tokio::join!(reversion, impair(&route, slow, 2 * SECOND)).0
}

/// No other thread runs meanwhile, so this is a point-in-time snapshot.
pub fn copy_directory(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir(to)?;
    for entry in from.read_dir()? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            copy_directory(&entry.path(), &to.join(entry.file_name()))?;
        } else {
            std::fs::copy(entry.path(), to.join(entry.file_name()))?;
        }
    }
    Ok(())
}

async fn split_brain(world: &World) -> Result<()> {
    let node = world.pick(world.data_nodes());
    // A node that sees another one serve refuses its promotion.
    let routes = all_routes(world, node);
    world.history.allow_split_brain();
    routes.iter().for_each(|route| control(Control::Link(*route, PARTITION)));
    sleep(3 * SECOND).await;
    for promoted in world.data_nodes().filter(|other| other.host == node.host || world.chance(0.5)) {
        promoted.attempt("ha promote --accept-data-loss --yes").await;
    }
    let mut writers = Vec::new();
    if world.chance(0.8) {
        sleep(world.millis(10, 12_000)).await;
        for (active, _) in world.all_active().await {
            writers.extend(world.history.write(active).await.then_some(active));
        }
    }
    routes.iter().for_each(|route| control(Control::Link(*route, Link::default())));
    // Both sides have acknowledged a write, so only an operator may choose between them.
    for writer in writers.iter().filter(|_| writers.len() > 1) {
        world.until_status(writer, "the conflict", |status| !status.conflict.is_empty()).await?;
    }
    Ok(())
}
