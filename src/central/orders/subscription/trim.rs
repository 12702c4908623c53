//! Takes away the days that a whole state no longer has.
//!
//! An earlier paid day has one of three causes. A payment has failed, the billing period has become shorter, or a trial
//! and a paid term have changed places. The terms are examined from the last one backwards, until one can stay.

use super::{Paid, Update};
use crate::book::LineId;
use crate::day::Day;
use crate::line::{Cut, Edit, Expiry, Extension, OrderLine, Replacement};
use license::Millis;

/// What a state means for one term.
enum Verdict {
    /// The state has all its days, and so those of all earlier terms.
    Stays,
    /// It was to be the first paid term after this trial, but the payment has failed.
    NeverPaid {
        trial: LineId,
        until: Millis,
    },
    Cut(Cut),
}

impl Update<'_, '_> {
    pub(super) fn trim(&mut self, item: LineId, paid: Paid) {
        self.close_gaps(item, paid.start);
        let mut terms = self.terms(item, |id| !self.book.line(id).is_void());
        while let Some(id) = terms.pop() {
            match self.judge(self.book.line(id), terms.last().copied(), paid) {
                Verdict::Stays => break,
                Verdict::NeverPaid { trial, until } => {
                    self.edit(id, Edit::Cut(Cut::Withdraw));
                    // The trial gets back the rest of the day on which it gave way.
                    self.edit_silently(trial, Edit::Extend(Extension::Until(until)));
                }
                Verdict::Cut(cut) => self.edit(id, Edit::Cut(cut)),
            }
        }
        // A trial that has given way leaves a gap before the paid term that was to follow it.
        self.close_gaps(item, paid.start);
    }

    /// A state has every day from its `start` on, so a coming term that follows no other one moves there. Without a
    /// start, only a first term keeps its own.
    fn close_gaps(&mut self, item: LineId, start: Option<Millis>) {
        let now = self.context.now;
        let mut previous_end = None;
        for id in self.terms(item, |id| !self.book.line(id).is_void()) {
            let line = self.book.line(id);
            if line.start > now && previous_end != Some(line.start) && start.or(previous_end).is_some() {
                let today = self.book.start_of_sale(&line.tag, now);
                let start = start.into_iter().chain(previous_end).fold(today, Millis::max);
                let has_no_day_left = line.ends().is_some_and(|end| end <= start);
                let edit =
                    if has_no_day_left { Edit::Cut(Cut::Withdraw) } else { Edit::Replace(Replacement::Start(start)) };
                self.edit(id, edit);
            }
            if !self.book.line(id).is_void() {
                previous_end = self.book.line(id).ends();
            }
        }
    }

    fn judge(&self, line: &OrderLine, previous: Option<LineId>, paid: Paid) -> Verdict {
        let now = self.context.now;
        let is_trial = self.book.is_trial_term(line);

        // A trial and a paid term replace each other at once, because their rules and grace periods differ.
        let is_replaced = if paid.is_trial { !is_trial } else { is_trial && self.pays_after(line, paid) };
        let end = paid.end().into_iter().chain(is_replaced.then_some(now)).min();
        let Some(end) = end.filter(|end| line.ends().is_none_or(|own| own > *end)) else { return Verdict::Stays };

        if !is_trial
            && let Some((trial, until)) = previous.zip(paid.end())
            && self.book.is_trial_term(self.book.line(trial))
            && !self.pays_after(self.book.line(trial), paid)
        {
            return Verdict::NeverPaid { trial, until };
        }
        let has_no_day_left = end <= line.start;
        if is_replaced {
            return Verdict::Cut(if has_no_day_left { Cut::Withdraw } else { Cut::Supersede(end) });
        }
        // A first term stays even without a day, because a grace period needs a term to follow.
        if has_no_day_left && previous.is_some() {
            return Verdict::Cut(Cut::Withdraw);
        }
        // A term in months stays one, or it could pass for a short trial.
        let ordered = line.end().ordered().unwrap_or(Expiry::new(end, self.book.orders()[self.first].term_kind()));
        Verdict::Cut(Cut::Shorten(Expiry { at: end, ..ordered }))
    }

    /// Whether the paid days are a first payment after a trial. A billing system that has failed to collect it names the
    /// day on which the trial gave way.
    pub(super) fn pays_after(&self, trial: &OrderLine, paid: Paid) -> bool {
        let now = self.context.now;
        let last_moment = trial.ends().map_or(now, |end| Millis(end.0 - 1).min(now));
        paid.end().is_none_or(|end| end > Day::of(last_moment).end())
    }
}
