//! What the vendor has sold. A [`License`] has the vendor's [`Policy`], and each [`Term`] is a quantity between two
//! dates. Central sends all terms of an account at each synchronization, but administrators have divided them among
//! virtual accounts. `placement.rs` recognizes each term, so that it stays where it was put, and `renewals.rs` sends
//! each new term after the one that it continues. `ends.rs` says how much grace follows each term.

mod apply;
mod ends;
mod limits;
mod placement;
mod policy;
mod records;
mod renewals;
mod versions;

pub(crate) use ends::check_term_ends;
pub use ends::{TermEnd, TermEnds};
pub use limits::{
    ENFORCE_AFTER, LEASE_SECONDS, MAX_ATTRIBUTE_BYTES, MAX_ATTRIBUTES, MAX_BORROW_DAYS, MAX_COVERS, MAX_GRACE_DAYS,
    MAX_HOLD_DAYS, MAX_LABEL, MAX_LABELS, MAX_LICENSES_PER_ACCOUNT, MAX_OPEN_TERMS, MAX_PROOF, MAX_REPORT_DAYS,
    MAX_SHARING_PRODUCTS, MAX_SHARING_PRODUCTS_SENT, MAX_TERMS, MAX_TOLERATED, MAX_VERSION_NUMBERS, RENEWAL_GAP,
};
pub use placement::normal;
pub(crate) use placement::{BY_DATES, recognize, recognize_known, recognize_replayed, share_terms, take_terms};
pub use placement::{next_change, quantity_at};
pub use policy::{Copies, CountedBy, Meter, OverUse, Period, Policy};
pub use records::{Billing, Entitlement, License, Proofs, Term};
pub(crate) use records::{check_entitlements, check_proofs};
pub(crate) use renewals::{Bridge, Placed, by_series, place_renewals};
pub use versions::Versions;

use crate::basics::{AccountId, LicenseId};
use crate::state::State;

impl State {
    /// The licenses of an account, sorted by tag.
    pub fn licenses(&self, account: AccountId) -> impl Iterator<Item = &License> + Send + '_ {
        let tags = self.index.licenses.get(&account);
        tags.into_iter().flat_map(|t| t.values()).filter_map(|id| self.license(*id))
    }

    pub fn license(&self, id: LicenseId) -> Option<&License> {
        self.licenses.row(&id)
    }

    pub fn license_by_tag(&self, account: AccountId, tag: &str) -> Option<&License> {
        self.license(*self.index.licenses.get(&account)?.get(tag)?)
    }
}
