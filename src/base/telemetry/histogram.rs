//! A histogram for the write path.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// A histogram with fixed buckets, which is fast enough for the write path.
#[derive(Debug)]
pub struct Histogram<const N: usize> {
    bounds: [u64; N],
    counts: [AtomicU64; N],
    above: AtomicU64,
    sum: AtomicU64,
}

impl<const N: usize> Histogram<N> {
    /// `bounds` are the upper bounds of the buckets. There is one more bucket for higher values.
    #[must_use]
    pub fn new(bounds: [u64; N]) -> Self {
        Self {
            bounds,
            counts: std::array::from_fn(|_| AtomicU64::new(0)),
            above: AtomicU64::new(0),
            sum: AtomicU64::new(0),
        }
    }

    pub fn observe(&self, value: u64) {
        let bucket = self.bounds.partition_point(|bound| *bound < value);
        self.counts.get(bucket).unwrap_or(&self.above).fetch_add(1, Relaxed);
        self.sum.fetch_add(value, Relaxed);
    }

    /// (upper bound, observations in this bucket only). The last bound is `u64::MAX`.
    #[must_use]
    pub fn buckets(&self) -> Vec<(u64, u64)> {
        let bounds = self.bounds.iter().copied().chain([u64::MAX]);
        bounds.zip(self.counts.iter().chain([&self.above]).map(|count| count.load(Relaxed))).collect()
    }

    /// The number and the sum of all observations.
    #[must_use]
    pub fn totals(&self) -> (u64, u64) {
        (self.buckets().iter().map(|(_, count)| count).sum(), self.sum.load(Relaxed))
    }
}
