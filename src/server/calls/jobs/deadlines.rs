//! The alerts for accounts that need a synchronization before a date.

use crate::service::Service;
use license::{AccountId, Alert, Digest32, MAX_RAISED_ALERTS, Millis, State};
use std::collections::HashMap;
use upstream::Deadlines;

/// The dates in the last response of each account, so that its proofs are decoded only once.
type Decoded = HashMap<(AccountId, Digest32), Deadlines>;

impl Service {
    pub(super) async fn watch_deadlines(&self) {
        let mut decoded = Decoded::new();
        loop {
            self.next_turn().await;
            if !self.state().has_deadline_alerts() {
                continue;
            }
            let mut alerts = wanted(&self.state(), self.now(), &mut decoded);
            for kind in Deadlines::ALERT_KINDS {
                let of_kind = alerts.extract_if(.., |alert| alert.key.kind == kind).collect();
                self.keep_alerts(kind, of_kind).await;
            }
        }
    }
}

fn wanted(state: &State, wall: Millis, decoded: &mut Decoded) -> Vec<Alert> {
    decoded
        .retain(|(id, response), _| state.account(*id).is_some_and(|account| account.sync.last_response == *response));
    let mut alerts = Vec::new();
    for account in state.accounts() {
        let entry = decoded.entry((account.id, account.sync.last_response));
        let deadlines = entry.or_insert_with(|| Deadlines::of_account(state, account));
        alerts.extend(deadlines.alerts(state, account, state.time(wall)));
    }
    alerts.sort_by_key(|alert| alert.due);
    // Thresholds and denials take three quarters, and the cluster needs the rest.
    alerts.truncate(MAX_RAISED_ALERTS / 8);
    alerts
}
