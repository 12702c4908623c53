//! The moments at which a fault is most likely to find a bug, and the episodes that aim at them.

use crate::faults::{PARTITION, impair, isolation, routes};
use crate::node::Node;
use crate::setup::DISK_LATENCY;
use crate::world::{PRIVATE_NETWORK, SECOND, World, control, note};
use anyhow::Result;
use simulator::protocol::{Control, HostId};
use std::sync::LazyLock;
use std::time::Duration;
use tokio::sync::broadcast;
use tokio::time::{sleep, timeout};

/// Makes the nodes log these moments.
pub const LOG_DIRECTIVES: &str = "licraft_store::log=debug,licraft_raft::replica=debug";

static MOMENTS: LazyLock<broadcast::Sender<(Moment, HostId)>> = LazyLock::new(|| broadcast::Sender::new(256));

/// What has just happened on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    Vote,
    /// A write through this node was acknowledged.
    Commit,
    Purge,
    /// Raft has started.
    Start,
    /// It has logged anything else, so it is in the middle of some change.
    LogLine,
}

impl Moment {
    pub const ALL: [Self; 5] = [Self::Vote, Self::Commit, Self::Purge, Self::Start, Self::LogLine];

    pub fn of_log_line(line: &str) -> Self {
        let marks = [("saved a vote", Self::Vote), ("purging the log", Self::Purge), ("Raft has started", Self::Start)];
        marks.into_iter().find(|(mark, _)| line.contains(mark)).map_or(Self::LogLine, |(_, moment)| moment)
    }

    pub fn signal(self, node: &Node) {
        // Most of the time, nobody waits.
        let _ = MOMENTS.send((self, node.host));
    }

    /// Waits for the next such moment, and returns its node.
    pub async fn next(self, world: &World, limit: Duration) -> Option<&Node> {
        let mut moments = MOMENTS.subscribe();
        let found = async {
            loop {
                if let Ok((moment, host)) = moments.recv().await
                    && moment == self
                {
                    return host;
                }
            }
        };
        let host = timeout(limit, found).await.ok()?;
        world.nodes.iter().find(|node| node.host == host)
    }
}

/// Provokes each moment, and strikes right after it. Slow disks widen the time in which data is not yet durable.
pub async fn aimed(world: &World) -> Result<()> {
    world.nodes.iter().for_each(|node| control(Control::DiskLatency(node.host, world.millis(1, 40))));
    for moment in world.shuffled([Moment::Vote, Moment::Commit, Moment::Commit, Moment::Purge, Moment::Start]) {
        let active = world.need_active().await?;
        let strike = async {
            let Some(node) = moment.next(world, 5 * SECOND).await else { return };
            note(format!("{moment:?} on {node}"));
            strike(world, node, active).await;
        };
        tokio::join!(biased; strike, provoke(world, moment, active));
        world.until_served("the service returns").await?;
        world.history.read(world.need_active().await?).await?;
    }
    world.nodes.iter().for_each(|node| control(Control::DiskLatency(node.host, DISK_LATENCY)));
    Ok(())
}

async fn provoke(world: &World, moment: Moment, active: &Node) {
    match moment {
        Moment::Vote => isolate(world, active, world.millis(700, 3_000)).await,
        Moment::Start => drop(world.pick(&world.nodes).crash()),
        Moment::Commit | Moment::LogLine => drop(world.history.write(active).await),
        // With the small limits, 20 entries make a snapshot.
        Moment::Purge => {
            for _ in 0..25 {
                if !world.history.write(active).await {
                    break;
                }
            }
        }
    }
}

async fn strike(world: &World, node: &Node, active: &Node) {
    let duration = world.millis(100, 3_000);
    match world.pick(0..5) {
        0 => drop(node.power_off()),
        1 => drop(node.crash()),
        2 => isolate(world, node, duration).await,
        // The others must manage with what is on their disks.
        _ => {
            let _outage = active.power_off();
            world.others(active).for_each(|other| drop(other.power_off()));
            sleep(duration).await;
        }
    }
}

async fn isolate(world: &World, node: &Node, duration: Duration) {
    impair(&isolation(world, node), PARTITION, duration).await;
}

/// The leader's lease rests on one voter, which restarts while a candidate asks for its vote.
pub async fn restarted_voter(world: &World) -> Result<()> {
    // A candidate that lacks an entry would be refused in any case.
    world.is_idle.set(true);
    for _ in 0..3 {
        let (active, candidate) = world.active_and_standby().await?;
        let voter = world.others(active).find(|other| other.host != candidate.host).unwrap_or(candidate);
        let link = |other: &Node| routes(PRIVATE_NETWORK, active.host, [other.host].into_iter());
        let before = world.millis(1_000, 2_000);
        let restart = async {
            sleep(before).await;
            drop(if world.chance(0.5) { voter.crash() } else { voter.power_off() });
            impair(&link(voter), PARTITION, 2 * SECOND).await;
        };
        let to_candidate = link(candidate);
        tokio::join!(impair(&to_candidate, PARTITION, before + 2 * SECOND), restart);
        crate::operator::Operator::new(world).restore_cluster().await?;
    }
    world.is_idle.set(false);
    Ok(())
}
