//! Evidence about the way from products to a data node through DNS and a load balancer. It is added to the node's
//! report, and `judge/ingress.rs` weighs it.

mod health_checks;
mod name_probe;

pub use name_probe::watch;

use crate::judge::{SelfReport, Standing, name_subject};
use health_checks::HealthChecks;
use parking_lot::Mutex;
use raft::{Outcome, Probe, Probing, Target};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// The response header of `/readyz` that identifies the cluster.
pub const CLUSTER_HEADER: &str = "licraft-cluster";
/// The response header of `/readyz` by which a node of a pair tells its peer what it does without it.
pub const PAIR_HEADER: &str = "licraft-pair";
/// It continues alone, or is about to.
pub(crate) const ALONE: &str = "alone";
/// It runs its fence command in its turn.
pub(crate) const FENCING: &str = "fencing";
/// The `User-Agent` of the probes between nodes, which are no health checks.
pub const PROBE_AGENT: &str = "licraft-probe";
/// For this long, a rejected PROXY header explains a failure, and is not logged again.
const PROXY_REMEMBERED: Duration = Duration::from_mins(1);

/// The value of [`CLUSTER_HEADER`].
#[must_use]
pub fn cluster_tag(cluster_id: &str) -> String {
    hex::encode(&pki::sha256(cluster_id.as_bytes())[..8])
}

/// The value of [`PAIR_HEADER`].
#[must_use]
pub fn pair_intent(replica: &raft::Replica) -> Option<&'static str> {
    let report = SelfReport::of(&replica.probing()?)?;
    let pair = report.pair?;
    if pair.standing != Standing::Together {
        return Some(ALONE);
    }
    (report.has_fence && pair.obstacle.is_none()).then_some(FENCING)
}

/// What this node has seen of the way that products come.
#[derive(Default)]
pub struct Ingress(Mutex<Evidence>);

#[derive(Default)]
struct Evidence {
    /// In the order of the settings.
    names: Vec<NameResult>,
    /// `None` unless the cluster has names and no virtual IP.
    health_checks: Option<HealthChecks>,
    unlisted_proxy: Option<(IpAddr, Instant)>,
    service_failure: Option<String>,
    has_verified_name: bool,
}

struct NameResult {
    name: String,
    /// `None` while the name is unverified.
    outcome: Option<Outcome>,
    error: Option<String>,
}

impl Evidence {
    fn proxy_problem(&self) -> Option<String> {
        let (source, _) = self.unlisted_proxy.filter(|(_, at)| at.elapsed() < PROXY_REMEMBERED)?;
        Some(format!("{source} sends the PROXY protocol, but is not in `https.proxy_from`"))
    }
}

impl Ingress {
    /// Counts a request for `/readyz` that was addressed to this node, and not to the cluster.
    pub fn note_health_check(&self) {
        if let Some(checks) = &mut self.0.lock().health_checks {
            checks.note(Instant::now());
        }
    }

    pub fn note_unlisted_proxy(&self, source: IpAddr) {
        let mut evidence = self.0.lock();
        if evidence.proxy_problem().is_none() {
            tracing::warn!(%source, "dropping connections with a PROXY header; add the source to `https.proxy_from`");
        }
        evidence.unlisted_proxy = Some((source, Instant::now()));
    }

    /// Sets why this pod cannot point its Kubernetes Service at itself.
    pub fn set_service_failure(&self, why: Option<String>) {
        self.0.lock().service_failure = why;
    }

    /// Whether a name has ever led to this cluster.
    pub(crate) fn has_verified_name(&self) -> bool {
        self.0.lock().has_verified_name
    }

    /// The error of this node's last probe of a name.
    pub(crate) fn name_error(&self, name: &str) -> Option<String> {
        self.0.lock().names.iter().find(|result| result.name == name)?.error.clone()
    }

    /// Adds the evidence to the report of the node `me`.
    pub(crate) fn add_to(&self, mut probing: Probing, me: u64) -> Probing {
        let evidence = self.0.lock();
        probing.misplaced = probing.misplaced.or_else(|| evidence.service_failure.clone());
        for (index, result) in evidence.names.iter().enumerate() {
            let probe = |outcome| Probe { node: name_subject(index), target: Target::VirtualAddress, outcome };
            probing.probes.extend(result.outcome.clone().map(probe));
        }
        if let Some(checks) = &evidence.health_checks {
            let outcome = checks.outcome(Instant::now(), evidence.proxy_problem());
            probing.probes.push(Probe { node: me, target: Probe::OWN_HEALTH_CHECKS, outcome });
        }
        probing
    }
}
