//! One line of an order: a term of one license, with its quantity at each moment.

mod edit;
mod end;
mod layers;
mod rules;
mod stored;

pub(crate) use edit::{Cut, Edit, Extension, Replacement};
pub use end::{End, Expiry, TermKind};
pub(crate) use rules::{LineRules, with_rule};

use crate::catalog::Rule;
use crate::day::Day;
use documents::{BillingKind, TermTerms};
use license::Millis;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// One term of one license. Once it is in a book, only an edit can change it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "stored::StoredLine", into = "stored::StoredLine")]
pub struct OrderLine {
    pub tag: String,
    /// The same number for a line, its changes and its renewals.
    pub series: u64,
    pub billing: BillingKind,
    /// The quantity at the start.
    pub quantity: u64,
    pub start: Millis,
    /// The license with which its series began, if the subscription has changed to another one since.
    pub(crate) first_tag: Option<String>,
    pub(crate) rules: Option<Box<LineRules>>,
    end: End,
    /// Each later quantity after its first moment, oldest first. Those from the ordered end on are for the next renewal.
    changes: Vec<(Millis, u64)>,
    /// The license that the next renewal sells instead.
    next_tag: Option<String>,
    pauses: Vec<Pause>,
    /// A cancellation, reduction or suspension is final, unless the line was converted with its moment here.
    pub(crate) with_grace: BTreeSet<Millis>,
}

/// A time in which a line gives nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pause {
    pub from: Millis,
    /// `None`: the line is suspended.
    pub until: Option<Millis>,
}

impl OrderLine {
    #[must_use]
    pub fn new(tag: &str, term: &TermTerms) -> Self {
        Self {
            tag: tag.to_owned(),
            series: term.series,
            billing: term.billing,
            quantity: term.quantity,
            start: Millis(term.start),
            first_tag: None,
            rules: None,
            end: End::as_ordered(term.end.map(|end| Expiry::new(Millis(end), TermKind::Regular))),
            changes: Vec::new(),
            next_tag: None,
            pauses: Vec::new(),
            with_grace: BTreeSet::new(),
        }
    }

    /// The same line with another end. `None`: perpetual.
    pub(crate) fn expiring(mut self, expiry: Option<Expiry>) -> Self {
        self.end = End::as_ordered(expiry);
        self
    }

    /// A copy that starts at `start` and has `end`, with the quantities and pauses that are planned from then on.
    pub(crate) fn continued(&self, start: Millis, end: End) -> Self {
        let mut line = Self { start, end, quantity: self.planned_level(start), ..self.clone() };
        line.changes.retain(|(from, _)| *from > start);
        line.pauses.retain(|pause| pause.until.is_none_or(|until| until > start));
        line.with_grace.retain(|at| *at >= start || line.pauses.iter().any(|pause| pause.from == *at));
        // A reduction that was planned for the time before takes effect at the start.
        if self.next_steps().any(|(from, _)| from <= start && !self.is_final(from)) {
            line.with_grace.insert(start);
        }
        line
    }

    /// The same line, as if it had never been suspended.
    pub(crate) fn without_pauses(self) -> Self {
        Self { pauses: Vec::new(), ..self }
    }

    /// A copy without what was planned for the time after it really ends.
    pub(crate) fn without_plans(&self) -> Self {
        Self { changes: self.steps().collect(), next_tag: None, ..self.clone() }
    }

    /// What a line has in common with its renewals. Together, they are one item of a subscription.
    #[must_use]
    pub fn item(&self) -> (&str, u64) {
        (self.first_tag.as_ref().unwrap_or(&self.tag), self.series)
    }

    #[must_use]
    pub const fn end(&self) -> End {
        self.end
    }

    /// The first moment after the term as it was ordered, even if it was cancelled. `None`: perpetual.
    #[must_use]
    pub fn ordered_end(&self) -> Option<Millis> {
        self.end.ordered().map(|expiry| expiry.at)
    }

    /// When it was cancelled or withdrawn.
    #[must_use]
    pub const fn cancelled_at(&self) -> Option<Millis> {
        self.end.cancelled_at()
    }

    /// The first moment without its licenses. `None`: perpetual.
    #[must_use]
    pub fn ends(&self) -> Option<Millis> {
        self.cancelled_at().or(self.ordered_end())
    }

    pub(crate) fn kind(&self) -> TermKind {
        self.end.ordered().map_or(TermKind::Regular, |expiry| expiry.kind)
    }

    pub(crate) fn is_trial(&self) -> bool {
        self.kind() == TermKind::Trial
    }

    /// Whether no grace period follows what the line loses at `at`.
    pub(crate) fn is_final(&self, at: Millis) -> bool {
        !self.with_grace.contains(&at)
    }

    /// The last day of the maintenance that it has sold.
    pub(crate) fn maintenance(&self) -> Option<Day> {
        let rules = self.rules.as_ref().filter(|rules| rules.named.contains(&Rule::Maintenance))?;
        rules.policy.maintenance_until.as_ref()?.parse().ok()
    }

    /// The rules of a trial or of another license go. Maintenance stays, because it belongs to the subscription.
    pub(crate) fn drop_rules(&mut self) {
        self.rules.take_if(|rules| {
            rules.named.retain(|rule| *rule == Rule::Maintenance);
            rules.named.is_empty()
        });
    }

    pub(crate) fn next_tag(&self) -> Option<&str> {
        self.next_tag.as_deref()
    }

    pub(crate) fn pauses(&self) -> &[Pause] {
        &self.pauses
    }

    pub(crate) fn is_suspended(&self) -> bool {
        self.pauses.iter().any(|pause| pause.until.is_none())
    }

    /// The start of the pause that contains `at`.
    pub(crate) fn paused_since(&self, at: Millis) -> Option<Millis> {
        let contains = |pause: &&Pause| pause.from <= at && pause.until.is_none_or(|until| at < until);
        self.pauses.iter().find(contains).map(|pause| pause.from)
    }

    /// Whether it gives nothing from `at` on.
    #[must_use]
    pub fn is_over(&self, at: Millis) -> bool {
        self.ends().is_some_and(|end| end <= at.max(self.start))
    }

    /// Whether it was cancelled or withdrawn before it began.
    #[must_use]
    pub fn is_void(&self) -> bool {
        self.is_over(self.start)
    }

    /// Whether `at` is in its term, even if it is paused.
    pub(crate) fn runs(&self, at: Millis) -> bool {
        self.start <= at && !self.is_over(at)
    }

    pub(crate) fn is_in_force(&self, at: Millis) -> bool {
        self.runs(at) && self.paused_since(at).is_none()
    }

    /// The quantity that the customer may use at `at`.
    #[must_use]
    pub fn granted(&self, at: Millis) -> u64 {
        if self.is_in_force(at) { self.level(at) } else { 0 }
    }

    /// The ordered quantity at `at`: the first one before the start, the last one after the end.
    #[must_use]
    pub fn level(&self, at: Millis) -> u64 {
        self.steps().take_while(|(from, _)| *from <= at).last().map_or(self.quantity, |(_, quantity)| quantity)
    }

    /// The quantity at `at` if the line had no end.
    pub(crate) fn planned_level(&self, at: Millis) -> u64 {
        self.changes.iter().rfind(|(from, _)| *from <= at).map_or(self.quantity, |(_, quantity)| *quantity)
    }

    /// All changes of the quantity, oldest first.
    pub(crate) fn changes(&self) -> &[(Millis, u64)] {
        &self.changes
    }

    /// The changes that come before its end.
    pub fn steps(&self) -> impl Iterator<Item = (Millis, u64)> {
        self.changes.iter().copied().filter(|(from, _)| !self.is_over(*from))
    }

    /// The changes that wait for a renewal.
    pub(crate) fn next_steps(&self) -> impl Iterator<Item = (Millis, u64)> {
        self.changes.iter().copied().filter(|(from, _)| self.ordered_end().is_some_and(|end| *from >= end))
    }

    pub(crate) fn in_words(&self, now: Millis) -> String {
        let end = if self.is_void() { self.ordered_end() } else { self.ends() };
        let until = end.map_or_else(|| "without an end".into(), |end| format!("until {}", end.last_day()));
        let billing = if self.is_trial() { "trial" } else { self.billing.as_str() };
        format!("{} of {} from {} {until} ({billing})", self.level(now), self.tag, self.start.day())
    }

    /// Describes a cancellation at `from`. A line that has not started by then never takes effect.
    pub(crate) fn cancellation_in_words(&self, from: Millis) -> String {
        if from < self.start {
            return format!("cancelled before its start on {}", self.start.day());
        }
        format!("cancelled from {}", from.day())
    }
}
