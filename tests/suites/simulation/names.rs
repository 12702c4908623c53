//! Episodes about DNS, the load balancer and addresses.

use crate::balancer;
use crate::dns::{self, NAME, Resolver};
use crate::node::Node;
use crate::operator::Operator;
use crate::world::{SECOND, World, note};
use anyhow::{Result, ensure};
use proto::admin::{ClusterState, ClusterStatus, NameState, PeerCause, Remedy};
use tokio::time::sleep;

fn advises(status: &ClusterStatus, action: Remedy) -> bool {
    status.advice.iter().any(|advice| advice.action() == action)
}

fn name_is(state: NameState) -> impl Fn(&ClusterStatus) -> bool {
    move |status| status.name_checks.iter().any(|check| check.state() == state)
}

async fn until_verified(world: &World) -> Result<(&Node, &Node)> {
    let (active, standby) = world.active_and_standby().await?;
    world.until_status(active, "a verified name", name_is(NameState::Verified)).await?;
    // Until each node has seen a series of health checks.
    sleep(5 * SECOND).await;
    Ok((active, standby))
}

fn power_cycle(world: &World) {
    world.nodes.iter().for_each(|node| drop(node.power_off()));
}

pub async fn name_failure(world: &World) -> Result<()> {
    let (_, standby) = until_verified(world).await?;
    match world.pick(0..3) {
        0 => dns::set(NAME, "")?,
        1 => world.balancer.unlisted.borrow_mut().extend(world.nodes.iter().map(|node| node.host)),
        _ => dns::set(NAME, "10.0.0.77")?,
    }
    note("the name fails");
    if world.chance(0.3) {
        power_cycle(world);
    }
    world.until_status(standby, "the failing name", name_is(NameState::Failing)).await?;
    let active = world.need_active().await?;
    let history = active.run("ha history").await?;
    for node in &world.nodes {
        let is_degraded = |status: &ClusterStatus| {
            status.cluster() == ClusterState::Degraded && advises(status, Remedy::CheckLoadBalancer)
        };
        world.until_status(node, "a degraded cluster", is_degraded).await?;
    }
    world.until_alert(active, NAME, true).await?;
    ensure!(active.run("check").await.is_err(), "`check` passes");
    ensure!(active.run("ha history").await? == history, "the name has caused a failover");
    dns::set(NAME, balancer::ADDRESS)?;
    world.balancer.unlisted.take();
    world.until_alert(active, NAME, false).await
}

pub async fn unlisted_node(world: &World) -> Result<()> {
    let (active, standby) = until_verified(world).await?;
    let node = world.pick([active, standby]);
    note(format!("the balancer lacks {node}"));
    world.balancer.unlisted.borrow_mut().insert(node.host);
    world
        .until_verdict(active, &format!("{node} has a problem: products cannot reach it: it gets no health checks"))
        .await?;
    world.until_served("a listed node serves").await?;
    let active = world.need_active().await?;
    active.refuses(&format!("ha switchover --yes --to {node}"), "health checks").await?;
    world.until_alert(active, "health checks", true).await?;
    world.balancer.unlisted.take();
    Ok(())
}

pub async fn boot_without_dns(world: &World) -> Result<()> {
    let (active, _) = until_verified(world).await?;
    world.nodes.iter().try_for_each(|node| dns::set_resolver(node, Resolver::Down))?;
    power_cycle(world);
    world.until_served("the cluster boots without DNS").await?;
    // As in the first start after an upgrade.
    power_cycle(world);
    world.nodes.iter().try_for_each(|node| std::fs::remove_file(node.data_directory().join("hosts.json")))?;
    let names_the_cause = |status: &ClusterStatus| {
        let unresolved = status.peer_errors.iter().filter(|error| error.cause() == PeerCause::NameUnresolved);
        unresolved.count() == world.nodes.len() - 1
            && advises(status, Remedy::CheckDns)
            && !advises(status, Remedy::StartNode)
            // A pair's verdict may say that the other node was "promoted", which is no advice.
            && !status.verdict.replace("promoted", "").contains("promote")
    };
    world.until_status(active, "that DNS is the cause", names_the_cause).await?;
    world.nodes.iter().try_for_each(|node| dns::set_resolver(node, Resolver::Slow))?;
    world.until_served("slow answers are enough").await?;
    world.nodes.iter().try_for_each(|node| dns::set_resolver(node, Resolver::Healthy))
}

pub async fn swapped_addresses(world: &World) -> Result<()> {
    let mut nodes = world.shuffled(&world.nodes);
    nodes.truncate(world.pick([2, 3]));
    let numbers: Vec<u8> = nodes.iter().map(|node| node.number.get()).collect();
    for (node, number) in nodes.iter().zip(numbers.into_iter().cycle().skip(1)) {
        node.move_to(number)?;
        note(format!("{node} moves to {}", node.public_ip()));
        drop(node.power_off());
    }
    sleep(world.millis(100, 8_000)).await;
    nodes.iter().try_for_each(|node| node.announce(true))?;
    Operator::new(world).restore_cluster().await?;
    power_cycle(world);
    world.until_served("the new addresses survive a restart").await?;
    Operator::new(world).restore_cluster().await?;
    let active = world.need_active().await?;
    for alert in active.alerts().await.into_iter().flatten().filter(|alert| alert.message.contains("has moved")) {
        active.run(&format!("alert ack node-moved {}", alert.source)).await?;
    }
    Ok(())
}
