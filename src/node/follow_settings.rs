//! Updates the virtual addresses and the certificates of the ports when the replicated settings change, or
//! when a certificate expires.

use super::certificates::{self, CERTIFICATE_RENEWAL};
use super::ports::Ports;
use config::Config;
use ha::identity::NodeIdentity;
use license::{BrowserCertificate, CLOCK_JUMP, CurrentCertificate, Millis, Settings, State};
use machine::Clock;
use pki::PkiError;
use raft::{Pace, Replica};
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

/// The data on which the certificates of the ports depend. When it changes, new certificates are made.
#[derive(Debug, PartialEq, Eq)]
pub struct Seen {
    settings: Settings,
    /// Only while they are valid.
    products: Option<CurrentCertificate>,
    browsers: Option<BrowserCertificate>,
    cluster_ca: Vec<Vec<u8>>,
    /// Certificates from the cluster CA are renewed when this number changes.
    period: u64,
}

impl Seen {
    pub fn of(state: &State, cluster_ca: Vec<Vec<u8>>, now: Millis) -> Self {
        let products = state.server_certificate().current.clone();
        Self {
            settings: state.settings().clone(),
            products: products.filter(|certificate| now < certificate.not_after),
            browsers: state.browser_certificate().filter(|certificate| now < certificate.not_after).cloned(),
            cluster_ca,
            period: now.0 / CERTIFICATE_RENEWAL,
        }
    }
}

/// Updates the virtual addresses and the names in the certificates to the replicated settings.
pub(super) struct FollowSettings<'a> {
    pub identity: &'a NodeIdentity,
    pub config: &'a Config,
    pub clock: &'a Clock,
    pub ports: Arc<Ports>,
    pub vip: watch::Sender<Vec<IpAddr>>,
}

impl FollowSettings<'_> {
    pub(super) async fn run(self, replica: &Replica) {
        let mut seen: Option<Seen> = None;
        let mut issued = Millis(0);
        let mut wildcards: Option<DropGuard> = None;
        let mut changes = replica.changes(Pace::Normal);
        loop {
            let state = replica.ledger().state();
            // Before a jump of the clock is noticed, certificates may have been made with the wrong time.
            // They are then made again.
            let now = state.time((self.clock)());
            let new = Seen::of(&state, self.identity.ca.load().chain(), now);
            let is_time_set_back = now.plus(CLOCK_JUMP) < issued;
            if seen.as_ref() != Some(&new) || is_time_set_back {
                wildcards =
                    state.settings().vip.is_empty().then(|| wildcards.take().unwrap_or_else(|| self.open_wildcards()));
                self.apply(&state);
                seen = Some(new);
                issued = now;
            }
            changes.next().await;
        }
    }

    fn open_wildcards(&self) -> DropGuard {
        let until = CancellationToken::new();
        self.ports.open_wildcards(&until);
        until.drop_guard()
    }

    fn apply(&self, state: &State) {
        if let Err(error) = self.renew(state) {
            tracing::error!(%error, "the server certificate could not be renewed; the old one stays");
        }
        let settings = state.settings();
        let addresses: Vec<IpAddr> = settings.vip.iter().filter_map(|a| a.parse().ok()).collect();
        self.vip.send_if_modified(|current| {
            let change = *current != addresses;
            *current = addresses;
            change
        });
    }

    fn renew(&self, state: &State) -> Result<(), PkiError> {
        // Do not use a clock that is in doubt: products would refuse a certificate with a future date.
        let now = state.time((self.clock)());
        let products = certificates::for_products(self.identity, self.config, state, now)?;
        let pages = certificates::for_browsers(self.identity, self.config, state, now)?;
        self.ports.renew_products(&products)?;
        self.ports.renew_browsers(certificates::imported(self.identity, state, now).as_ref(), &pages)
    }
}
