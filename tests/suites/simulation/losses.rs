//! A bad cable: one node's link loses packets, on any network and in any direction.

use crate::faults::{PARTITION, all_routes, impair, isolation, public_routes};
use crate::node::Node;
use crate::setup::PairMode;
use crate::world::{SECOND, World, note};
use anyhow::{Result, ensure};
use clap::ValueEnum;
use simulator::protocol::{Link, Route};
use std::time::Duration;
use tokio::time::sleep;

/// The manual promises that the service has left a bad link by then.
const JUDGED: Duration = Duration::from_mins(1);
/// It must then stay where it is for this long.
const STEADY: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Networks {
    Public,
    Private,
    Both,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Direction {
    In,
    Out,
    Both,
}

pub fn routes(world: &World, node: &Node, networks: Networks, direction: Direction) -> Vec<Route> {
    let mut routes = match networks {
        Networks::Public => public_routes(world, node),
        Networks::Private => isolation(world, node),
        Networks::Both => all_routes(world, node),
    };
    routes.retain(|route| match direction {
        Direction::In => route.to == node.host,
        Direction::Out => route.from == node.host,
        Direction::Both => true,
    });
    routes
}

/// A node with a better link serves, and the failure of the bad cable is then tolerated.
pub async fn lossy_link(world: &World) -> Result<()> {
    let active = world.need_active().await?;
    let victim = world.pick(world.nodes.iter().chain([active]));
    let networks = *world.pick(Networks::value_variants());
    let direction = *world.pick(Direction::value_variants());
    note(format!("{victim} has a bad cable: {networks:?}, {direction:?}"));
    if networks != Networks::Private {
        world.gaps.lose_sight();
    }
    let is_strict = active.run("settings get pair-mode").await?.contains("strict");
    // A strict pair needs both nodes, and a fence command may turn off either one.
    let must_settle = world.pair.is_none() || !is_strict && !world.has_fence;
    // The cluster network of a pair has no third party.
    let has_third_party = world.pair.is_none() || networks != Networks::Private;
    let observer = async {
        sleep(JUDGED).await;
        let before = world.activations();
        sleep(STEADY).await;
        if must_settle {
            ensure!(world.activations() == before, "the service is still interrupted");
            ensure!(!has_third_party || world.need_active().await?.host != victim.host, "{victim} still serves");
        }
        Ok(())
    };
    let routes = routes(world, victim, networks, direction);
    let lossy = Link { loss: world.pick([0.2, 0.3, 0.3]), ..Link::default() };
    tokio::join!(biased; impair(&routes, lossy, JUDGED + STEADY + SECOND), observer).1?;
    if must_settle && (has_third_party || world.pair == Some(PairMode::Tiebreaker)) {
        let dead = self::routes(world, victim, networks, Direction::Both);
        let tolerated = async {
            sleep(3 * SECOND).await;
            world.until_served("the failure of the cable is tolerated").await
        };
        tokio::join!(biased; impair(&dead, PARTITION, world.failover_limit() + 4 * SECOND), tolerated).1?;
    }
    Ok(())
}
