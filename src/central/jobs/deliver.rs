//! Sends the events to each webhook: in order, and at least once, also across a restart.

use crate::api::Reply;
use crate::events::{Webhook, WebhookSecret, all_webhooks, find_webhook, next_event, update_webhook, webhook_now};
use crate::settings::settings_with_key;
use crate::shared::Shared;
use crate::store::CentralEvent;
use anyhow::Context;
use connectors::notice::{Backoff, Pause, post_signed};
use connectors::outgoing::explain;
use documents::RefusalReason;
use net::Problem;
use serde_json::json;
use std::time::Duration;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};

/// How often the store is asked for new webhooks and events.
const LOOK: Duration = Duration::from_millis(500);
/// A receiver that works again gets its events within this time.
const LONGEST_PAUSE: Duration = Duration::from_secs(300);

/// Keeps a task for each webhook, so that a slow receiver delays no other.
pub async fn deliver_events(shared: Shared) {
    let (mut tasks, mut running) = (JoinSet::new(), Vec::<(WebhookSecret, AbortHandle)>::new());
    while shared.stop.run_until_cancelled(sleep(LOOK)).await.is_some() {
        while let Some(ended) = tasks.try_join_next() {
            if !matches!(ended, Ok(Ok(()))) {
                tracing::error!(?ended, "the task of a webhook has failed, and starts again");
            }
        }
        running.retain(|(_, task)| !task.is_finished());
        // A failure of the store stops central, with its cause.
        let Ok(all) = shared.read(all_webhooks).await else { break };
        for hook in all {
            if running.iter().all(|(secret, _)| *secret != hook.sealed_secret) {
                running.push((hook.sealed_secret.clone(), tasks.spawn(follow(shared.clone(), hook))));
            }
        }
    }
    tasks.shutdown().await;
}

/// Ends when the webhook is deleted.
async fn follow(shared: Shared, mut hook: Webhook) -> Result<(), Problem> {
    let mut backoff = Backoff::default();
    let mut not_before = Instant::now();
    while let Some(now) = shared.read(move |snapshot| webhook_now(snapshot, &hook)).await? {
        hook = now.clone();
        // A successful test ends a pause.
        let waits = now.row.stopped || (now.row.failure.is_some() && Instant::now() < not_before);
        let next = if waits { None } else { shared.run(move |service| next_event(service, &now)).await? };
        let Some(event) = next else {
            sleep(LOOK).await;
            continue;
        };
        match send(&shared, &hook, event).await? {
            None => backoff.succeeded(),
            Some(failure) => not_before = Instant::now() + backoff.failed(LONGEST_PAUSE).max(failure.pause),
        }
    }
    Ok(())
}

struct Failure {
    why: String,
    /// What the receiver has asked for.
    pause: Duration,
}

/// Makes one attempt, and stores its result.
async fn send(shared: &Shared, hook: &Webhook, event: CentralEvent) -> Result<Option<Failure>, Problem> {
    // With the time, the id also differs between two restores of one backup.
    let id = format!("evt_{}_{}", event.seq, event.at.0);
    let body = json!({ "type": event.kind, "timestamp": machine::rfc3339(event.at), "data": event });
    let (settings, sealer) = shared.read(settings_with_key).await?;
    let attempt = async {
        let secret =
            hook.sealed_secret.open(&sealer).context("the secret cannot be decrypted; add the webhook again")?;
        let http = connectors::Outgoing::new(&settings, &sealer)?.http()?;
        post_signed(&http, &hook.row.url, &secret, &id, &body).await
    };
    let error = attempt.await.err();
    let asked = error.as_ref().and_then(Pause::requested);
    let gone = asked == Some(Pause::FOREVER);
    let why = match gone {
        true => Some("the server responded with 410 Gone; nothing more is sent until a test succeeds".to_owned()),
        false => error.as_ref().map(explain),
    };
    if why.is_some() && why != hook.row.failure {
        tracing::warn!(webhook = hook.row.name, why, "an event was not delivered");
    }
    let (hook, failure, now) = (hook.clone(), why.clone(), (shared.service.clock)());
    let store = shared.run(move |service| {
        update_webhook(service, &hook, |row| {
            if failure.is_none() {
                (row.after, row.delivered) = (row.after.max(event.seq), Some(now));
            }
            row.stopped = gone || (row.stopped && failure.is_some());
            row.failure = failure;
        })
    });
    store.await?;
    Ok(why.map(|why| Failure { why, pause: asked.filter(|_| !gone).unwrap_or_default() }))
}

/// Sends an event of the kind `test` at once. It has the number 0.
pub async fn send_test_event(shared: &Shared, name: String) -> Result<Reply, Problem> {
    let hook = shared.read(move |snapshot| find_webhook(snapshot, &name)).await?;
    let (at, message) = ((shared.service.clock)(), "This is a test.".to_owned());
    match send(shared, &hook, CentralEvent { at, kind: "test".into(), message, ..CentralEvent::default() }).await? {
        None => Ok(Reply::Done(format!("The test event was delivered to webhook {}.", hook.row.name))),
        Some(Failure { why, .. }) => Err(RefusalReason::InUse.problem(format!("the test was not delivered: {why}"))),
    }
}
