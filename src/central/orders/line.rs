//! The stored orders, and the terms that their lines give.

use super::{Anniversary, ItemState, LineRules, StateRank};
use crate::store::key;
use documents::{BillingKind, Digest, TermTerms};
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Ids start with it, so that no id is mistaken for a reference of the shop.
const ID_PREFIX: &str = "ord_";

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
}

/// Who did what with an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OrderEvent {
    pub at: Millis,
    pub actor: String,
    pub reference: Option<String>,
    pub what: String,
}

/// The request that has used a reference.
#[derive(Serialize, Deserialize)]
pub struct Reference {
    pub order: u64,
    pub request: Digest,
    /// For a sale: the digest of its lines, which stays the same when the buyer is renamed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lines: Option<Digest>,
}

impl Reference {
    pub const TABLE: &str = "order-reference";

    pub fn key(reference: &str) -> String {
        key(&[Self::TABLE, reference])
    }
}

impl OrderRecord {
    pub const TABLE: &str = "order-book";
    /// The series of a line is made of the numbers of order and line, with this base.
    pub const MAX_LINES: usize = 1_000;

    pub fn key(&self) -> String {
        key(&[Self::TABLE, &self.virtual_account_id.to_string(), &format!("{:020}", self.number)])
    }

    /// Its value is the key of the order.
    pub fn index_key(number: u64) -> String {
        key(&["order-number", &number.to_string()])
    }

    /// The keys of the order and of all that leads to it.
    pub fn all_keys(&self) -> impl Iterator<Item = String> {
        let references = self.history.iter().filter_map(|event| event.reference.as_deref());
        references.map(Reference::key).chain([self.key(), Self::index_key(self.number)])
    }

    pub fn id(&self) -> String {
        format!("{ID_PREFIX}{}", self.number)
    }

    pub fn number_of(id: &str) -> Option<u64> {
        id.strip_prefix(ID_PREFIX)?.parse().ok()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderLine {
    pub tag: String,
    /// The same number for a line, its changes and its renewals.
    pub series: u64,
    pub billing: BillingKind,
    /// The quantity at the start.
    pub quantity: u64,
    pub start: Millis,
    pub end: Option<Millis>,
    /// Each later quantity after its first moment, oldest first. Those from `end` on are for the next renewal.
    pub changes: Vec<(Millis, u64)>,
    /// The line ends at this time instead.
    pub cancelled: Option<Millis>,
    /// Only for a term in months or years.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub anniversary: Option<Anniversary>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rules: Option<Box<LineRules>>,
    /// Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pauses: Vec<Pause>,
    /// The license with which its series began, if the subscription has changed to another one since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_tag: Option<String>,
    /// The license that the next renewal sells instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_tag: Option<String>,
    /// No grace period follows a cancellation, suspension or reduction at one of these times.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub final_ends: BTreeSet<Millis>,
    /// Only for a term that comes from a whole state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<TermKind>,
}

/// What a term is, as far as that decides its grace period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TermKind {
    Trial,
    Monthly,
    /// A later state no longer has it. It is void, and does not shorten the grace period of the term before.
    Withdrawn,
}

/// A time in which a line gives nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pause {
    pub from: Millis,
    /// `None`: the line is suspended.
    pub until: Option<Millis>,
}

impl OrderLine {
    pub fn new(tag: &str, term: &TermTerms) -> Self {
        Self {
            tag: tag.to_owned(),
            series: term.series,
            billing: term.billing,
            quantity: term.quantity,
            start: Millis(term.start),
            end: term.end.map(Millis),
            changes: Vec::new(),
            cancelled: None,
            anniversary: None,
            rules: None,
            pauses: Vec::new(),
            first_tag: None,
            next_tag: None,
            final_ends: BTreeSet::new(),
            kind: None,
        }
    }

    /// What a line has in common with its renewals. Together, they are one item of a subscription.
    pub fn item(&self) -> (&str, u64) {
        (self.first_tag.as_ref().unwrap_or(&self.tag), self.series)
    }

    /// Makes it a line of another license, in the same item. Its rules were those of the old license.
    pub fn set_license(&mut self, tag: &str) {
        self.next_tag = None;
        if self.tag != tag {
            self.first_tag.get_or_insert(std::mem::replace(&mut self.tag, tag.to_owned()));
            self.rules = None;
        }
    }

    pub fn is_trial(&self) -> bool {
        self.kind == Some(TermKind::Trial)
    }

    pub fn is_suspended(&self) -> bool {
        self.pauses.iter().any(|pause| pause.until.is_none())
    }

    /// The start of the pause that contains `at`.
    pub fn paused_since(&self, at: Millis) -> Option<Millis> {
        let contains = |pause: &&Pause| pause.from <= at && pause.until.is_none_or(|until| at < until);
        self.pauses.iter().find(contains).map(|pause| pause.from)
    }

    pub fn is_in_force(&self, at: Millis) -> bool {
        self.runs(at) && self.paused_since(at).is_none()
    }

    /// The quantity that the customer may use at `at`.
    pub fn granted(&self, at: Millis) -> u64 {
        if self.is_in_force(at) { self.level(at) } else { 0 }
    }

    /// The quantity at `at` if the line had no end.
    pub fn planned_level(&self, at: Millis) -> u64 {
        self.changes.iter().rfind(|(from, _)| *from <= at).map_or(self.quantity, |(_, quantity)| *quantity)
    }

    /// The changes that wait for a renewal.
    pub fn next_steps(&self) -> impl Iterator<Item = (Millis, u64)> {
        self.changes.iter().copied().filter(|(from, _)| self.end.is_some_and(|end| *from >= end))
    }

    /// A copy that starts at `start`, with the quantities and pauses that are planned from then on.
    pub fn continued_from(&self, start: Millis) -> Self {
        let mut line = Self { start, quantity: self.planned_level(start), ..self.clone() };
        line.changes.retain(|(from, _)| *from > start);
        line.final_ends.retain(|at| *at >= start);
        // A reduction that was planned for the time before takes effect at its start.
        if self.next_steps().any(|(from, _)| from <= start && self.final_ends.contains(&from)) {
            line.final_ends.insert(start);
        }
        line.pauses.retain(|pause| pause.until.is_none_or(|until| until > start));
        line
    }

    /// Drops what was planned for after its end, because another line has taken it over.
    pub fn hand_over(&mut self) {
        self.changes.retain(|(from, _)| self.end.is_none_or(|end| *from < end));
        self.next_tag = None;
    }

    pub fn ends(&self) -> Option<Millis> {
        self.cancelled.or(self.end)
    }

    /// Whether it gives nothing from `at` on.
    pub fn is_over(&self, at: Millis) -> bool {
        self.ends().is_some_and(|end| end <= at.max(self.start))
    }

    pub fn runs(&self, at: Millis) -> bool {
        self.start <= at && !self.is_over(at)
    }

    /// Whether it was cancelled before it began.
    pub fn is_void(&self) -> bool {
        self.is_over(self.start)
    }

    /// The changes that come before its end.
    pub fn steps(&self) -> impl Iterator<Item = (Millis, u64)> {
        self.changes.iter().copied().filter(|(from, _)| !self.is_over(*from))
    }

    /// The ordered quantity at `at`: the first one before the start, the last one after the end.
    pub fn level(&self, at: Millis) -> u64 {
        self.steps().take_while(|(from, _)| *from <= at).last().map_or(self.quantity, |(_, quantity)| quantity)
    }

    /// Sets the quantity from `from` to the end. Returns the change in words.
    pub fn set_quantity(&mut self, from: Millis, quantity: u64) -> String {
        let from = from.max(self.start);
        let mut what = format!("{quantity} from {}", from.day());
        if self.end.is_some_and(|end| end <= from) {
            what += " if it is renewed";
        }
        for (at, planned) in self.steps().chain(self.next_steps()).filter(|(at, _)| *at > from) {
            what += &format!(", not {planned} from {}", at.day());
        }
        self.changes.retain(|(at, _)| *at < from);
        self.final_ends.retain(|at| *at < from || Some(*at) == self.cancelled);
        if from == self.start {
            self.quantity = quantity;
        } else if self.planned_level(from) != quantity {
            self.changes.push((from, quantity));
        }
        what
    }

    /// Ends it at `from`, unless it ends earlier. Returns the change in words.
    pub fn cancel(&mut self, from: Millis) -> String {
        if !self.is_over(from) {
            self.cancelled = Some(from);
            self.final_ends.remove(&from);
        }
        self.cancellation_in_words(from)
    }

    /// Describes a cancellation at `from`. A line that has not started by then never takes effect.
    pub(super) fn cancellation_in_words(&self, from: Millis) -> String {
        if from < self.start {
            return format!("cancelled before its start on {}", self.start.day());
        }
        format!("cancelled from {}", from.day())
    }

    /// Each granted quantity with its first moment, oldest first.
    fn grants(&self) -> Vec<(Millis, u64)> {
        let steps = [(self.start, self.quantity)].into_iter().chain(self.steps());
        if self.pauses.is_empty() {
            return steps.collect();
        }
        let edges = self.pauses.iter().flat_map(|pause| [Some(pause.from), pause.until]).flatten();
        let edges: BTreeSet<_> = steps.map(|(at, _)| at).chain(edges).filter(|at| self.runs(*at)).collect();
        edges.into_iter().map(|at| (at, self.granted(at))).collect()
    }

    /// The line in layers: an increase is a term on top, and a decrease ends the top ones. So the licenses that remain
    /// keep their start, by which servers follow their transfers.
    pub fn terms(&self) -> Vec<TermTerms> {
        if self.is_void() {
            return Vec::new();
        }
        let (end, billing, series) = (self.ends().map(|end| end.0), self.billing, self.series);
        let (mut layers, mut ended, mut height) = (Vec::new(), Vec::new(), 0);
        for (at, quantity) in self.grants() {
            if quantity > height {
                layers.push(TermTerms { quantity: quantity - height, start: at.0, end, billing, series });
                height = quantity;
            }
            while height > quantity
                && let Some(top) = layers.pop()
            {
                let cut = top.quantity.min(height - quantity);
                height -= cut;
                ended.push(TermTerms { quantity: cut, end: Some(at.0), ..top });
                layers.extend((cut < top.quantity).then_some(TermTerms { quantity: top.quantity - cut, ..top }));
            }
        }
        layers.extend(ended);
        layers
    }

    pub fn in_words(&self, now: Millis) -> String {
        let end = if self.is_void() { self.end } else { self.ends() };
        let until = end.map_or_else(|| "without an end".into(), |end| format!("until {}", end.last_day()));
        let billing = if self.is_trial() { "trial" } else { self.billing.as_str() };
        format!("{} of {} from {} {until} ({billing})", self.level(now), self.tag, self.start.day())
    }
}
