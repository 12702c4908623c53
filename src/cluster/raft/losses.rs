//! Counts the signs of lost packets on one path, from the requests that use it anyway.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Signs count for this long.
const WINDOW: Duration = Duration::from_secs(30);
/// Without a new sign for this long, the path counts as repaired.
const REPAIRED: Duration = Duration::from_secs(10);
/// TCP repeats a lost packet after 200 ms at the earliest.
const RETRANSMISSION: Duration = Duration::from_millis(180);

/// A response is a sign if it is late, or if the request before it got none. So an outage or a pause counts once,
/// however long it is.
#[derive(Debug, Default)]
pub struct Losses {
    signs: VecDeque<Instant>,
    is_silent: bool,
    /// The last round trips. With more, a path that has become longer would look bad.
    round_trips: [Option<Duration>; 2],
}

impl Losses {
    pub const fn note_silence(&mut self) {
        self.is_silent = true;
    }

    pub fn note_response(&mut self, round_trip: Duration, now: Instant) {
        let is_late = self.round_trips.iter().flatten().any(|usual| round_trip > *usual + RETRANSMISSION);
        self.round_trips = [Some(round_trip), self.round_trips[0]];
        if std::mem::take(&mut self.is_silent) || is_late {
            self.signs.retain(|at| now - *at < WINDOW);
            self.signs.push_back(now);
        }
    }

    #[must_use]
    pub fn count(&self, now: Instant) -> u32 {
        if self.signs.back().is_none_or(|last| now - *last > REPAIRED) {
            return 0;
        }
        self.signs.iter().filter(|at| now - **at < WINDOW).map(|_| 1).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two requests a second, with these round trips in milliseconds. 0 is a request without a response.
    fn count(round_trips: impl IntoIterator<Item = u64>) -> u32 {
        let mut now = Instant::now();
        let mut losses = Losses::default();
        for round_trip in round_trips {
            now += Duration::from_millis(500);
            match round_trip {
                0 => losses.note_silence(),
                _ => losses.note_response(Duration::from_millis(round_trip), now),
            }
        }
        losses.count(now)
    }

    #[test]
    fn repeated_losses_count_until_the_path_is_repaired() {
        let lossy = [1, 1, 201, 1, 0].repeat(4);
        assert_eq!(count(lossy.clone()), 7);
        assert_eq!(count([lossy, vec![1; 25]].concat()), 0);
    }

    #[test]
    fn neither_an_outage_nor_a_longer_path_looks_like_a_bad_one() {
        assert_eq!(count([vec![1], vec![0; 20], vec![1; 5]].concat()), 1);
        assert_eq!(count([vec![1; 5], vec![400; 15]].concat()), 2);
    }
}
