//! The queue for seats: first come, first served, with backfill. `docs/jobs.md` states its properties. A waiter takes
//! its seats with a request of its own, so no seat goes to a product that does not know of it.
//!
//! Suppose a pool has 10 seats, of which 8 are leased. Ann waits for 4, and then Bob for 1. The 2 free seats are kept
//! for Ann, or small jobs would starve her. If 7 of the 8 were borrowed instead, the end of all running work would
//! leave her only 3. Then nothing is kept for her, and Bob passes.

mod add_ons;
mod apply;
mod forecast;
mod holdings;
mod limits;
mod plan;
mod ranks;
mod records;
mod turn;

pub(crate) use holdings::Holdings;
pub use limits::{MAX_WAITERS, PLACE_SECONDS};
pub use records::{PastWait, SeparateWait, WaitPart, Waiter};
pub(crate) use turn::{Admission, Turn};

use crate::allocation::{AllocationRule, RuleKind};
use crate::basics::{InstanceId, LicenseId, Millis, VirtualAccountId};
use crate::products::Instance;
use crate::state::State;
use imbl::OrdMap;
use smallvec::{SmallVec, smallvec};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Tickets with their instances, sorted.
type Line = Vec<(u64, InstanceId)>;

/// The index of the waiters of each pool.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Queues(OrdMap<(VirtualAccountId, LicenseId), Arc<Line>>);

impl Queues {
    pub fn add(&mut self, waiter: &Waiter, parts: &[WaitPart]) {
        for part in parts {
            let at = self.before(waiter.va, part.license, part.ticket).len();
            Arc::make_mut(self.0.entry((waiter.va, part.license)).or_default())
                .insert(at, (part.ticket, waiter.instance));
        }
    }

    pub fn remove(&mut self, waiter: &Waiter, parts: &[WaitPart]) {
        for part in parts {
            if let Some(mut line) = self.0.remove(&(waiter.va, part.license)).filter(|line| line.len() > 1) {
                Arc::make_mut(&mut line).retain(|(ticket, _)| *ticket != part.ticket);
                self.0.insert((waiter.va, part.license), line);
            }
        }
    }

    fn licenses(&self, va: VirtualAccountId) -> impl Iterator<Item = LicenseId> {
        self.0.range((va, LicenseId(0))..=(va, LicenseId(u64::MAX))).map(|((_, license), _)| *license)
    }

    pub(crate) fn before(&self, va: VirtualAccountId, license: LicenseId, ticket: u64) -> &[(u64, InstanceId)] {
        self.0.get(&(va, license)).map_or(&[], |line| &line[..line.partition_point(|(other, _)| *other < ticket)])
    }
}

/// Seats that a waiter gets together: its whole request, or one part if it waits separately.
pub(crate) struct Demand<'a> {
    pub instance: &'a Instance,
    ticket: u64,
    pub counts: SmallVec<[(LicenseId, u64); 2]>,
}

impl Demand<'_> {
    /// Whether both lack the same in every forecast, as the jobs of one batch do.
    fn is_like(&self, other: &Self) -> bool {
        let is_same = self.counts == other.counts && self.instance.targets().eq(other.instance.targets());
        is_same && self.is_plain() && other.is_plain()
    }

    /// Whether its counts and the targets of its instance alone decide what it lacks.
    fn is_plain(&self) -> bool {
        let is_shared = self.instance.holder.as_ref().is_some_and(|holder| !holder.shared.is_empty());
        self.instance.usage.is_empty() && self.instance.duplicate.is_none() && !is_shared
    }

    /// The parts of one request have the same ticket.
    pub fn order(&self) -> (u64, Option<LicenseId>) {
        (self.ticket, self.counts.first().map(|(license, _)| *license))
    }
}

impl State {
    /// Sorted by instance.
    pub fn waiters(&self) -> impl Iterator<Item = &Waiter> + Send + '_ {
        self.waiters.rows()
    }

    #[must_use]
    pub fn waiter(&self, id: InstanceId) -> Option<&Waiter> {
        self.waiters.row(&id)
    }

    /// Whether an instance takes each license as soon as it can.
    #[must_use]
    pub fn waits_separately(&self, id: InstanceId) -> bool {
        self.separate_waits.contains_key(&id)
    }

    /// What an instance waits for, sorted by license and count.
    pub(crate) fn wait_parts(&self, id: InstanceId) -> Vec<WaitPart> {
        if let Some(separate) = self.separate_waits.get(&id) {
            return separate.parts.clone();
        }
        let Some(&Waiter { ticket, since, ref counts, .. }) = self.waiter(id) else { return Vec::new() };
        counts.iter().map(|&(license, count)| WaitPart { license, count, ticket, since }).collect()
    }

    pub(crate) fn idle_timeout(&self, instance: &Instance, license: LicenseId) -> Option<&AllocationRule> {
        let mut pools = self.supplying(instance, license, 0);
        pools.find_map(|id| self.rules(instance.va, id)?.period(RuleKind::IdleTimeout, instance))
    }

    pub(crate) fn demands_of(&self, id: InstanceId) -> SmallVec<[Demand<'_>; 1]> {
        let Some((waiter, instance)) = self.waiter(id).zip(self.instance(id)) else { return SmallVec::new() };
        let alone =
            |part: &WaitPart| Demand { instance, ticket: part.ticket, counts: smallvec![(part.license, part.count)] };
        match self.separate_waits.get(&id) {
            Some(separate) => separate.parts.iter().map(alone).collect(),
            None => smallvec![Demand { instance, ticket: waiter.ticket, counts: waiter.counts[..].into() }],
        }
    }

    /// The demands for any of these licenses in their order, up to the ticket `last`.
    pub(crate) fn demands(
        &self,
        va: VirtualAccountId,
        licenses: BTreeSet<LicenseId>,
        last: u64,
    ) -> impl Iterator<Item = Demand<'_>> {
        let line = |license: &LicenseId| self.index.queues.before(va, *license, last.saturating_add(1));
        let mut lines: Vec<_> = licenses.iter().map(line).collect();
        let merged = std::iter::from_fn(move || {
            let next = *lines.iter().filter_map(|line| line.first()).min()?;
            lines.iter_mut().for_each(|line| *line = line.strip_prefix(&[next]).unwrap_or(line));
            Some(next)
        });
        merged
            .flat_map(|(ticket, id)| self.demands_of(id).into_iter().filter(move |demand| demand.ticket == ticket))
            .filter(move |demand| demand.counts.iter().any(|(license, _)| licenses.contains(license)))
    }

    /// The licenses of `counts`, and those that substitution connects with them.
    fn with_substitutes<'a>(&'a self, counts: &'a [(LicenseId, u64)]) -> impl Iterator<Item = LicenseId> {
        counts.iter().flat_map(|(license, _)| self.group(license)).copied()
    }

    /// The waiters of one pool in their order, each with the seats that it lacks and the start of its wait.
    pub fn queue(&self, va: VirtualAccountId, license: LicenseId) -> impl Iterator<Item = (&Instance, u64, Millis)> {
        self.index.queues.before(va, license, u64::MAX).iter().filter_map(move |&(ticket, id)| {
            let instance = self.instance(id)?;
            let mut parts = self.wait_parts(id).into_iter().filter(|part| part.license == license);
            let first = parts.next().filter(|first| first.ticket == ticket)?;
            let count = parts.next_back().unwrap_or(first).count;
            Some((instance, count.saturating_sub(instance.count(license)), first.since))
        })
    }

    /// The pools that have waiters.
    pub fn awaited_pools(&self) -> impl Iterator<Item = (VirtualAccountId, LicenseId)> {
        self.index.queues.0.keys().copied()
    }

    /// Whether an instance has seats or a place to renew.
    #[must_use]
    pub fn renews(&self, instance: &Instance) -> bool {
        instance.leased().next().is_some() || self.waiters.contains_key(&instance.id)
    }

    /// The place in the queue of one license, from 1.
    #[must_use]
    pub fn place(&self, waiter: &Waiter, license: LicenseId) -> u64 {
        let mut parts = self.separate_waits.get(&waiter.instance).into_iter().flat_map(|separate| &separate.parts);
        let ticket = parts.find(|part| part.license == license).map_or(waiter.ticket, |part| part.ticket);
        self.index.queues.before(waiter.va, license, ticket).len() as u64 + 1
    }

    /// The place of an instance in its longest queue, or in its shortest if it waits separately. `None`: it does not
    /// wait, or its next request ends at least a part of the wait.
    #[must_use]
    pub fn waits_at(&self, id: InstanceId, now: Millis) -> Option<u64> {
        let (waiter, instance) = self.waiter(id).zip(self.instance(id))?;
        if !self.goes_on_waiting(instance, waiter, now) {
            return None;
        }
        self.queue_position(id)
    }

    /// The same position, even if the turn of the instance has come.
    #[must_use]
    pub fn queue_position(&self, id: InstanceId) -> Option<u64> {
        let waiter = self.waiter(id)?;
        let places = waiter.counts.iter().map(|(license, _)| self.place(waiter, *license));
        if self.waits_separately(id) { places.min() } else { places.max() }
    }

    /// The instances that lose a seat, a place or their existence by silence, sorted by id, each with its shortest
    /// lease in seconds.
    pub fn leases(&self) -> impl Iterator<Item = (InstanceId, u64)> + Send + '_ {
        let places = self.waiters().map(|waiter| (waiter.instance, waiter.lease_seconds));
        let jobs = self.index.jobs.iter().map(|id| (*id, self.seatless_lease(*id)));
        merged(merged(self.seat_holders(), places, u64::min), jobs, |busy, _| busy)
    }
}

/// Two sorted lists as one. `both` decides for an instance that is in both.
fn merged(
    first: impl Iterator<Item = (InstanceId, u64)>,
    second: impl Iterator<Item = (InstanceId, u64)>,
    both: fn(u64, u64) -> u64,
) -> impl Iterator<Item = (InstanceId, u64)> {
    let (mut first, mut second) = (first.peekable(), second.peekable());
    std::iter::from_fn(move || {
        let Some((id, one)) = first.next_if(|(id, _)| second.peek().is_none_or(|(other, _)| id <= other)) else {
            return second.next();
        };
        Some((id, second.next_if(|(other, _)| *other == id).map_or(one, |(_, other)| both(one, other))))
    })
}
