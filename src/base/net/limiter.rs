//! Limits the cost of unknown sources, with a token bucket for each source in a table of limited size.

use super::source::Source;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// How many failed or unknown attempts a source may make at once. This is enough for a site where all products have the
/// same wrong token, and far too few to keep a processor busy.
const BURST: f64 = 100.0;
/// How many attempts a bucket gains per second.
const REFILL_PER_SECOND: f64 = 10.0;
/// The highest number of stored sources. With 40 bytes each, the table stays below 4 MiB.
const MAX_SOURCES: usize = 65_536;

#[derive(Clone, Copy, Debug)]
struct Bucket {
    level: f64,
    at: Instant,
}

impl Bucket {
    fn refill(&mut self, now: Instant) {
        let passed = now.saturating_duration_since(self.at).as_secs_f64();
        self.level = (self.level + passed * REFILL_PER_SECOND).min(BURST);
        self.at = now;
    }
}

/// The table. On the product port, only failed and unknown requests use it, and central has little
/// load. So one lock is enough.
#[derive(Debug, Default)]
pub struct Limiter {
    /// Sources that find the table full share one bucket, whose key is `None`.
    buckets: Mutex<HashMap<Option<Source>, Bucket>>,
}

/// The attempts that a source has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quota {
    /// The highest number of attempts.
    pub limit: u64,
    pub remaining: u64,
    /// The time until all attempts are available again.
    pub reset: Duration,
}

/// The key of the bucket for `address`. If the table is full, new sources share one bucket.
fn payer(buckets: &mut HashMap<Option<Source>, Bucket>, address: IpAddr, now: Instant) -> Option<Source> {
    let source = Some(Source::from(address));
    if !buckets.contains_key(&source) && buckets.len() >= MAX_SOURCES {
        // A full bucket can be forgotten.
        buckets.retain(|_, bucket| {
            bucket.refill(now);
            bucket.level < BURST
        });
        if buckets.len() >= MAX_SOURCES {
            return None;
        }
    }
    source
}

impl Limiter {
    /// The limit in words, for an error.
    #[must_use]
    pub fn rate() -> String {
        format!("{BURST} at once, then {REFILL_PER_SECOND} a second")
    }

    /// Takes one attempt from the bucket of `address`. If the bucket is empty, returns how long to wait.
    pub fn take(&self, address: IpAddr, now: Instant) -> Result<(), Duration> {
        let mut buckets = self.buckets.lock();
        let source = payer(&mut buckets, address, now);
        let bucket = buckets.entry(source).or_insert(Bucket { level: BURST, at: now });
        bucket.refill(now);
        if bucket.level >= 1.0 {
            bucket.level -= 1.0;
            Ok(())
        } else {
            Err(Duration::from_secs_f64((1.0 - bucket.level) / REFILL_PER_SECOND))
        }
    }

    /// The attempts that `address` has left.
    pub fn quota(&self, address: IpAddr, now: Instant) -> Quota {
        let mut buckets = self.buckets.lock();
        let source = payer(&mut buckets, address, now);
        let level = buckets.get_mut(&source).map_or(BURST, |bucket| {
            bucket.refill(now);
            bucket.level
        });
        let reset = Duration::from_secs_f64((BURST - level) / REFILL_PER_SECOND);
        Quota { limit: BURST as u64, remaining: level as u64, reset }
    }

    /// Returns an attempt that was taken before the check, because the check succeeded.
    pub fn give_back(&self, address: IpAddr) {
        if let Some(bucket) = self.buckets.lock().get_mut(&Some(Source::from(address))) {
            bucket.level = (bucket.level + 1.0).min(BURST);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_has_a_burst_then_a_rate_and_does_not_affect_others() {
        let limiter = Limiter::default();
        let (a, b) = ("192.0.2.1".parse().unwrap(), "192.0.2.2".parse().unwrap());
        let start = Instant::now();
        for _ in 0..100 {
            limiter.take(a, start).unwrap();
        }
        let wait = limiter.take(a, start).unwrap_err();
        assert!(wait <= Duration::from_millis(100));
        limiter.take(b, start).unwrap();
        limiter.take(a, start + wait).unwrap();
        limiter.take(a, start + wait).unwrap_err();
    }

    #[test]
    fn a_source_can_see_its_remaining_attempts() {
        let limiter = Limiter::default();
        let (a, start) = ("192.0.2.1".parse().unwrap(), Instant::now());
        assert_eq!(limiter.quota(a, start), Quota { limit: 100, remaining: 100, reset: Duration::ZERO });
        for _ in 0..30 {
            limiter.take(a, start).unwrap();
        }
        assert_eq!(limiter.quota(a, start), Quota { limit: 100, remaining: 70, reset: Duration::from_secs(3) });
        assert_eq!(limiter.quota(a, start + Duration::from_secs(3)).remaining, 100);
    }

    #[test]
    fn good_attempts_are_returned_so_that_their_number_is_not_limited() {
        let limiter = Limiter::default();
        let (site, now) = ("192.0.2.1".parse().unwrap(), Instant::now());
        for _ in 0..25_000 {
            limiter.take(site, now).unwrap();
            limiter.give_back(site);
        }
        for _ in 0..100 {
            limiter.take(site, now).unwrap();
        }
        limiter.take(site, now).unwrap_err();
    }

    #[test]
    fn the_table_has_a_maximum_size() {
        let limiter = Limiter::default();
        let now = Instant::now();
        for i in 0..u32::try_from(MAX_SOURCES).unwrap() + 200 {
            let _ = limiter.take(IpAddr::from((0x0a00_0000 + i).to_be_bytes()), now);
        }
        assert!(limiter.buckets.lock().len() <= MAX_SOURCES + 1);
        // The sources after that share one bucket, which is empty now. A minute later, the table has room again.
        limiter.take("203.0.113.1".parse().unwrap(), now).unwrap_err();
        limiter.take("203.0.113.1".parse().unwrap(), now + Duration::from_secs(60)).unwrap();
        assert_eq!(limiter.buckets.lock().len(), 1);
    }
}
