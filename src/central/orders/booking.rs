//! The full form of a request that changes orders. Its JSON extends that of an [`OrderRequest`], so a reference
//! recognizes a repeat in either form.

use super::{AddOrder, CancelOrder, ChangeOrder, NewLine, OrderRequest, RenewOrder};
use crate::day::Day;
use crate::refusal::{Result, invalid};
use crate::store::Change;
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An order request with its conditions.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Booking {
    pub action: OrderAction,
    pub options: BookingOptions,
}

/// The conditions of a [`Booking`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct BookingOptions {
    /// Gives the same reply, and changes nothing.
    pub dry_run: bool,
    /// The id of the quote that a dry run has given.
    pub quote: Option<String>,
    /// For a request that a restore has lost: the day on which it was first made.
    pub ordered_on: Option<Day>,
}

/// What a [`Booking`] does. The text of a variant names an order, by its id or its reference.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum OrderAction {
    Add(Sale),
    Renew(String, Renewal),
    Change(String, ChangeOrder),
    Cancel(String, CancelOrder),
}

/// A new order.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
#[schemars(rename = "AddOrder")]
pub struct Sale {
    pub smart_account: String,
    pub virtual_account: String,
    /// If it is given, the two names are ignored. It stays valid when an account is renamed.
    pub virtual_account_id: Option<u64>,
    pub reference: Option<String>,
    pub lines: Vec<SaleLine>,
}

/// A line of a new order. Without a last day or a length, it is perpetual.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
#[schemars(rename = "NewLine")]
pub struct SaleLine {
    #[serde(flatten)]
    pub line: NewLine,
    pub months: Option<u64>,
    pub years: Option<u64>,
}

/// The next term of an order.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
#[schemars(rename = "RenewOrder")]
pub struct Renewal {
    #[serde(flatten)]
    pub order: RenewOrder,
    /// For a late renewal. By default, it starts when the previous term ends.
    pub first_day: Option<Day>,
    pub months: Option<u64>,
    pub years: Option<u64>,
}

impl From<NewLine> for SaleLine {
    fn from(line: NewLine) -> Self {
        Self { line, ..Self::default() }
    }
}

impl From<RenewOrder> for Renewal {
    fn from(order: RenewOrder) -> Self {
        Self { order, ..Self::default() }
    }
}

impl From<AddOrder> for Sale {
    fn from(AddOrder { smart_account, virtual_account, reference, lines }: AddOrder) -> Self {
        Self {
            smart_account,
            virtual_account,
            virtual_account_id: None,
            reference,
            lines: lines.into_iter().map(Into::into).collect(),
        }
    }
}

impl From<OrderAction> for Booking {
    fn from(action: OrderAction) -> Self {
        Self { action, options: BookingOptions::default() }
    }
}

impl From<OrderRequest> for Booking {
    fn from(request: OrderRequest) -> Self {
        Self::from(match request {
            OrderRequest::Add(add) => OrderAction::Add(add.into()),
            OrderRequest::Renew(order, renewal) => OrderAction::Renew(order, renewal.into()),
            OrderRequest::Change(order, change) => OrderAction::Change(order, change),
            OrderRequest::Cancel(order, cancel) => OrderAction::Cancel(order, cancel),
        })
    }
}

impl OrderAction {
    /// The billing system's name for this request. Central carries out each one once.
    pub(crate) fn reference(&self) -> Option<&str> {
        match self {
            Self::Add(Sale { reference, .. })
            | Self::Renew(_, Renewal { order: RenewOrder { reference, .. }, .. })
            | Self::Change(_, ChangeOrder { reference, .. })
            | Self::Cancel(_, CancelOrder { reference, .. }) => reference.as_deref(),
        }
    }
}

/// For this long after a restore, a past date in a request is taken as a sign of a replay.
const REPLAY_EXPECTED: u64 = 90 * Millis::DAY;

impl Booking {
    /// The time as of which the request is carried out: now, unless it replays what a restore has lost.
    pub(crate) fn effective_time(&self, change: &Change) -> Result<Millis> {
        let was_lost = |day: Day, margin| {
            change.meta.lost.is_some_and(|(from, to)| (Day::of(from)..=Day::of(to.plus(margin))).contains(&day))
        };
        let own_date = match &self.action {
            OrderAction::Change(_, request) => request.from.or(request.last_day),
            OrderAction::Cancel(_, request) => request.from,
            OrderAction::Renew(_, renewal) => renewal.order.last_day,
            OrderAction::Add(sale) => {
                sale.lines.iter().filter(|new| new.line.first_day.is_none()).filter_map(|new| new.line.last_day).min()
            }
        };
        let has_reference = self.action.reference().is_some();
        let day = match self.options.ordered_on {
            Some(_) if !has_reference => {
                return Err(invalid(
                    "reference",
                    "a replayed request needs its reference, so that it is carried out once",
                ));
            }
            Some(day) if !was_lost(day, 0) => {
                let message =
                    format!("no restore has lost the orders of {day}; send the request without the day of the order");
                return Err(invalid("ordered on", message));
            }
            day => day.or(own_date.filter(|day| has_reference && was_lost(*day, REPLAY_EXPECTED))),
        };
        Ok(day.filter(|day| *day < Day::of(change.now)).map_or(change.now, Day::start))
    }
}
