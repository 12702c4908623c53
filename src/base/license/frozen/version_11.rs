//! The rules and records that data version 12 has replaced.

use crate::alerts::{Alert, AlertKey};
use crate::allocation::{AllocationRule, MemberKind, RuleKind, RuleTarget};
use crate::basics::{LicenseId, Millis};
use crate::messages::AlertValues;
use crate::products::Instance;
use crate::state::{Apply, Changes, State};
use crate::synchronization::Schedule;
use crate::terms::License;
use serde::{Deserialize, Serialize};

/// In the night to Sunday.
pub const DEFAULT_SCHEDULE: Schedule = Schedule::Weekly { weekday: 6, minute: 120 };

/// Overage that begins during the grace period of the last term outlasts it, unless that term has less grace than the
/// policy gives.
pub fn stop_after(state: &State, license: &License, since: Millis) -> Millis {
    let stop = since.plus(license.policy.grace());
    if state.group(&license.id).iter().all(|id| state.license(*id).is_none_or(|license| license.ends.is_empty())) {
        return stop;
    }
    let shortened = state.account_lapse(license).filter(|last| last.stop < last.end.plus(license.policy.grace()));
    shortened.map_or(stop, |last| last.stop.min(stop))
}

/// Only a job needs a user, unless each user has a cap.
pub fn rule_needing_user<'a>(state: &'a State, instance: &Instance, license: LicenseId) -> Option<&'a AllocationRule> {
    let rules = state.rules(instance.va, license)?;
    let each_user = rules.get(RuleKind::Cap, &RuleTarget::EACH_USER);
    if !instance.ephemeral {
        return each_user;
    }
    let has_fixed_group = instance.holder.as_ref().is_some_and(|holder| holder.fixed_group.is_some());
    let is_for_users = |rule: &&AllocationRule| match rule.target {
        RuleTarget::User(_) => true,
        RuleTarget::Group(id) => {
            !has_fixed_group && state.group_members(id).next().is_some_and(|first| first.kind == MemberKind::User)
        }
        RuleTarget::Label(_) | RuleTarget::Everyone => false,
    };
    each_user.or_else(|| rules.of(RuleKind::Deny).chain(rules.of(RuleKind::Cap)).find(is_for_users))
}

/// Gives the records what data version 12 needs.
pub fn convert(apply: &mut Apply<'_>) {
    // The accounts whose administrator has never chosen a schedule get the new default.
    for id in Vec::from_iter(apply.state.accounts.keys().copied()) {
        apply.change_account(id, |account| {
            let sync = &mut account.sync;
            if sync.scheduled_since == Millis(0) && sync.schedule == DEFAULT_SCHEDULE {
                sync.schedule = Schedule::default();
            }
        });
    }
    while let Some(stored) = apply.state.alert_values.remove_first(apply.changes) {
        // Its record now includes the values, so it is written again.
        edit_alert(apply.state, &stored.place, apply.changes);
    }
    // The end of the maintenance now raises an alert.
    apply.watch_terms_anew();
    apply.begin_charging();
}

/// The record that holds an alert.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AlertPlace {
    Open(AlertKey),
    Cleared(u64),
    Notice(u64),
}

/// [`Alert::values`] as a record of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredAlertValues {
    pub place: AlertPlace,
    pub values: AlertValues,
}

/// Call it after the alert in `place` was stored or removed.
pub fn store_values(apply: &mut Apply<'_>, place: AlertPlace) {
    if apply.state.is_upgraded() {
        return;
    }
    match values_at(apply.state, &place).cloned() {
        Some(values) => apply.state.alert_values.put(StoredAlertValues { place, values }, apply.changes),
        None => apply.state.alert_values.remove(&place, apply.changes),
    };
}

/// Gives the alerts of a state that was just read their values, which changes no record.
pub fn load_values(state: &mut State) {
    for StoredAlertValues { place, values } in state.alert_values.clone().rows() {
        if let Some(alert) = edit_alert(state, place, &mut Changes::new()) {
            alert.values = Some(values.clone().into());
            alert.word();
        }
    }
}

/// The faults of the table, for [`State::check`].
pub fn misplaced_values(state: &State) -> impl Iterator<Item = String> {
    let misplaced = state.alert_values.rows().filter(|stored| values_at(state, &stored.place) != Some(&stored.values));
    misplaced.map(|stored| format!("The stored values of {:?} are not those of its alert.", stored.place))
}

fn values_at<'a>(state: &'a State, place: &AlertPlace) -> Option<&'a AlertValues> {
    let alert = match place {
        AlertPlace::Open(key) => state.alerts.row(key)?,
        AlertPlace::Cleared(seq) => &state.past_alerts.row(seq)?.alert,
        AlertPlace::Notice(seq) => &state.notices.row(seq)?.alert,
    };
    alert.values.as_deref()
}

fn edit_alert<'a>(state: &'a mut State, place: &AlertPlace, changes: &mut Changes) -> Option<&'a mut Alert> {
    match place {
        AlertPlace::Open(key) => state.alerts.edit(key, changes),
        AlertPlace::Cleared(seq) => Some(&mut state.past_alerts.edit(seq, changes)?.alert),
        AlertPlace::Notice(seq) => Some(&mut state.notices.edit(seq, changes)?.alert),
    }
}
