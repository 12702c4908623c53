//! Instances that have failed to connect or to renew: marked by day, with one alert for each virtual account.

use crate::alerts::AlertKind;
use crate::basics::{InstanceId, MARKS_PER_APPLY, Millis, VirtualAccountId};
use crate::history::Severity;
use crate::messages::{AlertValues, NewAlert};
use crate::products::limits::{LAPSED_BEFORE, SILENT_BEFORE};
use crate::products::{CONTACT_GRACE, ID_CERTIFICATE_EXPIRING, Instance, RENEW_IN_COMPLIANCE};
use crate::server::Marks;
use crate::state::Apply;
use imbl::OrdSet;
use std::collections::BTreeMap;

type Mark = (u64, InstanceId);

impl Apply<'_> {
    /// Marks the instances that have failed by now, a few at a time, but not within a day after a server outage.
    pub fn mark_instances(&mut self) {
        if self.state.meta.spares() {
            return;
        }
        let target = Marks::of_day(self.state.meta.expiry.0 / Millis::DAY);
        let (marks, index) = (self.state.meta.marks, &self.state.index);
        let (silent, mut found) = advance(&index.lapses, marks.silent, target.silent);
        let (lapsed, more) = advance(&index.lapses, marks.lapsed, target.lapsed);
        found.extend(more);
        let (certificates, more) = advance(&index.certificate_ends, marks.certificates, target.certificates);
        found.extend(more);
        self.state.meta.marks = Marks { silent, lapsed, certificates };
        let mut before = BTreeMap::new();
        for instance in found.iter().filter_map(|id| self.state.instances.get(id)) {
            before.entry(instance.va).or_insert_with(|| self.state.failure_counts(instance.va));
            self.state.index.note_faults(instance, self.state.meta.marks.faults(instance));
        }
        before.into_iter().for_each(|(va, counts)| self.alert_instances(va, counts));
    }

    /// Updates the marks after an instance has changed. `None`: it did not exist before, or was removed.
    pub fn follow_faults(&mut self, old: Option<&Instance>, new: Option<&Instance>) {
        let marks = self.state.meta.marks;
        let faulty = |instance: &&Instance| marks.faults(instance).any();
        let (old, new) = (old.filter(faulty), new.filter(faulty));
        if old.is_none() && new.is_none() {
            return;
        }
        let vas = old.into_iter().chain(new).map(|instance| instance.va);
        let before: BTreeMap<_, _> = vas.map(|va| (va, self.state.failure_counts(va))).collect();
        old.inspect(|old| self.state.index.forget_faults(old));
        new.inspect(|new| self.state.index.note_faults(new, marks.faults(new)));
        before.into_iter().for_each(|(va, counts)| self.alert_instances(va, counts));
    }

    /// Raises, updates or clears the alerts about instances of a virtual account, which had these
    /// [`State::failure_counts`](crate::State::failure_counts) before.
    pub fn alert_instances(&mut self, va: VirtualAccountId, before: [(AlertKind, usize); 2]) {
        for ((kind, before), (_, count)) in before.into_iter().zip(self.state.failure_counts(va)) {
            let Some(key) = self.state.instances_alert_key(kind, va) else { continue };
            match self.failed_instances(kind, va) {
                Some(alert) => {
                    // The count is news at 10, 100, and so on.
                    let grown = before > 0 && before.checked_ilog10() < count.checked_ilog10();
                    self.put_alert(alert);
                    if grown {
                        self.repeat_alert(&key);
                    }
                }
                None => self.drop_alert(&key),
            }
        }
    }

    fn failed_instances(&self, kind: AlertKind, va: VirtualAccountId) -> Option<NewAlert> {
        let set = self.state.index.failed(kind).get(&va)?;
        let (day, id) = set.get_min()?;
        let va = self.state.virtual_account(va)?;
        let first = self.state.instance(*id)?.into();
        let count = set.len() as u64;
        let (severity, values) = if kind == AlertKind::FailedToConnect {
            let days = (RENEW_IN_COMPLIANCE + CONTACT_GRACE) / Millis::DAY;
            (Severity::Minor, AlertValues::InstancesInactive { virtual_account: va.into(), count, days, first })
        } else {
            (Severity::Major, AlertValues::InstancesNotRenewed { virtual_account: va.into(), count, first })
        };
        let source = self.state.instances_alert_key(kind, va.id)?.source;
        Some(NewAlert::new(source, severity, values).of_account(va.account).due(Millis(day * Millis::DAY)))
    }
}

impl Marks {
    /// The marks once all instances that have failed by this day are marked.
    const fn of_day(day: u64) -> Self {
        let last = InstanceId(u64::MAX);
        Self {
            silent: (day + SILENT_BEFORE, last),
            lapsed: (day + LAPSED_BEFORE, last),
            certificates: (day + ID_CERTIFICATE_EXPIRING / Millis::DAY, last),
        }
    }

    /// Without the instances that fail after this day.
    pub(crate) fn until(self, day: u64) -> Self {
        let limit = Self::of_day(day);
        Self {
            silent: self.silent.min(limit.silent),
            lapsed: self.lapsed.min(limit.lapsed),
            certificates: self.certificates.min(limit.certificates),
        }
    }
}

/// Moves the mark towards `target`, by a limited number of instances. Returns the new mark and these instances.
fn advance(days: &OrdSet<Mark>, mark: Mark, target: Mark) -> (Mark, Vec<InstanceId>) {
    if mark >= target {
        return (mark, Vec::new());
    }
    let passed = days.range((core::ops::Bound::Excluded(mark), core::ops::Bound::Included(target)));
    let passed: Vec<Mark> = passed.take(MARKS_PER_APPLY).copied().collect();
    let reached = passed.get(MARKS_PER_APPLY - 1).copied().unwrap_or(target);
    (reached, passed.into_iter().map(|(_, id)| id).collect())
}
