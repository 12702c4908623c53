//! Changes several selected licenses: transfers them to a virtual account, or adds a label.

use super::licenses::{HREF, labels, name, set_labels};
use crate::App;
use crate::act::{Answer, Posted, called};
use crate::several::{Item, ItemResult, Plan, report, selected, target};
use crate::view::{Viewer, frame};
use axum::extract::State as Of;
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Router};
use license::{Account, Action, Command, License, LicenseId, Place, Pool, State, VirtualAccount, VirtualAccountId};
use net::{AdminError, Kind};
use proto::admin::TransferLicenseRequest;
use proto::admin::licenses_server::Licenses;
use std::collections::BTreeSet;
use std::sync::Arc;
use web::form::{Form, query};

/// The form field for a license in a virtual account.
const POOL: &str = "pool";

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route("/licenses/transfer", get(plan_transfer).post(transfer))
        .route("/licenses/label", get(plan_label).post(label))
}

/// A license in a virtual account.
struct Found<'a> {
    account: &'a Account,
    va: &'a VirtualAccount,
    license: &'a License,
    pool: &'a Pool,
}

/// The license in a virtual account for this `key`: `VIRTUAL ACCOUNT-LICENSE`, as ids.
fn find<'a>(state: &'a State, viewer: &Viewer, key: &str) -> Result<Found<'a>, AdminError> {
    let missing = || AdminError::new(Kind::NotFound, "this license does not exist");
    let (va, license) = key.split_once('-').ok_or_else(missing)?;
    let numbers = va.parse().ok().zip(license.parse().ok());
    let (va, license) = numbers.map(|(va, license)| (VirtualAccountId(va), LicenseId(license))).ok_or_else(missing)?;
    let found = || {
        let pool = state.pool(va, license)?;
        let (va, license) = (state.virtual_account(va)?, state.license(license)?);
        let account = state.account(va.account)?;
        Some(Found { account, va, license, pool })
    };
    let found = found().filter(|f| viewer.may(Action::Look, Place::VirtualAccount(f.va.id), state));
    let found = found.ok_or_else(missing)?;
    viewer.require(Action::ManageLicenses, Place::Account(found.account.id), state)?;
    Ok(found)
}

async fn plan_transfer(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let state = app.state();
    let selected = selected(&viewer.uri, POOL)?;
    let to = target(&state, &viewer, &query(&viewer.uri, "to"), Action::ManageLicenses)?;
    let mut commands = Vec::new();
    let mut items: Vec<Item> = selected
        .into_iter()
        .map(|key| match find(&state, &viewer, &key) {
            Err(error) => Item::missing(key, error),
            Ok(Found { account, va, license, pool }) => {
                let (quantity, from, to_id) = (pool.purchased, va.id, to.id);
                commands.push(Command::TransferLicense { license: license.id, from, to: to_id, quantity });
                let what = format!("Transfer from {} to {}.", va.name, to.name);
                Item {
                    key,
                    name: name(license),
                    place: format!("{} / {}", account.name, va.name),
                    what,
                    most: Some(quantity),
                    refused: None,
                }
            }
        })
        .collect();
    Plan::rehearsed(&mut items, state.rehearse(commands));
    Plan {
        shell: frame(&state, &viewer, HREF, "Transfer licenses"),
        says: vec!["The usage of product instances is not transferred. Check the balances."],
        items,
        named: POOL,
        fields: vec![("to", to.id.to_string())],
        button: "Transfer",
        back: HREF,
    }
    .page()
}

async fn transfer(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Response {
    let quantities = form.all("quantity");
    let mut results = Vec::new();
    for (n, key) in form.all(POOL).into_iter().enumerate() {
        let quantity = quantities.get(n).map_or("", String::as_str);
        results.push(transfer_one(&app, &viewer, &form, &key, quantity).await);
    }
    report(frame(&app.state(), &viewer, HREF, "Transfer licenses"), results, HREF)
}

async fn transfer_one(app: &App, viewer: &Viewer, form: &Form, key: &str, quantity: &str) -> ItemResult {
    let state = app.state();
    let (found, to) = (find(&state, viewer, key), target(&state, viewer, &form.get("to"), Action::ManageLicenses));
    let (found, to) = match (found, to) {
        (Ok(found), Ok(to)) => (found, to),
        (Err(error), _) | (_, Err(error)) => {
            return ItemResult { name: key.to_owned(), what: String::new(), error: Some(error) };
        }
    };
    let what = format!("{quantity} from {} to {}", found.va.name, to.name);
    let result = async {
        let quantity = quantity.trim().parse().map_err(|_| {
            AdminError::new(Kind::Invalid, "the quantity is not a whole number").because(format!("it is `{quantity}`"))
        })?;
        let asked = TransferLicenseRequest {
            account: format!("id:{}", found.account.id),
            license: format!("id:{}", found.license.id),
            from: format!("id:{}", found.va.id),
            to: format!("id:{}", to.id),
            quantity,
        };
        called(Licenses::transfer(&app.context.service, viewer.ask(form, asked)).await).map(drop)
    };
    ItemResult { name: name(found.license), what, error: result.await.err() }
}

async fn plan_label(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let state = app.state();
    let selected = selected(&viewer.uri, POOL)?;
    let add = labels(&query(&viewer.uri, "label"));
    if add.is_empty() {
        let error = AdminError::new(Kind::Invalid, "no label was given").hint("go back and enter a label");
        return Err(error.into());
    }
    let (mut commands, mut items, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
    for key in selected {
        let Found { account, license, .. } = match find(&state, &viewer, &key) {
            Ok(found) => found,
            Err(error) => {
                items.push(Item::missing(key, error));
                continue;
            }
        };
        // A label applies to the license in all virtual accounts.
        if !seen.insert(license.id) {
            continue;
        }
        let new: Vec<&str> = add.iter().filter(|label| !license.labels.contains(label)).map(String::as_str).collect();
        let what = match new.is_empty() {
            true => "It already has this label.".to_owned(),
            false => format!("Add {}.", new.join(", ")),
        };
        commands.push(Command::LabelLicense { license: license.id, add: add.clone(), remove: vec![] });
        items.push(Item { key, name: name(license), place: account.name.clone(), what, most: None, refused: None });
    }
    Plan::rehearsed(&mut items, state.rehearse(commands));
    Plan {
        shell: frame(&state, &viewer, HREF, "Label licenses"),
        says: vec!["A label applies to the license in all virtual accounts of the account. It is not sent to central."],
        items,
        named: POOL,
        fields: vec![("label", add.join(", "))],
        button: "Add label",
        back: HREF,
    }
    .page()
}

async fn label(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Response {
    let add = labels(&form.get("label"));
    let mut results = Vec::new();
    for key in form.all(POOL) {
        let state = app.state();
        let what = add.join(", ");
        results.push(match find(&state, &viewer, &key) {
            Err(error) => ItemResult { name: key, what, error: Some(error) },
            Ok(found) => {
                let result = set_labels(&app, &viewer, &form, found.license.id.0, (add.clone(), vec![])).await;
                ItemResult { name: name(found.license), what, error: result.err() }
            }
        });
    }
    report(frame(&app.state(), &viewer, HREF, "Label licenses"), results, HREF)
}
