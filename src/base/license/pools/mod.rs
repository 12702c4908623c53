//! Pools.

mod apply;
mod expiry;
mod grace;
mod overage;
mod records;
mod substitution;
mod supply;
mod usage;
mod usage_days;

pub(crate) use overage::highest;
pub use records::{Billing, License, Pool, SeatRule, SeatRules, Term};
pub use substitution::Loan;
pub(crate) use substitution::{net_loans, substitution_groups};
pub use usage::UsageTotal;
pub use usage_days::{UsageDay, UsageHistory};
