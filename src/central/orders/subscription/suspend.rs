//! Suspends and resumes a subscription, as during a chargeback. Its terms keep their days.

use super::Update;
use crate::orders::{Pause, Place};
use input::shell::word;

impl Update<'_> {
    pub(super) fn suspend(&mut self, items: &[Place]) {
        let mut suspended = Vec::new();
        for &item in items {
            if !self.is_newest(item, |state| &mut state.suspension_time) {
                continue;
            }
            suspended.extend(self.pause(item));
        }
        // A suspension withdraws the rules of its line, so the grace period is known only after all items.
        for place in suspended {
            let warning = self.grace_warning(place);
            self.warnings.extend(warning);
        }
    }

    /// Returns the suspended lines.
    pub(super) fn pause(&mut self, item: Place) -> Vec<Place> {
        let now = self.change.now;
        let places = self.remaining_terms(item, now);
        for &place in &places {
            self.book.edit(place, self.change, |line| {
                if !line.is_suspended() {
                    line.pauses.push(Pause { from: now, until: None });
                }
                "suspended".into()
            });
        }
        places
    }

    /// Says how long products can still use a suspended line, and how to shorten that.
    fn grace_warning(&self, place: Place) -> Option<String> {
        let now = self.change.now;
        let line = self.book.line(place);
        let tag = &line.tag;
        let since = line.paused_since(now).filter(|since| !line.final_ends.contains(since))?;
        let grace_end = since.plus(self.book.policy(tag, now).grace());
        if !line.runs(now) || grace_end <= now {
            return None;
        }
        Some(format!(
            "Products keep {tag} for the grace period, until {}. To end it at the next synchronization, run `licraft \
             central entitle --smart-account {} --virtual-account {} --license {} --grace 0`. That exception stays \
             after you resume the subscription.",
            grace_end.last_day(),
            word(&self.book.account.smart_account),
            word(&self.book.account.name),
            word(tag)
        ))
    }

    pub(super) fn resume(&mut self, items: &[Place]) {
        for &item in items {
            if self.is_newest(item, |state| &mut state.suspension_time) {
                self.unpause(item);
            }
        }
    }

    pub(super) fn unpause(&mut self, item: Place) {
        let now = self.change.now;
        for place in self.terms(item, |place| self.book.line(place).is_suspended()) {
            self.book.edit(place, self.change, |line| {
                line.pauses.iter_mut().for_each(|pause| _ = pause.until.get_or_insert(now));
                line.pauses.retain(|pause| pause.until > Some(pause.from.max(line.start)));
                "resumed".into()
            });
        }
    }
}
