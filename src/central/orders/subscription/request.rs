//! The requests that act on a subscription. REST takes them as JSON, with these names.

#![allow(clippy::disallowed_types)] // The code for `#[serde(flatten)]` names the float types.

use super::BillingPeriod;
use crate::day::Day;
use crate::moment::{self, Moment};
use crate::refusal::{Result, invalid};
use crate::sell::RenewalRules;
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a billing system does with a subscription.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SubscriptionAction {
    Renew(RenewSubscription),
    Change(ChangeSubscription),
    Cancel(CancelSubscription),
    /// Withdraws the cancellation.
    Reactivate(SubscriptionEvent),
    Suspend(SubscriptionEvent),
    Resume(SubscriptionEvent),
}

/// What every request to a subscription has.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SubscriptionEvent {
    /// Of this request, such as the id of an invoice or an event. Central carries out each one once.
    pub reference: Option<String>,
    /// When it happened in the billing system. An older event never overwrites a newer one. `None`: now.
    #[serde(default, deserialize_with = "moment::time")]
    #[schemars(with = "Option<Moment>")]
    pub event_time: Option<Millis>,
    /// A line of the first order, numbered from 1. `None`: all.
    pub line: Option<u64>,
}

/// The next term of a subscription. It also continues a cancelled one.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RenewSubscription {
    #[serde(flatten)]
    pub event: SubscriptionEvent,
    /// By default, it starts when the last term ends, or today after a cancellation.
    #[serde(default, deserialize_with = "moment::first_day")]
    pub first_day: Option<Day>,
    /// Either this or a length is needed. Days that are already ordered are not sold again.
    #[serde(default, deserialize_with = "moment::last_day")]
    pub last_day: Option<Day>,
    pub days: Option<u64>,
    pub months: Option<u64>,
    pub years: Option<u64>,
    /// `None`: the last one, or the one that is scheduled.
    pub quantity: Option<u64>,
    /// By default, a renewal keeps the rules of its order, unless it turns a trial into a longer term.
    pub rules: Option<RenewalRules>,
    /// By default, it stays as it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub billing_period: Option<BillingPeriod>,
}

/// A new quantity or another license, for the present and all later terms.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangeSubscription {
    #[serde(flatten)]
    pub event: SubscriptionEvent,
    pub quantity: Option<u64>,
    /// Another license of the catalog.
    pub tag: Option<String>,
    /// `None`, or in the past: now.
    #[serde(default, deserialize_with = "moment::time")]
    #[schemars(with = "Option<Moment>")]
    pub from: Option<Millis>,
    /// Schedules the change for the next term, even if that is not ordered yet.
    #[serde(default)]
    pub at_term_end: bool,
}

/// The end of a subscription, with all its renewals.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CancelSubscription {
    #[serde(flatten)]
    pub event: SubscriptionEvent,
    /// `None`, or in the past: now.
    #[serde(default, deserialize_with = "moment::time")]
    #[schemars(with = "Option<Moment>")]
    pub from: Option<Millis>,
    /// Lets the ordered terms run to their end.
    #[serde(default)]
    pub at_term_end: bool,
}

impl SubscriptionAction {
    pub const fn event(&self) -> &SubscriptionEvent {
        match self {
            Self::Renew(RenewSubscription { event, .. })
            | Self::Change(ChangeSubscription { event, .. })
            | Self::Cancel(CancelSubscription { event, .. })
            | Self::Reactivate(event)
            | Self::Suspend(event)
            | Self::Resume(event) => event,
        }
    }
}

impl SubscriptionEvent {
    /// An event from the future would outdate all real ones.
    pub fn check(&self, now: Millis) -> Result<()> {
        match self.event_time {
            Some(time) if time > now.plus(Millis::DAY) => {
                let message = format!(
                    "the event time is in the future ({}); give the time at which the event happened",
                    time.day()
                );
                Err(invalid("event time", message))
            }
            _ => Ok(()),
        }
    }
}
