//! Sells the paid days that an item does not have yet.

use super::late::in_seconds;
use super::{Ending, Paid, Span, Update};
use crate::book::{Book, LineId};
use crate::day::Day;
use crate::holdings::LONGEST_MONTH;
use crate::line::{Edit, End, Expiry, Extension, OrderLine, Replacement, TermKind};
use crate::refusal::{Result, invalid};
use crate::sell::{RenewalRules, check_term};
use license::Millis;

/// Months differ by this much, so a renewal that is no longer than this only repeats its term.
const SAME_LENGTH: u64 = 3 * Millis::DAY;

/// A time without a term: between two terms of an item, or after the last one.
pub(crate) struct Gap {
    previous: LineId,
    /// `None`: no term of the item has taken effect.
    pub start: Option<Millis>,
    /// `None`: no term follows.
    pub end: Option<Millis>,
    /// A cancelled renewal has left it, so it is no agreed pause.
    is_refunded: bool,
}

impl Book {
    /// The gaps between the terms of the item with this line that are not yet past, in order.
    pub(crate) fn gaps(&self, line: &OrderLine, now: Millis) -> Vec<Gap> {
        let (void, mut terms): (Vec<_>, Vec<_>) = self.series(line).partition(|(_, other)| other.is_void());
        terms.sort_by_key(|(_, term)| term.start);
        let gaps = terms.array_windows().filter_map(|[(previous, before), (_, after)]| {
            let start = before.ends()?;
            let is_refunded = void.iter().any(|(_, void)| void.start <= start && Some(start) < void.ordered_end());
            let gap = Gap { previous: *previous, start: Some(start), end: Some(after.start), is_refunded };
            (after.start > start.max(now)).then_some(gap)
        });
        gaps.collect()
    }
}

impl Update<'_, '_> {
    /// With `keeps_ending`, a cancellation of the item also applies to the new days.
    pub(super) fn sell_days(&mut self, item: LineId, paid: Paid, keeps_ending: bool) -> Result<()> {
        let mut gaps = self.book.gaps(self.book.line(item), self.context.now);
        gaps.extend(self.after_last_term(item, keeps_ending));
        let Some((start, expiry)) = self.paid_time(&gaps, paid, keeps_ending)? else { return Ok(()) };
        let mut has_sold = false;
        for gap in gaps {
            let start = gap.start.map_or(start, |earliest| earliest.max(start));
            let expiry = match (expiry, gap.end) {
                (Some(expiry), Some(limit)) if expiry.at > limit => Some(Expiry::new(limit, expiry.kind)),
                (None, Some(limit)) => Some(Expiry::new(limit, self.kind(paid))),
                _ => expiry,
            };
            if expiry.is_none_or(|expiry| start < expiry.at) {
                let line = self.next_term(item, &gap, paid, (start, expiry));
                if !has_sold && !paid.is_all && paid.start.is_some_and(|wanted| wanted < Day::of(start).start()) {
                    self.warn(format!(
                        "{} is already ordered until {}, so the renewal starts after that.",
                        line.tag,
                        start.last_day()
                    ));
                }
                self.add_term(item, line, keeps_ending && gap.end.is_none());
                has_sold = true;
            }
        }
        if let Some(Expiry { at: end, .. }) = expiry
            && !has_sold
            && !paid.is_all
        {
            self.warn(format!(
                "{} is already ordered until {} or later.",
                self.book.last_term(item).tag,
                end.last_day()
            ));
            self.correct_quantity(item, paid, end);
        }
        Ok(())
    }

    /// `None` if the item is perpetual. The days that a cancellation has cut off stay ordered as long as it stays.
    fn after_last_term(&self, item: LineId, keeps_ending: bool) -> Option<Gap> {
        let previous = if keeps_ending { self.last_terms(item).pop()? } else { self.book.newest(item) };
        let line = self.book.line(previous);
        let start = match line.is_void() {
            _ if keeps_ending => Some(line.ordered_end()?),
            true => None,
            false => Some(line.ends()?),
        };
        Some(Gap { previous, start, end: None, is_refunded: false })
    }

    /// The start and the end of the paid days. Without a start, they go into the first gap that is meant for them.
    fn paid_time(&self, gaps: &[Gap], paid: Paid, keeps_ending: bool) -> Result<Option<(Millis, Option<Expiry>)>> {
        let now = self.context.now;
        for gap in gaps {
            let previous = self.book.line(gap.previous);
            let start = paid.start.unwrap_or_else(|| self.usual_start(gap, paid, keeps_ending));
            let before = previous.end().ordered().and_then(|expiry| expiry.anniversary);
            let (end, anniversary) = match paid.span {
                Span::Perpetual => (None, None),
                Span::Until(end) => (Some(end), None),
                Span::Lasting(length) => (length.end_after(start, before)?, length.anniversary(start, before)),
            };
            let is_meant = gap.end.is_none_or(|limit| match paid.start {
                Some(start) => start < limit,
                None => (gap.is_refunded || paid.end().is_some()) && end.is_some_and(|end| start < end && end <= limit),
            });
            if !is_meant {
                continue;
            }
            if paid.start.is_some() {
                check_term(1, start, end)?;
            } else if let (Span::Lasting(_), Some(end)) = (paid.span, end.filter(|end| *end <= now)) {
                let [first, last, today] = [start.day(), end.last_day(), now.day()];
                let message = format!(
                    "this renewal of {} would cover only past days, {first} to {last}. Set its first day: {today} to \
                     start today, or {first} to book the past days",
                    previous.tag
                );
                return Err(invalid("first day", message));
            }
            let is_unpaid = paid.is_all && self.has_first_payment_failed(previous, paid);
            let expiry = end.map(|at| Expiry { at, kind: self.kind(paid), anniversary });
            return Ok((!is_unpaid).then_some((start, expiry)));
        }
        Ok(None)
    }

    /// A renewal follows the term before it. So does a state, if the grace period has covered the days since then.
    fn usual_start(&self, gap: &Gap, paid: Paid, keeps_ending: bool) -> Millis {
        let now = self.context.now;
        let previous = self.book.line(gap.previous);
        let continues = |end: &Millis| match previous.end() {
            _ if gap.end.is_some() || keeps_ending => true,
            End::Expires(_) if !paid.is_all => true,
            End::Expires(_) if !paid.is_trial && !self.book.is_trial_term(previous) => {
                now < end.plus(previous.grace(&self.book.policy(&previous.tag, now)))
            }
            _ => false,
        };
        gap.start.filter(continues).unwrap_or_else(|| match paid.end().filter(|end| *end <= now) {
            Some(end) => Day::before(end).start(),
            None => self.book.start_of_sale(previous.next_tag().unwrap_or(&previous.tag), now),
        })
    }

    /// Whether a paid state names only the day on which the trial `last` gave way.
    fn has_first_payment_failed(&self, last: &OrderLine, paid: Paid) -> bool {
        let now = self.context.now;
        // A trial that was cancelled today cannot cover the rest of the day.
        let lacks_today = paid.end().is_none_or(|end| now < end) && last.is_over(now);
        let ends_trial = !paid.is_trial && self.book.is_trial_term(last);
        ends_trial && !last.is_void() && !lacks_today && !self.pays_after(last, paid)
    }

    fn kind(&self, paid: Paid) -> TermKind {
        if paid.is_trial { TermKind::Trial } else { self.book.orders()[self.first].term_kind() }
    }

    /// The line for these days of a gap. After the last term, it takes over what was planned for it.
    fn next_term(
        &mut self,
        item: LineId,
        gap: &Gap,
        paid: Paid,
        (start, expiry): (Millis, Option<Expiry>),
    ) -> OrderLine {
        let now = self.context.now;
        let old = self.book.line(gap.previous);
        // What a cancellation has cut off does not come back.
        let old = if gap.end.is_some() { old.without_plans() } else { old.clone() };
        // Days that a state pays late must count, or they would end the grace period and give none of their own.
        let old = if paid.is_all { old.without_pauses() } else { old };
        let mut line = old.continued(start, End::as_ordered(expiry));
        line.apply(Edit::Replace(Replacement::License(old.next_tag().unwrap_or(&old.tag))), now);
        // The term before a gap may have expired before the suspension began.
        if !line.is_suspended() && self.book.last_term(item).is_suspended() {
            line.apply(Edit::Pause, now);
        }
        line.billing = paid.billing.unwrap_or(old.billing);

        let length = |line: &OrderLine| line.ends().map_or(u64::MAX, |end| end.0.saturating_sub(line.start.0));
        let is_longer = expiry.is_some_and(|expiry| expiry.anniversary.is_some())
            || length(&line) > length(&old).saturating_add(SAME_LENGTH);
        match paid.rules {
            Some(RenewalRules::Catalog) => line.rules = None,
            None if !paid.is_trial && self.book.is_trial_term(&old) && (paid.is_all || is_longer) => line.drop_rules(),
            Some(RenewalRules::Keep) | None => {}
        }

        if let Some(quantity) = paid.quantity {
            line.apply(Edit::Resize { from: start, quantity }, now);
            let renewal_end = if paid.start.is_none() { line.ordered_end() } else { None };
            let newer = if paid.is_all { Vec::new() } else { self.record_quantity(item, start, quantity, renewal_end) };
            for event in newer {
                line.apply(Edit::Resize { from: event.from, quantity: event.quantity }, now);
            }
        }
        match gap.end {
            // The term after the gap has these plans already.
            Some(_) => _ = line.apply(Edit::Replace(Replacement::PlansByRenewal), now),
            None => self.edit_silently(gap.previous, Edit::Replace(Replacement::PlansByRenewal)),
        }
        line
    }

    /// All new terms of one request are one order.
    fn add_term(&mut self, item: LineId, line: OrderLine, keeps_ending: bool) {
        let newest = self.book.newest(item);
        let last = self.book.line(newest);
        let cancelled = if keeps_ending { last.cancelled_at() } else { None };
        let kept = cancelled.map(|at| {
            let lets_all_terms_run = last.ordered_end() == Some(at) && self.last_terms(item) == [newest];
            if lets_all_terms_run { Ending::AfterLastTerm } else { Ending::At(at) }
        });
        if kept == Some(Ending::AfterLastTerm) {
            self.edit_silently(newest, Edit::Extend(Extension::Reinstate));
        }
        match self.renewal {
            Some(order) => self.book.add_to_sale(order, line, self.context.now),
            None => {
                let how = format!("renews {} with", self.book.orders()[self.first].name());
                self.renewal = Some(self.book.add(vec![line], &how, self.context));
            }
        }
        if let Some(ending) = kept {
            self.end(item, ending);
            let time = self.state(item).cancellation_time.map(|time| format!(", of {},", in_seconds(time)));
            self.warn(format!("The newer cancellation{} stays.", time.unwrap_or_default()));
        }
    }

    /// A billing system that does not state the period cannot say that it has changed.
    pub(super) fn warn_of_long_month(&mut self) {
        let horizon = |line: &OrderLine| line.start.max(self.context.now).plus(2 * LONGEST_MONTH);
        let mut sold = self.renewal.iter().flat_map(|order| &self.book.orders()[*order].lines);
        if sold.any(|line| line.kind() == TermKind::Monthly && line.ordered_end() > Some(horizon(line))) {
            self.warn(
                "The subscription is billed monthly, so it has the shorter grace period and is not in Renewals. If \
                 that has changed, state the new billing period."
                    .into(),
            );
        }
    }
}

impl Paid {
    /// `None`: perpetual, or it depends on the start.
    pub(super) const fn end(self) -> Option<Millis> {
        if let Span::Until(end) = self.span { Some(end) } else { None }
    }
}
