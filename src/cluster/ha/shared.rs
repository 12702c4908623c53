//! The parts that continue after `ha stop`: the configuration, the ledger switch, the metrics and the pairing code.

use super::finding::Found;
use super::in_force::InForce;
use super::node_certificate::CopiedNode;
use super::pairing::PairingCodes;
use super::running::{Running, Served};
use super::switch::SwitchLedger;
use crate::readings::of_replica;
use config::Config;
use machine::Clock;
use machine::Host;
use parking_lot::Mutex;
use pki::ca;
use raft::{Leaving, Ledger};
use std::sync::{Arc, OnceLock};
use telemetry::{Metrics, flag, of_licenses};
use tokio::net::UnixStream;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::watch;

/// Creates the pages of the GUI port. Without [`Served`], those of a retired node.
pub type Pages = Box<dyn Fn(Option<Served>) -> axum::Router + Send + Sync>;

/// The parts of a node that exist in every mode.
pub struct Shared {
    pub config: InForce,
    pub clock: Clock,
    pub metrics: Arc<Metrics>,
    /// The machine of this node.
    pub host: Arc<Host>,
    pub ledger: Arc<SwitchLedger>,
    pub codes: Arc<Mutex<PairingCodes>>,
    /// Whether this node will soon be offline, so that the others continue without it.
    pub leaving: watch::Sender<Leaving>,
    /// Held while `ha deploy` tests an address. A problem with this address is then no reason to hand over.
    pub trying_address: tokio::sync::Mutex<()>,
    /// Held while this node's own key or its certificate is replaced.
    pub own_key: Mutex<()>,
    /// The last machine that has sent a request with the key of a member that is at another address.
    pub(super) copy: Mutex<Option<CopiedNode>>,
    /// Why the other nodes refuse this machine as the node whose key it has.
    pub displaced: Arc<Mutex<Option<String>>>,
    /// Set when the node must end, with the reason.
    pub fatal: watch::Sender<Option<String>>,
    /// Set by the root crate, because only that one uses the crate with the pages.
    pub pages: OnceLock<Pages>,
    /// Receives the findings of running parts.
    pub findings: UnboundedSender<Found>,
    /// The connection to the supervisor, which must know what to do after the death of this process.
    /// `None` without a supervisor.
    pub supervisor: Option<Arc<tokio::sync::Mutex<UnixStream>>>,
}

impl Shared {
    #[must_use]
    pub fn new(
        config: Config,
        clock: Clock,
        supervisor: Option<UnixStream>,
        findings: UnboundedSender<Found>,
    ) -> Arc<Self> {
        let (metrics, host) = (Arc::new(Metrics::default()), Arc::new(Host::new(config.data_dir.clone())));
        Arc::new(Self {
            config: config.into(),
            clock,
            ledger: Arc::new(SwitchLedger::new("this node has no data", metrics.commit_latency.clone())),
            metrics,
            host,
            codes: Arc::default(),
            leaving: watch::channel(Leaving::Stays).0,
            trying_address: tokio::sync::Mutex::default(),
            own_key: Mutex::default(),
            copy: Mutex::default(),
            displaced: Arc::default(),
            fatal: watch::channel(None).0,
            findings,
            pages: OnceLock::new(),
            supervisor: supervisor.map(|socket| Arc::new(tokio::sync::Mutex::new(socket))),
        })
    }

    pub fn pages(&self, served: Option<Served>) -> axum::Router {
        self.pages.get().map_or_else(axum::Router::new, |pages| pages(served))
    }

    /// Sets the function that reads the metrics of the running part.
    pub fn measure(self: &Arc<Self>, running: &Running) {
        let (replica, store) = (Arc::downgrade(&running.replica), running.store.metrics());
        let (identity, holding, ledger) = (running.identity.clone(), running.holding.clone(), self.ledger.clone());
        self.metrics.on_scrape(move |readings| {
            let Some(replica) = replica.upgrade() else { return };
            let (status, state) = (replica.status(), ledger.state());
            of_replica(readings, &status, replica.proposer_stats(), &store);
            let held = flag(!holding.borrow().held.is_empty());
            readings.gauge("licraft_vip_held", "1 where this node holds the virtual address", held);
            let end = |certificate: &[u8]| ca::not_after(certificate).ok();
            let own = identity.tls.load().chain.first().and_then(|certificate| end(certificate));
            let mut certificates = vec![("node", own), ("cluster-ca", end(&identity.ca.load().certificate))];
            if status.serving {
                certificates.push(("products", state.server_certificate().current.as_ref().map(|c| c.not_after)));
                certificates.push(("browsers", state.browser_certificate().map(|c| c.not_after)));
                of_licenses(readings, &state);
            }
            readings.certificates(certificates);
        });
    }
}
