//! An order as it is stored.

use crate::files::LicenseFile;
use crate::line::{OrderLine, TermKind};
use crate::subscription::{BillingPeriod, ItemState, StateRank};
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// IDs start with it, so that no ID is mistaken for a reference of the billing system.
const ID_PREFIX: &str = "ord_";

/// One sale or renewal, with all that has happened to it since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderRecord {
    pub number: u64,
    pub reference: Option<String>,
    /// The ids decide whose order it is, because a deleted account leaves its orders and frees its name.
    pub smart_account_id: u64,
    pub virtual_account_id: u64,
    pub smart_account: String,
    pub virtual_account: String,
    pub lines: Vec<OrderLine>,
    /// Oldest first.
    pub history: Vec<OrderEvent>,
    /// Only in the first order of a subscription, by the index of the line.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub subscription: BTreeMap<usize, ItemState>,
    /// The customer got it by converting a legacy license.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_conversion: bool,
    /// Only in the first order of a subscription: the newest whole state that it was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest_state: Option<StateRank>,
    /// Only in the first order of a subscription. `None`: it was never stated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub billing_period: Option<BillingPeriod>,
    /// Only in the first order of a subscription. Of those that are held, the first one is served first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<LicenseFile>,
}

/// Who did what with an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OrderEvent {
    pub at: Millis,
    pub actor: String,
    pub reference: Option<String>,
    pub what: String,
}

impl OrderRecord {
    /// The series of a line is made of the numbers of order and line, with this base.
    pub const MAX_LINES: usize = 1_000;

    #[must_use]
    pub fn id(&self) -> String {
        format!("{ID_PREFIX}{}", self.number)
    }

    #[must_use]
    pub fn number_of(id: &str) -> Option<u64> {
        id.strip_prefix(ID_PREFIX)?.parse().ok()
    }

    /// For a first order: the kind of the next paid term of its subscription.
    pub(crate) const fn term_kind(&self) -> TermKind {
        TermKind::of(self.billing_period)
    }

    /// Its reference, or else its ID.
    #[must_use]
    pub fn name(&self) -> String {
        self.reference.clone().unwrap_or_else(|| self.id())
    }

    /// The series that the line with this index starts.
    pub(crate) const fn series_of(&self, line: usize) -> u64 {
        self.number * Self::MAX_LINES as u64 + line as u64
    }
}
