//! An order and its lines in a response.

use crate::day::Day;
use crate::line::{End, OrderLine};
use crate::order::{OrderEvent, OrderRecord};
use crate::subscription::BillingPeriod;
use documents::BillingKind;
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Order")]
pub struct OrderRow {
    pub id: String,
    pub reference: Option<String>,
    pub smart_account: String,
    pub virtual_account: String,
    pub lines: Vec<LineRow>,
    /// Oldest first.
    pub history: Vec<OrderEvent>,
    /// The ids stay the same when an account is renamed.
    pub smart_account_id: Option<u64>,
    pub virtual_account_id: Option<u64>,
    /// Only in the first order of a subscription, if it was stated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub billing_period: Option<BillingPeriod>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Line")]
pub struct LineRow {
    pub line: u64,
    pub tag: String,
    /// That of today, or of the day of the line that is nearest to today.
    pub quantity: u64,
    pub first_day: Day,
    /// A cancellation moves it, unless the line never began. `None`: perpetual.
    pub last_day: Option<Day>,
    pub billing: BillingKind,
    /// `future`, `active`, `ended`, `cancelled` or `suspended`.
    #[schemars(extend("enum" = ["future", "active", "ended", "cancelled", "suspended"]))]
    pub status: String,
    pub cancelled_from: Option<Day>,
    /// The changes that are still to come. Those after the last day apply if the line is renewed.
    pub planned: Vec<QuantityFrom>,
    /// The rules that this line has sold, in words.
    #[serde(default)]
    pub rules: Vec<String>,
    /// It was sold as a trial.
    #[serde(default)]
    pub trial: bool,
    /// No grace period follows its last day.
    #[serde(default)]
    pub final_end: bool,
    /// The last day of the maintenance that this line has sold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance_until: Option<Day>,
}

/// Where a line or a subscription stands today.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LineStatus {
    Future,
    Active,
    Ended,
    Cancelled,
    Suspended,
}

impl LineStatus {
    pub const ALL: [Self; 5] = [Self::Active, Self::Future, Self::Ended, Self::Cancelled, Self::Suspended];

    fn of(line: &OrderLine, now: Millis) -> Self {
        match (line.is_over(now), line.cancelled_at()) {
            (true, Some(_)) => Self::Cancelled,
            _ if line.is_suspended() => Self::Suspended,
            (true, None) => Self::Ended,
            _ if line.start > now => Self::Future,
            _ => Self::Active,
        }
    }

    /// Its name in JSON and in URLs.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Future => "future",
            Self::Active => "active",
            Self::Ended => "ended",
            Self::Cancelled => "cancelled",
            Self::Suspended => "suspended",
        }
    }

    /// The status of a row, which has it as a text.
    #[must_use]
    pub fn of_row(row: &LineRow) -> Self {
        Self::ALL.into_iter().find(|status| status.name() == row.status).unwrap_or(Self::Ended)
    }
}

impl OrderRow {
    /// One order for each line, without the history.
    pub fn split(mut self) -> impl Iterator<Item = Self> {
        self.history.clear();
        std::mem::take(&mut self.lines).into_iter().map(move |line| Self { lines: vec![line], ..self.clone() })
    }
}

impl LineRow {
    #[must_use]
    pub fn is_open(&self) -> bool {
        matches!(LineStatus::of_row(self), LineStatus::Future | LineStatus::Active | LineStatus::Suspended)
    }

    /// Whether it was cancelled before its first day was over.
    pub(crate) fn is_void(&self) -> bool {
        self.cancelled_from.is_some_and(|day| day <= self.first_day)
    }

    /// What is still to come. Empty if nothing is.
    #[must_use]
    pub fn plans_in_words(&self) -> String {
        let cancelled = self.cancelled_from.filter(|_| self.is_open()).map(|day| format!("cancelled from {day}"));
        let planned = self.planned.iter().map(|step| match self.last_day {
            Some(last_day) if last_day < step.from => format!("{step} if it is renewed"),
            _ => step.to_string(),
        });
        planned.chain(cancelled).collect::<Vec<_>>().join(", ")
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct QuantityFrom {
    pub from: Day,
    pub quantity: u64,
}

impl From<(Millis, u64)> for QuantityFrom {
    fn from((at, quantity): (Millis, u64)) -> Self {
        Self { from: Day::of(at), quantity }
    }
}

impl fmt::Display for QuantityFrom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} from {}", self.quantity, self.from)
    }
}

impl OrderRecord {
    pub fn row(&self, now: Millis) -> OrderRow {
        let row = |(number, line): (u64, &OrderLine)| LineRow {
            line: number,
            tag: line.tag.clone(),
            quantity: line.level(now),
            first_day: Day::of(line.start),
            last_day: if line.is_void() { line.ordered_end() } else { line.ends() }.map(Day::before),
            billing: line.billing,
            status: LineStatus::of(line, now).name().into(),
            rules: (line.rules.iter().flat_map(|rules| rules.in_words()))
                .chain(line.next_tag().map(|tag| format!("renews as {tag}")))
                .collect(),
            trial: line.is_trial(),
            maintenance_until: line.maintenance(),
            final_end: line.is_trial() || matches!(line.end(), End::Cancelled { at, .. } if line.is_final(at)),
            cancelled_from: line.cancelled_at().map(Day::of),
            planned: line.steps().filter(|(from, _)| *from > now).chain(line.next_steps()).map(Into::into).collect(),
        };
        OrderRow {
            id: self.id(),
            reference: self.reference.clone(),
            smart_account: self.smart_account.clone(),
            virtual_account: self.virtual_account.clone(),
            lines: (1..).zip(&self.lines).map(row).collect(),
            history: self.history.clone(),
            smart_account_id: Some(self.smart_account_id),
            virtual_account_id: Some(self.virtual_account_id),
            billing_period: self.billing_period,
        }
    }
}
