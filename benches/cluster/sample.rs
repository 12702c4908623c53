//! The result of one load, in the same form for licraft and its peers.

use super::report::Runs;
use super::system::number;
use anyhow::{Result, ensure};

pub struct Sample {
    pub requests: f64,
    pub per_second: f64,
    pub p50_ms: f64,
    pub p99_ms: f64,
}

impl Sample {
    /// From the latencies of the requests that were completed in `seconds`.
    pub fn new(latencies_ms: &Runs, seconds: f64) -> Result<Self> {
        ensure!(!latencies_ms.0.is_empty() && seconds > 0.0, "no request was completed");
        let requests = latencies_ms.0.len() as f64;
        Ok(Self {
            requests,
            per_second: requests / seconds,
            p50_ms: latencies_ms.quantile(0.5),
            p99_ms: latencies_ms.quantile(0.99),
        })
    }

    /// From the output of `licraft agent simulate`.
    pub fn from_report(report: &serde_json::Value) -> Result<Self> {
        let requests = number(report, "requests")?;
        ensure!(requests > 0.0, "no request was granted: {}", report["errors"]);
        Ok(Self {
            requests,
            per_second: number(report, "requestsPerSecond")?,
            p50_ms: number(report, "p50Ms")?,
            p99_ms: number(report, "p99Ms")?,
        })
    }
}
