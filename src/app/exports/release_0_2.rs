//! Items that only programs written for release 0.2 use.

use ::central::import::Column as Current;
use serde::{Deserialize, Serialize};

/// The columns of an import in release 0.2. Programs match on all of them, so this list cannot grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Column {
    Customer,
    VirtualAccount,
    Reference,
    License,
    LicenseName,
    Quantity,
    FirstDay,
    LastDay,
    Days,
    Billing,
    Serial,
    Sha256,
    Months,
    Years,
    CustomerId,
    VirtualAccountId,
}

impl Column {
    #[must_use]
    pub const fn title(self) -> &'static str {
        let current = match self {
            Self::Customer => Current::Customer,
            Self::VirtualAccount => Current::VirtualAccount,
            Self::Reference => Current::Reference,
            Self::License => Current::License,
            Self::LicenseName => Current::LicenseName,
            Self::Quantity => Current::Quantity,
            Self::FirstDay => Current::FirstDay,
            Self::LastDay => Current::LastDay,
            Self::Days => Current::Days,
            Self::Billing => Current::Billing,
            Self::Serial => Current::Serial,
            Self::Sha256 => Current::Sha256,
            Self::Months => Current::Months,
            Self::Years => Current::Years,
            Self::CustomerId => Current::CustomerId,
            Self::VirtualAccountId => Current::VirtualAccountId,
        };
        current.title()
    }

    /// The answers for the column with this title, with their texts.
    pub fn choices(title: &str) -> impl Iterator<Item = (String, String)> {
        Current::choices(title)
    }
}
