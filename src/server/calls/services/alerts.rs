//! Current problems with their solutions, and the alert history.

use super::{gone, page};
use crate::service::{Call, Service};
use crate::view::{View, vendor_name};
use license::{Action, Command, Place, State};
use net::{AdminError, Kind};
use proto::admin::*;
use proto::time;
use reports::Scope;
use std::cmp::Reverse;
use tonic::Request;

impl proto::calls::Alerts for Service {
    async fn list(&self, request: Request<ListAlertsRequest>) -> Result<ListAlertsReply, AdminError> {
        let (call, mut asked) = Call::split(request)?;
        if asked.after.is_some() {
            return Err(AdminError::new(Kind::Invalid, "only the history of alerts takes `after`"));
        }
        let own = self.own_alert.lock().clone();
        let list = move |view: View<'_>| {
            let seen = seen(view, std::mem::take(&mut asked.account))?;
            let scope = Scope::new(view.state, view.caller.rights.clone(), None);
            let mut alerts: Vec<_> = own.iter().chain(view.state.alerts()).filter(|alert| seen(alert)).collect();
            alerts.sort_by_key(|a| (a.acknowledged.is_some(), Reverse(a.severity), a.due.is_none(), a.due, a.raised));
            let row = |alert| Alert { action: scope.alert_action(alert), ..message(view.state, alert) };
            let (alerts, total) = super::page_of(alerts, row, &asked)?;
            Ok(ListAlertsReply { alerts, total })
        };
        Ok(self.aside(call, list).await?.1)
    }

    async fn history(&self, request: Request<ListAlertsRequest>) -> Result<ListAlertsReply, AdminError> {
        let (call, mut asked) = Call::split(request)?;
        let state = self.state();
        let seen = seen(call.view(&state), std::mem::take(&mut asked.account))?;
        let mut cleared: Vec<_> =
            state.past_alerts(asked.after.unwrap_or(0)).filter(|past| seen(&past.alert)).collect();
        if asked.after.is_none() {
            cleared.reverse();
        }
        let cleared = cleared.into_iter().map(|past| Alert {
            number: Some(past.seq),
            cleared: time(past.cleared),
            cleared_by: Some(past.cleared_by.clone()),
            ..message(&state, &past.alert)
        });
        let (alerts, total) = page(cleared, &asked)?;
        Ok(ListAlertsReply { alerts, total })
    }

    async fn acknowledge(&self, request: Request<AlertRef>) -> Result<Alert, AdminError> {
        let (call, asked) = Call::split(request)?;
        let command = |view: View<'_>| {
            let found = find(view.state, &asked);
            let place = found.and_then(|alert| alert.account).map_or(Place::Server, Place::Account);
            let permit = view.permit(Action::AcknowledgeAlerts, place)?;
            let alert = found.ok_or_else(|| {
                AdminError::new(Kind::NotFound, format!("there is no alert `{}` about `{}`", asked.kind, asked.source))
                    .command("alert list")
                    .then(" shows them")
            })?;
            Ok((permit, Command::AcknowledgeAlert { key: alert.key.clone() }))
        };
        self.change(&call, command).await?;
        let state = self.state();
        let alert = find(&state, &asked).ok_or_else(|| gone("alert"))?;
        Ok(message(&state, alert))
    }
}

/// Checks which alerts the caller sees: those of the named account, or all.
fn seen(view: View<'_>, account: String) -> Result<impl Fn(&license::Alert) -> bool, AdminError> {
    let account = view.account_or_server(&account)?.map(|account| account.id);
    Ok(move |alert: &license::Alert| {
        (account.is_none() || alert.account == account) && view.caller.rights.sees_alert(alert, view.state)
    })
}

fn find<'a>(state: &'a State, AlertRef { kind, source }: &AlertRef) -> Option<&'a license::Alert> {
    state.alerts().find(|alert| alert.key.kind.as_str() == kind && alert.key.source == *source)
}

fn message(state: &State, alert: &license::Alert) -> Alert {
    let seen = alert.acknowledged.as_ref();
    Alert {
        kind: alert.key.kind.to_string(),
        source: alert.key.source.clone(),
        severity: Severity::from(alert.severity).into(),
        raised: time(alert.raised),
        number: None,
        cleared: None,
        cleared_by: None,
        acknowledged: seen.is_some(),
        message: alert.message.clone(),
        action: alert.action.clone(),
        message_type: alert.key.kind.title().to_owned(),
        action_due: time(alert.due),
        vendor: vendor_name(state, alert.account),
        acknowledged_at: time(seen.map(|seen| seen.at)),
        acknowledged_by: seen.map(|seen| seen.by.clone()),
        account: alert.account.and_then(|id| state.account(id)).map(|account| account.name.clone()),
    }
}
