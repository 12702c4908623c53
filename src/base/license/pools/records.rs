//! Licenses, and the quantity that each virtual account has.

use super::UsageDay;
use crate::basics::{AccountId, LICENSES_EXPIRED_SHOWN, LicenseId, Millis, VirtualAccountId};
use crate::demand::Shortfall;
use crate::terms::{OverUse, Policy, quantity_at};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How a quantity is paid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Billing {
    Prepaid,
    Usage,
}

/// One purchased quantity. Without `end`, it is perpetual.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Term {
    pub quantity: u64,
    pub start: Millis,
    pub end: Option<Millis>,
    pub billing: Billing,
    /// The same for a line of an order, its changes and its renewals. 0: unknown.
    pub series: u64,
}

impl Term {
    /// Whether the term is valid at `at`.
    #[must_use]
    pub fn in_force(&self, at: Millis) -> bool {
        self.start <= at && self.end.is_none_or(|end| at < end)
    }
}

/// A license that this server knows from the catalog of central.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct License {
    pub id: LicenseId,
    pub account: AccountId,
    /// The entitlement tag that products use. Unique within the account.
    pub tag: String,
    /// The name for people.
    pub name: String,
    pub export_controlled: bool,
    /// Entitlement tags of the licenses that can cover this one, in order of preference.
    pub covered_by: Vec<String>,
    /// Labels of operators to find the license, sorted, at most [`crate::MAX_LABELS`]. Central does not know them.
    pub labels: Vec<String>,
    pub policy: Policy,
    /// Counts the changes by the vendor, so that holders of seats ask again.
    pub revision: u64,
    /// See [`crate::Proofs`]. Both are empty if central has sent none.
    pub proof: String,
    pub proof_chain: Vec<String>,
    /// How many administrators have freed while a product could still use them, in spite of a limit.
    pub freed_early: u64,
    /// The same when the newest synchronization began.
    pub freed_early_sent: u64,
    /// The customer's own limit; see [`Self::over_use`].
    pub overage_limit: OverUse,
    /// What was lacking when the newest synchronization began.
    pub shortfall_sent: Option<Shortfall>,
}

/// The quantity and usage of one license in one virtual account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pool {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    /// At most [`crate::MAX_OPEN_TERMS`] terms.
    pub terms: Vec<Term>,
    /// The sum of the valid terms at the last evaluation.
    pub purchased: u64,
    /// The time of the last evaluation. `purchased` changes at the next start or end of a term.
    pub evaluated: Millis,
    /// The sum over the instances of this virtual account.
    pub in_use: u64,
    /// The quantity that was borrowed (positive) or lent (negative) by substitution.
    pub substitution: i64,
    /// Since when there are too few licenses.
    pub out_of_compliance_since: Option<Millis>,
    /// The last day on which these counts changed. `None` if there was never a purchase or usage. Earlier days are in
    /// the [`UsageHistory`], which outlives the pool.
    pub last_day: Option<UsageDay>,
    /// How often there were too few licenses.
    pub shortages: u64,
    /// The sum of [`Instance::over_used`] in the present shortage.
    pub over_used: u64,
    /// In the present shortage, until when the products without over-use were in compliance. The highest time while
    /// they still are.
    pub others_complied: Millis,
    /// The size of the present shortage against which its growth is measured.
    pub reported: u64,
    /// How many licenses denied products still need, and the part that was denied because too few were free.
    pub unmet: u64,
    pub unmet_by_shortage: u64,
}

impl Pool {
    /// Purchased plus substitution minus in use. Below zero is out of compliance.
    #[must_use]
    pub const fn balance(&self) -> i64 {
        // Counts are at most MAX_COUNT (2^40), so these casts are exact.
        self.purchased as i64 + self.substitution - self.in_use as i64
    }

    #[must_use]
    pub fn missing(&self) -> u64 {
        self.balance().min(0).unsigned_abs()
    }

    /// The balance if no product had been denied for lack of licenses.
    #[must_use]
    pub const fn demand_balance(&self) -> i64 {
        self.balance().saturating_sub_unsigned(self.unmet_by_shortage)
    }

    /// How many more would cover both the use and those denials.
    #[must_use]
    pub fn needed(&self) -> u64 {
        self.demand_balance().min(0).unsigned_abs()
    }

    /// The part of [`Self::spare`] that no denied product is about to take.
    #[must_use]
    pub fn unneeded(&self) -> u64 {
        self.spare().saturating_sub(self.unmet_by_shortage)
    }

    /// How many can be transferred without causing a shortage.
    #[must_use]
    pub fn spare(&self) -> u64 {
        self.balance().max(0).unsigned_abs().min(self.purchased)
    }

    /// The sum of the valid terms at `at`. A term is valid from its start, and no longer valid at its end.
    #[must_use]
    pub fn purchased_at(&self, at: Millis) -> u64 {
        quantity_at(&self.terms, at)
    }

    /// The next time at which the terms have an effect: one starts or ends, will end within `lead`, or its end is no
    /// longer news.
    pub(crate) fn next_boundary(&self, lead: u64) -> Option<Millis> {
        let starts = self.terms.iter().map(|t| t.start);
        let ends = self.terms.iter().filter_map(|t| t.end);
        let ends = ends.flat_map(|end| [Millis(end.0.saturating_sub(lead)), end, end.plus(LICENSES_EXPIRED_SHOWN)]);
        starts.chain(ends).filter(|b| *b > self.evaluated).min()
    }

    /// The next end of a term that leaves fewer licenses, at most `lead` after the last evaluation, and how many fewer.
    #[must_use]
    pub fn expiring(&self, lead: u64) -> Option<(Millis, u64)> {
        let ends = self.terms.iter().filter_map(|t| t.end);
        let soon = ends.filter(|end| *end > self.evaluated && *end <= self.evaluated.plus(lead));
        let fewer = |end: Millis| self.purchased_before(end).saturating_sub(self.purchased_at(end));
        soon.map(|end| (end, fewer(end))).filter(|(_, fewer)| *fewer > 0).min()
    }

    /// The last end of a term that is still news, and how many fewer licenses there are since.
    #[must_use]
    pub fn expired(&self) -> Option<(Millis, u64)> {
        let ends = self.terms.iter().filter_map(|t| t.end);
        let news = ends.filter(|end| *end <= self.evaluated && self.evaluated < end.plus(LICENSES_EXPIRED_SHOWN));
        let fewer = |end: Millis| self.purchased_before(end).saturating_sub(self.purchased);
        news.map(|end| (end, fewer(end))).filter(|(_, fewer)| *fewer > 0).max()
    }

    pub(crate) fn purchased_before(&self, at: Millis) -> u64 {
        self.purchased_at(Millis(at.0.saturating_sub(1)))
    }
}

/// The reservations for labels and the caps for users of one pool. Before data version 6 this is how rules are stored,
/// at most [`crate::MAX_SEAT_RULES`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeatRules {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub counts: BTreeMap<(SeatRule, String), u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SeatRule {
    /// Only products with this label can take these licenses.
    #[default]
    Reservation,
    /// The products of this user can have no more. `*` is for each user without another cap.
    Cap,
}
