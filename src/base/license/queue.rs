//! The queue for seats: first come, first served.
//!
//! Free seats are kept for the waiters in their order, also while they are too few for the first. A waiter takes all
//! that it wants with a request of its own, so no seat goes to a product that does not know of it.

use super::*;
use imbl::OrdMap;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Tickets with their instances, sorted.
type Line = Vec<(u64, InstanceId)>;

/// The index of the waiters of each pool.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Queues(OrdMap<(VirtualAccountId, LicenseId), Arc<Line>>);

impl Queues {
    pub fn add(&mut self, waiter: &Waiter) {
        for (license, _) in &waiter.counts {
            let at = self.before(waiter.va, *license, waiter.ticket).len();
            Arc::make_mut(self.0.entry((waiter.va, *license)).or_default())
                .insert(at, (waiter.ticket, waiter.instance));
        }
    }

    pub fn remove(&mut self, waiter: &Waiter) {
        for (license, _) in &waiter.counts {
            if let Some(mut line) = self.0.remove(&(waiter.va, *license)).filter(|line| line.len() > 1) {
                Arc::make_mut(&mut line).retain(|(ticket, _)| *ticket != waiter.ticket);
                self.0.insert((waiter.va, *license), line);
            }
        }
    }

    fn before(&self, va: VirtualAccountId, license: LicenseId, ticket: u64) -> &[(u64, InstanceId)] {
        self.0.get(&(va, license)).map_or(&[], |line| &line[..line.partition_point(|(other, _)| *other < ticket)])
    }
}

impl State {
    /// Sorted by instance.
    pub fn waiters(&self) -> impl Iterator<Item = &Waiter> + Send + '_ {
        self.waiters.values().map(|waiter| &**waiter)
    }

    #[must_use]
    pub fn waiter(&self, id: InstanceId) -> Option<&Waiter> {
        self.waiters.get(&id).map(|waiter| &**waiter)
    }

    /// Whether an instance has seats or a place to renew.
    #[must_use]
    pub fn renews(&self, instance: &Instance) -> bool {
        instance.leased().next().is_some() || self.waiters.contains_key(&instance.id)
    }

    /// The stored sums from this day on, oldest first. See also [`Instance::unsummed`].
    pub fn seat_use(&self, day: u64) -> impl Iterator<Item = &SeatUse> {
        self.seat_use.range((day, VirtualAccountId(0), LicenseId(0), Default::default())..).map(|(_, sum)| &**sum)
    }

    /// The place in the queue of one license, from 1.
    #[must_use]
    pub fn place(&self, waiter: &Waiter, license: LicenseId) -> u64 {
        self.index.queues.before(waiter.va, license, waiter.ticket).len() as u64 + 1
    }

    /// The place of an instance in its longest queue. `None`: it does not wait, or its next request ends the wait.
    #[must_use]
    pub fn waits_at(&self, id: InstanceId, now: Millis) -> Option<u64> {
        let (waiter, instance) = self.waiter(id).zip(self.instance(id))?;
        let place = waiter.counts.iter().map(|(license, _)| self.place(waiter, *license)).max();
        place.filter(|_| self.must_wait(instance, &waiter.counts, now))
    }

    /// When a waiter renews its authorization of `at`. Unlike a refused product, it need not ask after each lease.
    #[must_use]
    pub fn next_contact_in_queue(&self, instance: &Instance, at: Millis) -> Millis {
        // It lacks licenses, as a product does that is out of compliance.
        self.authorization_of(instance, at, 1, None, &[]).next_contact
    }

    /// The instances that lose a seat, a place or their existence by silence, sorted by id, each with its shortest
    /// lease in seconds.
    pub fn leases(&self) -> impl Iterator<Item = (InstanceId, u64)> + Send + '_ {
        let places = self.waiters().map(|waiter| (waiter.instance, waiter.lease_seconds));
        let jobs = self.index.jobs.iter().map(|id| (*id, IDLE_JOB_SECONDS));
        merged(merged(self.seat_holders(), places, u64::min), jobs, |busy, _| busy)
    }

    /// Whether these counts are not free now, but will be when others have finished.
    pub(super) fn must_wait(&self, instance: &Instance, counts: &[(LicenseId, u64)], now: Millis) -> bool {
        let short = |&(id, count): &(LicenseId, u64)| {
            let Some(license) = self.license(id).filter(|license| license.policy.lease_seconds > 0) else {
                return false;
            };
            let left = |free| self.after_queue(instance, id, self.unreserved(instance, license, free));
            self.recovers(license, now)
                || self.exceeded_cap(instance, id, count).is_some()
                || self.free(instance.va, id).is_some_and(|free| left(free) < self.lacking(instance, id, count))
        };
        let has_room = |id| self.ahead(instance, id).len() < MAX_WAITERS;
        counts.iter().any(short) && counts.iter().all(|&(id, count)| has_room(id) && self.can_have(instance, id, count))
    }

    /// Whether data was lost, and unknown holders may still have seats of a license with a limit.
    pub(super) fn recovers(&self, license: &License, now: Millis) -> bool {
        let lease = license.policy.lease_seconds.max(self.meta.forgotten_lease);
        license.policy.over_use != OverUse::Allow && now < self.meta.seats_forgotten.plus(Seat::patience(lease))
    }

    /// Until when seats are held back for unknown holders. `None` if no data was ever lost.
    #[must_use]
    pub fn seat_recovery_end(&self) -> Option<Millis> {
        let lost = Some(self.meta.seats_forgotten).filter(|at| *at > Millis(0))?;
        let lease = self.licenses.values().map(|license| license.policy.lease_seconds).max()?;
        Some(lost.plus(Seat::patience(lease.max(self.meta.forgotten_lease))))
    }

    fn ahead(&self, instance: &Instance, license: LicenseId) -> &[(u64, InstanceId)] {
        self.index.queues.before(instance.va, license, self.waiter(instance.id).map_or(u64::MAX, |own| own.ticket))
    }

    fn lacking(&self, instance: &Instance, license: LicenseId, count: u64) -> u64 {
        self.adds(instance, license, count).saturating_sub(self.adds(instance, license, instance.count(license)))
    }

    fn reservations(&self, va: VirtualAccountId, license: LicenseId) -> impl Iterator<Item = (&str, u64)> {
        self.seat_rules.get(&(va, license)).into_iter().flat_map(|rules| rules.reservations())
    }

    /// Whether an instance could have this count if nobody else had any. If not, it would block the queue for ever.
    fn can_have(&self, instance: &Instance, license: LicenseId, count: u64) -> bool {
        let (va, label) = (instance.va, instance.name_for(SeatRule::Reservation));
        let purchased = |id| self.pool(va, id).map_or(0, |pool| pool.purchased);
        let usable = |id| {
            let sum = |own| self.reservations(va, id).filter(|(name, _)| (*name == label) == own).map(|(_, n)| n).sum();
            purchased(id).saturating_sub(sum(false)).max(purchased(id).min(sum(true)))
        };
        let all: u64 = self.lenders(license).into_iter().chain([license]).map(usable).sum();
        let beyond = self.license(license).and_then(|known| known.policy.over_use.beyond(purchased(license)));
        beyond.is_none_or(|beyond| count * instance.copies(license) <= all + beyond)
            && self.cap(instance, license).is_none_or(|cap| count <= cap)
    }

    /// How many of the `free` licenses the earlier waiters leave for an instance.
    pub(super) fn after_queue(&self, instance: &Instance, license: LicenseId, free: u64) -> u64 {
        if free == 0 || self.waiters.is_empty() {
            return free;
        }
        let awaited = |lender| {
            let spare = self.pool(instance.va, lender).map_or(0, Pool::spare);
            spare - self.after_line(instance, lender, spare)
        };
        self.after_line(
            instance,
            license,
            self.lenders(license).into_iter().map(awaited).fold(free, u64::saturating_sub),
        )
    }

    /// The same for the waiters of one license. Each takes from the reservation of its label first. One whose user is at
    /// the cap holds up only this user.
    fn after_line(&self, instance: &Instance, license: LicenseId, free: u64) -> u64 {
        let (va, label) = (instance.va, instance.name_for(SeatRule::Reservation));
        let unused =
            |(name, count): (_, u64)| (name, count.saturating_sub(self.held(va, license, SeatRule::Reservation, name)));
        let mut reserved: BTreeMap<&str, u64> = self.reservations(va, license).map(unused).collect();
        let own = |reserved: &BTreeMap<&str, u64>| reserved.get(label).map_or(0, |own| free.min(*own));
        let (mut common, mut by_user) = (free - own(&reserved), BTreeMap::<&str, u64>::new());
        let wishes = self.ahead(instance, license).iter().filter_map(|(_, id)| {
            Some((self.instance(*id)?, self.waiter(*id)?.counts.iter().find(|(wanted, _)| *wanted == license)?.1))
        });
        for (other, count) in wishes {
            if common + own(&reserved) == 0 {
                return 0;
            }
            let earlier = by_user.entry(other.name_for(SeatRule::Cap)).or_default();
            let capped = self.exceeded_cap(other, license, count + *earlier).is_some();
            *earlier += count.saturating_sub(other.count(license));
            if !capped {
                let needed = self.lacking(other, license, count);
                let room = reserved.entry(other.name_for(SeatRule::Reservation)).or_default();
                common = common.saturating_sub(needed.saturating_sub(*room));
                *room = room.saturating_sub(needed);
            }
        }
        let user = instance.name_for(SeatRule::Cap);
        let below_cap = by_user.get(user).zip(self.cap(instance, license));
        let below_cap =
            below_cap.map(|(earlier, cap)| cap.saturating_sub(earlier + self.held(va, license, SeatRule::Cap, user)));
        below_cap.into_iter().fold(common + own(&reserved), u64::min)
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
