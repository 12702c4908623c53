//! The names of the virtual accounts, and the creation of new ones.

use super::read::{self, Loose};
use super::transfer::Outcome;
use crate::extract::{Client, Path, json_body};
use crate::idempotency::Changing;
use crate::{Answer, Api, MAX_BODY};
use axum::extract::{FromRequest, Request};
use axum::response::Response;
use net::Problem;
use proto::admin::CreateVirtualAccountRequest;
use proto::calls::VirtualAccounts;
use serde::{Deserialize, Serialize};

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct List {
    status: &'static str,
    status_message: String,
    virtual_accounts: Vec<Named>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Named {
    name: String,
    is_default: bool,
}

pub async fn list(app: Api, client: Client, Path(account): Path<String>) -> Answer<List> {
    let state = app.state();
    let account = client.view(&state).account(&account)?;
    let named = |va: &license::VirtualAccount| Named { name: va.name.clone(), is_default: va.id == account.default_va };
    let virtual_accounts = read::virtual_accounts(&client, &state, account, &[])?.into_iter().map(named).collect();
    Ok(axum::Json(List { status: "SUCCESS", status_message: String::new(), virtual_accounts }))
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct New {
    name: String,
}

pub async fn create(
    app: Api,
    client: Changing,
    Path(account): Path<String>,
    Loose(New { name }): Loose<New>,
) -> Result<Response, Problem> {
    let asked = CreateVirtualAccountRequest { account, name };
    let created = client.once(app.0, asked, |app, _, request| async move {
        VirtualAccounts::create(&app.context.service, request).await?;
        Ok(axum::Json(Outcome { status: "SUCCESS", status_message: String::new() }))
    });
    created.await
}

/// The body of our own call. The incumbent has one at the same path, which takes a form with further fields.
pub async fn new_virtual_account(request: Request) -> Result<serde_json::Value, Problem> {
    if !read::is_form(&request) {
        return json_body(request, MAX_BODY).await;
    }
    let Loose(New { name }) = Loose::<New>::from_request(request, &()).await?;
    Ok(serde_json::json!({ "name": name }))
}
