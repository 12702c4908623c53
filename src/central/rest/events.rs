//! The calls for events, the audit log and webhooks.

use super::call::{Answer, Call};
use super::list::List;
use super::route::Kind::{Once, Paged, Plain};
use super::route::{DONE, Group, delete, get, post};
use super::{Named, Wanted, invalid};
use crate::api::Request;
use axum::extract::Query;
use serde::Deserialize;

/// The default `limit` of events after a number.
const LIMIT: usize = 1_000;

pub fn group() -> Group {
    use Request as R;
    let routes = vec![
        get("/events", "List events", "events:[Event]").query("after?:count").handle(Paged, events),
        get("/audit", "List audit entries", "audit:[AuditEntry]").query("after?:count").handle(Plain, audit),
        get("/webhooks", "List webhooks", "webhooks:[Webhook]").ask(Plain, |()| R::Webhooks),
        post("/webhooks", "Add a webhook", "webhook:NewWebhook").ask_with(Once, |(), webhook| R::AddWebhook(webhook)),
        delete("/webhooks/{name}", "Delete a webhook", DONE).ask(Once, |name| R::DeleteWebhook { name }),
        post("/webhooks/{name}/test", "Test a webhook", DONE).handle(Plain, test_webhook),
    ];
    Group { name: "Events", about: "What has happened, to ask for or to receive.", routes }
}

/// Release 0.1 takes any parameter for events, so unknown ones stay allowed.
#[derive(Deserialize)]
struct WantedEvents {
    after: Option<u64>,
}

async fn events(mut list: List) -> Answer {
    let request = match list.filters()? {
        WantedEvents { after: Some(after) } => Request::EventFeed { after, limit: list.needs(LIMIT) },
        WantedEvents { after: None } => Request::EventFeed { after: 0, limit: u64::MAX },
    };
    list.by("after", "seq").ask(request).await
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct After {
    #[serde(default)]
    after: u64,
}

async fn audit(call: Call, query: Wanted<After>) -> Answer {
    let Query(After { after }) = query.map_err(invalid)?;
    call.ask(Request::Audit { after }).await
}

async fn test_webhook(call: Call, path: Named<String>) -> Answer {
    call.without_key().ask(Request::TestWebhook { name: path.map_err(invalid)?.0 }).await
}
