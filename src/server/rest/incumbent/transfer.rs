//! Transfers purchased licenses from one virtual account to others.

use super::read::{Loose, number};
use crate::extract::{Client, Path};
use crate::idempotency::Changing;
use crate::{Answer, Api, App};
use axum::response::Response;
use license::Action;
use net::Problem;
use proto::admin::TransferLicenseRequest;
use proto::calls::Licenses;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Wanted {
    licenses: Vec<Part>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Part {
    license: String,
    #[serde(deserialize_with = "number")]
    quantity: Option<i64>,
    target_virtual_account: String,
}

/// Scripts read the word in `status`, so the HTTP status is 200 even if a transfer was refused.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Outcome {
    /// `SUCCESS` or `ERROR`.
    pub status: &'static str,
    pub status_message: String,
}

pub async fn transfer(
    app: Api,
    client: Changing,
    Path((account, from)): Path<(String, String)>,
    Loose(Wanted { licenses }): Loose<Wanted>,
) -> Result<Response, Problem> {
    let message = serde_json::json!(licenses).to_string();
    client.once(app.0, message, |app, client, _| transfer_parts(app, client, account, from, licenses)).await
}

async fn transfer_parts(
    app: Arc<App>,
    client: Client,
    account: String,
    from: String,
    parts: Vec<Part>,
) -> Answer<Outcome> {
    client.account(Action::ManageLicenses, &app.state(), &account)?;
    let count = parts.len();
    for (moved, Part { license, quantity, target_virtual_account: to }) in parts.into_iter().enumerate() {
        let quantity = quantity.and_then(|quantity| u64::try_from(quantity).ok()).unwrap_or_default();
        let (account, from) = (account.clone(), from.clone());
        let asked =
            TransferLicenseRequest { account, license: license.clone(), from, to, quantity, ..Default::default() };
        if let Err(error) = Licenses::transfer(&app.context.service, app.step(&client, moved, asked)).await {
            let mut problem = Problem::from(error);
            problem.detail = format!("{license}: {}; {moved} before it were transferred", problem.detail);
            // That is no refusal: the transfer may have been made, and a retry must go on from here.
            if problem.status >= 500 {
                return Err(problem);
            }
            return Ok(axum::Json(Outcome { status: "ERROR", status_message: problem.detail }));
        }
    }
    Ok(axum::Json(Outcome { status: "SUCCESS", status_message: format!("{count} transferred") }))
}
