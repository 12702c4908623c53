//! Tells waiters their place. Those at the front have a request open, which is answered when their turn comes. The
//! others are told to pause, the longer the further back they are and the slower the queue moves.

use super::service::Service;
use agent::renewal::Waiting;
use license::InstanceId;
use net::Closing;
use std::time::Duration;

/// How many places are the front.
const FRONT: u64 = 16;
/// How long a request stays open. Agents give up a connection after two seconds of silence.
const HOLD: Duration = Duration::from_secs(1);
/// The shortest and the longest pause in milliseconds for each place before a waiter. The first bounds the requests of
/// a fast queue. The second bounds how long seats are idle when a queue that stood still starts to move.
const FASTEST: u64 = 4;
const SLOWEST: u64 = 100;

/// What a waiter was told last. Each holder of a seat has one, so it is small.
#[derive(Clone, Copy, Default)]
pub(super) struct Pace {
    place: u16,
    pause_ms: u16,
}

impl Pace {
    /// The next pause: half of the time until the turn, at the speed of the last pause.
    pub(super) fn pause_ms(&mut self, place: u64, longest: u64) -> u64 {
        let (moved, last) = (u64::from(self.place).saturating_sub(place), u64::from(self.pause_ms));
        let half_way = (last * place / 2).checked_div(moved).unwrap_or(u64::MAX);
        let pause = half_way.min(last * 2).clamp(place * FASTEST, place * SLOWEST).min(longest);
        [self.place, self.pause_ms] = [place, pause].map(|number| number.try_into().unwrap_or(u16::MAX));
        pause
    }
}

impl Service {
    /// `None`: the instance must send its request again.
    pub(super) async fn wait(&self, id: InstanceId, closing: Option<&Closing>) -> Option<Waiting> {
        let look = || {
            let state = self.context.ledger.state();
            let (place, longest) = (state.waits_at(id, self.now())?, state.waiter(id)?.lease_seconds * 1_000 / 3);
            Some(Waiting { place, pause_ms: if place <= FRONT { 0 } else { self.leases.pause_ms(id, place, longest) } })
        };
        let mut over = std::pin::pin!(tokio::time::timeout(HOLD, Closing::of(closing)));
        loop {
            let (moved, waiting) = (self.leases.moved.notified(), look()?);
            if waiting.pause_ms > 0 {
                return Some(waiting);
            }
            tokio::select! {
                () = moved => {}
                _ = &mut over => return look(),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_waiter_is_at_the_front_before_its_turn_at_any_steady_speed() {
        for ms_per_place in [5, 20, 99, 1_000] {
            for first in [FRONT + 1, 200, 10_000] {
                let (mut pace, mut now, mut place) = (Pace::default(), 0, first);
                while place > FRONT {
                    now += pace.pause_ms(place, 60_000);
                    place = first.saturating_sub(now / ms_per_place);
                }
                assert!(place > 0, "late from place {first}, at {ms_per_place} ms for each");
            }
        }
    }

    #[test]
    fn pauses_grow_while_the_queue_stands_still_and_keep_the_place() {
        let pauses = |place| {
            let mut pace = Pace::default();
            [(); 7].map(|()| pace.pause_ms(place, 20_000))
        };
        assert_eq!(pauses(50), [200, 400, 800, 1_600, 3_200, 5_000, 5_000]);
        assert_eq!(pauses(10_000), [20_000; 7]);
    }
}
