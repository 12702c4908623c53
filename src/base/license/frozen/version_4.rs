//! The queue of data version 4, which keeps free seats for every waiter. It serves until an upgrade is finished.

use crate::allocation::{RuleKind, SeatRule};
use crate::basics::{Denial, InstanceId, LicenseId, Millis, RefusedLicense, VirtualAccountId};
use crate::pools::Pool;
use crate::products::{Counts, Instance, Sender};
use crate::queue::{Admission, MAX_WAITERS, WaitPart};
use crate::state::{Apply, State};
use std::collections::BTreeMap;

impl State {
    /// Whether these counts are not free now, but will be when others have finished.
    pub(crate) fn must_wait(&self, instance: &Instance, counts: &[(LicenseId, u64)], now: Millis) -> bool {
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

    fn ahead(&self, instance: &Instance, license: LicenseId) -> &[(u64, InstanceId)] {
        self.index.queues.before(instance.va, license, self.waiter(instance.id).map_or(u64::MAX, |own| own.ticket))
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
    pub(crate) fn after_queue(&self, instance: &Instance, license: LicenseId, free: u64) -> u64 {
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

    pub(crate) fn reservations(&self, va: VirtualAccountId, license: LicenseId) -> impl Iterator<Item = (&str, u64)> {
        let rules = self.rules(va, license).into_iter().flat_map(|rules| rules.of(RuleKind::Reserve));
        rules.map(|rule| (rule.name.as_str(), rule.count))
    }
}

impl Apply<'_> {
    /// Puts a product into the queue, or leaves it there, if it wants that and waiting helps. Then it gets none of the
    /// seats that it lacks.
    pub fn queue(
        &mut self,
        instance: &Instance,
        wanted: &mut Counts,
        refused: &mut Vec<RefusedLicense>,
        sender: &Sender,
    ) -> bool {
        if !sender.waits && self.state.waiters.is_empty() {
            return false;
        }
        let lease = |id| self.state.license(id).map_or(0, |license| license.policy.lease_seconds);
        let counts: Vec<_> =
            wanted.iter().copied().filter(|&(id, count)| lease(id) > 0 && count > instance.count(id)).collect();
        if self.state.waiter(instance.id).is_some_and(|waiter| waiter.counts != counts) {
            self.leave_queue(instance);
        }
        let may_wait = sender.waits && sender.seats.is_some() && sender.borrow_days.is_none() && refused.is_empty();
        if !(may_wait
            && self.only_lacks_seats(instance, wanted, sender)
            && self.state.must_wait(instance, &counts, self.now))
        {
            return false;
        }
        if self.state.waiter(instance.id).is_none() {
            let ticket = self.next_id();
            let part = |(license, count)| WaitPart { license, count, ticket, since: self.now };
            self.put_waiter(instance, &Vec::from_iter(counts.into_iter().map(part)), false);
        }
        let Some(waiter) = self.state.waiter(instance.id) else { return false };
        for (id, count) in wanted.iter_mut().filter(|one| waiter.counts.contains(one)) {
            let reason = Denial::Queued { place: self.state.place(waiter, *id) };
            refused.extend(self.state.license(*id).map(|l| RefusedLicense {
                tag: l.tag.clone(),
                count: *count,
                reason,
            }));
            *count = instance.count(*id);
        }
        wanted.retain(|(_, count)| *count > 0);
        true
    }

    /// Whether something would be refused, and only for reasons that pass.
    fn only_lacks_seats(&self, instance: &Instance, wanted: &Counts, sender: &Sender) -> bool {
        use Denial::{NotEnough, SeatsRecovering, Unavailable, UserCapped};
        let more = wanted.iter().filter(|(id, count)| *count > instance.count(*id));
        let denied = more.filter_map(|(id, count)| {
            self.limit(instance, self.state.license(*id)?, *count, sender, &Admission::default())
        });
        denied
            .map(|(_, why)| matches!(why, NotEnough { .. } | Unavailable { .. } | UserCapped { .. } | SeatsRecovering))
            .min()
            == Some(true)
    }
}
