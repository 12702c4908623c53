//! Cancels a subscription, and withdraws the cancellation. A subscription is cancelled if its last term is.

use super::{CancelSubscription, Update, perpetual};
use crate::orders::{OrderLine, Pause, Place};
use crate::refusal::Result;
use license::Millis;

impl Update<'_> {
    pub(super) fn cancel(&mut self, items: &[Place], request: &CancelSubscription) -> Result<()> {
        let from = self.moment(request.from, request.at_term_end)?;
        let has_term = |item: &Place| self.book.line(self.book.newest(*item)).end.is_some();
        let ending: Vec<_> = items.iter().copied().filter(|item| from.is_some() || has_term(item)).collect();
        if ending.is_empty() {
            return Err(perpetual(&self.book.line(items[0]).tag));
        }
        let others_go_on = ending.iter().any(|item| !self.is_cancelled(*item));
        for item in ending {
            if !self.is_newest(item, |state| &mut state.cancellation_time) {
                continue;
            }
            let cancelled = self.book.line(self.book.newest(item)).cancelled;
            self.state(item).is_dropped |= cancelled.is_some() && others_go_on;
            let has_ended = cancelled.is_some_and(|at| at <= self.change.now);
            if !has_ended {
                self.withdraw_cancellation(item, false);
                self.end_item(item, from);
            }
        }
        Ok(())
    }

    /// `None`: after the last term.
    pub(super) fn end_item(&mut self, item: Place, from: Option<Millis>) {
        if let Some(from) = from {
            for place in self.terms(item, |place| !self.book.line(place).is_over(from)) {
                self.book.edit(place, self.change, |line| line.cancel(from));
                if self.book.line(place).is_void() {
                    let number = self.book.orders[place.0].number;
                    self.state(item).voided.push(number);
                }
            }
        }
        self.book.edit(self.book.newest(item), self.change, |line| {
            if let Some(end) = line.end
                && line.cancelled.is_none()
            {
                line.cancelled = Some(end);
                line.final_ends.remove(&end);
            }
            format!("cancelled after its last day, {}", line.end.unwrap_or_default().last_day())
        });
    }

    pub(super) fn reactivate(&mut self, items: &[Place]) {
        for &item in items {
            let stays_cancelled = self.state(item).is_dropped && self.event.line.is_none();
            if stays_cancelled || !self.is_newest(item, |state| &mut state.cancellation_time) {
                continue;
            }
            self.withdraw_cancellation(item, true);
            self.state(item).is_dropped = false;
            let line = self.book.line(self.book.newest(item));
            if line.is_over(self.change.now) {
                let (tag, day) = (&line.tag, line.end.unwrap_or_default().last_day());
                self.warnings.push(format!("The last term of {tag} expired on {day}. Renew the subscription."));
            }
        }
    }

    /// The time since the cancellation took effect stays without licenses.
    pub(super) fn withdraw_cancellation(&mut self, item: Place, is_news: bool) {
        let now = self.change.now;
        for place in self.last_terms(item) {
            let withdraw = |line: &mut OrderLine| {
                let passed = line.cancelled.take().filter(|from| *from < now && !line.is_over(*from));
                line.pauses.extend(passed.map(|from| Pause { from, until: Some(now) }));
                "the cancellation is withdrawn".to_owned()
            };
            if is_news {
                self.book.edit(place, self.change, withdraw);
            } else {
                withdraw(self.book.line_mut(place));
            }
        }
        self.state(item).voided.clear();
    }
}
