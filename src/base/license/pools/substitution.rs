//! Substitution: unused licenses of a higher tier cover missing ones of a lower tier, by the rules of the vendor.
//!
//! A rule says which other licenses can cover a license, in order of preference. Their own rules also apply, after all
//! nearer ones. Each virtual account is separate. A license lends only what it does not use itself. The license with
//! the fewest possible lenders borrows first, then the older one. So the result depends only on the counts, and there
//! is no shortage that other loans could avoid. It does not matter whether a lender is
//! export-controlled, because the product uses the license that it requested.

use super::Pool;
use crate::basics::{LicenseId, VirtualAccountId};
use crate::state::{State, overridable};
use crate::terms::License;
use std::collections::BTreeMap;
use std::sync::Arc;

/// This many licenses replace missing ones of another kind in a virtual account: the smaller number of the missing and
/// the unused ones, after all earlier loans.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loan {
    pub from: LicenseId,
    pub to: LicenseId,
    pub count: u64,
    pub lacked: u64,
    pub spare: u64,
}

/// The licenses that rules connect with each license, including itself, oldest first. Only groups of at least two.
pub(crate) type Groups = BTreeMap<LicenseId, Arc<[LicenseId]>>;

/// The groups of licenses that are connected by the rules of one account.
pub(crate) fn substitution_groups<'a>(licenses: impl Iterator<Item = &'a License> + Clone) -> Groups {
    let by_tag: BTreeMap<&str, LicenseId> = licenses.clone().map(|l| (l.tag.as_str(), l.id)).collect();
    let mut neighbours: BTreeMap<LicenseId, Vec<LicenseId>> = BTreeMap::new();
    for license in licenses {
        for coverer in license.covered_by.iter().filter_map(|tag| by_tag.get(tag.as_str())) {
            neighbours.entry(license.id).or_default().push(*coverer);
            neighbours.entry(*coverer).or_default().push(license.id);
        }
    }
    let mut groups = Groups::new();
    for start in neighbours.keys() {
        if groups.contains_key(start) {
            continue;
        }
        let mut group = vec![*start];
        let mut next = 0;
        while let Some(id) = group.get(next) {
            let new: Vec<_> = neighbours[id].iter().filter(|n| !group.contains(n)).copied().collect();
            group.extend(new.iter().enumerate().filter(|(n, id)| !new[..*n].contains(id)).map(|(_, id)| *id));
            next += 1;
        }
        group.sort_unstable();
        let group: Arc<[LicenseId]> = group.into();
        groups.extend(group.iter().map(|id| (*id, group.clone())));
    }
    groups
}

impl State {
    /// All loans in a virtual account between the licenses that rules connect with `license`.
    #[must_use]
    pub fn loans(&self, va: VirtualAccountId, license: LicenseId) -> Vec<Loan> {
        self.index.groups.get(&license).map(|group| self.loans_among(va, group)).unwrap_or_default()
    }

    pub(crate) fn loans_among(&self, va: VirtualAccountId, group: &[LicenseId]) -> Vec<Loan> {
        // Counts are at most MAX_COUNT (2^40), so these casts are exact.
        self.substituted(group, |id| self.pool(va, id).map_or(0, |p| p.purchased as i64 - p.in_use as i64)).0
    }

    /// The loans in a [`Self::group`] whose licenses have these balances of their `own`, and the balances after them.
    pub fn substituted(
        &self,
        group: &[LicenseId],
        own: impl Fn(LicenseId) -> i64,
    ) -> (Vec<Loan>, BTreeMap<LicenseId, i64>) {
        let mut spare: BTreeMap<LicenseId, i64> = group.iter().map(|id| (*id, own(*id))).collect();
        let short = group.iter().filter(|id| spare[id] < 0);
        let mut borrowers: Vec<_> = short.map(|id| (*id, self.lenders(*id))).collect();
        borrowers.sort_by_key(|(id, lenders)| (lenders.len(), *id));
        let mut loans = Vec::new();
        for &(to, ref lenders) in &borrowers {
            for &from in lenders {
                let (left, lacked) = (spare[&from], -spare[&to]);
                let count = left.min(lacked);
                if count > 0 {
                    spare.insert(from, left - count);
                    spare.insert(to, count - lacked);
                    let [count, lacked, spare] = [count, lacked, left].map(i64::unsigned_abs);
                    loans.push(Loan { from, to, count, lacked, spare });
                }
            }
        }
        overridable!(self, substituted(loans, spare));
        for (to, _) in &borrowers {
            while spare[to] < 0 && make_room(*to, &borrowers, &mut loans, &mut spare) {}
        }
        (loans, spare)
    }

    /// As [`Self::connected`], but a license without rules is a group of its own.
    #[must_use]
    pub fn group<'a>(&'a self, license: &'a LicenseId) -> &'a [LicenseId] {
        self.index.groups.get(license).map_or(std::slice::from_ref(license), |group| group)
    }

    /// The licenses that rules connect with this one, including itself, oldest first. Empty without rules.
    #[must_use]
    pub fn connected(&self, license: LicenseId) -> &[LicenseId] {
        self.index.groups.get(&license).map(|group| &**group).unwrap_or_default()
    }

    /// The chain of rules that allows a loan: the licenses from `to` to `from`, where each covers the one before. Empty
    /// if there is no such chain.
    #[must_use]
    pub fn rules_between(&self, to: LicenseId, from: LicenseId) -> Vec<LicenseId> {
        let found = self.coverers(to);
        let Some(mut place) = found.iter().position(|(id, _)| *id == from) else { return Vec::new() };
        let mut rules = vec![from];
        while place > 0 {
            place = found[place].1;
            rules.push(found[place].0);
        }
        rules.reverse();
        rules
    }

    /// The licenses that can cover this one, nearest first, then in the order of the rules.
    pub(crate) fn lenders(&self, license: LicenseId) -> Vec<LicenseId> {
        self.coverers(license).into_iter().skip(1).map(|(id, _)| id).collect()
    }

    /// The license and its lenders, each with the position of the license that it covers.
    fn coverers(&self, license: LicenseId) -> Vec<(LicenseId, usize)> {
        let mut found = vec![(license, 0)];
        let mut next = 0;
        while let Some(license) = found.get(next).and_then(|(id, _)| self.license(*id)) {
            for tag in &license.covered_by {
                if let Some(coverer) = self.license_by_tag(license.account, tag)
                    && !found.iter().any(|(id, _)| *id == coverer.id)
                {
                    found.push((coverer.id, next));
                }
            }
            next += 1;
        }
        found
    }

    /// The pool of a license, and those of its substitutes.
    pub(crate) fn serving_pools(&self, va: VirtualAccountId, license: LicenseId) -> impl Iterator<Item = &Pool> {
        let lenders = if self.connected(license).is_empty() { Vec::new() } else { self.lenders(license) };
        lenders.into_iter().chain([license]).filter_map(move |id| self.pool(va, id))
    }
}

/// Moves the loans of other borrowers to lenders with unused licenses, so that `short` can have theirs: an augmenting
/// path. Returns whether there was one.
fn make_room(
    short: LicenseId,
    borrowers: &[(LicenseId, Vec<LicenseId>)],
    loans: &mut Vec<Loan>,
    spare: &mut BTreeMap<LicenseId, i64>,
) -> bool {
    // Each borrower with the loans that must change hands on the way to it.
    let (mut ways, mut next) = (vec![(short, Vec::<usize>::new())], 0);
    while let Some((borrower, way)) = ways.get(next).cloned() {
        let lenders = borrowers.iter().find(|(id, _)| *id == borrower).map_or(&[][..], |(_, lenders)| lenders);
        if let Some(&last) = lenders.iter().find(|lender| spare[lender] > 0) {
            let most = spare[&last].min(-spare[&short]).unsigned_abs();
            let count = way.iter().map(|n| loans[*n].count).fold(most, u64::min);
            let mut to = short;
            for n in way {
                loans[n].count -= count;
                loans.push(Loan { from: loans[n].from, to, count, lacked: count, spare: count });
                to = loans[n].to;
            }
            loans.push(Loan { from: last, to, count, lacked: count, spare: spare[&last].unsigned_abs() });
            loans.retain(|loan| loan.count > 0);
            spare.extend([(last, spare[&last] - count.cast_signed()), (short, spare[&short] + count.cast_signed())]);
            return true;
        }
        for (n, loan) in loans.iter().enumerate().filter(|(_, loan)| lenders.contains(&loan.from)) {
            if ways.iter().all(|(known, _)| *known != loan.to) {
                ways.push((loan.to, [&way[..], &[n]].concat()));
            }
        }
        next += 1;
    }
    false
}

/// The quantity that each license has borrowed (positive) or lent (negative).
pub(crate) fn net_loans(loans: &[Loan]) -> BTreeMap<LicenseId, i64> {
    let mut net = BTreeMap::new();
    for loan in loans {
        *net.entry(loan.to).or_default() += loan.count as i64;
        *net.entry(loan.from).or_default() -= loan.count as i64;
    }
    net
}
