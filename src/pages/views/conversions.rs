//! Convert to Smart Licensing: old licenses, and what they become.

use crate::App;
use crate::act::{Answer, Confirm, Done, Posted, called, status};
use crate::upload::Uploaded;
use crate::view::{Badge, Shell, Tone, Viewer, frame, page};
use askama::Template;
use axum::extract::State as Of;
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Router};
use http::StatusCode;
use license::{AccountStatus, Action, CONVERSIONS_AT_ONCE, Place};
use net::{AdminError, Kind};
use proto::admin::conversions_server::Conversions;
use proto::admin::{
    AddConversionsRequest, Conversion, ConversionStatus, ConversionsReply, ListConversionsRequest, OldLicense,
    StartConversionsRequest,
};
use std::sync::Arc;
use web::form::query;
use web::list::{Asked, List};

const HREF: &str = "/conversions";

pub fn routes() -> Router<Arc<App>> {
    Router::new().route(HREF, get(show).post(add)).route("/conversions/start", get(confirm).post(start))
}

#[derive(Template)]
#[template(path = "conversions.html")]
struct ConversionsPage {
    shell: Shell,
    list: List<Conversion>,
    /// The accounts for which the user can convert.
    accounts: Vec<String>,
    serials: String,
    error: Option<AdminError>,
}

const fn badge(status: ConversionStatus) -> Badge {
    match status {
        ConversionStatus::Checking | ConversionStatus::Unspecified => Badge(Tone::Plain, "Checking"),
        ConversionStatus::Ready => Badge(Tone::Plain, "Ready"),
        ConversionStatus::Converting => Badge(Tone::Plain, "Converting"),
        ConversionStatus::Converted => Badge(Tone::Good, "Converted"),
        ConversionStatus::AlreadyConverted => Badge(Tone::Warn, "Already converted"),
        ConversionStatus::Refused => Badge(Tone::Bad, "Refused"),
    }
}

async fn page_of(app: &App, viewer: &Viewer, serials: &str, error: Option<AdminError>) -> Answer {
    let (state, asked) = (app.state(), Asked::read(&viewer.uri));
    let fetch = |offset, limit| {
        let wanted = viewer.look(ListConversionsRequest {
            search: asked.search.clone(),
            sort: asked.sort.clone(),
            offset,
            limit,
            ..Default::default()
        });
        async move {
            called(Conversions::list(&app.context.service, wanted).await).map(|reply| (reply.conversions, reply.total))
        }
    };
    let list = asked.fetched(fetch, |row| row).await?;
    let own = viewer.accounts(&state).into_iter().filter(|account| {
        account.status == AccountStatus::Active && viewer.may(Action::Synchronize, Place::Account(account.id), &state)
    });
    let (shell, accounts) =
        (frame(&state, viewer, HREF, "Convert to Smart Licensing"), own.map(|account| account.name.clone()).collect());
    Ok(page(
        error.as_ref().map_or(StatusCode::OK, status),
        &ConversionsPage { shell, list, accounts, serials: serials.to_owned(), error },
    ))
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    page_of(&app, &viewer, "", None).await
}

fn done(reply: &ConversionsReply) -> Response {
    if reply.waiting.is_empty() { Done::CentralAnswered } else { Done::CentralAsked }.at(HREF)
}

async fn add(Of(app): Of<Arc<App>>, upload: Uploaded) -> Answer {
    let serials = upload.text("serials", "a serial number")?;
    let lines = serials.lines().filter(|line| !line.trim().is_empty()).map(|line| (line, String::new()));
    let files = upload.files().map(|(name, content)| (name, hex::encode(pki::sha256(content))));
    let old_licenses = lines.chain(files).map(|(name, sha256)| OldLicense { name: name.to_owned(), sha256 }).collect();
    let asked = AddConversionsRequest { account: upload.text("account", "the account")?.to_owned(), old_licenses };
    match called(Conversions::add(&app.context.service, upload.viewer.look(asked)).await) {
        Ok(reply) => Ok(done(&reply)),
        Err(error) => page_of(&app, &upload.viewer, serials, Some(error)).await,
    }
}

async fn confirm(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let [account, search] = ["account", "old"].map(|name| query(&viewer.uri, name));
    let asked = ListConversionsRequest {
        account,
        search,
        status: Some(ConversionStatus::Ready.into()),
        limit: CONVERSIONS_AT_ONCE as u64,
        ..Default::default()
    };
    let ready = called(Conversions::list(&app.context.service, viewer.look(asked)).await)?.conversions;
    if ready.is_empty() {
        return Err(AdminError::new(Kind::NotFound, "no old license is ready").into());
    }
    let shell = frame(&app.state(), &viewer, HREF, "Convert old licenses");
    let mut confirm =
        Confirm::new(shell, "Convert", &["Each old license is converted only once. This cannot be undone."], HREF);
    for one in ready {
        confirm.says.push(format!("{} becomes {} in {}.", one.name, one.detail, one.account));
        confirm.fields.push(("old", one.sha256));
    }
    confirm.page()
}

async fn start(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Answer {
    let asked = StartConversionsRequest { account: query(&viewer.uri, "account"), sha256: form.all("old") };
    Ok(done(&called(Conversions::start(&app.context.service, viewer.ask(&form, asked)).await)?))
}
