//! The recorded requests of a pool, and their replay with another number of seats. `docs/demand.md` has the limits.

use crate::{DemandEntry, DemandKind, Millis, Pool, State};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};
use std::ops::Range;

/// A request for seats. Times are milliseconds.
#[derive(Clone, Debug)]
struct Request {
    arrival: u64,
    count: u64,
    /// How long it waits at most.
    patience: u64,
    /// When it was served.
    start: Option<u64>,
    /// How many seats it gave back how long after that. It holds the rest to the end.
    releases: Vec<(u64, u64)>,
}

impl Request {
    fn held(&self) -> u64 {
        self.count - self.releases.iter().map(|(count, _)| count).sum::<u64>()
    }
}

/// The requests of one pool.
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
        let log = || state.demand_log(pool.va, pool.license);
        let sum = |kinds: &[DemandKind]| -> u64 {
            log().filter(|entry| kinds.contains(&entry.kind)).map(|entry| entry.count).sum()
        };
        let initial = (pool.in_use + sum(&[DemandKind::Released]))
            .saturating_sub(sum(&[DemandKind::Taken, DemandKind::TakenOrWaiting]));
        let mut reader = Reader { initial, ..Reader::default() };
        log().for_each(|entry| reader.read(entry));
        for (_, count, since) in state.queue(pool.va, pool.license) {
            reader.add(since.0, count, u64::MAX, None);
        }
        let Reader { mut requests, initial_releases, .. } = reader;
        requests.sort_by_key(|request| request.arrival);
        guess_run_times(&mut requests);
        Self { requests, initial, initial_releases, period: period.start.0..period.end.0, now: state.now().0 }
    }

    /// The arrival of the first request that is counted. `None` if there is none.
    #[must_use]
    pub fn since(&self) -> Option<Millis> {
        self.requests.iter().map(|request| request.arrival).find(|arrival| self.period.contains(arrival)).map(Millis)
    }

    /// First come, first served, with a hard limit of `seats`.
    #[must_use]
    pub fn replay(&self, seats: u64) -> Estimate {
        let releases = self.initial_releases.iter().copied().map(Reverse).collect();
        let mut replay = Replay {
            workload: self,
            seats,
            in_use: self.initial,
            releases,
            queue: VecDeque::new(),
            estimate: Estimate::default(),
        };
        for request in &self.requests {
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
            let deadline = request.arrival.saturating_add(request.patience);
            replay.count(request, deadline.min(self.now).max(request.arrival + 1), deadline <= self.now);
        }
        replay.estimate
    }

    /// The smallest pool that serves `percent` of the requests at once.
    #[must_use]
    pub fn smallest_pool(&self, percent: u64) -> u64 {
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

/// A request that was never served gets the run time of the last one before it that has ended.
fn guess_run_times(requests: &mut [Request]) {
    let run_time = |request: &Request| request.releases.last().map(|(_, after)| *after);
    let mut last = requests.iter().find_map(run_time);
    for request in requests {
        last = run_time(request).or(last);
        if request.start.is_none() {
            request.releases.extend(last.map(|after| (request.count, after)));
        }
    }
}

/// Makes requests from the entries of a demand log.
#[derive(Default)]
struct Reader {
    requests: Vec<Request>,
    /// The requests of each holder that still have seats, oldest first.
    open: BTreeMap<u64, Vec<usize>>,
    /// What is still in use from before the log.
    initial: u64,
    initial_releases: Vec<(u64, u64)>,
}

impl Reader {
    fn add(&mut self, arrival: u64, count: u64, patience: u64, start: Option<u64>) {
        self.requests.push(Request { arrival, count, patience, start, releases: Vec::new() });
    }

    fn read(&mut self, &DemandEntry { at: Millis(at), kind, holder, count, waited, .. }: &DemandEntry) {
        match kind {
            DemandKind::Taken | DemandKind::TakenOrWaiting => {
                self.open.entry(holder).or_default().push(self.requests.len());
                self.add(at, count, if kind == DemandKind::Taken { 0 } else { u64::MAX }, Some(at));
            }
            DemandKind::Denied | DemandKind::GaveUp => self.add(at.saturating_sub(waited), count, waited, None),
            DemandKind::Waited => {
                let newest = self.open.get(&holder).and_then(|open| self.requests.get_mut(*open.last()?));
                if let Some(request) = newest.filter(|request| request.start == Some(at)) {
                    request.arrival = request.arrival.min(at.saturating_sub(waited));
                    request.patience = request.patience.max(waited);
                }
            }
            DemandKind::Released => self.release(holder, count, at),
        }
    }

    fn release(&mut self, holder: u64, mut count: u64, at: u64) {
        count -= self.close(holder, count, at);
        let initial = count.min(self.initial);
        self.initial_releases.extend((initial > 0).then_some((at, initial)));
        self.initial -= initial;
        count -= initial;
        // Seats change their holder when the vendor changes how a license is counted.
        while count > 0
            && let Some(&other) = self.open.keys().next()
        {
            count -= self.close(other, count, at);
        }
    }

    /// Gives back up to `count` seats of a holder, the newest first. Returns how many it had.
    fn close(&mut self, holder: u64, count: u64, at: u64) -> u64 {
        let mut open = self.open.remove(&holder).unwrap_or_default();
        let mut closed = 0;
        while closed < count
            && let Some(newest) = open.pop()
        {
            let request = &mut self.requests[newest];
            let seats = request.held().min(count - closed);
            request.releases.push((seats, at.saturating_sub(request.start.unwrap_or(at))));
            open.extend((request.held() > 0).then_some(newest));
            closed += seats;
        }
        self.open.extend((!open.is_empty()).then_some((holder, open)));
        closed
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

impl Replay<'_> {
    const fn fits(&self, request: &Request) -> bool {
        self.in_use + request.count <= self.seats
    }

    /// Handles the releases and the time limits up to `until`.
    fn advance(&mut self, until: u64) {
        let deadline = |request: &Request| request.arrival.saturating_add(request.patience);
        loop {
            let release = self.releases.peek().map(|Reverse((at, _))| *at);
            let next = release.into_iter().chain(self.queue.front().map(|first| deadline(first))).min();
            let Some(now) = next.filter(|next| *next <= until) else { return };
            while let Some(&Reverse((_, count))) = self.releases.peek().filter(|Reverse((at, _))| *at <= now) {
                self.releases.pop();
                self.in_use -= count;
            }
            while let Some(&first) = self.queue.front() {
                if deadline(first) >= now && self.fits(first) {
                    self.serve(first, now);
                } else if deadline(first) <= now {
                    self.count(first, deadline(first), true);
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
        self.releases.extend(request.releases.iter().map(|(count, after)| Reverse((now + after, *count))));
        self.count(request, now, false);
    }

    fn count(&mut self, request: &Request, now: u64, is_denied: bool) {
        if !self.workload.period.contains(&request.arrival) {
            return;
        }
        let waited = now - request.arrival;
        let estimate = &mut self.estimate;
        estimate.requests += 1;
        estimate.served_at_once += u64::from(waited == 0 && !is_denied);
        estimate.denials += u64::from(is_denied);
        estimate.waits += u64::from(waited > 0);
        estimate.waited = estimate.waited.saturating_add(waited);
        estimate.longest_wait = estimate.longest_wait.max(waited);
    }
}
