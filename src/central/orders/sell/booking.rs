//! A request that changes orders, with its conditions.

use super::{AddOrder, CancelOrder, ChangeOrder, RenewOrder};
use crate::day::Day;
use crate::subscription::{SubscriptionAction, SubscriptionState};
use serde::{Deserialize, Serialize};

/// An order request with its conditions.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Booking {
    pub action: OrderAction,
    pub options: BookingOptions,
}

/// The conditions of a [`Booking`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BookingOptions {
    /// Gives the same reply, and changes nothing.
    pub dry_run: bool,
    /// The id of the quote that a dry run has given.
    pub quote: Option<String>,
    /// For a request that a restore has lost: the day on which it was first made.
    pub ordered_on: Option<Day>,
    /// It has no effect, because each cancellation and reduction is final.
    #[serde(rename = "final", skip_serializing_if = "std::ops::Not::not")]
    pub is_final: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shown: Option<Shown>,
}

/// What the user of a form knew about the subscription. A booking is refused if that is no longer true.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shown {
    /// It does not exist yet.
    New,
    /// See [`Book::history_of`](crate::Book::history_of).
    History(usize),
}

/// What a [`Booking`] does. The text of a variant names an order, by its id or its reference.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OrderAction {
    Add(AddOrder),
    Renew(String, RenewOrder),
    Change(String, ChangeOrder),
    Cancel(String, CancelOrder),
    /// Acts on the order together with all its renewals.
    Subscription(String, SubscriptionAction),
    /// Sets the whole state of a subscription. A new reference creates it.
    Set(String, SubscriptionState),
}

impl From<OrderAction> for Booking {
    fn from(action: OrderAction) -> Self {
        Self { action, options: BookingOptions::default() }
    }
}

impl Booking {
    /// Whether it can be a first sale, which comes with an invitation.
    #[must_use]
    pub const fn may_invite(&self) -> bool {
        let sells = match &self.action {
            OrderAction::Add(_) => true,
            OrderAction::Set(_, state) => state.gives_licenses(),
            _ => false,
        };
        sells && !self.options.dry_run
    }
}

impl OrderAction {
    /// The order or the subscription that it names. `None` for a new order.
    pub fn subject(&self) -> Option<&str> {
        match self {
            Self::Add(_) => None,
            Self::Renew(name, _)
            | Self::Change(name, _)
            | Self::Cancel(name, _)
            | Self::Subscription(name, _)
            | Self::Set(name, _) => Some(name),
        }
    }

    /// Its action in the audit log.
    pub const fn name(&self) -> &'static str {
        use SubscriptionAction as S;
        match self {
            Self::Add(_) => "order-add",
            Self::Renew(..) | Self::Subscription(_, S::Renew(_)) => "order-renew",
            Self::Set(..) => "subscription-set",
            Self::Change(..) | Self::Subscription(_, S::Change(_)) => "order-change",
            Self::Cancel(..) | Self::Subscription(_, S::Cancel(_)) => "order-cancel",
            Self::Subscription(_, S::Reactivate(_)) => "order-reactivate",
            Self::Subscription(_, S::Suspend(_)) => "order-suspend",
            Self::Subscription(_, S::Resume(_)) => "order-resume",
        }
    }

    /// The billing system's name for this request. Central carries out each one once.
    pub fn reference(&self) -> Option<&str> {
        match self {
            Self::Add(AddOrder { reference, .. })
            | Self::Renew(_, RenewOrder { reference, .. })
            | Self::Change(_, ChangeOrder { reference, .. })
            | Self::Cancel(_, CancelOrder { reference, .. }) => reference.as_deref(),
            Self::Subscription(_, action) => action.event().reference.as_deref(),
            // A repeated state changes nothing anyway.
            Self::Set(..) => None,
        }
    }
}
