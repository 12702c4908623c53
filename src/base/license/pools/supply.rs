//! Until when a license is paid, and until when a product may use it.
//!
//! The terms of a pool can end on different days. So each holder has a rank ([`Claim`]), and is paid for as long as the
//! pool has that many licenses.

use super::{OUTLOOK, Pool};
use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::state::State;
use crate::terms::{ENFORCE_AFTER, License, OverUse, Policy};
use smallvec::SmallVec;

/// Whether the terms of a pool are enough for a rank, and the last and the next time at which they stop being enough.
pub(crate) struct Coverage {
    pub is_enough: bool,
    pub lost: Option<Millis>,
    pub will_lose: Option<Millis>,
}

impl State {
    /// Calls `each` at every start and end of a term, in order, with what is then purchased of each license in `group`.
    fn follow_terms(&self, va: VirtualAccountId, group: &[LicenseId], mut each: impl FnMut(Millis, &[i64])) {
        let mut steps = SmallVec::<[(Millis, usize, i64); 8]>::new();
        for (n, license) in group.iter().enumerate() {
            for term in self.pool(va, *license).into_iter().flat_map(|pool| &pool.terms) {
                steps.push((term.start, n, term.quantity.cast_signed()));
                steps.extend(term.end.map(|end| (end, n, -term.quantity.cast_signed())));
            }
        }
        steps.sort_unstable();
        let mut purchased = SmallVec::<[i64; 4]>::from_elem(0, group.len());
        for together in steps.chunk_by(|a, b| a.0 == b.0) {
            together.iter().for_each(|(_, n, change)| purchased[*n] += change);
            each(together[0].0, &purchased);
        }
    }

    /// The same with the purchased quantity of one license and its balance, if each license is used `in_use` times.
    fn follow_balance(
        &self,
        (va, license): (VirtualAccountId, LicenseId),
        in_use: impl Fn(LicenseId) -> u64,
        mut each: impl FnMut(Millis, u64, i64),
    ) {
        let group = self.group(&license);
        self.follow_terms(va, group, |time, purchased| {
            let purchased = |id| group.binary_search(&id).map_or(0, |n| purchased[n]);
            let own = |id| purchased(id) - in_use(id).cast_signed();
            let balance = if group.len() == 1 { own(license) } else { self.substituted(group, own).1[&license] };
            each(time, purchased(license).unsigned_abs(), balance);
        });
    }

    /// The lowest balance in the next [`OUTLOOK`] with today's use, and when it is reached.
    #[must_use]
    pub fn lowest_balance(&self, va: VirtualAccountId, license: LicenseId) -> (i64, Millis) {
        let now = self.meta.expiry;
        let mut lowest = (self.pool(va, license).map_or(0, Pool::balance), now);
        let note = |time, _, balance| {
            if now < time && time <= now.plus(OUTLOOK) {
                lowest = lowest.min((balance, time));
            }
        };
        self.follow_balance((va, license), |id| self.in_use(va, id), note);
        lowest
    }

    /// When a pool stops having enough for `rank`, or has stopped. `None`: never. With [`OverUse::Allow`], any term is
    /// enough.
    pub(crate) fn lasts_until(
        &self,
        va: VirtualAccountId,
        license: LicenseId,
        rank: u64,
        rule: OverUse,
    ) -> Option<Millis> {
        let now = self.meta.expiry;
        let Coverage { is_enough, lost, will_lose } = self.coverage(va, license, rank, rule);
        // A transfer leaves no ended term behind.
        let short = || self.pool(va, license).and_then(|pool| pool.out_of_compliance_since);
        if is_enough { will_lose } else { Some(lost.max(short()).unwrap_or(now).min(now)) }
    }

    pub(crate) fn coverage(&self, va: VirtualAccountId, license: LicenseId, rank: u64, rule: OverUse) -> Coverage {
        let now = self.meta.expiry;
        let in_use = |id| match (rule, id == license) {
            (OverUse::Allow, own) => u64::from(own),
            (_, true) => rank,
            (_, false) => self.in_use(va, id),
        };
        let (mut has, mut lost, mut will_lose) = (false, None, None);
        self.follow_balance((va, license), in_use, |time, purchased, balance| {
            let enough = balance.saturating_add_unsigned(rule.beyond(purchased).unwrap_or(0)) >= 0;
            if time > now {
                will_lose = will_lose.or((!enough).then_some(time));
            } else if std::mem::replace(&mut has, enough) && !enough {
                lost = Some(time);
            }
        });
        Coverage { is_enough: has, lost, will_lose }
    }

    /// The coverage of all that is in use.
    pub(crate) fn present_coverage(&self, va: VirtualAccountId, license: LicenseId) -> Coverage {
        self.coverage(va, license, self.in_use(va, license), OverUse::Refuse)
    }

    /// When the grace of a holder with this rank is over. `None`: never.
    pub(crate) fn grace_ends(&self, va: VirtualAccountId, license: &License, rank: u64) -> Option<Millis> {
        let policy = Some(&license.policy).filter(|policy| policy.ends() && self.has_orders())?;
        Some(self.lasts_until(va, license.id, rank, policy.over_use)?.plus(policy.grace()))
    }

    /// When the first products of a pool with too few licenses may restrict their functions.
    #[must_use]
    pub fn enforced_from(&self, pool: &Pool) -> Option<Millis> {
        let policy = self.license(pool.license).map(|license| &license.policy).filter(|_| pool.over_used == 0);
        Some(pool.out_of_compliance_since?.plus(policy.map_or(ENFORCE_AFTER, Policy::grace)))
    }
}
