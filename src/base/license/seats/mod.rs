//! How long a product may keep a license. The server must never hand out a license that a silent product still uses. So
//! a floating [`Seat`] has a lease, a borrowed one has a date, and a [`Claim`] ends with the grace period. The licenses
//! of a removed product stay in use until then ([`Unreturned`]), and those of a [`NamedUser`] until an administrator
//! frees the name.

mod apply;
mod claims;
mod limits;
mod named;
mod records;

pub(crate) use apply::borrow::{AWAITED, borrowed_days};
pub(crate) use apply::{lease_of, still_held};
pub use limits::{BORROW_MARGIN, IDLE_JOB_SECONDS, LEASES_PER_COMMAND, MAX_SEAT_SUMS, SEAT_USERS_PER_DAY};
pub use named::NamedUser;
pub(crate) use named::Names;
pub use records::{Claim, ProductUse, Seat, SeatUse, Silent, Unreturned};

use crate::basics::{AccountId, Cause, Digest32, GroupId, InstanceId, LicenseId, Millis, VirtualAccountId};
use crate::pools::Pool;
use crate::products::Instance;
use crate::state::{Index, State};
use crate::terms::{License, OverUse};
use smol_str::SmolStr;
use std::ops::Range;

impl State {
    /// Why an instance cannot take `needed` more, if there is more to say than that all are in use.
    pub(crate) fn cause(&self, instance: &Instance, license: &License, needed: u64) -> Option<Cause> {
        let (va, id, now) = (instance.va, license.id, self.meta.expiry);
        let missing = needed.saturating_sub(self.free_in(va, id).unwrap_or(0));
        if missing == 0 {
            return Some(if self.free(va, id) >= Some(needed) { Cause::Reserved } else { Cause::HeldAfterTransfer });
        }
        if self.is_blocked_by_names(va, license, needed) {
            return Some(Cause::Assigned);
        }
        let usable = [vec![id], self.lenders(id)].concat();
        let pools = |va| usable.iter().filter_map(move |id| self.pool(va, *id));
        let purchased: u64 = pools(va).map(|pool| pool.purchased_at(now)).sum();
        let held_back = |id: &LicenseId| {
            let first = self.index.held_back_in.get_next(&(va, *id, Millis(0), InstanceId(0)));
            first.is_some_and(|first| (first.0, first.1) == (va, *id))
        };
        let others = self.virtual_accounts(license.account).filter(|other| other.id != va);
        if purchased >= needed && usable.iter().any(held_back) {
            Some(Cause::HeldBack)
        } else if self.pool(va, id).is_some_and(|pool| pool.substitution <= -missing.cast_signed()) {
            Some(Cause::Lent)
        } else if others.flat_map(|other| pools(other.id)).map(Pool::spare).sum::<u64>() >= missing {
            Some(Cause::Elsewhere)
        } else {
            self.cause_by_term(va, license, missing)
        }
    }

    /// The instances with seats, sorted by id, each with its shortest lease in seconds.
    pub fn seat_holders(&self) -> impl Iterator<Item = (InstanceId, u64)> + Send + '_ {
        self.index.seat_holders.iter().map(|(id, lease)| (*id, *lease))
    }

    /// The instances with borrowed licenses.
    pub fn borrowers(&self) -> impl Iterator<Item = InstanceId> {
        self.index.borrowers.iter().map(|(_, id)| *id)
    }

    /// See [`Unreturned`].
    pub fn unreturned(&self) -> impl Iterator<Item = &Instance> {
        self.unreturned.values().map(|kept| &kept.product)
    }

    /// Those of them that an administrator can free.
    pub fn held_back(&self) -> impl Iterator<Item = &Unreturned> {
        self.unreturned.rows().filter(|kept| kept.held_back)
    }

    /// Those that are held back for the product with this key.
    pub fn held_back_for(&self, key_hash: Digest32) -> impl Iterator<Item = &Unreturned> {
        let keys = self.index.held_back.range((key_hash, Default::default())..);
        keys.take_while(move |(own, _)| *own == key_hash).filter_map(|(_, key)| Some(&**self.unreturned.get(key)?))
    }

    /// The stored sums from this day on, oldest first. See also [`Instance::unsummed`].
    pub fn seat_use(&self, day: u64) -> impl Iterator<Item = &SeatUse> {
        self.seat_use.range((day, VirtualAccountId(0), LicenseId(0), Default::default())..).map(|(_, sum)| &**sum)
    }

    /// Whether data was lost, and unknown holders may still have seats of a license with a limit.
    pub(crate) fn recovers(&self, license: &License, now: Millis) -> bool {
        license.over_use() != OverUse::Allow && self.has_unknown_holders(license, now)
    }

    /// The same for any license.
    pub(crate) fn has_unknown_holders(&self, license: &License, now: Millis) -> bool {
        let lease = license.policy.lease_seconds.max(self.meta.forgotten_lease);
        now < self.meta.seats_forgotten.plus(Seat::patience(lease))
    }

    /// Until when seats are held back for unknown holders. `None` if no data was ever lost.
    #[must_use]
    pub fn seat_recovery_end(&self) -> Option<Millis> {
        let lost = Some(self.meta.seats_forgotten).filter(|at| *at > Millis(0))?;
        let lease = self.licenses.values().map(|license| license.policy.lease_seconds).max()?;
        Some(lost.plus(Seat::patience(lease.max(self.meta.forgotten_lease))))
    }

    /// The products with seats of one pool: those with a lease, oldest first, then those that have borrowed.
    pub fn pool_holders(&self, va: VirtualAccountId, license: LicenseId) -> impl Iterator<Item = &Instance> {
        let pool = (va, license, Millis(0), InstanceId(0))..(va, license, Millis(u64::MAX), InstanceId(0));
        let leasing = self.index.seats.range(pool).map(|(.., id)| *id);
        leasing.chain(self.index.holdings.borrowed.instances(va, license)).filter_map(|id| self.instance(id))
    }

    /// Whether a seat is in the history and the sums. A license that is not floating can be borrowed, too.
    pub(crate) fn is_floating(&self, seat: &Seat) -> bool {
        seat.until.is_none() || self.license(seat.license).is_some_and(|license| license.policy.lease_seconds > 0)
    }

    /// The floating seats in use in a pool, each with its holder and whether it is borrowed.
    pub(crate) fn floating_seats(
        &self,
        va: VirtualAccountId,
        license: LicenseId,
    ) -> impl Iterator<Item = (&Instance, &Seat, bool)> {
        let removed = self.unreturned.rows().filter(move |kept| kept.product.va == va);
        let holders = self.pool_holders(va, license).map(|holder| (holder, false));
        holders.chain(removed.map(|kept| (&kept.product, kept.held_back))).filter_map(move |(holder, is_held_back)| {
            let seat = holder.seat(license).filter(|seat| self.is_floating(seat))?;
            Some((holder, seat, seat.until.is_some() && !is_held_back))
        })
    }

    /// The time of a pool's running holds in `period`. It is in no stored sum yet.
    pub fn running_use(
        &self,
        va: VirtualAccountId,
        license: LicenseId,
        period: Range<Millis>,
    ) -> impl Iterator<Item = (&Instance, SeatUse)> {
        self.floating_seats(va, license).map(move |(holder, seat, _)| {
            (holder, self.unshared_use(holder, seat, period.clone(), |other| other < holder.id))
        })
    }

    /// The use of a seat in `period`, without what it shares with the running holds for which `pays` is true. So the
    /// products of a user or device that is counted once add up to what the pool has counted.
    pub(crate) fn unshared_use(
        &self,
        holder: &Instance,
        seat: &Seat,
        period: Range<Millis>,
        pays: impl Fn(InstanceId) -> bool,
    ) -> SeatUse {
        let from = seat.counted_from().max(period.start);
        let count = holder.count(seat.license);
        let mut sum = holder.unsummed(seat, period.clone());
        let mut others = Vec::new();
        for (shared, id) in self.index.holders.sharers(holder, seat.license).filter(|(_, id)| pays(*id)) {
            let Some(other) = self.instance(id).and_then(|other| other.seat(seat.license)) else { continue };
            let cover = (other.counted_from().max(from), shared.min(count));
            others.push(cover);
            if cover == (from, count) {
                break;
            }
        }
        others.sort_unstable();
        let mut covered = 0;
        for (start, shared) in others {
            let time = period.end.0.saturating_sub(start.0);
            sum.held = sum.held.saturating_sub(time.saturating_mul(shared.saturating_sub(covered)));
            covered = covered.max(shared);
        }
        sum
    }

    /// The groups that the seat-hours of a product count for. A product in no group has one empty name.
    #[must_use]
    pub fn group_names(&self, instance: &Instance) -> Vec<SmolStr> {
        self.names_of_groups(instance.groups())
    }

    pub(crate) fn names_of_groups(&self, groups: &[GroupId]) -> Vec<SmolStr> {
        let names =
            Vec::from_iter(groups.iter().filter_map(|id| Some(self.allocation_group(*id)?.name.as_str().into())));
        if names.is_empty() { vec![SmolStr::default()] } else { names }
    }

    /// How many licenses the products of an account have borrowed. Nobody can take them back.
    #[must_use]
    pub fn borrowed_in(&self, id: AccountId) -> usize {
        let own = |va| self.virtual_account(va).is_some_and(|va| va.account == id);
        let removed = self.unreturned.values().filter(|kept| !kept.held_back && own(kept.product.va));
        let instances = self.virtual_accounts(id).flat_map(|va| self.instances_of(va.id, None));
        removed.count() + instances.flat_map(|one| one.seats.iter()).filter(|seat| seat.until.is_some()).count()
    }

    /// The lease that the holder of a seat is told. The vendor may have shortened it since the seat was taken.
    pub(crate) fn promised_lease(&self, seat: &Seat, license: &License) -> u64 {
        if license.policy.lease_seconds == 0 {
            return seat.lease_seconds;
        }
        seat.lease_seconds.min(license.policy.lease_seconds)
    }
}

impl Index {
    pub fn add_unreturned(&mut self, &Unreturned { until, instance, license, ref product, held_back }: &Unreturned) {
        self.holders.add(product);
        self.holdings.add(product);
        if held_back {
            self.held_back.insert((product.certificate.key_hash, (until, instance, license)));
            self.held_back_in.insert((product.va, license, until, instance));
        }
    }

    pub fn remove_unreturned(&mut self, &Unreturned { until, instance, license, ref product, .. }: &Unreturned) {
        self.holders.remove(product);
        self.holdings.remove(product);
        self.held_back.remove(&(product.certificate.key_hash, (until, instance, license)));
        self.held_back_in.remove(&(product.va, license, until, instance));
    }

    pub fn newest_seat(&self, va: VirtualAccountId, license: LicenseId) -> Option<InstanceId> {
        let last = self.seats.get_prev(&(va, license, Millis(u64::MAX), InstanceId(0)))?;
        ((last.0, last.1) == (va, license)).then_some(last.3)
    }

    pub(crate) fn note_seats(&mut self, instance: &Instance) {
        self.seats.extend(instance.leased().map(|seat| (instance.va, seat.license, seat.since, instance.id)));
        self.claim_ends.extend(instance.first_claim_end().map(|until| (until, instance.id)));
        self.borrowers.extend(instance.borrowed().min().map(|until| (until, instance.id)));
        self.seat_holders.extend(instance.leased().map(Seat::believed).min().map(|lease| (instance.id, lease)));
    }

    pub(crate) fn forget_seats(&mut self, instance: &Instance) {
        for seat in instance.leased() {
            self.seats.remove(&(instance.va, seat.license, seat.since, instance.id));
        }
        instance.first_claim_end().map(|until| self.claim_ends.remove(&(until, instance.id)));
        self.seat_holders.remove(&instance.id);
        instance.borrowed().min().map(|until| self.borrowers.remove(&(until, instance.id)));
    }
}
