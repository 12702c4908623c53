//! Clocks that are wrong when the nodes start.

use crate::node::Node;
use crate::operator::Operator;
use crate::world::{SECOND, World, control, note};
use anyhow::Result;
use simulator::protocol::Control;
use tokio::time::sleep;

const HOUR: i64 = 3_600;
const DAY: i64 = 24 * HOUR;

/// All nodes follow one wrong time server. Central is out of reach, so an administrator accepts the corrected clock.
pub async fn wrong_start(world: &World) -> Result<()> {
    let set_clocks = |seconds| {
        note(format!("all clocks are {seconds} s ahead"));
        world.nodes.iter().for_each(|node| control(Control::ClockOffset { host: node.host, seconds }));
    };
    let outages = Vec::from_iter(world.nodes.iter().map(Node::power_off));
    set_clocks(world.pick([2 * HOUR, 10 * DAY, 200 * DAY, 300 * DAY]));
    drop(outages);
    world.until_served("the nodes serve with the wrong time").await?;
    sleep(world.millis(100, 15_000)).await;

    let outages = Vec::from_iter(world.nodes.iter().filter(|_| world.chance(0.5)).map(Node::power_off));
    set_clocks(0);
    drop(outages);
    Operator::new(world).restore_service().await?;
    let has_right_time = async || {
        let Some((active, _)) = world.active().await else { return Ok(false) };
        active.attempt("clock accept --yes").await;
        let Ok(reading) = active.run("clock show -o json").await else { return Ok(false) };
        Ok(serde_json::from_str::<serde_json::Value>(&reading)?["standsStill"] == false)
    };
    world.eventually("the time is set back", 20 * SECOND, has_right_time).await
}
