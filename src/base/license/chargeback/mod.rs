//! The hours of licenses without a lease. Those of floating seats are in `seats`.
//!
//! A million products can hold such licenses for years, so no product has a date of its own, and a quiet day writes
//! nothing. Products with the same [`Payer`] add up to one [`RunningCharge`]. When its count changes, the time since
//! the last change goes into at most two [`DailyCharge`]s.
//!
//! Of the products that share a license, the one with the highest count pays, and among equals the newest one.
//!
//! A named user pays for the part of the assignment that no product holds, with or without a lease. So the user's hours
//! add up to the whole assignment.

mod apply;
mod limits;
mod records;

pub use records::{ChargingStart, DailyCharge, Payer, RunningCharge};

use crate::basics::{InstanceId, LicenseId, Millis, PoolKey, VirtualAccountId};
use crate::pools::MAX_USAGE_DAYS;
use crate::products::Instance;
use crate::seats::NamedUser;
use crate::state::State;
use limits::MAX_DAILY_CHARGES;
use smol_str::SmolStr;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// A part of what one payer has held of a pool in a period.
#[derive(Clone, Copy, Debug)]
pub struct Charge<'a> {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub payer: &'a Payer,
    pub groups: &'a [SmolStr],
    /// Licenses times their milliseconds.
    pub held: u64,
}

/// A license for which an instance pays.
struct Share<'a> {
    license: LicenseId,
    count: u64,
    /// The instance that would pay without it, and its count.
    next: Option<(&'a Instance, u64)>,
}

impl State {
    /// The use of licenses without a lease on these days, including what products still hold.
    pub fn charges(&self, days: RangeInclusive<u64>) -> impl Iterator<Item = Charge<'_>> {
        let start = Millis(days.start().saturating_mul(Millis::DAY));
        let end = Millis(days.end().saturating_mul(Millis::DAY)).plus(Millis::DAY).min(self.now());
        let running = self.running_charges.rows().filter(|charge| self.is_charged(charge)).map(move |charge| {
            let held = end.0.saturating_sub(charge.since.max(start).0).saturating_mul(charge.count);
            Charge { va: charge.va, license: charge.license, payer: &charge.payer, groups: &charge.groups, held }
        });
        // The sum of any later day can reach back into the period.
        let first = (*days.start(), VirtualAccountId(0), LicenseId(0), Arc::<Payer>::default());
        let stored = self.daily_charges.range(first..).map(move |(_, sum)| Charge {
            va: sum.va,
            license: sum.license,
            payer: &sum.payer,
            groups: &sum.groups,
            held: sum.held_on(&days),
        });
        stored.chain(running).filter(|charge| charge.held > 0)
    }

    /// The last day on which [`Self::charges`] may be incomplete.
    #[must_use]
    pub fn charges_missing_until(&self) -> u64 {
        let today = self.now().0 / Millis::DAY;
        let start = self.charging_start.as_deref();
        if !self.is_upgraded() || start.is_some_and(|start| start.pending.is_some()) {
            return today;
        }
        let deleted = match self.daily_charges.rows().next() {
            Some(oldest) if self.daily_charges.len() >= MAX_DAILY_CHARGES => oldest.day,
            _ => today.saturating_sub(MAX_USAGE_DAYS as u64 + 1),
        };
        deleted.max(start.map_or(0, |start| start.at.0 / Millis::DAY))
    }

    /// A borrowed floating seat is in the sums of the seats.
    fn is_charged(&self, charge: &RunningCharge) -> bool {
        !charge.payer.is_borrowed || self.license(charge.license).is_none_or(|known| known.policy.lease_seconds == 0)
    }

    /// Whether the running charges include what this instance pays for.
    fn is_taken_in(&self, id: InstanceId) -> bool {
        let pending = self.charging_start.as_deref().and_then(|start| start.pending);
        self.is_upgraded() && pending.is_none_or(|(first, last)| !(first..=last).contains(&id))
    }

    /// What an instance pays for, among the other instances as they are stored.
    fn paid_shares<'a>(&'a self, instance: &'a Instance) -> impl Iterator<Item = Share<'a>> {
        let unleased = instance.usage.iter().filter(|(license, _)| !instance.leases(*license));
        unleased.filter_map(move |&(license, count)| {
            let count = count * instance.copies(license);
            let others = self.index.holders.sharers(instance, license).rev();
            let next = others
                .filter_map(|(shared, id)| Some((self.instance(id)?, shared)))
                .find(|(other, _)| !other.leases(license));
            let pays = next.is_none_or(|(other, shared)| (shared, other.id) < (count, instance.id));
            pays.then_some(Share { license, count, next })
        })
    }

    /// The highest count of the other registered products that share a license with this holder.
    fn held_by_sharers(&self, holder: &Instance, license: LicenseId) -> u64 {
        let mut others = self.index.holders.sharers(holder, license);
        others.rfind(|(_, id)| self.instance(*id).is_some()).map_or(0, |(count, _)| count)
    }

    /// What a name pays for, among the instances as they are stored.
    fn unused_by(&self, name: &NamedUser) -> u64 {
        name.count.saturating_sub(self.held_by_sharers(&name.stand_in(), name.license))
    }

    /// The names of an instance's user, each with the count that it would pay for without the instance.
    fn relieved_names<'a>(&'a self, instance: &'a Instance) -> impl Iterator<Item = (&'a NamedUser, u64)> {
        instance.usage.iter().filter_map(move |&(license, count)| {
            let name = self.name_of(instance, license)?;
            let used = name.count.min(count * instance.copies(license));
            Some((name, used.saturating_sub(self.held_by_sharers(instance, license))))
        })
    }

    /// The pools whose running charges differ from what their products hold, for [`State::check`].
    pub(crate) fn charge_faults(&self) -> Vec<String> {
        let mut totals = BTreeMap::<PoolKey, (u64, u64)>::new();
        for charge in self.running_charges.rows() {
            totals.entry((charge.va, charge.license)).or_default().0 += charge.count;
        }
        for instance in self.instances(None).filter(|instance| self.is_taken_in(instance.id)) {
            for share in self.paid_shares(instance) {
                totals.entry((instance.va, share.license)).or_default().1 += share.count;
            }
        }
        for name in self.named_users.rows() {
            let unused = self.unused_by(name);
            if unused > 0 {
                totals.entry((name.va, name.license)).or_default().1 += unused;
            }
        }
        let faults = totals.into_iter().filter(|(_, (charged, held))| charged != held || *held == 0);
        Vec::from_iter(faults.map(|((va, license), (charged, held))| {
            format!("{charged} of license {license} are charged in virtual account {va}, and {held} are held.")
        }))
    }
}
