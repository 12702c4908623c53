//! Open alerts as people see them: one for each cause.

use super::Scope;
use license::{AlertGroup, AlertText};
use proto::admin::Alert;
use std::collections::BTreeSet;

impl<'a> Scope<'a> {
    /// The open alerts in the chosen place, by cause.
    #[must_use]
    pub fn alert_groups(&self) -> Vec<AlertGroup<'a>> {
        self.state.alert_groups(|alert| self.has_alert(alert))
    }

    /// The words of a group, with the advice of [`Self::alert_action`] if its first alert speaks for it.
    #[must_use]
    pub fn group_text(&self, group: &AlertGroup<'_>) -> AlertText {
        let mut text = group.text();
        let lead = group.lead();
        if text.message == lead.message {
            text.action = self.alert_action(lead);
        }
        text
    }
}

/// Leaves one row for each cause, which says what the cause says. An alert whose cause is not in `rows` stays.
#[must_use]
pub fn by_cause(mut rows: Vec<Alert>) -> Vec<Alert> {
    let leads = BTreeSet::from_iter(rows.iter().map(|row| (row.kind.clone(), row.source.clone())));
    rows.retain(|row| {
        row.belongs_to.as_ref().is_none_or(|lead| !leads.contains(&(lead.kind.clone(), lead.source.clone())))
    });
    for row in &mut rows {
        if let Some(cause) = &row.cause {
            row.message.clone_from(&cause.message);
            row.action.clone_from(&cause.action);
            row.severity = cause.severity;
            row.acknowledged = cause.acknowledged;
        }
    }
    rows
}
