//! The numbers by which the demo proves that nothing was lost.

use super::plan::Node;
use super::scene::{ACCOUNT, PRODUCTS, Product, Scene};
use anyhow::{Context, Result, ensure};
use std::collections::BTreeMap;

/// The product instances of the default virtual account, and how many of the licenses of [`PRODUCTS`] they use.
/// Other licenses are left out, because a seat can expire at any time.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Totals {
    pub instances: usize,
    in_use: BTreeMap<&'static str, u64>,
}

impl Totals {
    /// # Errors
    /// When the node does not list them.
    pub async fn read(scene: &Scene, node: &Node) -> Result<Self> {
        let list = async |what: &str| {
            let rows = scene.on(node, &[what, "list", "--account", ACCOUNT, "--virtual-account", "Default"]).await?;
            rows.as_array().cloned().with_context(|| format!("`{what} list` did not print a list"))
        };
        let licenses = list("license").await?;
        let count = |tag: &str| licenses.iter().find(|row| row["tag"] == tag)?["inUse"].as_u64();
        let requested = PRODUCTS.iter().flat_map(|product| product.licenses);
        let in_use = requested.map(|&(tag, _)| (tag, count(tag).unwrap_or(0))).collect();
        Ok(Self { instances: list("instance").await?.len(), in_use })
    }

    #[must_use]
    pub fn with(mut self, product: &Product) -> Self {
        self.instances += 1;
        for (tag, count) in product.licenses {
            *self.in_use.entry(tag).or_default() += count;
        }
        self
    }

    /// # Errors
    /// When the node has other totals.
    pub async fn check(&self, scene: &Scene, node: &Node) -> Result<()> {
        let found = Self::read(scene, node).await?;
        ensure!(found == *self, "the totals are wrong: expected {self:?}, found {found:?}");
        Ok(())
    }
}
