//! The quantity and use of one license in one virtual account.

use super::UsageDay;
use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::terms::Term;
use serde::{Deserialize, Serialize};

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
    /// Since when there are too few licenses. It is derived anew at each change (`shortage.rs`).
    pub out_of_compliance_since: Option<Millis>,
    /// The last day on which these counts changed. `None` if there was never a purchase or usage. Earlier days are in
    /// the [`crate::UsageHistory`], which outlives the pool.
    pub last_day: Option<UsageDay>,
    /// How often there were too few licenses.
    pub shortages: u64,
    /// The sum of what the products have over-used in the present shortage.
    pub over_used: u64,
    /// In the present shortage, until when the products without over-use were in compliance. The highest time while
    /// they still are.
    pub others_complied: Millis,
    /// The size of the present shortage against which its growth is measured.
    pub reported: u64,
    /// How many licenses denied products still need, and the part that was denied because too few were free.
    pub unmet: u64,
    pub unmet_by_shortage: u64,
    pub excess: Option<Excess>,
    /// When the excess last grew. 0 before data version 12.
    pub excess_grew: Millis,
}

/// The part of a shortage that no ended term explains: overage, or licenses that were transferred while in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Excess {
    pub quantity: u64,
    /// Its grace period begins here. This date never changes.
    pub since: Millis,
}

impl Pool {
    /// Purchased plus substitution minus in use. Below zero is out of compliance.
    #[must_use]
    pub const fn balance(&self) -> i64 {
        // Counts are at most MAX_COUNT (2^40), so these casts are exact.
        self.purchased as i64 + self.substitution - self.in_use as i64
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

    /// How many can be transferred without causing a shortage.
    #[must_use]
    pub fn spare(&self) -> u64 {
        self.balance().max(0).unsigned_abs().min(self.purchased)
    }

    #[must_use]
    pub const fn empty(va: VirtualAccountId, license: LicenseId, now: Millis) -> Self {
        Self {
            va,
            license,
            terms: Vec::new(),
            purchased: 0,
            evaluated: now,
            in_use: 0,
            substitution: 0,
            out_of_compliance_since: None,
            last_day: None,
            shortages: 0,
            over_used: 0,
            others_complied: Millis(0),
            reported: 0,
            unmet: 0,
            unmet_by_shortage: 0,
            excess: None,
            excess_grew: Millis(0),
        }
    }

    /// Whether the pool needs no record.
    pub(crate) fn is_empty(&self) -> bool {
        self.terms.is_empty() && self.in_use == 0 && self.substitution == 0 && self.unmet == 0
    }

    /// How many licenses are missing.
    #[must_use]
    pub fn shortage(&self) -> u64 {
        self.balance().min(0).unsigned_abs()
    }

    /// Whether a product is out of compliance with this license. See [`crate::Instance::over_used_in`].
    #[must_use]
    pub fn is_short_for(&self, over_used_in: Option<u64>) -> bool {
        self.shortage() > self.over_used || (self.shortage() > 0 && over_used_in == Some(self.shortages))
    }
}
