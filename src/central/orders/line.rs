//! The stored orders, and the terms that their lines give.

use super::{Anniversary, LineRules};
use crate::store::key;
use documents::{BillingKind, Digest, TermTerms};
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
    /// See [`TermTerms::series`].
    pub series: u64,
    pub billing: BillingKind,
    /// The quantity at the start.
    pub quantity: u64,
    pub start: Millis,
    pub end: Option<Millis>,
    /// Each later quantity after its first moment, oldest first.
    pub changes: Vec<(Millis, u64)>,
    /// The line ends at this time instead.
    pub cancelled: Option<Millis>,
    /// Only for a term in months or years.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub anniversary: Option<Anniversary>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rules: Option<Box<LineRules>>,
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
        }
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
        for (at, planned) in self.steps().filter(|(at, _)| *at > from) {
            what += &format!(", not {planned} from {}", at.day());
        }
        self.changes.retain(|(at, _)| *at < from);
        if from == self.start {
            self.quantity = quantity;
        } else if self.level(from) != quantity {
            self.changes.push((from, quantity));
        }
        what
    }

    /// Ends it at `from`, unless it ends earlier. Returns the change in words.
    pub fn cancel(&mut self, from: Millis) -> String {
        if !self.is_over(from) {
            self.cancelled = Some(from);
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

    /// The line in layers: an increase is a term on top, and a decrease ends the top ones. So the licenses that remain
    /// keep their start, by which servers follow their transfers.
    pub fn terms(&self) -> Vec<TermTerms> {
        if self.is_void() {
            return Vec::new();
        }
        let (end, billing, series) = (self.ends().map(|end| end.0), self.billing, self.series);
        let (mut layers, mut ended, mut height) = (Vec::new(), Vec::new(), 0);
        for (at, quantity) in [(self.start, self.quantity)].into_iter().chain(self.steps()) {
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

    pub fn in_words(&self) -> String {
        let until = self.ends().map_or_else(|| "without an end".into(), |end| format!("until {}", end.last_day()));
        format!("{} of {} from {} {until} ({})", self.quantity, self.tag, self.start.day(), self.billing.as_str())
    }
}
