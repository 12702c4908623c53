//! The calls for the customers' servers and their registrations.

use super::call::{Answer, Call, Sent};
use super::list::List;
use super::route::Kind::{IfMatch, Paged, Plain};
use super::route::{Body, DONE, Group, delete, get, patch, post};
use super::{Named, Wanted, invalid};
use crate::api::{Reply, Request};
use crate::servers::{list_registrations, list_servers};
use axum::extract::{Path, Query};
use axum::http::header;
use axum::response::{AppendHeaders, IntoResponse};
use documents::DOCUMENT_TYPE;
use net::Problem;
use schemars::JsonSchema;
use serde::Deserialize;

const OFFLINE: &str = "/accounts/{smart_account}/virtual-accounts/{virtual_account}/offline";

pub fn group() -> Group {
    use Request as R;
    let routes = vec![
        post("/invitations", "Create an invitation", "invitation:Invited")
            .ask_with(Plain, |(), new| Request::Invite(new)),
        get("/registrations", "List registrations", "registrations:[Registration]").handle(Paged, registrations),
        post("/registrations", "Create a registration code", "id code").ask_with(Plain, |(), new: NewRegistration| {
            Request::AddCode { smart_account: new.smart_account, virtual_account: new.virtual_account, days: new.days }
        }),
        delete("/registrations/{id}", "Revoke a registration", DONE).ask(Plain, |id| R::RevokeRegistration { id }),
        post("/registrations/{id}/approve", "Approve a registration", DONE)
            .ask(Plain, |id| R::ApproveRegistration { id }),
        get("/servers", "List servers", "servers:[Server]").query("closed?:boolean").handle(Paged, servers),
        post("/servers/{server}/readopt", "Readopt a server", DONE).query("copy?").handle(Plain, readopt),
        post("/servers/{server}/revoke", "Revoke a server", DONE).ask(Plain, |server| R::Revoke { server }),
        delete("/servers/{server}/accounts/{account}", "Release an account", DONE)
            .ask(Plain, |(server, account)| R::Release { server, account }),
        patch(OFFLINE, "Set the offline terms", DONE).ask_with(IfMatch, |(smart_account, virtual_account), terms| {
            R::SetOfflineTerms { smart_account, virtual_account, terms }
        }),
        post("/answer", "Answer a request file", "").body(Body::Document).handle(Plain, answer),
    ];
    Group { name: "Servers", about: "The on-prem servers of customers.", routes }
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct NewRegistration {
    smart_account: String,
    virtual_account: String,
    days: u64,
}

async fn registrations(list: List) -> Answer {
    list.paged("registrations", Request::ListRegistrations, |snapshot, _, window| {
        list_registrations(snapshot, None, window)
    })
    .await
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WantedServers {
    #[serde(default)]
    closed: bool,
}

async fn servers(list: List) -> Answer {
    let WantedServers { closed } = list.filters()?;
    list.paged("servers", Request::ListServers { closed }, move |snapshot, caller, window| {
        list_servers(snapshot, caller, closed, window)
    })
    .await
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WantedCopy {
    copy: Option<String>,
}

async fn readopt(call: Call, path: Named<String>, query: Wanted<WantedCopy>) -> Answer {
    let (Path(server), Query(WantedCopy { copy })) = (path.map_err(invalid)?, query.map_err(invalid)?);
    call.ask(Request::Readopt { server, copy }).await
}

/// The body is the content of the request file, and the answer is the content of the response file.
async fn answer(call: Call, Sent(body): Sent) -> Answer {
    let document =
        input::text::signed(&body).map_err(|why| invalid(format!("the body is not a request file: {why}")))?;
    let follow_up = call.follow_up();
    let Reply::Document(response) = call.reply(Request::Answer { document }).await? else {
        return Err(Problem::failed("the reply is not a response file"));
    };
    let warning = match follow_up.reply(Request::CheckResponse { document: response.clone() }).await? {
        Reply::Done(warning) if !warning.is_empty() => Some(warning),
        _ => None,
    };
    let warning = AppendHeaders(warning.map(|text| ("licraft-warning", text)));
    Ok(([(header::CONTENT_TYPE, DOCUMENT_TYPE)], warning, response).into_response())
}
