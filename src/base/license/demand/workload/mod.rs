//! The recorded requests of a pool, and their replay with another number of seats. `docs/reference/demand.md` has the limits.

mod inference;
mod need;
mod reader;

use crate::basics::{DENIAL_MEMORY, LicenseId, Millis, VirtualAccountId};
use crate::pools::Pool;
use crate::state::State;
use inference::complete_requests;
use reader::Reader;
use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::ops::Range;

/// A request for seats. Times are milliseconds.
#[derive(Clone, Debug, Default)]
struct Request {
    arrival: u64,
    count: u64,
    /// How long it waits at most.
    patience: u64,
    /// It chose to wait in the queue. A request that was denied and retried did not.
    queues: bool,
    /// It was never served, and is larger than the whole pool. That can be a mistake, so it proves no need.
    is_oversized: bool,
    /// See [`crate::DemandEntry::idle_reserved`].
    idle_reserved: u64,
    /// When it was served.
    start: Option<u64>,
    /// How many seats it gave back how long after that. It holds the rest to the end.
    releases: Vec<(u64, u64)>,
    /// See [`crate::DemandEntry::origin`] and the caps that follow it.
    origin: u32,
    caps: [(u32, u32); 2],
    /// When another request took the place of this one, which was never served.
    superseded: Option<u64>,
    /// When its script started the next job.
    earliest_end: u64,
}

impl Request {
    fn held(&self) -> u64 {
        self.count - self.releases.iter().map(|(count, _)| count).sum::<u64>()
    }

    const fn deadline(&self) -> u64 {
        self.arrival.saturating_add(self.patience)
    }

    /// `None` while it holds seats.
    fn run_time(&self) -> Option<u64> {
        if self.held() > 0 { None } else { self.releases.last().map(|(_, after)| *after) }
    }

    /// When how many seats come back, if it is served at `start`.
    fn releases_from(&self, start: u64) -> impl Iterator<Item = Reverse<(u64, u64)>> {
        self.releases.iter().map(move |(count, after)| Reverse((self.earliest_end.max(start + after), *count)))
    }
}

/// The requests of one pool.
#[derive(Default)]
pub struct Workload {
    /// By arrival.
    requests: Vec<Request>,
    /// The seats that were in use when the log began, and when how many of them came back.
    initial: u64,
    initial_releases: Vec<(u64, u64)>,
    /// Only requests that arrive in it are counted.
    period: Range<u64>,
    now: u64,
}

/// What a pool of some size does with a workload.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Estimate {
    pub requests: u64,
    pub served_at_once: u64,
    /// At once, or at the end of their patience.
    pub denials: u64,
    pub waits: u64,
    /// The sum and the longest of the waits, in milliseconds.
    pub waited: u64,
    pub longest_wait: u64,
    pub peak: u64,
}

impl Workload {
    #[must_use]
    pub fn of(state: &State, pool: &Pool, period: Range<Millis>) -> Self {
        Self::of_licenses(state, pool.va, &[pool.license], period)
    }

    /// The requests for several licenses, as if they were one pool.
    pub(crate) fn of_licenses(
        state: &State,
        va: VirtualAccountId,
        licenses: &[LicenseId],
        period: Range<Millis>,
    ) -> Self {
        let mut workload = Self { period: period.start.0..period.end.0, now: state.now().0, ..Self::default() };
        // The requests of the day before occupy seats, too.
        let since = Millis(period.start.0.saturating_sub(Millis::DAY));
        for license in licenses {
            let Reader { mut requests, initial, initial_releases, .. } = Reader::of(state, va, *license, since);
            // If nothing has ever run, only requests that come close together are known to overlap.
            let unknown_run = if initial > 0 { Millis::DAY } else { DENIAL_MEMORY };
            complete_requests(&mut requests, workload.now, unknown_run);
            let largest = state.largest_request(va, *license).unwrap_or(u64::MAX);
            for request in &mut requests {
                request.is_oversized = request.start.is_none() && request.count > largest;
            }
            workload.requests.extend(requests);
            workload.initial += initial;
            workload.initial_releases.extend(initial_releases);
        }
        workload.requests.sort_by_key(|request| request.arrival);
        workload
    }

    fn counted(&self) -> impl Iterator<Item = &Request> {
        self.requests.iter().filter(|request| self.period.contains(&request.arrival))
    }

    /// The arrival of the first request that is counted. `None` if there is none.
    #[must_use]
    pub fn since(&self) -> Option<Millis> {
        self.counted().next().map(|request| Millis(request.arrival))
    }

    /// First come, first served, with a hard limit of `seats`.
    #[must_use]
    pub fn replay(&self, seats: u64) -> Estimate {
        let mut replay = Replay::new(self, seats);
        for request in self.requests.iter() {
            replay.advance(request.arrival);
            if replay.queue.is_empty() && replay.fits(request) {
                replay.serve(request, request.arrival);
            } else if request.patience == 0 || request.count > seats {
                replay.count(request, request.arrival, true);
            } else {
                replay.queue.push_back(request);
            }
        }
        replay.advance(u64::MAX - 1);
        // They wait for seats that are still in use.
        while let Some(request) = replay.queue.pop_front() {
            let deadline = request.deadline();
            replay.count(request, deadline.min(self.now).max(request.arrival + 1), deadline <= self.now);
        }
        replay.estimate
    }

    /// The smallest pool that serves `percent` of the requests at once.
    #[must_use]
    pub fn smallest_pool(&self, percent: u64) -> u64 {
        if self.since().is_none() {
            return 0;
        }
        let mut enough = self.replay(u64::MAX).peak;
        let mut too_few = 0;
        while too_few + 1 < enough {
            let seats = enough.midpoint(too_few);
            let estimate = self.replay(seats);
            if estimate.served_at_once * 100 >= estimate.requests * percent { enough = seats } else { too_few = seats }
        }
        enough
    }
}

/// A replay in progress.
struct Replay<'a> {
    workload: &'a Workload,
    seats: u64,
    in_use: u64,
    /// When how many seats come back.
    releases: BinaryHeap<Reverse<(u64, u64)>>,
    queue: VecDeque<&'a Request>,
    estimate: Estimate,
}

impl<'a> Replay<'a> {
    fn new(workload: &'a Workload, seats: u64) -> Self {
        let releases = workload.initial_releases.iter().copied().map(Reverse).collect();
        Self {
            workload,
            seats,
            in_use: workload.initial,
            releases,
            queue: VecDeque::new(),
            estimate: Estimate::default(),
        }
    }

    const fn fits(&self, request: &Request) -> bool {
        self.in_use + request.count <= self.seats
    }

    /// Handles the releases and the time limits up to `until`.
    fn advance(&mut self, until: u64) {
        loop {
            let release = self.releases.peek().map(|Reverse((at, _))| *at);
            let next = release.into_iter().chain(self.queue.front().map(|first| first.deadline())).min();
            let Some(now) = next.filter(|next| *next <= until) else { return };
            while let Some(&Reverse((_, count))) = self.releases.peek().filter(|Reverse((at, _))| *at <= now) {
                self.releases.pop();
                self.in_use -= count;
            }
            while let Some(&first) = self.queue.front() {
                if first.deadline() >= now && self.fits(first) {
                    self.serve(first, now);
                } else if first.deadline() <= now {
                    self.count(first, first.deadline(), true);
                } else {
                    break;
                }
                self.queue.pop_front();
            }
        }
    }

    fn serve(&mut self, request: &Request, now: u64) {
        self.in_use += request.count;
        self.estimate.peak = self.estimate.peak.max(self.in_use);
        self.releases.extend(request.releases_from(now));
        self.count(request, now, false);
    }

    fn count(&mut self, request: &Request, now: u64, is_denied: bool) {
        if !self.workload.period.contains(&request.arrival) {
            return;
        }
        // A wait that still goes on counts up to the present in every pool, or a larger pool could seem slower.
        let still_waits = request.start.is_none() && request.deadline() > self.workload.now;
        let until = if still_waits { now.min(self.workload.now.max(request.arrival + 1)) } else { now };
        let waited = until - request.arrival;
        let estimate = &mut self.estimate;
        estimate.requests += 1;
        estimate.served_at_once += u64::from(waited == 0 && !is_denied);
        estimate.denials += u64::from(is_denied);
        estimate.waits += u64::from(waited > 0);
        estimate.waited = estimate.waited.saturating_add(waited);
        estimate.longest_wait = estimate.longest_wait.max(waited);
    }
}
