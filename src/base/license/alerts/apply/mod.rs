//! Alerts: some are raised by nodes, others follow from the state.

mod notices;

use super::{Acknowledgement, Alert, AlertKey, AlertKind, MAX_PAST_ALERTS, MAX_RAISED_ALERTS, PastAlert};
use crate::basics::{MAX_MESSAGE, MAX_NAME, MAX_TAG, MAX_TEXT, Reason, Refusal, inputs, refuse};
use crate::frozen::version_11::{AlertPlace, store_values};
use crate::messages::{NewAlert, check_size};
use crate::state::{Apply, Done, Outcome, State};
use std::sync::Arc;

fn refuse_kept(key: &AlertKey) -> Result<(), Refusal> {
    if State::keeps_alert(key) {
        let message = format!("\"{}\" alerts are raised and cleared by the licensing state itself.", key.kind.title());
        return Err(refuse(Reason::Invalid, message));
    }
    Ok(())
}

impl Apply<'_> {
    /// Raises an alert for a command. An alert that is already open keeps its date and acknowledgement.
    pub fn raise_alert(&mut self, alert: &Alert) -> Done {
        refuse_kept(&alert.key)?;
        alert.values.iter().try_for_each(|values| check_size(&values.json()))?;
        let of_pool = matches!(
            alert.key.kind,
            AlertKind::LicensesRunningOut | AlertKind::LicensesDenied | AlertKind::RuleBypassed
        );
        let of_token = matches!(alert.key.kind, AlertKind::TokenExpiring | AlertKind::TokenRejected);
        let longest = if of_pool || of_token { 2 * (MAX_NAME + 1) + MAX_TAG } else { MAX_TEXT };
        inputs::text("source of the alert", &alert.key.source, longest)?;
        inputs::text("message of the alert", &alert.message, MAX_MESSAGE)?;
        inputs::text("action of the alert", &alert.action, MAX_MESSAGE)?;
        let raised = self.state.alerts().filter(|a| !State::keeps_alert(&a.key)).count();
        if self.state.alert(&alert.key).is_none() && raised >= MAX_RAISED_ALERTS {
            return Err(refuse(
                Reason::Limit,
                format!("There are already {MAX_RAISED_ALERTS} open alerts; clear some first."),
            ));
        }
        self.store_alert(alert.clone());
        Ok(Outcome::Done)
    }

    /// Clears an alert for a command. If it is not open, nothing changes.
    pub fn clear_alert(&mut self, key: &AlertKey) -> Done {
        refuse_kept(key)?;
        self.drop_alert(key);
        Ok(Outcome::Done)
    }

    pub fn acknowledge_alert(&mut self, key: &AlertKey) -> Done {
        let Some(alert) = self.state.alert(key) else {
            let message = format!("There is no alert \"{}\" about {}.", key.kind.title(), key.source);
            return Err(refuse(Reason::NotFound, message));
        };
        if alert.acknowledged.is_none() {
            let by = inputs::cut(self.actor, MAX_NAME).to_owned();
            let acknowledged = Some(Acknowledgement { at: self.now, by });
            self.state.alerts.put(Alert { acknowledged, ..alert.clone() }, self.changes);
        }
        self.close_duplicate_alert(key);
        if key.kind == AlertKind::BorrowedUnknown {
            self.drop_alert(key);
        }
        Ok(Outcome::Done)
    }

    /// Raises or updates an alert that follows from the records.
    pub fn put_alert(&mut self, new: NewAlert) {
        self.store_alert(new.unworded());
    }

    /// An open alert keeps its date, and its acknowledgement unless it is now more severe.
    fn store_alert(&mut self, mut alert: Alert) {
        alert.word();
        let standing = self.state.alert(&alert.key);
        alert.raised = standing.map_or(self.now, |a| a.raised);
        alert.acknowledged = standing.filter(|a| a.severity >= alert.severity).and_then(|a| a.acknowledged.clone());
        if standing == Some(&alert) {
            return;
        }
        if standing.is_none_or(|open| open.severity < alert.severity) {
            self.notify(&alert, false);
        }
        self.open_alert(alert);
    }

    fn open_alert(&mut self, alert: Alert) {
        let place = AlertPlace::Open(alert.key.clone());
        self.state.alerts.put(alert, self.changes);
        store_values(self, place);
    }

    /// An open alert has become much worse: it is sent again, and counts as new.
    pub fn repeat_alert(&mut self, key: &AlertKey) {
        let Some(alert) = self.state.alerts.edit(key, self.changes) else { return };
        alert.acknowledged = None;
        let alert = alert.clone();
        self.notify(&alert, false);
    }

    /// Removes an open alert without a trace, and returns it.
    pub fn take_alert(&mut self, key: &AlertKey) -> Option<Alert> {
        let alert = self.state.alerts.remove(key, self.changes)?;
        store_values(self, AlertPlace::Open(key.clone()));
        Some(Arc::unwrap_or_clone(alert))
    }

    pub fn drop_alert(&mut self, key: &AlertKey) {
        let Some(alert) = self.take_alert(key) else { return };
        self.notify(&alert, true);
        // A new alert replaces the oldest one.
        self.state.meta.last_past_alert += 1;
        let seq = self.state.meta.last_past_alert;
        let cleared_by = inputs::cut(self.actor, MAX_NAME).to_owned();
        if let Some(oldest) = seq.checked_sub(MAX_PAST_ALERTS) {
            self.state.past_alerts.remove(&oldest, self.changes);
            store_values(self, AlertPlace::Cleared(oldest));
        }
        self.state.past_alerts.put(PastAlert { seq, alert, cleared: self.now, cleared_by }, self.changes);
        store_values(self, AlertPlace::Cleared(seq));
    }

    /// Changes the key of an alert whose source was renamed. The alert keeps its date and acknowledgement.
    pub fn move_alert(&mut self, from: &AlertKey, to: AlertKey) {
        let Some(alert) = self.take_alert(from) else { return };
        self.open_alert(Alert { key: to, ..alert });
    }
}
