//! Episodes in which the old active node learns late, or never, that it has been replaced.

use crate::faults::{Fault, PARTITION, impair, isolation};
use crate::operator::Operator;
use crate::products;
use crate::world::{SECOND, World, control, note};
use agent::Call;
use anyhow::{Result, ensure};
use simulator::protocol::{Control, Link};
use std::time::Instant;
use tokio::time::{sleep, timeout};

/// The leader is cut off as soon as it has completed a command, before the others know that.
pub async fn cut_off_command(world: &World) -> Result<()> {
    let commands = [
        "ha switchover --yes",
        "settings set failover-timing moderate",
        "settings set failover-timing fast",
        "cert rotate-keys --yes",
    ];
    for command in commands {
        let active = world.need_active().await?;
        let routes = isolation(world, active);
        let slow = Link { delay: world.millis(30, 150), ..Link::default() };
        routes.iter().for_each(|route| control(Control::Link(*route, slow)));
        active.attempt(command).await;
        impair(&routes, PARTITION, world.millis(2_000, 4_000)).await;
        Operator::new(world).restore_cluster().await?;
    }
    Ok(())
}

/// The leader's clock stands still while it is frozen, as in a suspended virtual machine, so its lease seems to go on.
pub async fn suspended_leader(world: &World, token: &str) -> Result<()> {
    let active = world.need_active().await?;
    let host = active.host;
    let product = products::seated_at(world, active, token).await?;
    // It keeps the address and answers administrators until it notices, but it must promise products nothing.
    control(Control::Exclusive(None));
    world.is_idle.set(true);
    let duration = world.millis(3_000, 8_000);
    note(format!("{active} is suspended for {duration:?}"));
    let suspension = async {
        control(Control::Freeze(host, true));
        control(Control::ClockDrift { host, ppm: -1_000_000 });
        sleep(duration).await;
        control(Control::ClockDrift { host, ppm: 0 });
        control(Control::Freeze(host, false));
        let renewal = timeout(SECOND, products::drive_at(world, &product, Call::RenewSeats, active)).await;
        ensure!(!matches!(renewal, Ok(Ok(()))), "{active} has renewed a seat without a quorum");
        Ok(())
    };
    let routes = isolation(world, active);
    tokio::join!(impair(&routes, PARTITION, duration + 2 * SECOND), suspension).1?;
    control(Control::ClockOffset { host, seconds: 0 });
    world.is_idle.set(false);
    Ok(())
}

/// An operator repeats `ha promote` on the standby until it is accepted. That is safe even while the other node runs.
pub async fn hasty_promotion(world: &World) -> Result<()> {
    for fault in world.shuffled([Fault::HungDisk, Fault::Partition, Fault::BrokenLink]) {
        let (active, standby) = world.active_and_standby().await?;
        active.run(&format!("settings set failover-timing {}", world.pick(["fast", "slow", "slow"]))).await?;
        sleep(2 * SECOND).await;
        let duration = 8 * SECOND;
        let end = Instant::now() + duration;
        let promotion = async {
            while Instant::now() < end && standby.run("ha promote --yes").await.is_err() {
                sleep(SECOND / 4).await;
            }
        };
        tokio::join!(biased; fault.inject(world, active, duration), promotion, world.history.write(active)).0?;
        Operator::new(world).restore_cluster().await?;
    }
    world.need_active().await?.run("settings set failover-timing fast").await.map(drop)
}
