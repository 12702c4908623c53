//! Values that are read for each scrape: gauges, and counts that are stored elsewhere.

mod licenses;
mod machine;

pub use licenses::of_licenses;
pub use machine::of_machine;

use license::Millis;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use std::fmt;

/// The names and values of labels.
pub type Labels = Vec<(&'static str, String)>;

/// The values for one scrape. Each name is added once, with all its values. A metric without a value is left out.
#[derive(Debug, Default)]
pub struct Readings(Vec<Reading>);

#[derive(Debug)]
struct Reading {
    name: &'static str,
    help: &'static str,
    values: Values,
}

#[derive(Debug)]
enum Values {
    Gauges(Vec<(Labels, f64)>),
    Counter(f64),
    Counters(Vec<(Labels, f64)>),
    Histogram { sum: f64, count: u64, buckets: Vec<(f64, u64)> },
    Info(Labels),
}

impl Readings {
    pub fn gauge(&mut self, name: &'static str, help: &'static str, value: impl Into<Option<f64>>) {
        self.gauges(name, help, value.into().map(|value| (Labels::new(), value)));
    }

    /// Adds a gauge with one value for each set of labels.
    pub fn gauges(&mut self, name: &'static str, help: &'static str, values: impl IntoIterator<Item = (Labels, f64)>) {
        let values: Vec<_> = values.into_iter().collect();
        if !values.is_empty() {
            self.0.push(Reading { name, help, values: Values::Gauges(values) });
        }
    }

    /// Adds the end dates of certificates, by purpose.
    pub fn certificates(&mut self, ends: impl IntoIterator<Item = (&'static str, Option<Millis>)>) {
        let ends = ends.into_iter().filter_map(|(of, end)| Some((vec![("certificate", of.to_owned())], seconds(end?))));
        self.gauges("licraft_certificate_expiry_timestamp_seconds", "When a certificate expires", ends);
    }

    /// Adds a counter. `name` has no suffix `_total`.
    pub fn counter(&mut self, name: &'static str, help: &'static str, value: f64) {
        self.0.push(Reading { name, help, values: Values::Counter(value) });
    }

    /// The same with one value for each set of labels.
    fn counters(&mut self, name: &'static str, help: &'static str, values: impl IntoIterator<Item = (Labels, f64)>) {
        let values: Vec<_> = values.into_iter().collect();
        if !values.is_empty() {
            self.0.push(Reading { name, help, values: Values::Counters(values) });
        }
    }

    /// Adds an info. `name` has no suffix `_info`.
    pub fn info(&mut self, name: &'static str, help: &'static str, labels: Labels) {
        self.0.push(Reading { name, help, values: Values::Info(labels) });
    }

    /// Converts a histogram from microseconds to seconds.
    pub fn latency<const N: usize>(&mut self, name: &'static str, help: &'static str, latency: &crate::Histogram<N>) {
        let seconds = |micros: u64| micros as f64 / 1e6;
        let bound = |micros: u64| if micros == u64::MAX { f64::INFINITY } else { seconds(micros) };
        // Read the buckets only once: their values still change, and the last bucket must be equal to the count.
        let buckets: Vec<_> = latency.buckets().into_iter().map(|(upper, count)| (bound(upper), count)).collect();
        let count = buckets.iter().map(|(_, count)| count).sum();
        let sum = seconds(latency.totals().1);
        self.0.push(Reading { name, help, values: Values::Histogram { sum, count, buckets } });
    }
}

impl Collector for Readings {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for Reading { name, help, values } in &self.0 {
            let kind = match values {
                Values::Gauges(_) => MetricType::Gauge,
                Values::Counter(_) | Values::Counters(_) => MetricType::Counter,
                Values::Histogram { .. } => MetricType::Histogram,
                Values::Info(_) => MetricType::Info,
            };
            let mut metric = encoder.encode_descriptor(name, &format!("{help}."), None, kind)?;
            match values {
                Values::Gauges(values) => {
                    for (labels, value) in values {
                        match labels.is_empty() {
                            true => metric.encode_gauge(value)?,
                            false => metric.encode_family(labels)?.encode_gauge(value)?,
                        }
                    }
                }
                Values::Counter(value) => metric.encode_counter::<NoLabelSet, _, f64>(value, None)?,
                Values::Counters(values) => {
                    for (labels, value) in values {
                        metric.encode_family(labels)?.encode_counter::<NoLabelSet, _, f64>(value, None)?;
                    }
                }
                Values::Histogram { sum, count, buckets } => {
                    metric.encode_histogram::<NoLabelSet>(*sum, *count, buckets, None)?;
                }
                Values::Info(labels) => metric.encode_info(labels)?,
            }
        }
        Ok(())
    }
}

/// A time in seconds since 1970, as in Prometheus.
fn seconds(at: Millis) -> f64 {
    at.0 as f64 / 1e3
}

/// 1 for true, 0 for false.
#[must_use]
pub const fn flag(is: bool) -> f64 {
    if is { 1.0 } else { 0.0 }
}
