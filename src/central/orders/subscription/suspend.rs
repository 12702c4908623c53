//! Suspends and resumes a subscription, as during a chargeback. Its terms keep their days.

use super::Update;
use crate::orders::{Pause, Place};

impl Update<'_> {
    pub(super) fn suspend(&mut self, items: &[Place]) {
        let now = self.change.now;
        for &item in items {
            if !self.is_newest(item, |state| &mut state.suspension_time) {
                continue;
            }
            for place in self.remaining_terms(item, now) {
                self.book.edit(place, self.change, |line| {
                    if !line.is_suspended() {
                        line.pauses.push(Pause { from: now, until: None });
                    }
                    "suspended".into()
                });
            }
        }
    }

    pub(super) fn resume(&mut self, items: &[Place]) {
        let now = self.change.now;
        for &item in items {
            if !self.is_newest(item, |state| &mut state.suspension_time) {
                continue;
            }
            for place in self.terms(item, |place| self.book.line(place).is_suspended()) {
                self.book.edit(place, self.change, |line| {
                    line.pauses.iter_mut().for_each(|pause| _ = pause.until.get_or_insert(now));
                    line.pauses.retain(|pause| pause.until > Some(pause.from.max(line.start)));
                    "resumed".into()
                });
            }
        }
    }
}
