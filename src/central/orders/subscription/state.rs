//! The whole state of a subscription, as a billing system has it, and which of two states is the newer one.

use super::SubscriptionEvent;
use crate::day::Day;
use crate::fingerprint::fingerprint;
use crate::moment::{self, Moment};
use crate::order::OrderRecord;
use crate::refusal::{Result, invalid};
use crate::sell::check_term;
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The end of a perpetual term, for comparisons.
pub(super) const NEVER: Millis = Millis(u64::MAX);

/// All that central needs to know about a subscription. It replaces the state before it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SubscriptionState {
    /// The customer's external ID or name. A new ID creates a customer. An existing subscription does not need it.
    pub customer: Option<String>,
    /// The name of a new customer; by default, its external ID. Without `customer`, a new name creates a customer.
    pub customer_name: Option<String>,
    /// Needed only if the customer has several.
    pub virtual_account: Option<String>,
    /// All licenses of the subscription. A license that is not listed ends now.
    pub items: Vec<SubscriptionItem>,
    pub status: SubscriptionStatus,
    /// The last day that is paid for, or the last day of the trial. If it has passed, the payment is late.
    #[serde(default, deserialize_with = "moment::day")]
    #[schemars(with = "Option<Moment>")]
    pub paid_until: Option<Day>,
    /// Instead of `paid_until`: the licenses never expire.
    #[serde(default)]
    pub perpetual: bool,
    /// It will not be renewed, so no grace period follows `paid_until`.
    #[serde(default)]
    pub ends: bool,
    /// When the billing system had this state. An older state never replaces a newer one. `None`: now.
    #[serde(default, deserialize_with = "moment::time")]
    #[schemars(with = "Option<Moment>")]
    pub event_time: Option<Millis>,
}

/// A quantity of one license of the catalog. Items with the same tag are added up.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SubscriptionItem {
    pub tag: String,
    pub quantity: u64,
}

/// A late payment has no status of its own: the subscription is `active`, and `paid_until` has passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
// Generated clients give the type's own name to the status in a response.
#[schemars(rename = "StateStatus")]
pub enum SubscriptionStatus {
    /// No grace period follows `paid_until`.
    Trial,
    Active,
    /// The licenses are withheld from now on, until a state is `active` again.
    Suspended,
    /// The licenses end now. This is also the status after a refund or a lost dispute.
    #[serde(alias = "canceled")]
    Cancelled,
}

/// The place of a state in the order of all states. Event times often have whole seconds, so states with the same time
/// need an order too. Otherwise the result would depend on which of them arrives last.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StateRank {
    pub(super) time: Millis,
    status: SubscriptionStatus,
    end: Millis,
    quantity: u64,
    ends: bool,
    items: String,
}

impl std::str::FromStr for SubscriptionStatus {
    type Err = &'static str;

    fn from_str(text: &str) -> std::result::Result<Self, Self::Err> {
        match text {
            "trial" => Ok(Self::Trial),
            "active" => Ok(Self::Active),
            "suspended" => Ok(Self::Suspended),
            "cancelled" | "canceled" => Ok(Self::Cancelled),
            _ => Err("the status is trial, active, suspended or cancelled; a late payment is active"),
        }
    }
}

impl SubscriptionState {
    pub(super) fn event(&self) -> SubscriptionEvent {
        SubscriptionEvent { event_time: self.event_time, ..SubscriptionEvent::default() }
    }

    pub(crate) const fn gives_licenses(&self) -> bool {
        matches!(self.status, SubscriptionStatus::Trial | SubscriptionStatus::Active)
    }

    /// `None`: perpetual.
    pub(super) fn end(&self) -> Option<Millis> {
        self.paid_until.map(Day::end)
    }

    /// By tag, without zeros.
    pub(super) fn quantities(&self) -> BTreeMap<&str, u64> {
        let mut quantities = BTreeMap::<_, u64>::new();
        for item in self.items.iter().filter(|item| item.quantity > 0) {
            let sum = quantities.entry(item.tag.as_str()).or_default();
            *sum = sum.saturating_add(item.quantity);
        }
        quantities
    }

    pub(super) fn rank(&self, time: Millis) -> StateRank {
        let quantities = self.quantities();
        StateRank {
            time,
            status: self.status,
            end: self.end().unwrap_or(NEVER),
            quantity: quantities.values().copied().fold(0, u64::saturating_add),
            ends: self.ends,
            items: hex::encode(&fingerprint(&quantities).0[..8]),
        }
    }

    pub fn check(&self, now: Millis) -> Result<()> {
        self.event().check(now)?;
        if self.items.len() > OrderRecord::MAX_LINES {
            return Err(invalid("items", format!("a subscription has at most {} items", OrderRecord::MAX_LINES)));
        }
        self.quantities().into_values().try_for_each(|quantity| check_term(quantity, now, None))?;
        let problem = match (self.perpetual, self.paid_until) {
            _ if !self.gives_licenses() => return Ok(()),
            (true, Some(_)) => "give the day until which it is paid, or choose perpetual, not both",
            (true, None) if self.status == SubscriptionStatus::Trial => {
                "a trial cannot be perpetual; give its last day"
            }
            (true, None) if self.ends => "a perpetual license does not end; to withdraw it, set the status cancelled",
            (false, None) => "give the day until which it is paid, or choose perpetual",
            _ => return Ok(()),
        };
        Err(invalid("paid until", problem))
    }
}
