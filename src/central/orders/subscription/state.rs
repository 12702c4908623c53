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

/// All that central needs to know about a subscription. It replaces the state before it.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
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
    /// The day on which it starts. By default, that is today, unless it is yet to begin on a day that it has.
    #[serde(default, deserialize_with = "moment::first_day", skip_serializing_if = "Option::is_none")]
    pub first_day: Option<Day>,
    /// Only versions that were released by this day may run: `YYYY-MM-DD`, or `none`. By default, it stays as it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance_until: Option<String>,
    /// By default, it stays as it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub billing_period: Option<BillingPeriod>,
}

/// How often a subscription is billed. A monthly one has a shorter grace period, and is not listed for its renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum BillingPeriod {
    Monthly,
    Quarterly,
    Yearly,
}

/// The last paid day of one item, or the word `perpetual`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum PaidUntil {
    Day(Day),
    Perpetual,
}

/// A quantity of one license of the catalog. Items with the same tag are added up.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SubscriptionItem {
    pub tag: String,
    pub quantity: u64,
    /// Only if it differs from the rest of the subscription: the last paid day of this item, or `perpetual`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub paid_until: Option<PaidUntil>,
}

/// A late payment has no status of its own: the subscription is `active`, and `paid_until` has passed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
// Generated clients give the type's own name to the status in a response.
#[schemars(rename = "StateStatus")]
pub enum SubscriptionStatus {
    /// No grace period follows `paid_until`.
    Trial,
    #[default]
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
    /// The largest number if it is perpetual.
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

impl SubscriptionStatus {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Trial => "trial",
            Self::Active => "active",
            Self::Suspended => "suspended",
            Self::Cancelled => "cancelled",
        }
    }
}

impl BillingPeriod {
    pub const ALL: [Self; 3] = [Self::Monthly, Self::Quarterly, Self::Yearly];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Monthly => "monthly",
            Self::Quarterly => "quarterly",
            Self::Yearly => "yearly",
        }
    }
}

impl std::str::FromStr for BillingPeriod {
    type Err = &'static str;

    fn from_str(text: &str) -> std::result::Result<Self, Self::Err> {
        let period = Self::ALL.into_iter().find(|period| period.name() == text);
        period.ok_or("the billing period is monthly, quarterly or yearly")
    }
}

impl PaidUntil {
    /// For a term with this end.
    pub(crate) fn of(end: Option<Millis>) -> Self {
        end.map_or(Self::Perpetual, |end| Self::Day(Day::before(end)))
    }

    pub(crate) fn in_words(self) -> String {
        self.day().map_or_else(|| "perpetual".into(), |day| format!("paid until {day}"))
    }

    pub(crate) const fn day(self) -> Option<Day> {
        if let Self::Day(day) = self { Some(day) } else { None }
    }
}

impl std::str::FromStr for PaidUntil {
    type Err = &'static str;

    fn from_str(text: &str) -> std::result::Result<Self, Self::Err> {
        match text.trim() {
            "perpetual" => Ok(Self::Perpetual),
            day => day.parse().map(Self::Day).map_err(|_| "expected a date like 2028-12-31, or perpetual"),
        }
    }
}

impl TryFrom<String> for PaidUntil {
    type Error = &'static str;

    fn try_from(text: String) -> std::result::Result<Self, Self::Error> {
        text.parse()
    }
}

impl From<PaidUntil> for String {
    fn from(until: PaidUntil) -> Self {
        until.day().map_or_else(|| "perpetual".into(), Self::from)
    }
}

impl SubscriptionState {
    #[must_use]
    pub const fn gives_licenses(&self) -> bool {
        matches!(self.status, SubscriptionStatus::Trial | SubscriptionStatus::Active)
    }

    /// By tag and end, without zeros.
    pub(super) fn quantities(&self) -> BTreeMap<(&str, PaidUntil), u64> {
        let usual = self.paid_until.map_or(PaidUntil::Perpetual, PaidUntil::Day);
        let mut quantities = BTreeMap::<_, u64>::new();
        for item in self.items.iter().filter(|item| item.quantity > 0) {
            let sum = quantities.entry((item.tag.as_str(), item.paid_until.unwrap_or(usual))).or_default();
            *sum = sum.saturating_add(item.quantity);
        }
        quantities
    }

    pub(super) fn rank(&self, time: Millis) -> StateRank {
        let quantities = self.quantities();
        let rest = (Vec::from_iter(&quantities), self.first_day, &self.maintenance_until, self.billing_period);
        StateRank {
            time,
            status: self.status,
            end: self.paid_until.map_or(Millis(u64::MAX), Day::end),
            quantity: quantities.values().copied().fold(0, u64::saturating_add),
            ends: self.ends,
            items: hex::encode(&fingerprint(&rest).0[..8]),
        }
    }

    pub fn check(&self, now: Millis) -> Result<()> {
        SubscriptionEvent { event_time: self.event_time, ..SubscriptionEvent::default() }.check(now)?;
        if self.items.len() > OrderRecord::MAX_LINES {
            return Err(invalid("items", format!("a subscription has at most {} items", OrderRecord::MAX_LINES)));
        }
        self.quantities().into_values().try_for_each(|quantity| check_term(quantity, now, None))?;
        let has_perpetual_item = self.items.iter().any(|item| item.paid_until == Some(PaidUntil::Perpetual));
        let problem = match (self.perpetual, self.paid_until) {
            _ if !self.gives_licenses() => return Ok(()),
            (true, Some(_)) => "give the day until which it is paid, or choose perpetual, not both",
            _ if self.status == SubscriptionStatus::Trial && (self.perpetual || has_perpetual_item) => {
                "a trial cannot be perpetual; give its last day"
            }
            (true, None) if self.ends => "a perpetual license does not end; to withdraw it, set the status cancelled",
            (false, None) => "give the day until which it is paid, or choose perpetual",
            _ => return Ok(()),
        };
        Err(invalid("paid until", problem))
    }
}
