//! The time stamps of the leader. They are never before the state time. They follow the wall clock only while it agrees with the clocks
//! of the other nodes, and while it has made no unconfirmed jump.

use super::peers::{Clocks, Peers};
use license::{CLOCK_JUMP, LONGEST_OUTAGE, Millis, Stamp, State};
use machine::Clock;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Instant;

/// Two clocks agree if they differ by at most this much.
pub const CLOCK_TOLERANCE_MS: u64 = 10_000;

/// Compares the wall clock with the monotonic clock, which no user can set.
pub(super) struct Watch {
    clock: Clock,
    /// A time that was right, and its instant on the monotonic clock.
    anchor: Mutex<Option<(Millis, Instant)>>,
    /// The last time stamp while no clock disagreed, and its instant.
    undisputed: Mutex<Option<(Millis, Instant)>>,
}

/// The result of reading the clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Reading {
    pub wall: Millis,
    /// The expected time, if the clock had run without jumps.
    pub even: Millis,
    /// Whether the wall clock is close to the expected time.
    pub steady: bool,
}

impl Reading {
    const fn jumped(&self) -> bool {
        self.wall.0 > self.even.0.saturating_add(CLOCK_JUMP)
    }
}

impl Watch {
    pub fn new(clock: Clock) -> Arc<Self> {
        Arc::new(Self { clock, anchor: Mutex::default(), undisputed: Mutex::default() })
    }

    /// Reads the clock. `state` is the newest applied state of this node.
    pub fn read(&self, state: &State) -> Reading {
        self.read_at(Instant::now(), state.now(), state.meta().clock_ahead > 0)
    }

    fn read_at(&self, now: Instant, state_time: Millis, doubted: bool) -> Reading {
        let wall = (self.clock)();
        let near = |time: Millis| wall.0.abs_diff(time.0) <= CLOCK_JUMP;
        let mut anchor = self.anchor.lock();
        let even = match *anchor {
            Some((time, at)) => time.plus(millis(now.saturating_duration_since(at))).max(state_time),
            None => from_start(wall, state_time, doubted),
        };
        // The state time may have been confirmed in the meantime. Then a clock that agrees with it is also right.
        let steady = near(even) || near(state_time);
        if steady {
            *anchor = Some((wall, now));
        } else if anchor.is_none() && wall > state_time {
            *anchor = Some((even, now));
        }
        Reading { wall, even, steady }
    }

    /// The time for the next stamp. If the clocks of two nodes differ and no third node can decide, the time continues
    /// from the last moment when they agreed, and `time` is not used.
    fn settle(&self, time: Millis, disputed: bool) -> Millis {
        let mut undisputed = self.undisputed.lock();
        if !disputed {
            *undisputed = Some((time, Instant::now()));
        }
        undisputed.map_or(time, |(time, at)| time.plus(millis(at.elapsed())))
    }

    /// Accepts the wall clock as right.
    fn trust(&self, wall: Millis) {
        *self.anchor.lock() = Some((wall, Instant::now()));
    }
}

/// The expected time on a node that has just started. It cannot know how long it was off, so it accepts its clock,
/// because an outage of weeks must raise no alarm. There are three exceptions: a time before the last stamp is surely
/// wrong; a time so long after it that all licenses would have expired is not accepted; and while the cluster doubts
/// the clock, a restart must not confirm it.
fn from_start(wall: Millis, state_time: Millis, doubted: bool) -> Millis {
    let fresh = state_time == Millis(0);
    let believed = !doubted && wall <= state_time.plus(LONGEST_OUTAGE);
    if fresh || believed { wall.max(state_time) } else { state_time }
}

fn millis(time: std::time::Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Creates time stamps.
pub(super) struct Stamper {
    watch: Arc<Watch>,
    peers: Arc<Peers>,
    /// A stamp from which the time runs on although the clock is behind, and its instant.
    running_from: Mutex<Option<(Millis, Instant)>>,
}

impl Stamper {
    pub fn new(watch: Arc<Watch>, peers: Arc<Peers>) -> Self {
        Self { watch, peers, running_from: Mutex::default() }
    }

    /// The next stamp. It is never earlier than the time of `state`. After an unconfirmed jump, the time continues
    /// without the jump. If the clock is far from the stamp's time, the stamp also contains the time of the clock.
    ///
    /// # Errors
    /// When the clock disagrees with the other nodes. The error says what to do.
    pub fn stamp(&self, state: &State) -> Result<Stamp, String> {
        let reading = self.watch.read(state);
        let clocks = self.peers.clocks(reading.wall);
        if let Some(why) = clocks.disagreement() {
            return Err(why);
        }
        let confirmed = clocks.confirm();
        if reading.jumped() && confirmed {
            self.watch.trust(reading.wall);
        }
        let doubted = reading.jumped() && !confirmed;
        let time = if doubted { reading.even } else { reading.wall };
        let time = self.watch.settle(time, clocks.disputed());
        let at = if time < state.now() { self.run_through_recovery(state) } else { time };
        let is_behind = time.plus(CLOCK_JUMP) < at;
        Ok(Stamp { at, wall: if doubted || is_behind { reading.wall } else { at } })
    }

    /// After a clock that was ahead, the time stands still, perhaps for hours. Seats that are held back after a
    /// data loss must not wait for that, so it follows the monotonic clock until they are free.
    fn run_through_recovery(&self, state: &State) -> Millis {
        let last = state.now();
        let Some(end) = state.seat_recovery_end().filter(|end| last < *end) else { return last };
        let mut from = self.running_from.lock();
        from.take_if(|(stamp, _)| !(state.meta().seats_forgotten..=last).contains(stamp));
        let (stamp, at) = from.get_or_insert_with(|| (last, Instant::now()));
        stamp.plus(millis(at.elapsed())).clamp(last, end)
    }

    /// Whether the next stamp would report a doubt about the clock that differs from the last applied stamp, or ends
    /// [`Self::run_through_recovery`].
    pub fn news(&self, state: &State) -> bool {
        let doubted = state.meta().clock_ahead > 0;
        let Ok(stamp) = self.stamp(state) else { return false };
        let has_recovered = state.now() < stamp.at && state.seat_recovery_end() == Some(stamp.at);
        let is_behind = state.is_upgraded() && stamp.wall.plus(CLOCK_JUMP) < stamp.at;
        has_recovered
            || (stamp.wall > state.time_of(stamp).plus(CLOCK_JUMP)) != doubted
            || is_behind != (state.meta().clock_behind > 0)
    }
}

impl Clocks {
    /// Why this node may not create stamps: more clocks agree with each other than with its own.
    pub fn disagreement(&self) -> Option<String> {
        // This node's own clock also counts.
        (self.against > self.agree + 1).then(|| self.describe())
    }

    /// Whether other nodes have a different time, and it is not clear which one is wrong.
    pub const fn disputed(&self) -> bool {
        self.against == self.agree + 1
    }

    pub fn describe(&self) -> String {
        let wrong = if self.disputed() { ", and either may be wrong" } else { "" };
        format!(
            "this node's clock is more than {} s away from {} of {} other nodes{wrong}; set the clocks (NTP)",
            CLOCK_TOLERANCE_MS / 1_000,
            self.known - self.agree,
            self.known,
        )
    }

    /// Whether the others confirm a jump of this node's clock: most of them agree with it, and their clocks have not
    /// jumped. If their clocks had also jumped, all might follow the same wrong time server.
    const fn confirm(&self) -> bool {
        self.steady * 2 > self.known
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::time::Duration;

    const YEAR: u64 = 365 * Millis::DAY;
    const T: u64 = 50 * YEAR;

    /// A watch that starts at `wall`. The returned function reads it with a wall clock and the time since the start.
    fn watch(state_time: u64, wall: u64, doubted: bool) -> impl FnMut(u64, u64, u64) -> Reading {
        let (hands, begin) = (Arc::new(AtomicU64::default()), Instant::now());
        let clock = hands.clone();
        let watch = Watch::new(Arc::new(move || Millis(clock.load(Ordering::Relaxed))));
        let read = move |wall, since, state_time, doubted| {
            hands.store(wall, Ordering::Relaxed);
            watch.read_at(begin + Duration::from_millis(since), Millis(state_time), doubted)
        };
        read(wall, 0, state_time, doubted);
        move |wall, since, state_time| read(wall, since, state_time, false)
    }

    #[test]
    fn a_jump_is_measured_from_the_expected_time_not_from_the_last_stamp() {
        let mut read = watch(T, T, false);
        let three_days = 3 * Millis::DAY;
        let quiet = read(T + three_days, three_days, T);
        assert!(quiet.steady && !quiet.jumped(), "there were no requests for three days: {quiet:?}");
        let slewed = read(T + three_days + CLOCK_JUMP, three_days, T);
        assert!(slewed.steady && !slewed.jumped(), "{slewed:?}");
        let since = three_days + 1_000;
        let jumped = read(T + YEAR, since, T);
        assert!(jumped.jumped() && !jumped.steady);
        assert_eq!(jumped.even, Millis(T + three_days + CLOCK_JUMP + 1_000));
        let still = read(T + YEAR + 1_000, since + 1_000, T);
        assert_eq!((still.jumped(), still.even), (true, jumped.even.plus(1_000)), "no jump in the time");
        let right = read(still.even.0 + 5, since + 1_000, T);
        assert!(right.steady && !right.jumped(), "the clock was set right");
    }

    #[test]
    fn confirmed_state_time_ends_the_doubt() {
        let mut read = watch(T, T, false);
        assert!(read(T + YEAR, 10, T).jumped());
        assert!(!read(T + YEAR + 10, 20, T + YEAR).jumped(), "an operator accepted it");
        assert!(read(T + 2 * YEAR, 30, T + YEAR).jumped(), "but the next jump is not confirmed");
    }

    #[test]
    fn a_clock_that_was_set_back_is_right_again_at_the_expected_time() {
        let mut read = watch(T, T, false);
        let back = read(T - YEAR, 1_000, T);
        assert!(!back.steady && !back.jumped());
        let forth = read(T + 2 * Millis::HOUR, 2 * Millis::HOUR, T);
        assert!(forth.steady && !forth.jumped(), "{forth:?}");
    }

    #[test]
    fn the_clock_is_accepted_at_a_start_but_not_after_years_or_in_doubt() {
        let weeks = 200 * Millis::DAY;
        assert!(!watch(T, T + weeks, false)(T + weeks + 5, 5, T).jumped(), "an outage of 200 days");
        assert!(watch(T, T + 2 * YEAR, false)(T + 2 * YEAR + 5, 5, T).jumped(), "two years are not accepted");
        assert!(watch(T, T + weeks, true)(T + weeks + 5, 5, T).jumped(), "a restart confirms nothing");
        assert!(!watch(0, T, false)(T + 5, 5, 0).jumped(), "a fresh server");
        // A machine without a battery starts with an old time, until its clock is set.
        let mut read = watch(T, 1_000, false);
        assert!(!read(2_000, 1_000, T).jumped());
        let set = read(T + weeks, 2_000, T);
        assert!(set.steady && !set.jumped(), "{set:?}");
    }

    #[test]
    fn while_clocks_are_disputed_the_time_continues_without_jumps() {
        let watch = Watch::new(Arc::new(|| Millis(0)));
        assert_eq!(watch.settle(Millis(T), false), Millis(T));
        let on = watch.settle(Millis(T + 15_000), true);
        assert!(on.0 - T < 15_000, "it jumped with the clock: {on:?}");
        assert_eq!(watch.settle(Millis(T + 15_000), false), Millis(T + 15_000), "now others agree with it");
        // A node that has never agreed with another one can only use its own clock.
        assert_eq!(Watch::new(Arc::new(|| Millis(0))).settle(Millis(T), true), Millis(T));
    }

    #[test]
    fn most_other_nodes_confirm_if_their_clocks_did_not_jump() {
        let clocks = |known, agree, steady, against| Clocks { known, agree, steady, against };
        for (some, stamps, disputed, confirms) in [
            (clocks(0, 0, 0, 0), true, false, false),
            (clocks(1, 0, 0, 1), true, true, false),
            (clocks(1, 1, 1, 0), true, false, true),
            (clocks(2, 1, 1, 1), true, false, false),
            (clocks(2, 0, 0, 2), false, false, false),
            (clocks(2, 0, 0, 1), true, true, false),
            (clocks(2, 2, 2, 0), true, false, true),
            (clocks(2, 2, 0, 0), true, false, false),
        ] {
            let found = (some.disagreement().is_none(), some.disputed(), some.confirm());
            assert_eq!(found, (stamps, disputed, confirms), "{some:?}");
        }
    }
}
