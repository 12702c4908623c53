//! The requests that change orders. REST takes them as JSON, with these names.

use crate::catalog::PolicyChange;
use crate::day::Day;
use crate::moment;
use crate::subscription::BillingPeriod;
use documents::BillingKind;
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The first order of a new subscription.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AddOrder {
    pub smart_account: String,
    pub virtual_account: String,
    /// If it is given, the two names are ignored. It stays valid when an account is renamed.
    pub virtual_account_id: Option<u64>,
    pub reference: Option<String>,
    pub lines: Vec<NewLine>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub billing_period: Option<BillingPeriod>,
}

/// A line of a new order. It needs a last day, a length, or `perpetual`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewLine {
    pub tag: String,
    pub quantity: u64,
    /// `None`: now.
    #[serde(default, deserialize_with = "moment::first_day")]
    pub first_day: Option<Day>,
    #[serde(default, deserialize_with = "moment::last_day")]
    pub last_day: Option<Day>,
    /// The length of the term. The first day counts.
    pub days: Option<u64>,
    /// `None`: as in the customer's last order of this license, or prepaid.
    pub billing: Option<BillingKind>,
    /// The name, export control and substitution are for all of the customer's licenses with this tag.
    /// `None`: no change.
    pub name: Option<String>,
    pub export_controlled: Option<bool>,
    pub covered_by: Option<Vec<String>>,
    /// These rules start and end with the line.
    #[serde(default)]
    pub policy: PolicyChange,
    pub months: Option<u64>,
    pub years: Option<u64>,
    /// The licenses never expire.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub perpetual: bool,
    /// No grace period follows, and a paid state replaces it at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub trial: bool,
}

/// Reads a line as people write it.
///
/// # Errors
/// When it has no quantity.
pub fn tag_and_quantity(text: &str) -> Result<(String, u64), String> {
    let line = text.rsplit_once('=').and_then(|(tag, n)| Some((tag.trim().to_owned(), n.trim().parse().ok()?)));
    line.ok_or_else(|| format!("{text:?} has no quantity; write TAG=N, for example LIC_BASE=10"))
}

/// The next term of an order.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RenewOrder {
    pub reference: Option<String>,
    /// Lines are numbered from 1. `None`: all that have a last day.
    pub line: Option<u64>,
    /// Either this or a length is needed.
    #[serde(default, deserialize_with = "moment::last_day")]
    pub last_day: Option<Day>,
    pub days: Option<u64>,
    /// `None`: that of the old line on its last day.
    pub quantity: Option<u64>,
    /// For a late renewal. By default, it starts when the previous term ends.
    #[serde(default, deserialize_with = "moment::first_day")]
    pub first_day: Option<Day>,
    pub months: Option<u64>,
    pub years: Option<u64>,
    /// By default, a renewal keeps the rules of its order, unless it turns a trial into a longer term.
    pub rules: Option<RenewalRules>,
    /// By default, it stays as it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub billing_period: Option<BillingPeriod>,
}

/// Which rules a renewal has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RenewalRules {
    /// Those of the order that it renews.
    Keep,
    /// Those of the catalog, with the customer's exceptions.
    Catalog,
}

impl std::str::FromStr for RenewalRules {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "keep" => Ok(Self::Keep),
            "catalog" => Ok(Self::Catalog),
            _ => Err("the rules are keep or catalog"),
        }
    }
}

/// Changes the quantity or the last day of one line.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangeOrder {
    pub reference: Option<String>,
    /// Needed if the order has several.
    pub line: Option<u64>,
    pub quantity: Option<u64>,
    /// The first day with the new quantity. `None` or today: now.
    #[serde(default, deserialize_with = "moment::first_day")]
    pub from: Option<Day>,
    #[serde(default, deserialize_with = "moment::last_day")]
    pub last_day: Option<Day>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CancelOrder {
    pub reference: Option<String>,
    /// `None`: all.
    pub line: Option<u64>,
    /// The first day without the licenses. `None` or today: now.
    #[serde(default, deserialize_with = "moment::next_midnight")]
    pub from: Option<Day>,
}

/// The filters of the order book.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FindOrders {
    pub smart_account: Option<String>,
    pub virtual_account: Option<String>,
    pub license: Option<String>,
    /// Only orders that are older than this one.
    pub before: Option<String>,
    /// `None`: all.
    pub limit: Option<u64>,
}

/// Sets the quantity or the rules of a customer's license. Omitted fields keep their values.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SetLicense {
    pub smart_account: String,
    pub virtual_account: String,
    pub tag: String,
    pub name: Option<String>,
    /// Of the term with this end and billing. 0 cancels that term, or all terms if no end is given.
    pub quantity: Option<u64>,
    #[serde(default, deserialize_with = "moment::first_day")]
    pub first_day: Option<Day>,
    #[serde(default, deserialize_with = "moment::last_day")]
    pub last_day: Option<Day>,
    /// Instead of the days: the first moment of the term, and the first one after it.
    #[serde(default, deserialize_with = "moment::term_start")]
    pub term_start: Option<Millis>,
    #[serde(default, deserialize_with = "moment::term_end")]
    pub term_end: Option<Millis>,
    pub billing: Option<BillingKind>,
    pub export_controlled: Option<bool>,
    pub covered_by: Option<Vec<String>>,
    #[serde(default)]
    pub policy: PolicyChange,
    /// Needed to add a term without an end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub perpetual: bool,
}

/// Changes only the policy of a license.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SetPolicy {
    pub smart_account: String,
    pub virtual_account: String,
    pub tag: String,
    pub policy: PolicyChange,
}
