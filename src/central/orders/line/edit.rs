//! Every way to change a line. An edit does what it is told; `subscription/decide.rs` chooses the edits.

use super::{End, Expiry, OrderLine, Pause, TermKind};
use crate::catalog::Rule;
use crate::day::Day;
use license::{Millis, Policy};
use std::collections::BTreeSet;

/// A change of one line.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Edit<'a> {
    Extend(Extension),
    Cut(Cut),
    /// Sets the quantity from this moment on, in place of all that was planned after it.
    Resize {
        from: Millis,
        quantity: u64,
    },
    /// Withholds the licenses from now on. The term keeps its days.
    Pause,
    Resume,
    Replace(Replacement<'a>),
}

/// How a line gets days back. New days are a new line, the renewal.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Extension {
    /// Withdraws the cancellation. If it has taken effect, the time since then stays without licenses.
    Reinstate,
    /// Moves the expiry to this moment, unless it is later or the line is cancelled.
    Until(Millis),
}

/// How a line loses days.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cut {
    /// Cancels it from this moment on, unless it ends earlier.
    Cancel(Millis),
    /// Lets it run to its ordered end, with no renewal to follow.
    CancelAtEnd,
    /// It is paid only until this expiry.
    Shorten(Expiry),
    /// Another line takes over at this moment.
    Supersede(Millis),
    /// It never takes effect; see [`End::Withdrawn`].
    Withdraw,
}

/// The part of what was ordered that gets a new value.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Replacement<'a> {
    /// The license of the whole term.
    License(&'a str),
    /// The license that a renewal sells.
    NextLicense(&'a str),
    Start(Millis),
    /// It also replaces a cancellation.
    LastDay(Day),
    /// Of a paid term.
    Kind(TermKind),
    /// As in this policy.
    Maintenance(&'a Policy),
    /// A renewal has taken over what was planned for the time after this line.
    PlansByRenewal,
    /// The customer's policy takes the place of these rules.
    Rules(&'a BTreeSet<Rule>),
}

impl OrderLine {
    /// Returns the edit in words, for the history.
    pub(crate) fn apply(&mut self, edit: Edit, now: Millis) -> String {
        match edit {
            Edit::Extend(extension) => self.extend(extension, now),
            Edit::Cut(cut) => self.cut(cut),
            Edit::Resize { from, quantity } => self.resize(from, quantity),
            Edit::Pause => {
                match self.pauses.iter().find(|pause| pause.until.is_none()) {
                    Some(pause) => _ = self.with_grace.remove(&pause.from),
                    None => self.pauses.push(Pause { from: now, until: None }),
                }
                "suspended".into()
            }
            Edit::Resume => {
                for pause in &mut self.pauses {
                    pause.until.get_or_insert(now);
                }
                // A pause that was over before the term began has withheld nothing.
                self.pauses.retain(|pause| pause.until > Some(pause.from.max(self.start)));
                "resumed".into()
            }
            Edit::Replace(replacement) => self.replace(replacement),
        }
    }

    fn extend(&mut self, extension: Extension, now: Millis) -> String {
        if let Extension::Until(end) = extension {
            if let End::Expires(expiry) = &mut self.end {
                expiry.at = expiry.at.max(end);
            }
            return format!("last day {}", end.last_day());
        }
        if let Some(cancelled) = self.cancelled_at() {
            self.end = End::as_ordered(self.end.ordered());
            self.with_grace.remove(&cancelled);
            if cancelled < now && !self.is_over(cancelled) {
                self.pauses.push(Pause { from: cancelled, until: Some(now) });
            }
        }
        "the cancellation is withdrawn".into()
    }

    fn cut(&mut self, cut: Cut) -> String {
        match cut {
            Cut::Cancel(at) => {
                let at = if self.is_over(at) { self.cancelled_at().unwrap_or(at) } else { at };
                self.with_grace.remove(&at);
                if !self.is_over(at) {
                    self.end = End::Cancelled { at, ordered: self.end.ordered() };
                }
                self.cancellation_in_words(at)
            }
            Cut::CancelAtEnd => {
                if let End::Expires(expiry) = self.end {
                    self.with_grace.remove(&expiry.at);
                    self.end = End::Cancelled { at: expiry.at, ordered: Some(expiry) };
                }
                format!(
                    "cancelled after its last day, {}",
                    self.ordered_end().map(Millis::last_day).unwrap_or_default()
                )
            }
            Cut::Shorten(expiry) => {
                self.shorten(expiry);
                format!("last day {}", expiry.at.last_day())
            }
            Cut::Supersede(at) => {
                self.shorten(Expiry::new(at, self.kind()));
                format!("replaced from {}", at.day())
            }
            Cut::Withdraw => {
                let at = self.cancelled_at().map_or(self.start, |cancelled| cancelled.min(self.start));
                let ordered = self.end.ordered().map(|expiry| Expiry { kind: TermKind::Regular, ..expiry });
                self.end = End::Withdrawn { at, ordered };
                "withdrawn".into()
            }
        }
    }

    fn resize(&mut self, from: Millis, quantity: u64) -> String {
        let from = from.max(self.start);
        let mut what = format!("{quantity} from {}", from.day());
        if self.ordered_end().is_some_and(|end| end <= from) {
            what += " if it is renewed";
        }
        for (at, planned) in self.steps().chain(self.next_steps()).filter(|(at, _)| *at > from) {
            what += &format!(", not {planned} from {}", at.day());
        }
        self.changes.retain(|(at, _)| *at < from);
        let is_pause = |at: &Millis| self.pauses.iter().any(|pause| pause.from == *at);
        self.with_grace.retain(|at| *at < from || Some(*at) == self.end.cancelled_at() || is_pause(at));
        if from == self.start {
            self.quantity = quantity;
        } else if self.planned_level(from) != quantity {
            self.changes.push((from, quantity));
        }
        what
    }

    fn replace(&mut self, replacement: Replacement) -> String {
        match replacement {
            Replacement::License(tag) => {
                self.next_tag = None;
                if self.tag != tag {
                    // The line stays in its item, but its rules were those of the old license.
                    self.first_tag.get_or_insert(std::mem::replace(&mut self.tag, tag.to_owned()));
                    self.drop_rules();
                }
                format!("changes to {tag}")
            }
            Replacement::NextLicense(tag) => {
                self.next_tag = Some(tag.to_owned());
                format!("changes to {tag} if it is renewed")
            }
            Replacement::Start(start) => {
                self.quantity = self.planned_level(start);
                self.changes.retain(|(from, _)| *from > start);
                self.start = start;
                format!("first day {}", start.day())
            }
            Replacement::LastDay(day) => {
                let old = self.end.ordered().unwrap_or(Expiry::new(day.end(), TermKind::Regular));
                self.end = End::Expires(Expiry { at: day.end(), ..old });
                self.changes.retain(|(from, _)| *from < day.end());
                format!("last day {day}")
            }
            Replacement::Kind(kind) => {
                if let End::Expires(expiry) | End::Cancelled { ordered: Some(expiry), .. } = &mut self.end
                    && expiry.kind != TermKind::Trial
                {
                    expiry.kind = kind;
                }
                "another billing period".into()
            }
            Replacement::Maintenance(policy) => {
                let rules = self.rules.get_or_insert_default();
                rules.named.insert(Rule::Maintenance);
                rules.policy.maintenance_until.clone_from(&policy.maintenance_until);
                let until = policy.maintenance_until.as_ref();
                until.map_or_else(|| "maintenance without an end".into(), |day| format!("maintenance until {day}"))
            }
            Replacement::PlansByRenewal => {
                self.drop_next_plans();
                "renewed".into()
            }
            Replacement::Rules(replaced) => {
                let removed = self.rules.as_mut().map(|rules| rules.remove(replaced)).unwrap_or_default();
                let names: Vec<_> = removed.into_iter().map(Rule::in_words).collect();
                format!("the policy for all orders replaces its {}", names.join(", "))
            }
        }
    }

    fn shorten(&mut self, expiry: Expiry) {
        // A subscription keeps its first term, even if it was never paid. Its grace period counts from that term.
        self.start = self.start.min(Millis(expiry.at.0 - 1));
        self.end = End::Expires(expiry);
        self.drop_next_plans();
    }

    fn drop_next_plans(&mut self) {
        let end = self.ordered_end();
        self.changes.retain(|(from, _)| end.is_none_or(|end| *from < end));
        self.next_tag = None;
    }
}
