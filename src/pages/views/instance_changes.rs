//! Transfers several selected product instances to another virtual account.

use super::instances::{HREF, find, named};
use crate::App;
use crate::act::{Answer, Posted, called};
use crate::several::{Item, ItemResult, Plan, report, selected, target};
use crate::view::{Viewer, frame};
use axum::extract::State as Of;
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Router};
use license::{Action, Command, State};
use proto::admin::instances_server::Instances;
use proto::admin::{InstanceRef, TransferInstanceRequest};
use std::sync::Arc;
use web::form::{Form, query};

pub fn routes() -> Router<Arc<App>> {
    Router::new().route("/product-instances/transfer", get(plan).post(transfer))
}

async fn plan(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let state = app.state();
    let selected = selected(&viewer.uri, "id")?;
    let to = target(&state, &viewer, &query(&viewer.uri, "to"), Action::ManageInstances)?;
    let mut commands = Vec::new();
    let mut item = |key: String| match find(&state, &viewer, number(&key), Action::ManageInstances) {
        Err(error) => Item::missing(key, error),
        Ok(instance) => {
            commands.push(Command::TransferInstance { instance: instance.id, to: to.id });
            let what = match instance.va == to.id {
                true => "It is already in this virtual account.".to_owned(),
                false => format!("Transfer to {} with its license usage.", to.name),
            };
            Item { key, name: instance.name(), place: place(&state, instance.va), what, most: None, refused: None }
        }
    };
    let mut items: Vec<Item> = selected.into_iter().map(&mut item).collect();
    Plan::rehearsed(&mut items, state.rehearse(commands));
    Plan {
        shell: frame(&state, &viewer, HREF, "Transfer product instances"),
        says: vec!["Their licenses then count in the new virtual account. Check the balances there."],
        items,
        named: "id",
        fields: vec![("to", to.id.to_string())],
        button: "Transfer",
        back: HREF,
    }
    .page()
}

async fn transfer(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Response {
    let mut results = Vec::new();
    for key in form.all("id") {
        results.push(transfer_one(&app, &viewer, &form, &key).await);
    }
    report(frame(&app.state(), &viewer, HREF, "Transfer product instances"), results, HREF)
}

async fn transfer_one(app: &App, viewer: &Viewer, form: &Form, key: &str) -> ItemResult {
    let InstanceRef { account, instance } = named(number(key));
    let virtual_account = format!("id:{}", form.get("to").as_str());
    let asked = TransferInstanceRequest { account, instance, virtual_account };
    match called(Instances::transfer(&app.context.service, viewer.ask(form, asked)).await) {
        Ok(moved) => ItemResult { name: moved.name, what: format!("to {}", moved.virtual_account), error: None },
        Err(error) => {
            let state = app.state();
            let name = find(&state, viewer, number(key), Action::Look).map(|instance| instance.name());
            ItemResult { name: name.unwrap_or_else(|_| key.to_owned()), what: String::new(), error: Some(error) }
        }
    }
}

/// No instance has the number 0.
fn number(key: &str) -> u64 {
    key.parse().unwrap_or_default()
}

fn place(state: &State, va: license::VirtualAccountId) -> String {
    let va = state.virtual_account(va);
    let account = va.and_then(|va| state.account(va.account));
    account.zip(va).map(|(account, va)| format!("{} / {}", account.name, va.name)).unwrap_or_default()
}
