//! The API Toolkit: programs that may use the REST API.

use crate::App;
use crate::act::{Answer, Confirm, Done, Entered, Posted, finish};
use crate::view::Time;
use crate::view::{Viewer, frame};
use axum::extract::{Path, State as Of};
use axum::response::Response;
use axum::{Extension, Router};
use license::{AccountId, Action, ApiClient, Place, Role, State};
use net::{AdminError, Kind};
use proto::admin::{ApiClientRef, CreateApiClientReply, CreateApiClientRequest};
use proto::calls::ApiClients;
use std::sync::Arc;
use web::cell::{Cell, link};
use web::cells;
use web::fields::{Fields, field};
use web::form::Form;
use web::routing::{get, post};
use web::shell::Copies;
use web::table::{Row, Table, Verb, column};

const HREF: &str = "/api-toolkit";

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route(HREF, get(show).merge(post(create)))
        .route("/api-toolkit/{id}/revoke", get(confirm).merge(post(revoke)))
}

/// The clients that this user may see: those of the user's accounts, and those of the server.
fn clients<'a>(state: &'a State, viewer: &Viewer) -> Vec<&'a ApiClient> {
    let accounts = viewer.accounts(state).into_iter().map(|account| Some(account.id));
    let server = viewer.may(Action::ManageApiClients, Place::Server, state).then_some(None);
    let of: Vec<Option<AccountId>> = accounts.chain(server).collect();
    of.into_iter().flat_map(|of| state.api_clients(of)).collect()
}

async fn page_of(app: &App, viewer: &Viewer, made: Option<CreateApiClientReply>, entered: Entered) -> Response {
    let state = app.state();
    let may = |id| viewer.may(Action::ManageApiClients, Place::Account(id), &state);
    let server = viewer.may(Action::ManageApiClients, Place::Server, &state);
    let scope = viewer.everything(&state);
    let rows = clients(&state, viewer).into_iter().map(|client| {
        let name = if client.description.is_empty() {
            (&client.id).into()
        } else {
            Cell::from(&client.description).below(&client.id)
        };
        let place = client.account.map_or("the whole server".into(), |id| scope.account_link(Some(id)));
        Row::new(
            cells![name, place, client.role.as_str(), Cell::from(Time(client.created)).below(&client.created_by)],
            [Verb::link("Revoke", format!("{HREF}/{}/revoke", client.id))],
        )
    });
    let table = Table::small(&["Client", "Access to", "Role", "Created"].map(column), rows).empty("No API clients.");
    let accounts =
        viewer.accounts(&state).into_iter().filter(|a| may(a.id)).map(|a| (a.name.as_str(), a.name.as_str()));
    let mut fields = vec![
        field("account", "Access to").select(server.then_some(("", "The whole server")).into_iter().chain(accounts)),
    ];
    let roles = [(Role::ReadOnly, "Read-only"), (Role::SystemAdministrator, "Administrator")];
    let operator = server.then_some((Role::SystemOperator, "System operator (only for the whole server)"));
    fields.push(field("role", "Role").select(roles.into_iter().chain(operator)));
    fields.push(field("description", "Description"));
    let made = made.map(|made| Copies {
        title: "Client created",
        says: "Copy the secret now. It is not shown again.".to_owned(),
        values: vec![("client-id", "Client ID", made.id), ("client-secret", "Secret", made.secret)],
    });
    let base = (app.context.vip_url)().unwrap_or_else(|| "https://SERVER:PORT".to_owned());
    let help = Fields::new("How to call the API", "", "", []).says("A client gets an access token with its ID and secret. The token is valid for one hour:")
.says(&format!("`curl --cacert ca.pem -d grant_type=client_credentials -d client_id=ID -d client_secret=SECRET {base}/oauth/token`"))
.says(&format!("`curl --cacert ca.pem -H \"Authorization: Bearer TOKEN\" {base}/api/v1/accounts`"));
    let shell = frame(&state, viewer, HREF, "API Toolkit")
        .lead(link("API description (OpenAPI 3.1)", "/api/v1/openapi.json"))
        .entered(entered);
    shell.part(made).table(table).form(Fields::new("New API client", HREF, "Create client", fields)).form(help).page()
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    page_of(&app, &viewer, None, Entered::default()).await
}

async fn create(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Response {
    match make(&app, &viewer, &form).await {
        // Show the secret at once and only now. It is in no URL.
        Ok(made) => page_of(&app, &viewer, Some(made), Entered::default()).await,
        Err(error) => page_of(&app, &viewer, None, Entered::refused(form, error)).await,
    }
}

async fn make(app: &App, viewer: &Viewer, form: &Form) -> Result<CreateApiClientReply, AdminError> {
    let account = form.get("account").to_string();
    let role = match proto::admin::Role::named(&form.get("role")) {
        role if account.is_empty() => role,
        proto::admin::Role::SystemAdministrator => proto::admin::Role::LocalAccountAdministrator,
        role => role,
    };
    let description = form.get("description").trim().to_owned();
    let asked = CreateApiClientRequest { account, description, role: role.into() };
    ApiClients::create(&app.context.service, viewer.look(asked)).await
}

fn find<'a>(state: &'a State, viewer: &Viewer, id: &str) -> Result<&'a ApiClient, AdminError> {
    let client = state.api_client(id).ok_or_else(|| AdminError::new(Kind::NotFound, "there is no such API client"))?;
    viewer.require(Action::ManageApiClients, client.account.map_or(Place::Server, Place::Account), state)?;
    Ok(client)
}

async fn confirm(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(id): Path<String>) -> Answer {
    let state = app.state();
    let client = find(&state, &viewer, &id)?;
    let client = format!("Client {} ({})", client.id, client.description);
    let tokens = format!("{client} can no longer get access tokens. Its access tokens stop working.");
    let program =
        "The application that uses this client cannot call the API until it has the ID and secret of another client.";
    Confirm::new(frame(&state, &viewer, HREF, "Revoke API client"), "Revoke", &[&tokens, program], HREF).page()
}

async fn revoke(Of(app): Of<Arc<App>>, Path(id): Path<String>, Posted { viewer, form }: Posted) -> Answer {
    let result = ApiClients::revoke(&app.context.service, viewer.request(&form, ApiClientRef { id })).await;
    finish(result, Done::ClientRevoked, HREF)
}
