//! Episodes and properties about what a cluster does without an operator.

use crate::episodes::recover_without;
use crate::faults::Fault;
use crate::node::Node;
use crate::world::{SECOND, World, note};
use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use proto::admin::{ClusterState, ClusterStatus};
use std::time::Duration;
use tokio::time::sleep;

/// After the last fault, the roles have this long to settle.
const SETTLE: Duration = Duration::from_secs(25);
/// They must then stay for this long.
const STEADY: Duration = Duration::from_secs(12);

/// Whether the product promises to serve without `victim`.
fn survives(status: &ClusterStatus, victim_is_active: bool) -> bool {
    status.pair.as_ref().is_none_or(|pair| {
        pair.fencing_nodes.len() == 2 || pair.mode == "tiebreaker" || pair.mode == "continue" && !victim_is_active
    })
}

/// One node fails in a way that lasts. A node that is allowed to serve does so, and the cluster heals by itself.
pub async fn lasting_fault(world: &World) -> Result<()> {
    use Fault::{Crash, Freeze, FullDisk, HungDisk, NetworkOutage, Pause, PowerLoss, StuckWorkers, WrongVlan};
    let fault = world.pick([
        Crash,
        Freeze,
        FullDisk,
        HungDisk,
        NetworkOutage,
        Pause,
        PowerLoss,
        PowerLoss,
        StuckWorkers,
        WrongVlan,
    ]);
    let (active, status) = world.active().await.context("no node is active")?;
    let victim = world.pick(&world.nodes);
    // A node whose workers are stuck still votes.
    let must_serve = survives(&status, victim.host == active.host) || matches!(fault, StuckWorkers);
    let limit = world.failover_limit();
    let check = async {
        if must_serve {
            // Until a disk has hung for two seconds, nothing shows it.
            sleep(3 * SECOND).await;
            world.eventually("a healthy node serves", limit, async || Ok(world.serves().await)).await?;
        }
        Ok(())
    };
    let duration = if must_serve { limit + 5 * SECOND } else { world.millis(2_000, 10_000) };
    tokio::try_join!(fault.inject(world, victim, duration), check)?;
    let is_whole = async || {
        let statuses = world.statuses().await;
        let is_normal = |(_, status): &(&Node, ClusterStatus)| status.cluster() == ClusterState::Normal;
        Ok(statuses.iter().filter(|status| is_normal(status)).count() == world.nodes.len() && world.serves().await)
    };
    // Commands of a hook that overlap can fail a takeover, which an operator must then repeat.
    if !world.access.has_hook() {
        world.eventually("the cluster heals by itself", limit + SETTLE, is_whole).await?;
    }
    Ok(())
}

/// Links, the gateway and whole nodes come and go, for about as long as a pair waits. Then a node may die.
pub async fn flapping(world: &World) -> Result<()> {
    use Fault::{
        BrokenLink, ChangePairMode, GatewayOutage, NetworkOutage, Partition, Pause, PublicOutage, SwitchRestart,
        WrongVlan,
    };
    let kinds = [
        BrokenLink,
        BrokenLink,
        ChangePairMode,
        GatewayOutage,
        NetworkOutage,
        NetworkOutage,
        Partition,
        Pause,
        PublicOutage,
        SwitchRestart,
        WrongVlan,
    ];
    let faults = (0..world.pick(2..8)).map(async |_| {
        let (fault, node, duration) = (world.pick(kinds), world.pick(&world.nodes), world.millis(300, 5_000));
        sleep(world.millis(200, 6_000)).await;
        fault.inject(world, node, duration).await
    });
    let death = async {
        sleep(world.millis(1_000, 8_000)).await;
        Ok(Vec::from_iter(world.chance(0.5).then(|| world.pick(world.data_nodes()).power_off())))
    };
    let (_, dead) = tokio::try_join!(try_join_all(faults), death)?;
    if dead.is_empty() {
        sleep(SETTLE).await;
        roles_stay(world).await?;
    }
    recover_without(world, dead).await
}

/// Once the faults have stopped, the roles stop changing.
pub async fn roles_stay(world: &World) -> Result<()> {
    let before = world.activations();
    sleep(STEADY).await;
    ensure!(world.activations() == before, "the active node still changes");
    note("ok: the roles stay");
    Ok(())
}
