//! The smallest pool that would have served one day.

use super::{Request, Workload};
use crate::demand::SERVED_WITHIN;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Range;

impl Request {
    /// It is served if it starts by then.
    fn latest_start(&self) -> u64 {
        self.arrival + if self.queues { self.patience.min(SERVED_WITHIN) } else { 0 }
    }

    /// When how many seats come back if it starts at `start`. A run that goes on lasts as long as it has so far.
    fn releases_so_far(&self, start: u64, now: u64) -> impl Iterator<Item = Reverse<(u64, u64)>> {
        let so_far = (start + now.saturating_sub(self.start.unwrap_or(now)) + 1).max(self.earliest_end);
        self.releases_from(start).chain((self.held() > 0).then_some(Reverse((so_far, self.held()))))
    }
}

impl Workload {
    /// The smallest pool in which no request would have been late on this day, whose highest use was `peak`.
    pub(crate) fn need(&self, day: Range<u64>, peak: u64) -> u64 {
        let day = day.start..day.end.min(self.now + 1);
        let requests = Vec::from_iter(self.requests.iter().filter(|request| self.affects(request, &day)));
        let due = || requests.iter().filter(|request| day.contains(&request.latest_start()));
        let started = requests.iter().filter(|request| request.start.is_some_and(|start| day.contains(&start)));
        let largest = due().chain(started).map(|request| request.count + request.idle_reserved).max().unwrap_or(0);
        let least = largest.max(self.held_at(day.start, &requests));
        let mut too_few = least;
        if self.serves(least, &requests, &day) {
            return least;
        }
        let mut enough = too_few + 1;
        while !self.serves(enough, &requests, &day) {
            too_few = enough;
            enough *= 2;
        }
        while too_few + 1 < enough {
            let seats = enough.midpoint(too_few);
            if self.serves(seats, &requests, &day) { enough = seats } else { too_few = seats }
        }
        // The real pool can do better than first come, first served.
        let was_served = due().all(|request| request.start.is_some_and(|start| start <= request.latest_start()));
        if was_served {
            let idle = requests.iter().map(|request| request.idle_reserved).max().unwrap_or(0);
            return enough.min(least.max(peak + idle));
        }
        enough
    }

    /// The run time of a request that was never served is a guess, which must not carry one denial through several days.
    fn affects(&self, request: &Request, day: &Range<u64>) -> bool {
        let latest = request.latest_start();
        let lasts = || request.releases_so_far(latest, self.now).any(|Reverse((at, _))| at > day.start);
        request.arrival < day.end && (latest >= day.start || request.start.is_some() && lasts())
    }

    /// The seats that are in use at a time in any pool that is large enough.
    fn held_at(&self, time: u64, requests: &[&Request]) -> u64 {
        let returned: u64 = self.initial_releases.iter().filter(|(at, _)| *at <= time).map(|(_, count)| count).sum();
        let running = requests.iter().filter(|request| request.latest_start() < time);
        let releases = running.flat_map(|request| request.releases_so_far(request.arrival, self.now));
        let held: u64 = releases.filter(|Reverse((at, _))| *at > time).map(|Reverse((_, count))| count).sum();
        self.initial - returned + held
    }

    /// First come, first served. A request that is late on another day starts anyway.
    fn serves(&self, seats: u64, requests: &[&Request], day: &Range<u64>) -> bool {
        let mut in_use = self.initial;
        let mut releases: BinaryHeap<_> = self.initial_releases.iter().copied().map(Reverse).collect();
        let mut time = 0;
        for request in requests {
            let latest = request.latest_start();
            let fits = |in_use: u64| in_use + request.count + request.idle_reserved <= seats;
            time = time.max(request.arrival);
            while let Some(&Reverse((at, count))) = releases.peek()
                && (at <= time || at <= latest && !fits(in_use))
            {
                releases.pop();
                in_use -= count;
                time = time.max(at);
            }
            if time > latest || !fits(in_use) {
                if day.contains(&latest) {
                    return false;
                }
                time = time.max(latest);
            }
            in_use += request.count;
            releases.extend(request.releases_so_far(time, self.now));
        }
        true
    }
}
