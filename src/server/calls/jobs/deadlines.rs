//! The alerts for what expires, for rejected tokens, and for accounts that need a synchronization before a date.

use crate::expiry::{Expiry, tokens};
use crate::service::Service;
use license::{AccountId, AlertKind, Digest32, MAX_RAISED_ALERTS, Millis, NewAlert, State};
use std::cmp::Reverse;
use std::collections::HashMap;
use upstream::Deadlines;

/// The dates in the last response of each account, so that its proofs are decoded only once.
type Decoded = HashMap<(AccountId, Digest32), Deadlines>;

impl Service {
    pub(super) async fn watch_deadlines(&self) {
        let mut decoded = Decoded::new();
        loop {
            self.next_turn().await;
            let mut alerts = self.deadline_alerts(&mut decoded);
            for kind in Deadlines::ALERT_KINDS.into_iter().chain(Expiry::ALERT_KINDS).chain([AlertKind::TokenRejected])
            {
                let of_kind = alerts.extract_if(.., |alert| alert.key.kind == kind).collect();
                self.keep_alerts(kind, of_kind).await;
            }
        }
    }

    fn deadline_alerts(&self, decoded: &mut Decoded) -> Vec<NewAlert> {
        let state = self.state();
        let now = state.time(self.now());
        let mut alerts = of_accounts(&state, now, decoded);
        alerts.extend(self.expiry_alerts(&state, now));
        alerts.extend(state.all_tokens().filter_map(|token| tokens::rejection_alert(&state, token, now)));
        // A script may create many tokens. They must not crowd out the rest.
        let is_of_token =
            |alert: &NewAlert| matches!(alert.key.kind, AlertKind::TokenExpiring | AlertKind::TokenRejected);
        alerts.sort_by_key(|alert| (is_of_token(alert), Reverse(alert.severity), alert.due));
        // Thresholds and denials take three quarters, and the cluster needs the rest.
        alerts.truncate(MAX_RAISED_ALERTS / 8);
        alerts
    }
}

fn of_accounts(state: &State, now: Millis, decoded: &mut Decoded) -> Vec<NewAlert> {
    decoded
        .retain(|(id, response), _| state.account(*id).is_some_and(|account| account.sync.last_response == *response));
    let mut alerts = Vec::new();
    for account in state.accounts() {
        let entry = decoded.entry((account.id, account.sync.last_response));
        let deadlines = entry.or_insert_with(|| Deadlines::of_account(state, account));
        alerts.extend(deadlines.alerts(state, account, now));
    }
    alerts
}
