//! Tells waiters their queue position. Those at the front have a request open, which is answered when their turn comes.
//! The others are told to pause, the longer the further back they are and the slower the queue moves.
//!
//! The front and the pauses go by a waiter's rank, which counts only the earlier waiters that could take its seats
//! ([`State::queue_ranks`]).

use super::service::Service;
use agent::renewal::Waiting;
use license::{InstanceId, State, VirtualAccountId};
use net::Closing;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// How many ranks are the front.
pub const FRONT: u64 = 16;
/// How long a request stays open. Agents give up a connection after two seconds of silence.
const HOLD: Duration = Duration::from_secs(1);
/// The shortest and the longest pause in milliseconds for each rank before a waiter. The first bounds the requests of
/// a fast queue. The second bounds how long seats are idle when a queue that stood still starts to move.
const FASTEST: u64 = 4;
const SLOWEST: u64 = 100;
/// A ranking is used this many times as long as it took to make, so ranking needs at most 5 % of one core.
const REUSE: u32 = 20;
/// The limit of that time, in case the process was frozen while it ranked.
const LONGEST_REUSE: Duration = Duration::from_secs(5);
/// The longest pause of a waiter that has no rank yet. It may be next, and must hear of a free seat within a second.
const UNRANKED_PAUSE_MS: u64 = 500;
/// A ranking that has been outdated for this long is dropped, because its queue is gone or short.
const UNUSED: Duration = Duration::from_secs(120);

/// What a waiter was told last. Each holder of a seat has one, so it is small.
#[derive(Clone, Copy, Default)]
pub struct Pace {
    rank: u16,
    pause_ms: u16,
}

impl Pace {
    /// The next pause: half of the time until the turn, at the speed of the last pause.
    pub fn pause_ms(&mut self, rank: u64, longest: u64) -> u64 {
        let (moved, last) = (u64::from(self.rank).saturating_sub(rank), u64::from(self.pause_ms));
        let half_way = (last * rank / 2).checked_div(moved).unwrap_or(u64::MAX);
        let pause = half_way.min(last * 2).clamp(rank * FASTEST, rank * SLOWEST).min(longest);
        [self.rank, self.pause_ms] = [rank, pause].map(|number| number.try_into().unwrap_or(u16::MAX));
        pause
    }
}

/// The latest ranking of each virtual account with a long queue. All polls share it.
#[derive(Default)]
pub(super) struct Ranks(Mutex<BTreeMap<VirtualAccountId, Ranking>>);

struct Ranking {
    /// The state that was ranked. While it is the newest, the ranking does not expire.
    state: Weak<State>,
    expires: Instant,
    waiters: BTreeMap<InstanceId, Ranked>,
}

/// A waiter at the time of a ranking.
struct Ranked {
    /// Its last request. With another one, it may wait for something else.
    request_number: u64,
    /// Its rank, and how far that was ahead of its queue position.
    rank: u64,
    lead: u64,
}

enum Rank {
    Known(u64),
    /// The waiter came after the ranking, and the next one is due in this time.
    DueIn(Duration),
}

impl Ranks {
    fn rank(&self, state: &Arc<State>, va: VirtualAccountId, id: InstanceId, position: u64) -> Rank {
        if self.claim_refresh(state, va) {
            self.refresh(state, va);
        }
        let rankings = self.0.lock();
        let Some(ranking) = rankings.get(&va) else { return Rank::DueIn(Duration::ZERO) };
        let request_number = state.instance(id).map(license::Instance::number);
        match ranking.waiters.get(&id).filter(|ranked| Some(ranked.request_number) == request_number) {
            // Each waiter that has left since the ranking may have been a contender.
            Some(ranked) => Rank::Known(position.saturating_sub(ranked.lead).min(ranked.rank)),
            None => Rank::DueIn(ranking.expires.saturating_duration_since(Instant::now())),
        }
    }

    /// Whether the caller must make a new ranking. Other polls use the old one meanwhile.
    fn claim_refresh(&self, state: &Arc<State>, va: VirtualAccountId) -> bool {
        let now = Instant::now();
        let mut rankings = self.0.lock();
        let empty = || Ranking { state: Weak::new(), expires: now, waiters: BTreeMap::new() };
        let ranking = rankings.entry(va).or_insert_with(empty);
        if now < ranking.expires || std::ptr::eq(ranking.state.as_ptr(), Arc::as_ptr(state)) {
            return false;
        }
        ranking.expires = now + LONGEST_REUSE;
        true
    }

    fn refresh(&self, state: &Arc<State>, va: VirtualAccountId) {
        let begun = Instant::now();
        let ranked = |(id, rank): (InstanceId, u64)| {
            let lead = state.queue_position(id)?.saturating_sub(rank);
            Some((id, Ranked { request_number: state.instance(id)?.number(), rank, lead }))
        };
        let waiters = state.queue_ranks(va).into_iter().filter_map(ranked).collect();
        let now = Instant::now();
        let expires = now + ((now - begun) * REUSE).min(LONGEST_REUSE);
        let mut rankings = self.0.lock();
        rankings.retain(|_, ranking| now < ranking.expires + UNUSED);
        rankings.insert(va, Ranking { state: Arc::downgrade(state), expires, waiters });
    }
}

impl Service {
    /// `None`: the instance must send its request again.
    pub(super) async fn wait(&self, id: InstanceId, closing: Option<&Closing>) -> Option<Waiting> {
        let mut over = std::pin::pin!(tokio::time::timeout(HOLD, Closing::of(closing)));
        loop {
            let (moved, waiting) = (self.leases.moved.notified(), self.waiting(id)?);
            if waiting.pause_ms > 0 {
                return Some(waiting);
            }
            tokio::select! {
                () = moved => {}
                _ = &mut over => return self.waiting(id),
            }
        }
    }

    /// The queue position of a waiter whose turn has not come, and its pause. The front has none.
    fn waiting(&self, id: InstanceId) -> Option<Waiting> {
        let state = self.context.ledger.state();
        let place = state.waits_at(id, self.now())?;
        let waiter = state.waiter(id)?;
        if place <= FRONT {
            return Some(Waiting { place, pause_ms: 0 });
        }
        let pause_ms = match self.leases.ranks.rank(&state, waiter.va, id, place) {
            Rank::Known(..=FRONT) => 0,
            Rank::Known(rank) => self.leases.pause_ms(id, rank, waiter.lease_seconds * 1_000 / 3),
            Rank::DueIn(time) => u64::try_from(time.as_millis() + 1).unwrap_or(u64::MAX).min(UNRANKED_PAUSE_MS),
        };
        Some(Waiting { place, pause_ms })
    }
}
