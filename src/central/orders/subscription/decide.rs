//! The one function that changes an item, whichever request asks for it.
//!
//! Each step compares the lines with what is wanted, and does nothing if they agree. So a repeated request changes
//! nothing, and a whole state makes up for a lost one.

use super::late::QuantityEvent;
use super::{BillingPeriod, Update};
use crate::book::LineId;
use crate::catalog::PolicyChange;
use crate::day::Day;
use crate::length::Length;
use crate::line::{Cut, Edit, Extension, Replacement};
use crate::refusal::Result;
use crate::sell::RenewalRules;
use documents::BillingKind;
use license::Millis;

/// The state that a request wants for one item. What it leaves out stays as it is.
#[derive(Clone, Copy, Default)]
pub(crate) struct Wanted<'a> {
    /// The request is about this term alone.
    pub term: Option<OneTerm>,
    pub paid: Option<Paid>,
    /// With their first moments.
    pub license: Option<(Millis, &'a str)>,
    pub quantity: Option<(Millis, u64)>,
    /// A day, or `none`.
    pub maintenance: Option<&'a str>,
    pub ending: Option<Ending>,
    pub is_suspended: Option<bool>,
}

/// A term, and its new limits.
#[derive(Clone, Copy)]
pub(crate) struct OneTerm {
    pub id: LineId,
    pub start: Option<Millis>,
    pub last_day: Option<Day>,
}

/// Days that are paid for. Those that are already ordered are not sold again.
#[derive(Clone, Copy, Default)]
pub(crate) struct Paid {
    /// `None`: they continue the item.
    pub start: Option<Millis>,
    pub span: Span,
    /// No later day is paid, as in a whole state. Otherwise they are a renewal.
    pub is_all: bool,
    pub is_trial: bool,
    /// Of a new term. `None`: as in the term before it.
    pub quantity: Option<u64>,
    pub billing: Option<BillingKind>,
    pub rules: Option<RenewalRules>,
}

/// How far paid days reach.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Span {
    #[default]
    Perpetual,
    Until(Millis),
    /// A number of days or months from their start.
    Lasting(Length),
}

/// Whether and when an item is cancelled.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ending {
    GoesOn,
    AfterLastTerm,
    At(Millis),
}

impl From<LineId> for OneTerm {
    fn from(id: LineId) -> Self {
        Self { id, start: None, last_day: None }
    }
}

impl Wanted<'_> {
    /// This quantity from `from` on. 0 cancels.
    pub fn share(from: Millis, quantity: u64) -> Self {
        match quantity {
            0 => Self { ending: Some(Ending::At(from)), ..Self::default() },
            _ => Self { quantity: Some((from, quantity)), ..Self::default() },
        }
    }
}

/// Divides `total` among lines that have these quantities, oldest first. The newest ones take the difference.
pub(crate) fn shares(held: &[u64], total: u64) -> Vec<u64> {
    let mut left = total;
    let shares = held.iter().enumerate().map(|(n, has)| {
        let share = if n + 1 == held.len() { left } else { left.min(*has) };
        left -= share;
        share
    });
    shares.collect()
}

impl Update<'_, '_> {
    /// Brings the lines of an item in line with `wanted`.
    pub(crate) fn decide(&mut self, item: LineId, mut wanted: Wanted) -> Result<()> {
        let newer_quantities = self.leave_out_outdated(item, &mut wanted);
        self.term = wanted.term.map(|term| term.id);
        if wanted.is_suspended == Some(false) {
            for id in self.terms(item, |id| self.book.line(id).is_suspended()) {
                self.edit(id, Edit::Resume);
            }
        }
        match (wanted.term, wanted.ending) {
            (Some(term), _) => self.move_term(term),
            (None, Some(ending)) => self.withdraw_cancellation(item, ending, wanted.paid),
            (None, None) => {}
        }
        if let Some(paid) = wanted.paid.filter(|paid| paid.is_all) {
            self.trim(item, paid);
        }
        if let Some((from, tag)) = wanted.license {
            self.change_license(item, from, tag)?;
        }
        if let Some(paid) = wanted.paid {
            self.sell_days(item, paid, wanted.ending.is_none())?;
        }
        if let Some((from, quantity)) = wanted.quantity {
            self.change_quantity(item, from, quantity, &newer_quantities);
        }
        if let Some(until) = wanted.maintenance {
            self.change_maintenance(item, until)?;
        }
        if let Some(ending) = wanted.ending {
            self.end(item, ending);
        }
        if wanted.is_suspended == Some(true) {
            for id in self.remaining_terms(item, self.context.now) {
                self.edit(id, Edit::Pause);
            }
        }
        self.term = None;
        Ok(())
    }

    /// Lets `decisions` sell terms of this billing period. A new period also applies to the last terms of `items`.
    pub(super) fn billed(
        &mut self,
        period: Option<BillingPeriod>,
        items: &[LineId],
        decisions: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        let is_late =
            self.newer(self.newest_time()).is_some() && self.book.orders()[self.first].billing_period.is_some();
        let is_new =
            !is_late && period.is_some_and(|period| self.book.set_billing_period(self.first, period, self.context));
        decisions(self)?;
        if period.is_none() {
            self.warn_of_long_month();
        }
        if is_new {
            let kind = self.book.orders()[self.first].term_kind();
            for item in items {
                self.edit_silently(self.book.newest(*item), Edit::Replace(Replacement::Kind(kind)));
            }
        }
        Ok(())
    }

    fn move_term(&mut self, OneTerm { id, start, last_day }: OneTerm) {
        for replacement in start.map(Replacement::Start).into_iter().chain(last_day.map(Replacement::LastDay)) {
            self.edit(id, Edit::Replace(replacement));
        }
    }

    /// Makes room for `ending`. A cancellation that has taken effect is withdrawn only by a request for just that, and
    /// the time since then stays without licenses. A payment starts the item anew instead.
    fn withdraw_cancellation(&mut self, item: LineId, ending: Ending, paid: Option<Paid>) {
        let now = self.context.now;
        let is_whole_state = paid.is_some_and(|paid| paid.is_all);
        let terms =
            if is_whole_state { self.terms(item, |id| !self.book.line(id).is_void()) } else { self.last_terms(item) };
        let mut is_withdrawn = paid.is_some();
        for id in terms {
            let line = self.book.line(id);
            let Some(at) = line.cancelled_at() else { continue };
            let comes_back = match paid {
                _ if at > now => true,
                None => ending == Ending::GoesOn,
                // It has only declined a renewal, which is now merely late.
                Some(paid) => line.ordered_end() == Some(at) && matches!(paid.span, Span::Until(end) if end <= at),
            };
            is_withdrawn |= comes_back;
            match ending {
                _ if !comes_back => {}
                Ending::GoesOn => self.edit(id, Edit::Extend(Extension::Reinstate)),
                Ending::AfterLastTerm | Ending::At(_) => self.edit_silently(id, Edit::Extend(Extension::Reinstate)),
            }
        }
        if is_withdrawn {
            self.state(item).voided.clear();
        }
        // The customer is back, so a refunded renewal must no longer take the grace period from the term before it.
        for id in self.terms(item, |id| is_whole_state && self.book.line(id).is_void()) {
            self.edit_silently(id, Edit::Cut(Cut::Withdraw));
        }
    }

    pub(super) fn end(&mut self, item: LineId, ending: Ending) {
        match ending {
            Ending::GoesOn => return self.state(item).is_dropped = false,
            Ending::AfterLastTerm => {}
            Ending::At(from) => {
                for id in self.remaining_terms(item, from) {
                    let was_void = self.book.line(id).is_void();
                    self.edit(id, Edit::Cut(Cut::Cancel(from)));
                    // The refund of one term is not undone together with a cancellation of the item.
                    if self.term.is_none() && !was_void && self.book.line(id).is_void() {
                        let number = self.book.orders()[id.order].number;
                        self.state(item).voided.push(number);
                    }
                }
            }
        }
        if self.term.is_none() {
            self.edit(self.book.newest(item), Edit::Cut(Cut::CancelAtEnd));
        }
    }

    /// Sets the quantity until the `newer` events take over. After the last term, it is planned for the renewal.
    pub(super) fn change_quantity(&mut self, item: LineId, from: Millis, quantity: u64, newer: &[QuantityEvent]) {
        let now = self.context.now;
        if let Some(event) = newer.iter().find(|event| event.from <= from.max(now)) {
            return self.warn_outdated(event.time);
        }
        let steps = [(from, quantity)].into_iter().chain(newer.iter().map(|event| (event.from, event.quantity)));
        for (from, quantity) in steps {
            let terms = self.remaining_terms(item, from);
            for &id in &terms {
                let has_passed = self.book.line(id).ordered_end().is_some_and(|end| end <= from);
                if !has_passed || Some(&id) == terms.last() {
                    let from = self.book.start_of_change(id, from, quantity, now);
                    self.edit(id, Edit::Resize { from, quantity });
                }
            }
        }
    }

    fn change_license(&mut self, item: LineId, from: Millis, tag: &str) -> Result<()> {
        self.book.describe_as_listed(self.catalog, tag)?;
        for id in self.remaining_terms(item, from) {
            let line = self.book.line(id);
            if from <= line.start || line.tag == tag {
                self.edit(id, Edit::Replace(Replacement::License(tag)));
            } else if line.is_over(from) {
                self.edit(id, Edit::Replace(Replacement::NextLicense(tag)));
            } else {
                // A line has one license, so the rest of its term becomes a new order.
                let mut rest = line.continued(from, line.end());
                rest.apply(Edit::Replace(Replacement::License(tag)), self.context.now);
                self.edit(id, Edit::Cut(Cut::Supersede(from)));
                let how = format!("continues {} with", self.book.orders()[self.first].name());
                self.book.add(vec![rest], &how, self.context);
            }
        }
        Ok(())
    }

    fn change_maintenance(&mut self, item: LineId, until: &str) -> Result<()> {
        let now = self.context.now;
        for id in self.remaining_terms(item, now) {
            let sold = PolicyChange { maintenance_until: Some(until.to_owned()), ..PolicyChange::default() };
            if let Some(rules) = self.book.rules_for(self.book.line(id), sold, Some(self.first), now)? {
                self.edit(id, Edit::Replace(Replacement::Maintenance(&rules.policy)));
            }
        }
        Ok(())
    }
}
