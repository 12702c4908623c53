//! What the request handlers need from the node.

use axum::http::{HeaderMap, Uri};
use ledger::Ledger;
use machine::Clock;
use pki::seal::Sealer;
use std::pin::Pin;
use std::sync::Arc;
use telemetry::Metrics;

/// Whether this node may answer products now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Serving {
    /// Active under a valid lease.
    Active,
    /// Another node is active, or none is known.
    Standby { active: Option<String> },
    /// This node is neither active nor standby: it is uninitialised, stopped, retired or in conflict. `why` is a
    /// clause that follows "because".
    Unavailable { why: String },
}

/// The public address and the product port of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    pub host: String,
    pub port: u16,
}

/// Returns [`Serving`] from memory. Each request calls it once.
pub trait ServingGuard: Send + Sync + 'static {
    fn serving(&self) -> Serving;

    /// Whether the cluster can commit changes. An active node keeps its lease without that, for example while the
    /// disk of its only peer hangs. It then still renews seats, but grants nothing.
    fn has_quorum(&self) -> bool {
        true
    }

    /// Where products find this node. Without it, responses name no addresses.
    fn endpoint(&self) -> Option<Endpoint> {
        None
    }

    /// The addresses of another copy of this server, while this node leaves the products to it.
    fn replaced_by(&self) -> Option<Vec<String>> {
        None
    }

    /// Resolves when the present change of the active node is over. `None` if there is none.
    fn failover(&self) -> Option<Pin<Box<dyn Future<Output = ()> + Send + '_>>> {
        None
    }

    /// Sees each request for `/readyz`, and returns headers for a successful response.
    fn readiness_checked(&self, _uri: &Uri, _headers: &HeaderMap) -> HeaderMap {
        HeaderMap::new()
    }
}

#[derive(Clone)]
pub struct ProductContext {
    pub ledger: Arc<dyn Ledger>,
    pub serving: Arc<dyn ServingGuard>,
    pub sealer: Sealer,
    pub metrics: Arc<Metrics>,
    pub clock: Clock,
}

impl std::fmt::Debug for ProductContext {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ProductContext")
    }
}
