//! Licenses that a product uses without a network. They stay in use until their date, or until the product itself gives
//! them back.

use super::claims::STOPPED;
use crate::accounts::VirtualAccount;
use crate::basics::{
    AccountId, Cause, Denial, InstanceId, LicenseId, MARKS_PER_APPLY, Millis, Rare, Reason, Refusal, RefusedLicense,
    VirtualAccountId, refuse,
};
use crate::demand::HoldEnding;
use crate::history::Severity;
use crate::messages::{AlertValues, SeatEnding};
use crate::products::{Instance, Sender};
use crate::seats::{BORROW_MARGIN, Seat, Unreturned};
use crate::state::Apply;
use crate::terms::{License, OverUse};

/// The denial of a borrower whose seats a waiter needs.
pub(crate) const AWAITED: Denial = Denial::Unavailable { free: 0, cause: Cause::NeededByWaiter };

/// For how many days a product receives this license. `None`: it does not borrow.
pub(crate) fn borrowed_days(license: &License, sender: &Sender) -> Option<u64> {
    sender.borrow_days.map(|days| days.min(license.policy.longest_borrow()))
}

impl Apply<'_> {
    /// The seat of a license that the instance borrows now, or has borrowed before.
    pub fn borrowed(&self, instance: &Instance, license: &License, sender: &Sender) -> Option<Seat> {
        let known = instance.seat(license.id).copied();
        let Some(days) = borrowed_days(license, sender) else {
            return known.filter(|seat| seat.until > Some(self.now) && !self.ends_borrowing);
        };
        let is_denied = days > 0 && self.borrowing_denial(instance, license).is_some();
        if is_denied || self.lacks(instance.va, license) {
            return known.filter(|seat| seat.until > Some(self.now));
        }
        // The answer can get lost, so a date or a lease that the product knows never gets shorter.
        let believed = match known {
            Some(_) if days == 0 => return known,
            Some(seat) => seat.until.or(Some(self.now.plus(seat.believed() * 1_000))),
            None if days == 0 => instance.authorized_until,
            // A product that has the license does not know the limit of the vendor yet.
            None if self.state.instance(instance.id).is_some_and(|before| before.count(license.id) > 0) => instance
                .authorized_until
                .min(sender.borrow_days.map(|asked| self.now.plus(asked.saturating_mul(Millis::DAY)))),
            None => None,
        };
        let limit = self.state.borrowing_limit(instance, license.id).unwrap_or(u64::MAX);
        let until = believed.max(Some(self.now.plus(limit.min(days * Millis::DAY))));
        let latest = self.state.borrowable_until(instance.va, license, self.state.rank(instance, license.id));
        let until = until.min(latest.or(until)).max(known.and_then(|seat| seat.until));
        Some(Seat {
            license: license.id,
            since: known.map_or(self.now, |seat| seat.since),
            lease_seconds: 0,
            unconfirmed: false,
            until,
            summed: Millis(0),
        })
    }

    /// Whether more are in use than the policy allows.
    fn lacks(&self, va: VirtualAccountId, license: &License) -> bool {
        self.state.allowed_until(va, license, self.state.in_use(va, license.id)).is_some_and(|end| end <= self.now)
    }

    /// Why a holder cannot borrow its licenses, although the vendor allows borrowing.
    fn borrowing_denial(&self, instance: &Instance, license: &License) -> Option<Denial> {
        let count = instance.count(license.id);
        if self.lacks(instance.va, license) {
            Some(Denial::BorrowingUnpaid)
        } else if self.state.rule_against_borrowing(instance, license, count).is_some() {
            Some(Denial::BorrowingByRule)
        } else {
            self.state.borrowing_delays_queue(instance, license, count).then_some(AWAITED)
        }
    }

    /// Adds the licenses to `refused` that the instance has, but cannot borrow.
    pub fn refuse_borrowing(&self, instance: &Instance, sender: &Sender, refused: &mut Vec<RefusedLicense>) {
        for (license, count) in instance.usage.iter().filter(|_| sender.borrow_days > Some(0)) {
            let Some(license) = self.state.license(*license) else { continue };
            let reason = match borrowed_days(license, sender) {
                Some(0) => Some(Denial::NotBorrowable),
                _ => self.borrowing_denial(instance, license),
            };
            if let Some(reason) = reason
                && refused.iter().all(|known| known.tag != license.tag)
            {
                refused.push(RefusedLicense { tag: license.tag.clone(), count: *count, reason });
            }
        }
    }

    /// Gives back the licenses of a removed instance, except the borrowed ones. If its product is `unaware` of
    /// that, those with a limit are held back, too.
    pub fn keep_unreturned(&mut self, removed: &Instance, unaware: bool) {
        let borrowed = |license| removed.seat(license).filter(|seat| seat.until.is_some()).copied();
        let kept = |(id, _): &(LicenseId, u64)| borrowed(*id).or_else(|| self.hold(removed, *id).filter(|_| unaware));
        let seats: Rare<Seat> = removed.usage.iter().filter_map(kept).collect();
        let usage = seats.iter().map(|seat| (seat.license, removed.count(seat.license))).collect();
        let mut rest = Instance { usage, seats, claims: Rare::default(), ..removed.clone() };
        self.recount(&mut rest, &self.state.counted(removed));
        for &seat @ Seat { license, until, .. } in rest.seats.iter() {
            let Some(until) = until else { continue };
            let over_used = rest.over_used.iter().filter(|over| over.license == license).cloned().collect();
            let product = Instance {
                usage: [(license, rest.count(license))].into(),
                seats: vec![seat].into(),
                over_used,
                ..rest.clone()
            };
            // A lease has its own margin.
            let until = Millis(until.0.saturating_sub(if removed.leases(license) { BORROW_MARGIN } else { 0 }));
            let kept =
                Unreturned { until, instance: rest.id, license, product, held_back: borrowed(license).is_none() };
            self.state.index.add_unreturned(&kept);
            self.state.unreturned.put(kept, self.changes);
        }
    }

    /// A license with a limit, until the last answer of the product ends.
    fn hold(&self, removed: &Instance, license: LicenseId) -> Option<Seat> {
        if self.state.license(license)?.policy.over_use == OverUse::Allow {
            return None;
        }
        let lease = removed.seat(license).map(|seat| self.now.plus(Seat::patience(seat.believed())));
        let claimed = removed.claim(license).and_then(|claim| claim.until);
        let told = claimed.into_iter().chain(removed.authorized_until).min();
        let until = lease.or(told.filter(|_| claimed != Some(STOPPED))).filter(|until| *until > self.now)?;
        Some(Seat {
            license,
            since: self.now,
            lease_seconds: 0,
            unconfirmed: false,
            until: Some(until),
            summed: Millis(0),
        })
    }

    /// Frees borrowed licenses after their date, a few at a time.
    pub fn end_borrowing(&mut self) {
        // Others may need these seats, so an unconfirmed time counts after a day.
        let meta = &self.state.meta;
        let now = if meta.spares() { meta.confirmed() } else { meta.expiry };
        let over = |until: Millis| until.plus(BORROW_MARGIN) <= now;
        for _ in 0..MARKS_PER_APPLY {
            if let Some(&(_, id)) = self.state.index.borrowers.get_min().filter(|(until, _)| over(*until)) {
                let freed = self.drop_seats(id, HoldEnding::Expired, |seat| seat.until.is_some_and(over));
                self.note_freed(id, &freed, SeatEnding::BorrowingExpired);
            } else if let Some(&(key, _)) = self.state.unreturned.get_min().filter(|(_, kept)| over(kept.until)) {
                self.free_unreturned(key, HoldEnding::Expired);
            } else {
                break;
            }
        }
    }

    /// A removed instance learns of its removal, and perhaps `returns` its borrowed licenses. An old request does not
    /// count.
    pub fn take_late_return(&mut self, id: InstanceId, number: u64, returns: bool) {
        if number == 0 {
            return;
        }
        let own =
            self.state.unreturned.iter().filter(|(_, kept)| kept.instance == id && kept.product.number() < number);
        for key in own.filter(|(_, kept)| returns || kept.held_back).map(|(key, _)| *key).collect::<Vec<_>>() {
            self.free_unreturned(key, HoldEnding::Released);
        }
    }

    pub fn free_unreturned(&mut self, key: (Millis, InstanceId, LicenseId), ending: HoldEnding) {
        let Some(kept) = self.state.unreturned.remove(&key, self.changes) else { return };
        self.state.index.remove_unreturned(&kept);
        self.give_back(&kept.product);
        kept.product.seats.iter().for_each(|seat| self.end_hold(&kept.product, seat, !kept.held_back, ending));
        self.forget_machine(kept.instance);
    }

    pub fn require_returned(&self, va: &VirtualAccount) -> Result<(), Refusal> {
        if self.state.held_back().any(|kept| kept.product.va == va.id) {
            let message = format!(
                "Licenses of \"{}\" are held back for removed products; wait for their date (`licraft seat list`), or \
                 free them.",
                va.name
            );
            return Err(refuse(Reason::NotEmpty, message));
        }
        let Some(kept) = self.state.unreturned().find(|kept| kept.va == va.id) else { return Ok(()) };
        let message = format!(
            "{} has borrowed licenses of \"{}\"; wait for their date (`licraft seat list`).",
            kept.name(),
            va.name
        );
        Err(refuse(Reason::NotEmpty, message))
    }

    /// Data was lost. Each limited license may have been borrowed since, or borrowed for longer.
    pub fn alert_borrowed(&mut self) {
        let mut at_risk = std::collections::BTreeMap::<AccountId, (u64, u64)>::new();
        let limited = |id| {
            self.state.license(id).filter(|l| l.policy.over_use != OverUse::Allow && l.policy.longest_borrow() > 0)
        };
        for (pool, license) in self.state.pools.values().filter_map(|pool| Some((pool, limited(pool.license)?))) {
            let (count, days) = at_risk.entry(license.account).or_default();
            (*count, *days) = (
                *count + pool.purchased + license.policy.over_use.beyond(pool.purchased).unwrap_or(0),
                license.policy.longest_borrow().max(*days),
            );
        }
        for (account, (count, days)) in at_risk.into_iter().filter(|(_, (count, _))| *count > 0) {
            self.alert_account(account, Severity::Major, |_| AlertValues::BorrowedLicensesUnknown { count, days });
        }
    }
}
