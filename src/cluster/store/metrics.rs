//! The counters of the store, for the metrics and to detect a disk that hangs.

use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use telemetry::Histogram;

/// The upper bounds of the buckets for sync times, in microseconds. There is one more bucket for longer times.
pub const BARRIER_BUCKETS_US: [u64; 12] =
    [100, 200, 400, 800, 1_600, 3_200, 6_400, 12_800, 25_600, 102_400, 409_600, 1_638_400];

/// The upper bounds of the buckets for entries per sync. There is one more bucket for higher numbers.
pub const GROUP_BUCKETS: [u64; 10] = [1, 2, 4, 8, 16, 32, 64, 128, 256, 1_024];

/// An older sync says nothing about the disk.
const SYNCS_COUNT: Duration = Duration::from_secs(10);

/// The counters of the store. They never decrease, except the gauges.
#[derive(Debug)]
pub struct StoreMetrics {
    started: Instant,
    /// The time of one write and sync of the log, in microseconds.
    pub barrier_us: Histogram<12>,
    /// The number of log entries that one sync makes durable.
    pub group_entries: Histogram<10>,
    /// The number of bytes written to the log.
    pub log_bytes: AtomicU64,
    /// The number of batches written to the image, and of the changed records in them.
    pub image_writes: AtomicU64,
    pub image_records: AtomicU64,
    /// The time of the last image write, in microseconds.
    pub image_write_us: AtomicU64,
    /// The start of the current image write, in microseconds after `started`. 0 if there is none.
    image_began_us: AtomicU64,
    /// The number of entries in the log (gauge).
    pub log_entries: AtomicU64,
    /// The size of the newest snapshot in bytes, and when it was made, in seconds since the Unix epoch (gauges).
    pub snapshot_bytes: AtomicU64,
    pub snapshot_made_unix: AtomicU64,
    queued: AtomicU64,
    done: AtomicU64,
    /// When work was queued on an idle log, or when the last sync ended, in microseconds after `started`.
    progress_us: AtomicU64,
    /// The durations of the last syncs, newest first.
    last_syncs: Mutex<[Duration; 3]>,
}

impl Default for StoreMetrics {
    fn default() -> Self {
        Self {
            started: Instant::now(),
            barrier_us: Histogram::new(BARRIER_BUCKETS_US),
            group_entries: Histogram::new(GROUP_BUCKETS),
            log_bytes: AtomicU64::new(0),
            image_writes: AtomicU64::new(0),
            image_records: AtomicU64::new(0),
            image_write_us: AtomicU64::new(0),
            image_began_us: AtomicU64::new(0),
            log_entries: AtomicU64::new(0),
            snapshot_bytes: AtomicU64::new(0),
            snapshot_made_unix: AtomicU64::new(0),
            queued: AtomicU64::new(0),
            done: AtomicU64::new(0),
            progress_us: AtomicU64::new(0),
            last_syncs: Mutex::default(),
        }
    }
}

impl StoreMetrics {
    /// How long work has waited for a sync while none has completed. Zero if nothing waits. This detects a disk that
    /// hangs long before any call returns an error.
    #[must_use]
    pub fn stalled_for(&self) -> Duration {
        if self.done.load(Relaxed) >= self.queued.load(Relaxed) {
            return Duration::ZERO;
        }
        Duration::from_micros(self.now_us().saturating_sub(self.progress_us.load(Relaxed)))
    }

    /// The second longest of the last syncs and the current one, so that a single pause does not count. Zero if the log
    /// has been idle for a while.
    #[must_use]
    pub fn recent_sync_time(&self) -> Duration {
        let idle = Duration::from_micros(self.now_us().saturating_sub(self.progress_us.load(Relaxed)));
        let [first, second, third] = if idle < SYNCS_COUNT { *self.last_syncs.lock() } else { Default::default() };
        let mut all = [self.stalled_for(), first, second, third];
        all.sort();
        all[2]
    }

    pub(super) fn synced(&self, took: Duration) {
        let mut last = self.last_syncs.lock();
        *last = [took, last[0], last[1]];
    }

    /// How long the current image write has taken. Zero if there is none.
    #[must_use]
    pub fn image_stalled_for(&self) -> Duration {
        match self.image_began_us.load(Relaxed) {
            0 => Duration::ZERO,
            began => Duration::from_micros(self.now_us().saturating_sub(began)),
        }
    }

    pub(super) fn image_begins(&self) {
        self.image_began_us.store(self.now_us().max(1), Relaxed);
    }

    pub(super) fn image_ends(&self) {
        self.image_began_us.store(0, Relaxed);
    }

    fn now_us(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Counts one piece of work for the I/O thread.
    pub(super) fn queued(&self) {
        if self.queued.fetch_add(1, Relaxed) == self.done.load(Relaxed) {
            self.progress_us.store(self.now_us(), Relaxed);
        }
    }

    /// Counts a durable group of `works` pieces.
    pub(super) fn passed(&self, works: u64, entries: u64, took: Duration) {
        self.progress_us.store(self.now_us(), Relaxed);
        self.done.fetch_add(works, Relaxed);
        self.barrier_us.observe(u64::try_from(took.as_micros()).unwrap_or(u64::MAX));
        self.group_entries.observe(entries);
    }

    /// Counts pieces that needed no sync.
    pub(super) fn skipped(&self, works: u64) {
        self.done.fetch_add(works, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn observations_are_counted_in_the_right_bucket() {
        let histogram = Histogram::new([10, 20]);
        for value in [1, 10, 11, 20, 21] {
            histogram.observe(value);
        }
        assert_eq!(histogram.buckets(), [(10, 2), (20, 2), (u64::MAX, 1)]);
        assert_eq!(histogram.totals(), (5, 63));
    }

    #[test]
    fn only_waiting_work_can_stall() {
        let metrics = StoreMetrics::default();
        assert_eq!(metrics.stalled_for(), Duration::ZERO);
        metrics.queued();
        while metrics.stalled_for() == Duration::ZERO {
            std::hint::spin_loop();
        }
        metrics.passed(1, 1, Duration::from_micros(5));
        assert_eq!(metrics.stalled_for(), Duration::ZERO);
    }
}
