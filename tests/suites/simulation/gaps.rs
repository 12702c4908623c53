//! Checks that each gap in the service that the products have seen is in `ha history`.

use crate::node::Node;
use crate::world::{SECOND, World, note};
use anyhow::{Result, ensure};
use serde_json::Value;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

/// After this time without an attempt, the service may have returned and failed again.
const UNWATCHED: Duration = Duration::from_secs(3);
/// The history has no row for a shorter gap without a change of the role.
const PRECISION: Duration = SECOND;

/// What the attempts of all products show.
#[derive(Default)]
pub struct Gaps {
    /// For each URL, when its first and its last failed attempt began, since the last success anywhere.
    failures: RefCell<BTreeMap<String, Range<Instant>>>,
    last_success: Cell<Option<Instant>>,
    last_attempt: Cell<Option<Instant>>,
    longest: Cell<Duration>,
    is_out_of_sight: Cell<bool>,
}

/// The history at the start of an episode.
pub struct Baseline {
    rows: Vec<Value>,
    generation: Option<u32>,
    addresses: Vec<String>,
}

impl Gaps {
    /// Notes that products may fail in a way that no node can see. docs/failover.md exempts that from the history.
    pub fn lose_sight(&self) {
        self.is_out_of_sight.set(true);
    }

    /// Notes an attempt that has just ended. `all` are the URLs that its product knows.
    pub fn note(&self, url: &str, began: Instant, has_succeeded: bool, all: &[String]) {
        let mut failures = self.failures.borrow_mut();
        let before = self.last_attempt.replace(Some(Instant::now()));
        if has_succeeded || before.is_some_and(|before| before + UNWATCHED < began) {
            failures.clear();
        }
        if has_succeeded {
            self.last_success.set(Some(Instant::now()));
        }
        if self.last_success.get() >= Some(began) {
            return;
        }
        let failed = failures.entry(url.to_owned()).or_insert(began..began);
        *failed = failed.start.min(began)..failed.end.max(began);
        // One of the URLs leads to the active node, so the shortest time of all is certain.
        let lengths =
            all.iter().map(|url| failures.get(url).map_or(Duration::ZERO, |failed| failed.end - failed.start));
        self.longest.update(|longest| longest.max(lengths.min().unwrap_or_default()));
    }
}

async fn rows(world: &World) -> Result<Vec<Value>> {
    Ok(serde_json::from_str(&world.need_active().await?.run("ha history -o json").await?)?)
}

fn addresses(world: &World) -> Vec<String> {
    world.nodes.iter().map(Node::public_ip).collect()
}

impl Baseline {
    pub async fn take(world: &World) -> Result<Self> {
        world.gaps.longest.take();
        world.gaps.is_out_of_sight.take();
        Ok(Self { rows: rows(world).await?, generation: world.history.generation(), addresses: addresses(world) })
    }

    /// Call it when the cluster is normal again.
    pub async fn check(self, world: &World) -> Result<()> {
        let seen = world.gaps.longest.get();
        // Lost data takes its rows along, and the nodes do not see how long a load balancer or a hook's route needs.
        let is_promised = world.history.is_current(self.generation) && world.access.is_under_control();
        let is_out_of_sight = world.gaps.is_out_of_sight.get() || self.addresses != addresses(world);
        if seen <= PRECISION || !is_promised || is_out_of_sight {
            return Ok(());
        }
        let new = Vec::from_iter(rows(world).await?.into_iter().filter(|row| !self.rows.contains(row)));
        let recorded = Duration::from_millis(new.iter().filter_map(|row| row["gapMs"].as_u64()).sum());
        ensure!(
            recorded + PRECISION >= seen,
            "products saw a gap of {seen:?}, but the history has {}",
            Value::from(new)
        );
        note(format!("ok: products saw a gap of {seen:?}, and the history has {recorded:?}"));
        Ok(())
    }
}
