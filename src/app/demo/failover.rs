//! Proves the failover: the active node is killed, the other node takes over, a product registers during the outage,
//! the node comes back, the roles are switched back, and no data is lost.

use super::plan::{NODES, Node};
use super::scene::{PATIENCE, PRODUCTS, Product, Scene, node, path};
use super::setup::done;
use super::totals::Totals;
use crate::cli::console::outln;
use anyhow::{Context, Result, bail};
use serde_json::Value;
use std::time::{Duration, Instant};

/// Runs all steps and checks each result.
///
/// # Errors
/// With the check that failed.
pub async fn prove(scene: &mut Scene) -> Result<()> {
    // A resumed demo may still be starting, and has the products and requests of its earlier runs.
    let normal = |status: &Value| status["cluster"] == "normal";
    scene.until(&NODES[0], &["ha", "status"], "a normal cluster", normal).await?;
    scene.request(&PRODUCTS[0]).await?;
    let first = scene.active().await?;
    let before = Totals::read(scene, node(&first)?).await?;

    outln!("\nKilling the active node:");
    let other = NODES.iter().find(|n| !n.witness && n.name != first).context("there is no other data node")?;
    let killed = Instant::now();
    scene.kill(&first).await?;
    let gap = until_granted(scene, killed).await?;
    scene.until(other, &["ha", "status"], "the take-over", |s| s["vip"]["holder"] == other.name).await?;
    done(&format!(
        "{} took over: the next license was granted {} ms after `kill -9` of {first}",
        other.name,
        gap.as_millis()
    ));
    before.check(scene, other).await?;
    let after = add_product(scene, before).await?;

    scene.start(&first)?;
    let first = node(&first)?;
    scene.until(first, &["ha", "status"], "the node's return", normal).await.context("after starting the dead node")?;
    done(&format!("{} came back as standby", first.name));

    let socket = path(scene.plan.socket(other));
    let said = scene.program.json(&["--socket", &socket, "ha", "switchover", "--to", first.name]).await?;
    let gap_ms = said["gapMs"].as_u64().unwrap_or_default();
    scene.until(first, &["ha", "status"], "the switch back", |s| s["vip"]["holder"] == first.name).await?;
    done(&format!("switched back to {}: {gap_ms} ms without service", first.name));

    for asked in [first, other] {
        after.check(scene, asked).await?;
    }
    doctor(scene, first).await?;
    let count = after.instances;
    done(&format!("nothing was lost: {count} instances, the totals are exact, and all replicas have equal digests"));
    Ok(())
}

/// Registers a product that no earlier run has used, and adds it to the totals.
async fn add_product(scene: &Scene, totals: Totals) -> Result<Totals> {
    let mut run = 0;
    loop {
        let host = format!("calls-{}", 3 + run);
        let licenses = &[("BASIC", 1), ("ESSENTIAL", 2)];
        let product = Product { number: 1000 * run + 5, host: &host, product_type: "Call Manager", licenses };
        if !scene.agent_dir(&product).exists() {
            scene.bring_in(&product).await?;
            done(&format!("{host} registered during the outage, through the same address"));
            return Ok(totals.with(&product));
        }
        run += 1;
    }
}

/// Requests the licenses of the first product until they are granted again. Returns the time since `killed`.
async fn until_granted(scene: &Scene, killed: Instant) -> Result<Duration> {
    use agent::message::LicenseCount;
    use client::{Agent, Settings};
    let licenses: Vec<LicenseCount> = PRODUCTS[0]
        .licenses
        .iter()
        .map(|(tag, count)| LicenseCount { tag: (*tag).to_owned(), count: *count })
        .collect();
    let settings = Settings { root: Some(scene.root_pin()?), ..Settings::default() };
    let mut agent = Agent::open(&scene.agent_dir(&PRODUCTS[0]), settings, None)?.with_patience(PATIENCE);
    agent.request(licenses).await.context("no license was granted after the kill")?;
    Ok(killed.elapsed())
}

async fn doctor(scene: &Scene, node: &Node) -> Result<()> {
    let checks = scene.on(node, &["doctor"]).await?;
    let failed: Vec<&Value> = checks.as_array().into_iter().flatten().filter(|c| c["result"] == "failed").collect();
    if !failed.is_empty() {
        bail!("`licraft doctor` found: {failed:?}");
    }
    Ok(())
}
