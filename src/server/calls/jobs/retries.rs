//! Which of a channel's waiting notices is attempted next, so that no failure holds up a new alert.
//!
//! A raised alert that was never attempted goes first. All other notices are in lanes, one for each severity and one for
//! the ends of alerts. Each lane has its own backoff, and its notices take turns, so one that a channel always refuses
//! stops no other. The notices of one alert keep their order, because the last one tells its state.

use connectors::notice::{Backoff, Pause, PauseScope};
use license::{AlertKey, Notice, Receiver, Severity};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// In the order of urgency.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    New(Reverse<Severity>),
    Raised(Reverse<Severity>),
    Cleared,
}

/// The next notice of one alert.
pub(super) struct Candidate<'a> {
    pub notice: &'a Notice,
    /// The earlier notices of the alert, which would tell a wrong state after this one.
    pub replaced: Vec<u64>,
    pub lane: Lane,
    /// The number of the channel's failure in which it was last attempted.
    pub failure: Option<u64>,
    pub is_due: bool,
}

/// The failures of one channel. A node that takes over begins without them.
#[derive(Clone, Default)]
pub(super) struct Retries {
    failures: u64,
    /// See [`Candidate::failure`], by notice.
    failed: BTreeMap<u64, u64>,
    /// With the time of the next attempt.
    lanes: BTreeMap<Lane, (Backoff, Instant)>,
}

impl Retries {
    /// One candidate for each alert, the most urgent first. See [`Pauses::held_alerts`] for `held`.
    pub fn candidates<'a>(&self, waiting: &[&'a Notice], held: Option<u64>) -> Vec<Candidate<'a>> {
        let mut by_alert = BTreeMap::<&AlertKey, Vec<&Notice>>::new();
        for notice in waiting.iter().copied() {
            by_alert.entry(&notice.alert.key).or_default().push(notice);
        }
        let mut candidates = Vec::from_iter(by_alert.values().map(|notices| self.candidate(notices, held)));
        candidates.sort_by_key(|candidate| (candidate.lane, candidate.failure, candidate.notice.seq));
        candidates
    }

    /// `notices` are those of one alert, oldest first.
    fn candidate<'a>(&self, notices: &[&'a Notice], held: Option<u64>) -> Candidate<'a> {
        let failure = |notice: &Notice| self.failed.get(&notice.seq).copied();
        let candidate = |position: usize, lane, is_due| Candidate {
            notice: notices[position],
            replaced: notices[..position].iter().map(|notice| notice.seq).collect(),
            lane,
            failure: failure(notices[position]),
            is_due,
        };
        let oldest = notices[0];
        let is_new = |notice: &&Notice| !notice.cleared && failure(notice).is_none() && Some(notice.seq) > held;
        if let Some(new) = notices.iter().position(is_new) {
            let position = if failure(oldest).is_some() { new } else { 0 };
            return candidate(position, Lane::New(Reverse(notices[new].alert.severity)), true);
        }
        // A channel may refuse only the ends of alerts. After an outage, the end still arrives first.
        let has_end_just_failed = oldest.cleared && failure(oldest) == Some(self.failures);
        if has_end_just_failed && let Some(raised) = notices.iter().position(|notice| !notice.cleared) {
            return candidate(raised, lane_of(notices[raised]), held.is_none());
        }
        let lane = lane_of(oldest);
        candidate(0, lane, held.is_none() && self.lanes.get(&lane).is_none_or(|(_, due)| *due <= Instant::now()))
    }

    pub fn failed(&mut self, lane: Lane, notices: &[u64], longest: Duration) {
        self.failures += 1;
        self.failed.extend(notices.iter().map(|seq| (*seq, self.failures)));
        let (backoff, due) = self.lanes.entry(lane).or_insert_with(|| (Backoff::default(), Instant::now()));
        *due = Instant::now() + backoff.failed(longest);
    }

    pub fn succeeded(&mut self, lane: Lane) {
        self.lanes.remove(&lane);
    }

    /// Forgets the notices before `seq`.
    pub fn keep_from(&mut self, seq: u64) {
        self.failed = self.failed.split_off(&seq);
    }
}

/// The lane in which a notice is retried.
pub(super) const fn lane_of(notice: &Notice) -> Lane {
    if notice.cleared { Lane::Cleared } else { Lane::Raised(Reverse(notice.alert.severity)) }
}

/// The channels that have asked to be left alone, by name.
#[derive(Default)]
pub(crate) struct Pauses(parking_lot::Mutex<BTreeMap<String, Paused>>);

struct Paused {
    /// The channel as it was then. A change of its address or login ends the pause.
    receiver: Receiver,
    since: Instant,
    time: Duration,
    scope: PauseScope,
    /// See [`PauseScope::Backlog`].
    backlog: u64,
}

impl Pauses {
    /// `None` without a pause. During one, only raised alerts with a higher number than this are attempted.
    pub(super) fn held_alerts(&self, receiver: &Receiver) -> Option<u64> {
        let pauses = self.0.lock();
        let Paused { receiver: old, since, time, scope, backlog } = pauses.get(&receiver.name)?;
        let is_same = (&old.url, &old.from, &old.user) == (&receiver.url, &receiver.from, &receiver.user);
        if !is_same || old.secret != receiver.secret || since.elapsed() >= *time {
            return None;
        }
        Some(match scope {
            PauseScope::Message => 0,
            PauseScope::Backlog => *backlog,
            PauseScope::Channel => u64::MAX,
        })
    }

    pub(super) fn begin(&self, receiver: &Receiver, &Pause { time, scope, .. }: &Pause) {
        let paused = Paused { receiver: receiver.clone(), since: Instant::now(), time, scope, backlog: 0 };
        self.0.lock().insert(receiver.name.clone(), paused);
    }

    /// The channel has refused a raised alert while the notices up to `newest` waited.
    pub(super) fn note_backlog(&self, name: &str, newest: u64) {
        if let Some(paused) = self.0.lock().get_mut(name) {
            paused.backlog = newest;
        }
    }

    pub(super) fn retain(&self, stays: impl Fn(&str) -> bool) {
        self.0.lock().retain(|name, _| stays(name));
    }
}
