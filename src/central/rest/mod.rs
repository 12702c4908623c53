//! The REST API, with the functions of the command line, for programs with a bearer token. Answers are JSON, times are
//! milliseconds since 1970, and errors are problem details (RFC 9457).

mod business;
mod call;
mod list;
mod openapi;
mod schemas;
mod subscriptions;

use crate::access::find_token;
use crate::api::{AdminRequest, Reply, ShopRequest};
use crate::caller::{BillingToken, Caller};
use crate::customers::list_accounts;
use crate::metrics::{METRICS_PATH, metrics_page};
use crate::orders::{Booking, BookingOptions, FindOrders, OldLicense, OrderAction, SetOldLicense};
use crate::serve::DOCUMENT_TYPE;
use crate::servers::{list_metered, list_registrations, list_servers};
use crate::shared::Shared;
use crate::store::Index;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{DefaultBodyLimit, Path, Query, Request, State};
use axum::http::{HeaderMap, header};
use axum::middleware::Next;
use axum::response::{AppendHeaders, IntoResponse, Response};
use axum::{Extension, Json, Router, middleware};
use call::{Answer, Call, Sent};
use documents::MAX_DOCUMENT_BYTES;
use list::List;
use net::{Peer, Problem, recognise};
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::time::Instant;
use web::routing::{delete, get, patch, post};

/// The path prefix of the API.
pub const BASE: &str = "/api/v1";
/// The default `limit` of orders.
const ORDERS: usize = 100;

fn at(path: &str) -> String {
    format!("{BASE}{path}")
}

/// The routes. All but the description need a token.
pub fn router(shared: Shared) -> Router {
    business::routes()
        .merge(subscriptions::routes())
        .route(&at("/accounts"), get(accounts).merge(post(create_account)))
        .route(
            &at("/accounts/{smart_account}"),
            get(business::named_customer).merge(patch(rename_account)).merge(delete(delete_account)),
        )
        .route(
            &at("/accounts/{smart_account}/virtual-accounts/{virtual_account}"),
            patch(rename_virtual_account).merge(delete(delete_virtual_account)),
        )
        .route(&at("/entitlements"), post(entitle).merge(patch(set_policy)))
        .route(&at("/orders"), get(orders).merge(post(add_order)))
        .route(&at("/order-book"), get(order_book))
        .route(&at("/orders/{order}"), get(show_order))
        .route(&at("/orders/{order}/renew"), post(renew_order))
        .route(&at("/orders/{order}/change"), post(change_order))
        .route(&at("/orders/{order}/cancel"), post(cancel_order))
        .route(&at("/usage"), get(|list: List| list.paged("metered", AdminRequest::Metered, list_metered)))
        .route(&at("/old-licenses"), get(old_licenses).merge(post(set_old_license)))
        .route(&at("/registrations"), get(registrations).merge(post(create_registration)))
        .route(&at("/registrations/{id}"), delete(revoke_registration))
        .route(&at("/registrations/{id}/approve"), post(approve_registration))
        .route(&at("/servers"), get(servers))
        .route(&at("/servers/{server}/readopt"), post(readopt))
        .route(&at("/servers/{server}/revoke"), post(revoke))
        .route(&at("/servers/{server}/accounts/{account}"), delete(release))
        .route(&at("/audit"), get(audit))
        .route(&at("/answer"), post(answer))
        .route(METRICS_PATH, get(metrics_page))
        .method_not_allowed_fallback(wrong_method)
        .layer(middleware::from_fn_with_state(shared.clone(), admit))
        .route(&at("/openapi.json"), get(|| async { Json(openapi::document()) }))
        .layer(DefaultBodyLimit::max(MAX_DOCUMENT_BYTES))
        .with_state(shared)
}

/// Accepts requests with a valid token. A request without one uses an attempt of its source, as a document does.
async fn admit(
    State(shared): State<Shared>,
    Extension(Peer(peer)): Extension<Peer>,
    mut request: Request,
    next: Next,
) -> Response {
    let found = match bearer(request.headers()) {
        Some(secret) => shared.read(move |snapshot| find_token(snapshot, &secret)).await,
        None => Ok(None),
    };
    let token = match found {
        Ok(token) => token,
        Err(problem) => return problem.into_response(),
    };
    let Some(token) = token else {
        let limited = shared.limiter.take(peer.ip(), Instant::now());
        return limited.map_or_else(|wait| super::shared::too_many(peer.ip(), wait), |()| no_token()).into_response();
    };
    recognise(request.extensions());
    let caller = Caller { actor: format!("token {}", token.id), smart_account: token.smart_account };
    request.extensions_mut().insert(caller);
    if token.billing {
        request.extensions_mut().insert(BillingToken);
    }
    next.run(request).await
}

fn bearer(headers: &HeaderMap) -> Option<String> {
    let value = headers.get(header::AUTHORIZATION)?.to_str().ok()?;
    let (scheme, secret) = value.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| secret.trim().to_owned())
}

fn no_token() -> Problem {
    Problem::unauthorized(
        "an Authorization header with a bearer token is needed; create one with `licraft central token create`",
    )
}

fn invalid(why: impl std::fmt::Display) -> Problem {
    Problem::invalid(why.to_string())
}

fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, Problem> {
    serde_json::from_slice(&input::text::utf8(body))
        .map_err(|e| invalid(format!("the body is not the JSON that is expected: {e}")))
}

async fn wrong_method() -> Problem {
    let detail = "this method is not for this path; see /api/v1/openapi.json".to_owned();
    Problem::method_not_allowed(detail)
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct NewAccount {
    smart_account: String,
    #[serde(default)]
    virtual_accounts: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct NewName {
    name: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WantedOrders {
    smart_account: Option<String>,
    virtual_account: Option<String>,
    license: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WantedCopy {
    copy: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WantedServers {
    #[serde(default)]
    closed: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct After {
    #[serde(default)]
    after: u64,
}

type Named<T> = Result<Path<T>, PathRejection>;
type Wanted<T> = Result<Query<T>, QueryRejection>;

async fn accounts(list: List) -> Answer {
    list.paged("accounts", AdminRequest::ListAccounts, |snapshot, caller, window| {
        list_accounts(snapshot, caller.smart_account.as_deref(), window)
    })
    .await
}

async fn create_account(call: Call, Sent(body): Sent) -> Answer {
    let NewAccount { smart_account, virtual_accounts } = read(&body)?;
    call.ask(AdminRequest::CreateAccount { smart_account, virtual_accounts }).await
}

async fn rename_account(call: Call, path: Named<String>, Sent(body): Sent) -> Answer {
    let (Path(smart_account), NewName { name }) = (path.map_err(invalid)?, read(&body)?);
    call.ask(AdminRequest::RenameAccount { smart_account, name }).await
}

async fn delete_account(call: Call, path: Named<String>) -> Answer {
    let Path(smart_account) = path.map_err(invalid)?;
    call.ask(AdminRequest::DeleteAccount { smart_account }).await
}

async fn rename_virtual_account(call: Call, path: Named<(String, String)>, Sent(body): Sent) -> Answer {
    let Path((smart_account, virtual_account)) = path.map_err(invalid)?;
    let NewName { name } = read(&body)?;
    call.ask(AdminRequest::RenameVirtualAccount { smart_account, virtual_account, name }).await
}

async fn delete_virtual_account(call: Call, path: Named<(String, String)>) -> Answer {
    let Path((smart_account, virtual_account)) = path.map_err(invalid)?;
    call.ask(AdminRequest::DeleteVirtualAccount { smart_account, virtual_account }).await
}

async fn entitle(call: Call, Sent(body): Sent) -> Answer {
    call.ask(AdminRequest::SetLicense(read(&body)?)).await
}

async fn set_policy(call: Call, Sent(body): Sent) -> Answer {
    call.ask(AdminRequest::SetPolicy(read(&body)?)).await
}

async fn old_licenses(list: List) -> Answer {
    list.paged("old-licenses", AdminRequest::OldLicenses, |snapshot, _, window| {
        Ok(snapshot.page::<OldLicense>(Index::OldLicenses, &[], window)?)
    })
    .await
}

async fn set_old_license(call: Call, Sent(body): Sent) -> Answer {
    let mut members: serde_json::Map<String, Value> = read(&body)?;
    let last_day = crate::moment::last_day(members.remove("last_day").unwrap_or_default()).map_err(invalid)?;
    let mut asked: SetOldLicense = read(Value::from(members).to_string().as_bytes())?;
    if last_day.is_some_and(|day| asked.term_end.replace(day.end()).is_some()) {
        return Err(invalid("give last_day or term_end, not both"));
    }
    call.ask(AdminRequest::SetOldLicense(asked)).await
}

async fn book(call: Call, options: Wanted<BookingOptions>, action: OrderAction) -> Answer {
    Ok(Json(call::body(&booked(call, options, action).await?)).into_response())
}

async fn booked(call: Call, options: Wanted<BookingOptions>, action: OrderAction) -> Result<Reply, Problem> {
    let Query(options) = options.map_err(invalid)?;
    // A dry run leaves the key free for the order itself.
    let call = if options.dry_run { call.without_key() } else { call };
    call.reply(Booking { action, options }).await
}

/// Reads a request that can have a term.
fn read_term<T: DeserializeOwned>(body: &[u8]) -> Result<T, Problem> {
    // Errors are found in the original, because they name their position.
    read::<T>(body)?;
    let mut request = read(body)?;
    crate::moment::fix_end(&mut request);
    serde_json::from_value(request).map_err(invalid)
}

async fn add_order(call: Call, options: Wanted<BookingOptions>, Sent(body): Sent) -> Answer {
    book(call, options, OrderAction::Add(read_term(&body)?)).await
}

async fn renew_order(call: Call, options: Wanted<BookingOptions>, path: Named<String>, Sent(body): Sent) -> Answer {
    book(call, options, OrderAction::Renew(path.map_err(invalid)?.0, read_term(&body)?)).await
}

async fn change_order(call: Call, options: Wanted<BookingOptions>, path: Named<String>, Sent(body): Sent) -> Answer {
    book(call, options, OrderAction::Change(path.map_err(invalid)?.0, read(&body)?)).await
}

async fn cancel_order(call: Call, options: Wanted<BookingOptions>, path: Named<String>, Sent(body): Sent) -> Answer {
    let asked = if body.is_empty() { Default::default() } else { read(&body)? };
    book(call, options, OrderAction::Cancel(path.map_err(invalid)?.0, asked)).await
}

async fn show_order(call: Call, path: Named<String>) -> Answer {
    let Path(order) = path.map_err(invalid)?;
    call.show(AdminRequest::ShowOrder { order }).await
}

async fn order_book(mut list: List) -> Answer {
    let wanted = FindOrders { limit: Some(list.needs(ORDERS)), ..list.filters()? };
    list.by("before", "id").ask(AdminRequest::OrderBook(wanted)).await
}

async fn orders(mut list: List) -> Answer {
    let WantedOrders { smart_account, virtual_account, license: tag } = list.filters()?;
    let limit = list.needs(ORDERS);
    list.ask(AdminRequest::Orders { smart_account, virtual_account, tag, limit }).await
}

async fn registrations(list: List) -> Answer {
    list.paged("registrations", AdminRequest::ListRegistrations, |snapshot, _, window| {
        list_registrations(snapshot, None, window)
    })
    .await
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct NewRegistration {
    smart_account: String,
    virtual_account: String,
    days: u64,
}

async fn create_registration(call: Call, Sent(body): Sent) -> Answer {
    let NewRegistration { smart_account, virtual_account, days } = read(&body)?;
    call.ask(ShopRequest::AddCode { smart_account, virtual_account, days }).await
}

async fn approve_registration(call: Call, path: Named<String>) -> Answer {
    let Path(id) = path.map_err(invalid)?;
    call.ask(AdminRequest::ApproveRegistration { id }).await
}

async fn revoke_registration(call: Call, path: Named<String>) -> Answer {
    let Path(id) = path.map_err(invalid)?;
    call.ask(AdminRequest::RevokeRegistration { id }).await
}

async fn servers(list: List) -> Answer {
    let WantedServers { closed } = list.filters()?;
    list.paged("servers", AdminRequest::ListServers { closed }, move |snapshot, caller, window| {
        list_servers(snapshot, caller, closed, window)
    })
    .await
}

async fn readopt(call: Call, path: Named<String>, query: Wanted<WantedCopy>) -> Answer {
    let (Path(server), Query(WantedCopy { copy })) = (path.map_err(invalid)?, query.map_err(invalid)?);
    call.ask(AdminRequest::Readopt { server, copy }).await
}

async fn revoke(call: Call, path: Named<String>) -> Answer {
    let Path(server) = path.map_err(invalid)?;
    call.ask(AdminRequest::Revoke { server }).await
}

async fn release(call: Call, path: Named<(String, String)>) -> Answer {
    let Path((server, account)) = path.map_err(invalid)?;
    call.ask(AdminRequest::Release { server, account }).await
}

async fn audit(call: Call, query: Wanted<After>) -> Answer {
    let Query(After { after }) = query.map_err(invalid)?;
    call.ask(AdminRequest::Audit { after }).await
}

/// The body is the content of the request file, and the answer is the content of the response file.
async fn answer(call: Call, Sent(body): Sent) -> Result<Response, Problem> {
    let document =
        input::text::signed(&body).map_err(|why| invalid(format!("the body is not a request file: {why}")))?;
    let (response, warning) = call.answer_file(document).await?;
    let warning = AppendHeaders(warning.map(|text| ("licraft-warning", text)));
    Ok(([(header::CONTENT_TYPE, DOCUMENT_TYPE)], warning, response).into_response())
}
