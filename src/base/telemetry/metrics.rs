//! Metrics that are counted or measured when something happens. Values that can be read at any
//! time are in [`Readings`].

use super::readings::Readings;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::{encode_eof, encode_registry};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

/// The reasons why a node became active. Each has a series from the start, so that Prometheus
/// also sees the first increase.
const ROLE_CAUSES: [&str; 6] = ["start", "hand-over", "take-over", "election", "lost-contact", "promotion"];
/// The reasons why a node removed or lost the virtual address.
const ADDRESS_CAUSES: [&str; 3] = ["hand-over", "lease-lost", "stop"];

/// The label of an answered product request: `granted`, `refused` or `error`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct AnswerLabels {
    pub answer: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CauseLabels {
    cause: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct PortLabels {
    pub port: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct RequestLabels {
    pub port: &'static str,
    pub code: u16,
}

pub struct Metrics {
    registry: Registry,
    pub commit_latency: Histogram,
    pub answers: Family<AnswerLabels, Counter>,
    pub(super) requests: Family<RequestLabels, Counter>,
    pub(super) durations: Family<PortLabels, Histogram>,
    role_changes: Family<CauseLabels, Counter>,
    address_losses: Family<CauseLabels, Counter>,
}

impl std::fmt::Debug for Metrics {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Metrics")
    }
}

/// From 10 µs to 10 s. Each bucket is twice as large as the one before.
fn commit_buckets() -> Histogram {
    Histogram::new(exponential_buckets(0.000_01, 2.0, 20))
}

/// From 250 µs to 16 s. Each bucket is four times as large as the one before, because each port has its own histogram.
fn request_buckets() -> Histogram {
    Histogram::new(exponential_buckets(0.000_25, 4.0, 9))
}

impl Default for Metrics {
    fn default() -> Self {
        let mut metrics = Self::of_ports();
        for cause in ROLE_CAUSES {
            metrics.role_changes.get_or_create(&CauseLabels { cause }).inc_by(0);
        }
        for cause in ADDRESS_CAUSES {
            metrics.address_losses.get_or_create(&CauseLabels { cause }).inc_by(0);
        }
        metrics.register();
        metrics
    }
}

impl Metrics {
    /// Without the metrics that only a node has.
    #[must_use]
    pub fn of_ports() -> Self {
        let mut metrics = Self {
            registry: Registry::default(),
            commit_latency: commit_buckets(),
            answers: Family::default(),
            requests: Family::default(),
            durations: Family::new_with_constructor(request_buckets),
            role_changes: Family::default(),
            address_losses: Family::default(),
        };
        let r = &mut metrics.registry;
        r.register("licraft_http_requests", "Answered requests by port and HTTP status", metrics.requests.clone());
        let durations = metrics.durations.clone();
        r.register("licraft_http_request_duration_seconds", "From a request's header to its answer's", durations);
        metrics
    }

    fn register(&mut self) {
        let r = &mut self.registry;
        let commits = self.commit_latency.clone();
        r.register("licraft_commit_latency_seconds", "From proposing a command to its outcome", commits);
        r.register("licraft_product_answers", "Answered product requests", self.answers.clone());
        let changes = self.role_changes.clone();
        r.register("licraft_role_changes", "Times that this node became active, by cause", changes);
        let losses = self.address_losses.clone();
        r.register("licraft_vip_losses", "Times that this node lost the virtual address or gave it up", losses);
    }

    /// Records that this node has become active. `cause` is one of a few fixed words, never a name.
    pub fn became_active(&self, cause: &'static str) {
        self.role_changes.get_or_create(&CauseLabels { cause }).inc();
    }

    /// Records that this node no longer has the virtual address. `cause` as in [`Self::became_active`].
    pub fn lost_address(&self, cause: &'static str) {
        self.address_losses.get_or_create(&CauseLabels { cause }).inc();
    }

    /// All metrics in the text format of OpenMetrics 1.0.
    #[must_use]
    pub fn openmetrics(&self, readings: Readings) -> String {
        let (mut text, mut read) = (String::new(), Registry::default());
        read.register_collector(Box::new(readings));
        let encoded = encode_registry(&mut text, &self.registry)
            .and_then(|()| encode_registry(&mut text, &read))
            .and_then(|()| encode_eof(&mut text));
        encoded.expect("writing to a String cannot fail");
        text
    }
}
