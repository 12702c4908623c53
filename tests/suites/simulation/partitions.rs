//! Episodes in which a node decides without the others: after a start, or across a cut.

use crate::episodes::{copy_directory, recover_without};
use crate::faults::{PARTITION, impair, isolation, routes};
use crate::operator::Operator;
use crate::world::{PUBLIC_NETWORK, SECOND, World, note};
use anyhow::{Result, ensure};
use simulator::protocol::GATEWAY;
use std::path::Path;
use tokio::time::sleep;

/// The active node is the only voter when it fails, and another node is promoted. It then starts with its old data,
/// perhaps without the cluster network. No write since the promotion may be lost.
pub async fn old_node_returns(world: &World) -> Result<()> {
    let old = world.need_active().await?;
    let mut away = Vec::new();
    for node in world.others(old) {
        away.push(node.terminate().await?);
    }
    world.history.write(old).await;
    let outage = old.power_off();
    drop(away);
    Operator::new(world).restore_service().await?;
    sleep(world.millis(100, 5_000)).await;
    let cut = if world.chance(0.6) { isolation(world, old) } else { Vec::new() };
    let boot = async { drop(outage) };
    tokio::join!(biased; impair(&cut, PARTITION, world.millis(2_000, 12_000)), boot);
    Ok(())
}

/// The last node to stop is copied while it is off. After it has handed over and stopped again, it starts from that copy.
pub async fn cold_snapshot(world: &World) -> Result<()> {
    let (old, successor) = world.active_and_standby().await?;
    let mut away = Vec::new();
    for node in world.others(old).chain([old]) {
        away.push(node.terminate().await?);
    }
    let copy = Path::new("cold-snapshot");
    copy_directory(&old.data_directory(), copy)?;
    drop(away);
    Operator::new(world).restore_cluster().await?;
    successor.attempt(&format!("ha switchover --yes --to {successor}")).await;
    let outage = old.terminate().await?;
    world.until_served("another node serves").await?;
    note(format!("revert the disk of {old}"));
    std::fs::remove_dir_all(old.data_directory())?;
    std::fs::rename(copy, old.data_directory())?;
    let cut = if world.chance(0.5) { isolation(world, old) } else { Vec::new() };
    let boot = async { drop(outage) };
    tokio::join!(biased; impair(&cut, PARTITION, world.millis(2_000, 8_000)), boot);
    Ok(())
}

/// Both networks between two rooms are cut, and the active node may then die. A plain promotion must lose nothing.
pub async fn two_rooms(world: &World) -> Result<()> {
    let (active, standby) = world.active_and_standby().await?;
    let mut cut = [isolation(world, active), routes(PUBLIC_NETWORK, active.host, [standby.host].into_iter())].concat();
    // The manual allows no tiebreaker that is in both rooms. Any other gateway may be.
    let has_tiebreaker = active.run("settings get pair-mode").await?.contains("tiebreaker");
    if has_tiebreaker || world.chance(0.5) {
        cut.extend(routes(PUBLIC_NETWORK, world.pick([active, standby]).host, [GATEWAY].into_iter()));
    }
    let operator = async {
        sleep(world.millis(1_500, 6_000)).await;
        world.history.write(active).await;
        // An operator must turn off a node that could still fence the promoted one.
        let dies = world.has_fence || world.chance(0.7);
        let dead = Vec::from_iter(dies.then(|| active.power_off()));
        sleep(world.millis(100, 4_000)).await;
        standby.attempt("ha promote --yes").await;
        world.history.read(standby).await.map(|_| dead)
    };
    let dead = tokio::join!(biased; impair(&cut, PARTITION, 22 * SECOND), operator).1?;
    recover_without(world, dead).await
}

/// A standby loses only the cluster network. While another node serves, it must say so, and refuse a promotion.
pub async fn blocked_cluster_port(world: &World) -> Result<()> {
    let (active, standby) = world.active_and_standby().await?;
    let operator = async {
        sleep(10 * SECOND).await;
        // A strict pair stops, and a fence command turns the standby off.
        if world.has_fence || !world.is_ready(&active.public_ip()).await {
            return Ok(());
        }
        let verdict = standby.status().await.map(|status| status.verdict).unwrap_or_default();
        ensure!(verdict.contains("serves licenses at") && !verdict.contains("ha promote"), "{standby} says: {verdict}");
        standby.refuses("ha promote --yes --accept-data-loss", "is in use").await
    };
    let cut = isolation(world, standby);
    tokio::join!(biased; impair(&cut, PARTITION, 15 * SECOND), operator).1
}
