//! Current problems with their solutions, and the alert history.

use super::{gone, page};
use crate::Permit;
use crate::service::{Call, Service};
use crate::view::{View, vendor_name};
use license::{Action, AlertGroup, AlertKey, Command, Place, State};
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
            let groups = groups(view.state, own.as_ref(), seen);
            let mut alerts =
                Vec::from_iter(groups.iter().flat_map(|group| group.members.iter().map(move |one| (*one, group))));
            alerts.sort_by_key(|(a, _)| {
                (a.acknowledged.is_some(), Reverse(a.severity), a.due.is_none(), a.due, a.raised, &a.key)
            });
            let row = |(alert, group)| open_message(&scope, alert, group);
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
            let found = view.state.alerts().find(|alert| is_named(alert, &asked));
            let place = found.and_then(|alert| alert.account).map_or(Place::Server, Place::Account);
            let permit = view.permit(Action::AcknowledgeAlerts, place)?;
            let alert = found.ok_or_else(|| {
                AdminError::new(Kind::NotFound, format!("there is no alert `{}` about `{}`", asked.kind, asked.source))
                    .command("alert list")
                    .then(" shows them")
            })?;
            Ok((permit, Command::AcknowledgeAlert { key: alert.key.clone() }))
        };
        // An acknowledgement can clear an alert, and so change its group.
        let related = if asked.with_related { related(call.view(&self.state()), &asked)? } else { Vec::new() };
        self.change(&call, command).await?;
        for (permit, key) in related {
            match self.step(&call, &permit, Command::AcknowledgeAlert { key }).await {
                Err(error) if error.kind != Kind::NotFound => return Err(error),
                // It may have cleared in the meantime.
                _ => {}
            }
        }
        let state = self.state();
        let alert = state.alerts().find(|alert| is_named(alert, &asked)).ok_or_else(|| gone("alert"))?;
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

/// The open alerts by cause. `own` is this node's alert about an outage, which is not in the state.
fn groups<'a>(
    state: &'a State,
    own: Option<&'a license::Alert>,
    seen: impl Fn(&license::Alert) -> bool,
) -> Vec<AlertGroup<'a>> {
    let own = own.filter(|alert| seen(alert));
    let own = own.map(|alert| AlertGroup::new(license::AlertCause::Single(alert.key.clone()), vec![alert]));
    own.into_iter().chain(state.alert_groups(seen)).collect()
}

/// The unacknowledged alerts for which the named one stands, as far as the caller may acknowledge them.
fn related(view: View<'_>, asked: &AlertRef) -> Result<Vec<(Permit, AlertKey)>, AdminError> {
    let groups = view.state.alert_groups(seen(view, String::new())?);
    let members = groups.iter().filter(|group| is_named(group.lead(), asked)).flat_map(|group| &group.members[1..]);
    let permitted = |alert: &&license::Alert| {
        let permit = view.permit(Action::AcknowledgeAlerts, alert.account.map_or(Place::Server, Place::Account));
        Some((permit.ok()?, alert.key.clone()))
    };
    Ok(members.filter(|alert| alert.acknowledged.is_none()).filter_map(permitted).collect())
}

fn is_named(alert: &license::Alert, AlertRef { kind, source, .. }: &AlertRef) -> bool {
    alert.key.kind.as_str() == kind && alert.key.source == *source
}

fn open_message(scope: &Scope<'_>, alert: &license::Alert, group: &AlertGroup<'_>) -> Alert {
    let mut row = Alert { action: scope.alert_action(alert), ..message(scope.state, alert) };
    let lead = &group.lead().key;
    if alert.key != *lead {
        row.belongs_to =
            Some(AlertRef { kind: lead.kind.to_string(), source: lead.source.clone(), with_related: false });
    } else if group.members.len() > 1 {
        let text = scope.group_text(group);
        let detail = |(source, text): (&str, String)| AlertDetail { source: source.to_owned(), text };
        row.cause = Some(AlertCause {
            message: text.message,
            action: text.action,
            severity: Severity::from(group.severity()).into(),
            acknowledged: group.is_acknowledged(),
            details: group.details().into_iter().map(detail).collect(),
        });
    }
    row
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
        values: alert.values.as_ref().and_then(|values| proto::values(values.json())),
        cause: None,
        belongs_to: None,
    }
}
