//! The calls for events, the audit log and webhooks.

use super::call::{Answer, Call};
use super::list::List;
use super::route::Kind::{Paged, Plain};
use super::route::{DONE, Group, delete, get, post};
use super::{Wanted, invalid};
use crate::api::Request;
use crate::events::newest_if_dropped;
use axum::extract::Query;
use net::AdminError;
use serde::Deserialize;

/// The default `limit` of events after a number.
const LIMIT: usize = 1_000;

pub fn group() -> Group {
    use Request as R;
    let routes = vec![
        get("/events", "List events", "events:[Event]").query("after?:count").handle(Paged, events),
        get("/audit", "List audit entries", "audit:[AuditEntry]").query("after?:count").handle(Plain, audit),
        get("/webhooks", "List webhooks", "webhooks:[Webhook]").ask(Plain, |()| R::Webhooks),
        post("/webhooks", "Add a webhook", "webhook:NewWebhook").ask_with(Plain, |(), webhook| R::AddWebhook(webhook)),
        delete("/webhooks/{name}", "Delete a webhook", DONE).ask(Plain, |name| R::DeleteWebhook { name }),
        post("/webhooks/{name}/test", "Test a webhook", DONE).ask(Plain, |name| R::TestWebhook { name }),
    ];
    Group { name: "Events", about: "What has happened, to ask for or to receive.", routes }
}

/// Release 0.1 takes any parameter for events, so unknown ones stay allowed.
#[derive(Deserialize)]
struct WantedEvents {
    after: Option<u64>,
}

async fn events(call: Call, mut list: List) -> Answer {
    let WantedEvents { after } = list.filters()?;
    let limit = if after.is_some() { list.needs(LIMIT) } else { u64::MAX };
    let after = after.unwrap_or_default();
    let request = Request::EventFeed { after, limit };
    let page = list.by("after", "seq").ask(request.clone()).await?;
    // Checked last, so that it also covers events that were dropped while the page was read.
    match call.read(request, move |snapshot, _| newest_if_dropped(snapshot, after)).await? {
        Some(newest) => Err(AdminError::events_dropped(after, newest).into()),
        None => Ok(page),
    }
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
