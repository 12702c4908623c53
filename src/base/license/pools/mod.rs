//! How many licenses a virtual account has, and whether they are enough. A [`Pool`] compares the terms of one license
//! with its use. `supply.rs` says what a pool has at a time, and until when. Two rules add to what is purchased.
//!
//! **Grace** (`grace.rs`). Suppose 10 licenses have their last day on June 30, with 30 days of grace. On July 10, none
//! are purchased but 10 are usable, even for a product that starts only then. Its shortage dates from July 1, not from
//! its start (`shortage.rs`). From July 31 on, a hard limit denies every request. After a final end, it does from July 1.
//!
//! **Substitution** (`substitution.rs`). Suppose Premium covers Basic, and 3 Premium and 5 Basic are purchased.
//! Products use 1 Premium and 7 Basic. Premium lends its 2 spare licenses, so both balances are 0. A second Premium
//! would leave Basic 1 short: a hard limit denies it, and otherwise Basic has a shortage.

mod apply;
mod expiry;
mod grace;
mod limits;
mod overage;
mod records;
mod shortage;
mod substitution;
mod supply;
mod usage;
pub(crate) mod usage_days;

pub use expiry::Withdrawn;
pub use limits::{BOUNDARIES_PER_APPLY, LICENSES_EXPIRED_SHOWN, MAX_USAGE_DAYS, OUTLOOK, SHORTAGE_GROWTH};
pub(crate) use overage::highest;
pub use records::{Excess, Pool};
pub use substitution::Loan;
pub(crate) use substitution::{net_loans, substitution_groups};
pub use usage::UsageTotal;
pub use usage_days::{UsageDay, UsageHistory};

use crate::alerts::{Alert, AlertKey, AlertKind};
use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::state::{State, overridable};
use crate::terms::{Bridge, Term, place_renewals, take_terms};

impl State {
    pub fn pool(&self, va: VirtualAccountId, license: LicenseId) -> Option<&Pool> {
        self.pools.row(&(va, license))
    }

    /// The pools of a virtual account with a quantity or usage, sorted by license id.
    pub fn pools(&self, va: VirtualAccountId) -> impl Iterator<Item = &Pool> + Send + '_ {
        self.pools.range((va, LicenseId(0))..=(va, LicenseId(u64::MAX))).map(|(_, p)| &**p)
    }

    pub(crate) fn in_use(&self, va: VirtualAccountId, license: LicenseId) -> u64 {
        self.pool(va, license).map_or(0, |pool| pool.in_use)
    }

    /// The terms that a transfer moves, and those that it leaves. It takes the terms that start on the day of `start`;
    /// without it, those in force, or else the next ones. Their renewals go with them.
    ///
    /// # Errors
    /// With the quantity of these terms, if it is too low.
    pub fn split_terms(
        &self,
        (va, license): (VirtualAccountId, LicenseId),
        quantity: u64,
        start: Option<Millis>,
    ) -> Result<[Vec<Term>; 2], u64> {
        let now = self.meta.expiry;
        let pool = self.pool(va, license);
        let terms = pool.map(|pool| pool.terms.clone()).unwrap_or_default();
        overridable!(self, split_terms(terms, quantity, start, now));
        let start = start.or_else(|| pool.filter(|pool| pool.purchased_at(now) == 0)?.next_start(now));
        let [moved, left] = take_terms(terms, quantity, start, now)?;
        let (later, left) = left.into_iter().partition(|term| term.start > now);
        let mut places = place_renewals(self, vec![moved, left], later, Bridge::MustFit).into_iter();
        Ok([(); 2].map(|()| places.next().unwrap_or_default()))
    }

    /// The open alerts about a license in a virtual account, the most severe first.
    #[must_use]
    pub fn pool_alerts(&self, va: VirtualAccountId, license: LicenseId) -> Vec<&Alert> {
        use AlertKind::{
            InsufficientLicenses, LicensesDenied, LicensesExpired, LicensesExpiring, LicensesRunningOut,
            LicensesSuspended,
        };
        let Some(source) = self.pool_alert_source(va, license) else { return Vec::new() };
        let mut key = AlertKey { kind: InsufficientLicenses, source };
        let open = |kind| {
            key.kind = kind;
            self.alert(&key)
        };
        [InsufficientLicenses, LicensesDenied, LicensesSuspended, LicensesExpired, LicensesExpiring, LicensesRunningOut]
            .into_iter()
            .filter_map(open)
            .collect()
    }

    /// The identity of an alert about a pool.
    pub(crate) fn pool_alert_key(&self, kind: AlertKind, pool: &Pool) -> Option<AlertKey> {
        Some(AlertKey { kind, source: self.pool_alert_source(pool.va, pool.license)? })
    }

    /// What follows the source of a pool in the alert about its maintenance. That alert can be open beside the one
    /// about an expiring term, which has the same kind.
    pub const MAINTENANCE_SUFFIX: &str = ": maintenance";

    pub(crate) fn maintenance_alert_key(&self, pool: &Pool) -> Option<AlertKey> {
        let mut key = self.pool_alert_key(AlertKind::LicensesExpiring, pool)?;
        key.source.push_str(Self::MAINTENANCE_SUFFIX);
        Some(key)
    }

    /// The source of alerts about a license in a virtual account. It is unique, because names never contain `/`.
    #[must_use]
    pub fn pool_alert_source(&self, va: VirtualAccountId, license: LicenseId) -> Option<String> {
        let va = self.virtual_account(va)?;
        let account = self.account(va.account)?;
        let license = self.license(license)?;
        Some([account.name.as_str(), &va.name, &license.tag].join("/"))
    }
}
