//! Writes events and alerts to the log, for journald and syslog. Each one is written once, by the node
//! that was active at that time.

use license::{Alert, Event, Severity, State};
use std::time::Duration;
use store::StoreHandle;
use telemetry::NEWS_TARGET;
use tokio_util::sync::CancellationToken;

/// The wait between two checks. Under load, there is always something new.
const PACE: Duration = Duration::from_millis(50);

/// Logs a line with the level for its severity.
macro_rules! line {
    ($severity:expr, $($fields:tt)*) => {
        match $severity {
            Severity::Informational => tracing::info!(target: NEWS_TARGET, $($fields)*),
            Severity::Minor => tracing::warn!(target: NEWS_TARGET, $($fields)*),
            Severity::Major => tracing::error!(target: NEWS_TARGET, $($fields)*),
        }
    };
}

/// Logs the events and alerts that the commands of this process cause, until `stop`.
pub async fn tell(store: StoreHandle, stop: CancellationToken) {
    let mut applied = store.applied();
    loop {
        // Also log what happened before the stop.
        let last = stop.is_cancelled();
        let (before, after) = store.own_changes();
        events(&before, &after);
        alerts(&before, &after);
        drop((before, after));
        if last {
            return;
        }
        tokio::select! {
            // The sender exists as long as `store`.
            _ = applied.changed() => {}
            () = stop.cancelled() => continue,
        }
        tokio::select! {
            () = tokio::time::sleep(PACE) => {}
            () = stop.cancelled() => {}
        }
    }
}

fn events(before: &State, after: &State) {
    for event in after.events(before.meta().last_event) {
        let Event { seq, severity, kind, actor, message, .. } = event;
        let account = event.account.and_then(|id| after.account(id).or_else(|| before.account(id)));
        let account = account.map(|account| account.name.as_str());
        let (kind, actor) = (kind.as_str(), actor.as_str());
        line!(severity, event = seq.0, kind, severity = severity.as_str(), account, actor, "{}", printable(message));
    }
}

fn alerts(before: &State, after: &State) {
    for past in after.past_alerts(before.meta().last_past_alert) {
        // The alert was raised and cleared between two checks.
        if is_news(before, &past.alert) {
            alert(after, &past.alert, "raised");
        }
        alert(after, &past.alert, "cleared");
    }
    for standing in after.alerts().filter(|alert| is_news(before, alert)) {
        alert(after, standing, "raised");
    }
}

/// Whether an alert was raised since then, or has a higher severity now. An alert with only a new name keeps its date.
fn is_news(before: &State, alert: &Alert) -> bool {
    match before.alert(&alert.key) {
        Some(old) => old.raised != alert.raised || old.severity < alert.severity,
        None => alert.raised >= before.now(),
    }
}

fn alert(state: &State, alert: &Alert, what: &str) {
    let Alert { key, severity, message, .. } = alert;
    let account = alert.account.and_then(|id| state.account(id)).map(|account| account.name.as_str());
    let (kind, source, message) = (key.kind.as_str(), &key.source, printable(message));
    match what {
        "cleared" => {
            tracing::info!(target: NEWS_TARGET, alert = what, kind, severity = severity.as_str(), account, source, "{message}")
        }
        _ => line!(severity, alert = what, kind, severity = severity.as_str(), account, source, "{message}"),
    }
}

/// Removes control characters. Some messages quote texts from others, which must not start a new log line.
fn printable(message: &str) -> String {
    message.replace(char::is_control, " ")
}
