//! Episodes with a restore.

use crate::episodes::copy_directory;
use crate::faults::{PARTITION, all_routes, impair};
use crate::node::Node;
use crate::world::{FAILOVER_LIMIT, SECOND, World, note};
use anyhow::{Result, ensure};
use proto::admin::{ClusterState, ClusterStatus, PeerCause, Remedy};
use std::collections::BTreeSet;
use std::path::Path;
use tokio::time::sleep;

/// A copy of the first node's disk, from before the other nodes joined.
pub const FIRST_IMAGE: &str = "first-image";

/// Returns the writes that the backup must contain.
async fn save(world: &World) -> Result<BTreeSet<String>> {
    let active = world.need_active().await?;
    let saved = world.history.durable();
    std::fs::write("passphrase", "a passphrase for a simulated backup")?;
    active.run("backup save backup --passphrase-file passphrase").await?;
    sleep(world.millis(100, 10_000)).await;
    Ok(saved)
}

async fn restore_on(world: &World, node: &Node) -> Result<()> {
    world.eventually("a new machine runs", FAILOVER_LIMIT, async || Ok(node.status().await.is_some())).await?;
    node.run("backup restore backup --passphrase-file passphrase --yes").await?;
    Ok(std::fs::remove_file("backup")?)
}

pub async fn restore(world: &World) -> Result<()> {
    let saved = save(world).await?;
    let mut lost = world.nodes.iter().filter(|node| !node.is_witness() || world.chance(0.5));
    lost.try_for_each(|node| node.lose_disk().map(drop))?;
    world.history.accept_data_loss(saved);
    restore_on(world, world.pick(world.data_nodes())).await
}

pub async fn restore_beside_original(world: &World) -> Result<()> {
    let saved = save(world).await?;
    if world.chance(0.4) {
        let active = world.need_active().await?;
        active.run("cert rotate-keys --yes").await?;
        world.until_alert(active, "changed since the last backup", true).await?;
    }
    let restored = world.pick(world.data_nodes());
    let original = world.pick(world.others(restored).filter(|node| !node.is_witness()));
    let outages: Vec<_> = world.others(restored).map(Node::power_off).collect();
    restored.lose_disk()?;
    world.history.allow_split_brain();
    restore_on(world, restored).await?;
    sleep(world.millis(100, 5_000)).await;
    drop(outages);

    let names_the_way_out = |status: &ClusterStatus| {
        let only_resolves = status.advice.iter().all(|advice| advice.action() == Remedy::Resolve);
        !status.conflict.is_empty() && only_resolves && status.verdict.contains("licraft ha resolve --keep")
    };
    world.until_status(original, "the conflict", names_the_way_out).await?;
    let has_cause =
        |status: &ClusterStatus| status.peer_errors.iter().any(|error| error.cause() == PeerCause::OtherCluster);
    world.until_status(original, "the other cluster", has_cause).await?;
    if world.nodes.len() > 2 {
        world.until_status(restored, "the conflict", names_the_way_out).await?;
        sleep(2 * SECOND).await;
        let mut serving = 0;
        for node in world.data_nodes() {
            serving += u32::from(world.is_ready(&node.public_ip()).await);
        }
        ensure!(serving <= 1, "the restored copy serves beside the original");
        world.until_served("one of the two serves").await?;
        world.until_alert(original, "restored backup", true).await?;
    }
    for (node, status) in world.statuses().await {
        ensure!(status.cluster() != ClusterState::Uninitialised, "{node} has lost its data without a command");
    }
    // Whichever side the operator keeps has these.
    world.history.accept_data_loss(saved);
    Ok(())
}

/// No product may take a response from the old copy, even while the cluster cannot reach that copy to stop it.
pub async fn old_image(world: &World) -> Result<()> {
    // After a restore, the image belongs to another cluster.
    if world.history.generation() != Some(0) {
        return Ok(());
    }
    let first = &world.nodes[0];
    let outage = first.terminate().await?;
    world.until_served("another node serves").await?;
    let active = world.need_active().await?;
    first.discarded.set(true);
    if world.chance(0.5) {
        active.run(&format!("ha remove {first} --yes")).await?;
    }
    note(format!("restore {first} from its first image"));
    std::fs::remove_dir_all(first.data_directory())?;
    copy_directory(Path::new(FIRST_IMAGE), &first.data_directory())?;
    first.runs_old_image.set(true);
    let cut = if world.chance(0.5) { all_routes(world, first) } else { Vec::new() };
    let to_nodes =
        Vec::from_iter(cut.into_iter().filter(|route| ![route.from, route.to].contains(&crate::world::CLIENT_HOST)));
    let boot = async { drop(outage) };
    tokio::join!(biased; impair(&to_nodes, PARTITION, 15 * SECOND), boot);

    for node in [active, first] {
        world.until_verdict(node, "old copy of its disk").await?;
    }
    ensure!(!world.is_ready(&first.public_ip()).await, "the old copy still serves");
    world.until_alert(active, "split-brain", true).await?;
    world.pick([active, first]).run("ha resolve --keep original --yes").await?;
    world.until_status(first, "that it has no data", |status| status.cluster() == ClusterState::Uninitialised).await?;
    first.runs_old_image.set(false);
    Ok(())
}
