//! The calls for customers, the catalog, renewals, events, webhooks and the import.

use super::call::{Answer, Call, Sent, body};
use super::list::List;
use super::{Named, Wanted, at, invalid, read};
use crate::api::{
    AdminReply, AdminRequest, CustomerKey, CustomerRequest, Reply, Request, SalesRequest, ShopReply, ShopRequest,
};
use crate::customers::{RENEWAL_DAYS, list_customers};
use crate::import::{Import, Reading, Report};
use crate::shared::Shared;
use crate::store::CustomerDetails;
use axum::extract::{Path, Query};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use documents::Der;
use net::{PROBLEM_JSON, Problem};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use web::routing::{delete, get, patch, post};

/// The default `limit` of customers, and of events after a number.
const CUSTOMERS: usize = 100;
const EVENTS: usize = 1_000;

pub fn routes() -> Router<Shared> {
    let catalog = |call: Call| call.show(AdminRequest::Sales(SalesRequest::Catalog));
    Router::new()
        .route(&at("/customers"), get(customers).merge(post(add_customer)))
        .route(&at("/customers/{customer}"), get(customer).merge(patch(set_details)))
        .route(&at("/catalog"), get(catalog).merge(post(set_catalog)))
        .route(&at("/catalog/{tag}"), delete(remove_from_catalog))
        .route(&at("/accounts/{smart_account}/virtual-accounts/{virtual_account}/exceptions/{tag}"), delete(follow))
        .route(&at("/accounts/{smart_account}/virtual-accounts/{virtual_account}/offline"), patch(offline))
        .route(&at("/accounts/{smart_account}/virtual-accounts/{virtual_account}/move"), post(move_site))
        .route(&at("/renewals"), get(renewals))
        .route(&at("/events"), get(events))
        .route(&at("/webhooks"), get(|call: Call| call.ask(ShopRequest::Webhooks)).merge(post(add_webhook)))
        .route(&at("/webhooks/{name}"), delete(delete_webhook))
        .route(&at("/webhooks/{name}/test"), post(test_webhook))
        .route(&at("/import"), post(import))
}

/// Release 0.1 takes any parameter for events, so unknown ones stay allowed.
#[derive(Deserialize)]
struct WantedEvents {
    after: Option<u64>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WantedRenewals {
    days: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewCustomer {
    name: String,
    #[serde(default)]
    virtual_accounts: Vec<String>,
    #[serde(flatten)]
    details: CustomerDetails,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WantedCustomers {
    #[serde(default)]
    after: u64,
    external_id: Option<String>,
}

async fn customers(list: List) -> Answer {
    let WantedCustomers { after, external_id } = list.filters()?;
    let list = list.limited(CUSTOMERS).by("after", "id");
    if let Some(external_id) = external_id {
        return list.ask(CustomerRequest::Find { external_id }).await;
    }
    let request = CustomerRequest::List { after };
    list.paged("customers", request, move |snapshot, caller, window| list_customers(snapshot, caller, after, window))
        .await
}

fn customer_id(path: Named<u64>) -> Result<CustomerKey, Problem> {
    let Path(id) = path.map_err(|_| invalid("the id of a customer is a number; for a name, use /accounts/NAME"))?;
    Ok(CustomerKey::Id(id))
}

async fn customer(call: Call, path: Named<u64>) -> Answer {
    call.show(CustomerRequest::Show(customer_id(path)?)).await
}

async fn set_details(call: Call, path: Named<u64>, Sent(body): Sent) -> Answer {
    call.ask(CustomerRequest::SetDetails(customer_id(path)?, read(&body)?)).await
}

async fn move_site(call: Call, path: Named<(String, String)>, Sent(body): Sent) -> Answer {
    let Path((smart_account, virtual_account)) = path.map_err(invalid)?;
    call.ask(CustomerRequest::Move { smart_account, virtual_account, destination: read(&body)? }).await
}

pub async fn named_customer(call: Call, path: Named<String>) -> Answer {
    let Path(smart_account) = path.map_err(invalid)?;
    call.show(CustomerRequest::Show(CustomerKey::Name(smart_account))).await
}

async fn add_customer(call: Call, Sent(body): Sent) -> Answer {
    let NewCustomer { name, virtual_accounts, details } = read(&body)?;
    // An idempotency key from before an upgrade is bound to the older form of the request.
    if details == CustomerDetails::default() {
        return call.ask(ShopRequest::AddCustomer { name, virtual_accounts }).await;
    }
    call.ask(CustomerRequest::Add { name, virtual_accounts, details }).await
}

async fn set_catalog(call: Call, Sent(body): Sent) -> Answer {
    call.ask(AdminRequest::Sales(SalesRequest::SetCatalog(read(&body)?))).await
}

async fn remove_from_catalog(call: Call, path: Named<String>) -> Answer {
    call.ask(AdminRequest::Sales(SalesRequest::RemoveFromCatalog { tag: path.map_err(invalid)?.0 })).await
}

async fn follow(call: Call, path: Named<(String, String, String)>) -> Answer {
    let Path((smart_account, virtual_account, tag)) = path.map_err(invalid)?;
    call.ask(AdminRequest::Sales(SalesRequest::FollowCatalog { smart_account, virtual_account, tag })).await
}

async fn offline(call: Call, path: Named<(String, String)>, Sent(body): Sent) -> Answer {
    let Path((smart_account, virtual_account)) = path.map_err(invalid)?;
    call.ask(AdminRequest::SetOfflineTerms { smart_account, virtual_account, terms: read(&body)? }).await
}

async fn renewals(call: Call, query: Wanted<WantedRenewals>) -> Answer {
    let days = query.map_err(invalid)?.days.unwrap_or(RENEWAL_DAYS);
    call.ask(AdminRequest::Sales(SalesRequest::Renewals { days })).await
}

async fn events(mut list: List) -> Answer {
    let request = match list.filters()? {
        WantedEvents { after: Some(after) } => Request::EventFeed { after, limit: list.needs(EVENTS) },
        WantedEvents { after: None } => Request::EventFeed { after: 0, limit: u64::MAX },
    };
    list.by("after", "seq").ask(request).await
}

async fn add_webhook(call: Call, Sent(body): Sent) -> Answer {
    call.ask(ShopRequest::AddWebhook(read(&body)?)).await
}

async fn delete_webhook(call: Call, path: Named<String>) -> Answer {
    call.ask(ShopRequest::DeleteWebhook { name: path.map_err(invalid)?.0 }).await
}

async fn test_webhook(call: Call, path: Named<String>) -> Answer {
    call.without_key().ask(ShopRequest::TestWebhook { name: path.map_err(invalid)?.0 }).await
}

async fn import(call: Call, query: Wanted<Vec<(String, String)>>, Sent(file): Sent) -> Answer {
    let Query(options) = query.map_err(invalid)?;
    let mut asked = Import { file: Der(file.into()), reading: Reading::default(), dry_run: false };
    for (option, value) in options {
        match option.as_str() {
            "dry_run" => asked.dry_run = value.parse().map_err(|_| invalid("dry_run is true or false"))?,
            option => asked.reading.set(option, &value).map_err(invalid)?,
        }
    }
    Ok(match call.reply(ShopRequest::Import(asked)).await? {
        Reply::Admin(AdminReply::Shop(ShopReply::Import(report))) if report.is_refused() => not_imported(&report),
        reply => Json(body(&reply)).into_response(),
    })
}

/// A problem with the report as a further member.
fn not_imported(report: &Report) -> Response {
    let questions = report.questions.iter().map(|asked| format!("{} Answer with `{}`.", asked.text, asked.option));
    let first = report.errors.iter().map(|fault| format!("The first: {fault}")).chain(questions).next();
    let detail = format!("{} {}", report.done, first.unwrap_or_default());
    let mut problem = json!(Problem::new(("not-imported", 422, "The file was not imported"), detail));
    problem["import"] = json!(report);
    (StatusCode::UNPROCESSABLE_ENTITY, [(header::CONTENT_TYPE, PROBLEM_JSON)], problem.to_string()).into_response()
}
