//! Episodes in which acknowledged writes depend on what few disks contain.

use crate::faults::{PARTITION, impair, routes};
use crate::moments::Moment;
use crate::operator::Operator;
use crate::setup::DISK_LATENCY;
use crate::world::{PRIVATE_NETWORK, SECOND, World, control, note};
use anyhow::Result;
use simulator::protocol::Control;
use std::time::Instant;
use tokio::time::sleep;

/// The others form the quorum, so a node with a slow disk applies entries that it has not stored. Then it loses power.
pub async fn lagging_disk(world: &World) -> Result<()> {
    for _ in 0..3 {
        let node = world.pick(world.nodes.iter().chain([world.need_active().await?]));
        let latency = world.millis(100, 1_000);
        note(format!("{node} syncs in {latency:?}"));
        control(Control::DiskLatency(node.host, latency));
        let end = Instant::now() + world.millis(1_000, 6_000);
        while Instant::now() < end {
            if let Some((active, _)) = world.active().await {
                world.history.write(active).await;
            }
            sleep(world.millis(10, 150)).await;
        }
        drop(node.power_off());
        control(Control::DiskLatency(node.host, DISK_LATENCY));
        Operator::new(world).restore_cluster().await?;
    }
    Ok(())
}

/// Only the leader and one voter have the last writes. The leader then fails, and the voter loses power or its store.
pub async fn bare_quorum(world: &World) -> Result<()> {
    for loses_store in [false, true] {
        let active = world.need_active().await?;
        let others = world.shuffled(world.others(active));
        let voter = others[0];
        let behind = routes(PRIVATE_NETWORK, active.host, others[1..].iter().map(|node| node.host));
        let failure = async {
            for _ in 0..3 {
                world.history.write(active).await;
            }
            let outage = active.power_off();
            drop(if loses_store { voter.lose_store()? } else { voter.power_off() });
            read_from_successor(world).await.map(|()| outage)
        };
        let outage = tokio::join!(biased; impair(&behind, PARTITION, SECOND), failure).1?;
        drop(outage);
        if loses_store {
            voter.lose_disk()?;
        }
        Operator::new(world).restore_cluster().await?;
    }
    Ok(())
}

/// Reads as early as a new leader answers. Slow disks delay its first commit, until which its state may be old.
async fn read_from_successor(world: &World) -> Result<()> {
    world.nodes.iter().for_each(|node| control(Control::DiskLatency(node.host, 50 * DISK_LATENCY)));
    if let Some(candidate) = Moment::Vote.next(world, 5 * SECOND).await {
        let end = Instant::now() + 2 * SECOND;
        while !world.history.read(candidate).await? && Instant::now() < end {
            sleep(SECOND / 50).await;
        }
    }
    world.nodes.iter().for_each(|node| control(Control::DiskLatency(node.host, DISK_LATENCY)));
    Ok(())
}
