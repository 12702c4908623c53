//! The queue of data version 4, which keeps free seats for every waiter. It serves until an upgrade is finished.

use crate::basics::{InstanceId, LicenseId, MAX_WAITERS, Millis};
use crate::pools::{Pool, SeatRule};
use crate::products::Instance;
use crate::state::State;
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
}
