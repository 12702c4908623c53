//! The page General of the inventory: the virtual accounts and their registration tokens.

use crate::App;
use crate::act::{Answer, Confirm, Done, Entered, Posted, finish, or_back};
use crate::view::{Badge, Time, Tone, Viewer, frame};
use crate::view::{counted, when};
use axum::extract::{Path, State as Of};
use axum::response::Response;
use axum::{Extension, Router};
use license::{Account, Action, AlertKey, AlertKind, Place, State, Token, TokenId, VirtualAccount, VirtualAccountId};
use net::{AdminError, Kind};
use proto::admin::{
    CreateTokenReply, CreateTokenRequest, CreateVirtualAccountRequest, ListTokensRequest, RenameVirtualAccountRequest,
    TokenRef, TokenStatus, VirtualAccountRef,
};
use proto::calls::{Tokens, VirtualAccounts};
use reports::Scope;
use std::sync::Arc;
use web::cell::{Cell, link};
use web::fields::{Field, Fields, field, merge};
use web::form::Form;
use web::routing::{get, post};
use web::shell::Copies;
use web::table::{Column, Row, Table, Verb, column, numbers};
use web::{cells, facts};

const HREF: &str = "/inventory";

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route(HREF, get(show).merge(post(create)))
        .route("/inventory/{va}", get(virtual_account))
        .route("/inventory/{va}/tokens", post(create_token))
        .route("/inventory/{va}/rename", post(rename))
        .route("/inventory/{va}/delete", get(confirm_delete).merge(post(delete)))
        .route("/inventory/{va}/tokens/{token}/revoke", get(confirm_revoke).merge(post(revoke)))
        .route("/inventory/{va}/tokens/{token}/show", post(reveal))
}

pub const KEEP_SECRET: &str = "Enter this on the product. Keep the token secret: any client that has it can register.";
pub const COLUMNS: &[Column] = &[
    column("Virtual Account"),
    column("Account"),
    numbers("Licenses"),
    numbers("Product Instances"),
    numbers("Usable Tokens"),
    column("Alerts"),
];

pub fn row(scope: &Scope<'_>, va: &VirtualAccount) -> Vec<Cell> {
    let (state, id) = (scope.state, va.id);
    let missing: u64 = state.pools(id).map(license::Pool::shortage).sum();
    let source = format!("{}/{}", state.account_name(va.account).unwrap_or_default(), va.name);
    let of_products = [AlertKind::FailedToRenew, AlertKind::FailedToConnect]
        .map(|kind| state.alert(&AlertKey { kind, source: source.clone() }));
    let of_licenses = state.pools(id).flat_map(|pool| state.pool_alerts(id, pool.license));
    let alert = super::licenses::badges(of_licenses.chain(of_products.into_iter().flatten()).collect())
        .and((missing > 0).then(|| link(format!("{missing} missing"), format!("/?va={id}"))));
    let tokens = state.tokens(id).filter(|token| token.refusal(state.now()).is_none()).count();
    cells![
        link(&va.name, format!("{HREF}/{id}")),
        scope.account_link(Some(va.account)),
        link(state.pools(id).count(), format!("/licenses?va={id}")),
        link(va.instances, format!("/product-instances?va={id}")),
        tokens,
        alert
    ]
}

async fn inventory(app: &App, viewer: &Viewer, entered: Entered) -> Response {
    let state = app.state();
    let may = |a: &&Account| viewer.may(Action::ManageVirtualAccounts, Place::Account(a.id), &state);
    let (scope, accounts) = (
        viewer.scope(&state),
        viewer.accounts(&state).into_iter().filter(may).map(|a| (&a.name, &a.name)).collect::<Vec<_>>(),
    );
    let rows = scope.vas.iter().map(|(_, va)| (calls::virtual_account_message(&state, va), row(&scope, va)));
    let table = Table::of_messages(&viewer.asked(), COLUMNS, rows)
        .search("Virtual account")
        .empty("No virtual accounts yet. Request an account first.");
    let form = (!accounts.is_empty()).then(|| {
        Fields::new(
            "New virtual account",
            HREF,
            "Create virtual account",
            [field("account", "In account").select(accounts), field("name", "Name").required()],
        )
    });
    let shell = frame(&state, viewer, HREF, "Inventory")
        .entered(entered)
        .verbs(form.as_ref().map(|_| Verb::link("New virtual account", "#name")));
    shell.table(viewer.with_places(&state, table)).form(form).page()
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    inventory(&app, &viewer, Entered::default()).await
}

async fn create(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Response {
    let asked = CreateVirtualAccountRequest {
        account: form.get("account").to_string(),
        name: form.get("name").trim().to_owned(),
    };
    match VirtualAccounts::create(&app.context.service, viewer.request(&form, asked)).await {
        Ok(_) => Done::VirtualAccountCreated.at(HREF),
        Err(error) => inventory(&app, &viewer, Entered::refused(form, error)).await,
    }
}

/// The status of a token.
const fn badge(status: TokenStatus) -> Badge {
    match status {
        TokenStatus::Active => Badge(Tone::Good, "Active"),
        TokenStatus::Expired | TokenStatus::Unspecified => Badge(Tone::Plain, "Expired"),
        TokenStatus::Exhausted => Badge(Tone::Plain, "Exhausted"),
        TokenStatus::Revoked => Badge(Tone::Plain, "Revoked"),
    }
}

async fn page_of(app: &App, viewer: &Viewer, id: u64, shown: Option<String>, entered: Entered) -> Answer {
    let state = app.state();
    let (account, va) = find(&state, viewer, id, Action::Look)?;
    let VirtualAccountRef { account: of, virtual_account } = named(account, va);
    let asked = ListTokensRequest { account: of, virtual_account, sort: "-id".into(), ..Default::default() };
    let tokens = Tokens::list(&app.context.service, viewer.look(asked)).await?.tokens;
    let [may_tokens, may_manage] = [Action::ManageTokens, Action::ManageVirtualAccounts]
        .map(|action| viewer.may(action, Place::VirtualAccount(va.id), &state));
    let rows = tokens.iter().map(|token| {
        let (path, active) =
            (format!("{HREF}/{id}/tokens/{}", token.id), may_tokens && token.status() == TokenStatus::Active);
        let name = if token.description.is_empty() { format!("Token {}", token.id) } else { token.description.clone() };
        let uses = Cell::from(token.uses).and((token.max_uses > 0).then(|| Cell::from("of").and(token.max_uses)));
        let fixed = [("user", &token.user), ("group", &token.group)].into_iter().filter(|(_, name)| !name.is_empty());
        let fixed = Cell::joined(fixed.map(|(kind, name)| format!("{kind} {name}")), ", ");
        let fixed = (!fixed.is_empty()).then(|| Cell::from(format!("ID {}, for", token.id)).and(fixed));
        let cells = cells![
            Cell::from(name).below(fixed),
            badge(token.status()),
            token.expires.map_or("Never".into(), |_| Cell::from(when(&token.expires))),
            uses.below(token.ephemeral.then_some("jobs at once")),
            if token.export_controlled { "Allowed" } else { "Not allowed" },
            Cell::from(when(&token.created)).below(&token.created_by)
        ];
        let is_extensible = may_tokens && token.status() != TokenStatus::Revoked;
        let verbs = [
            active.then(|| Verb::post("Show", format!("{path}/show"))),
            is_extensible.then(|| Verb::link("Extend", format!("{path}/extend"))),
            is_extensible.then(|| Verb::link("Revoke", format!("{path}/revoke"))),
        ];
        Row::new(cells, verbs.into_iter().flatten())
    });
    let table = Table::small(
        &[
            column("Description"),
            column("Status"),
            column("Expires"),
            numbers("Uses"),
            column("Export-controlled"),
            column("Created"),
        ],
        rows,
    );
    let fields = [
        field("description", "Description"),
        field("days", "Valid for")
            .number(1, license::MAX_TOKEN_DAYS, "days")
            .with("placeholder", license::TOKEN_DAYS)
            .about("expires_days"),
        no_expiry_field(),
        field("uses", "Maximum uses")
            .number(0, license::MAX_TOKEN_USES, "")
            .with("placeholder", license::TOKEN_USES)
            .about("max_uses")
            .hint("Enter 0 for no limit."),
        field("replaces", "Serial number of the device to replace")
            .hint("Only for a device that was reset or exchanged. The token can then be used once."),
        field("ephemeral", "For jobs").kind("checkbox").hint(
            "Jobs hold only floating seats and are removed when their lease expires. Maximum uses then limits the \
             number of concurrent jobs.",
        ),
        field("user", "Fixed user")
            .hint("Products that register with this token count as this user, whichever user they report."),
        field("group", "Fixed group")
            .hint("Products that register with this token belong to this group and cannot claim another."),
        field("export", "Allow export-controlled functionality").kind("checkbox"),
    ];
    let counts = ["Account", "Licenses", "Product Instances"]
        .into_iter()
        .zip(row(&viewer.everything(&state), va).into_iter().skip(1));
    let shell = frame(&state, viewer, HREF, &va.name)
        .entered(entered)
        .lead((va.id == account.default_va).then_some("The default virtual account."))
        .verbs((may_manage && va.id != account.default_va).then(|| Verb::link("Delete", format!("{HREF}/{id}/delete"))))
        .part(shown.map(|token| Copies {
            title: "Registration token",
            says: KEEP_SECRET.to_owned(),
            values: vec![("token", "Token", token)],
        }))
        .facts(counts.chain(facts![
            ("At central", format!("{} / {}", account.smart_account, account.virtual_account)),
            ("Created", Time(va.created))
        ]))
        .heading("Registration tokens")
        .table(table.empty("No registration tokens. Create one to register products."))
        .form(may_tokens.then(|| Fields::new("New token", format!("{HREF}/{id}/tokens"), "Create token", fields)))
        .form(
            may_manage
                .then(|| Fields::new("Rename", format!("{HREF}/{id}/rename"), "Rename", [name_field(va)]).editing()),
        );
    Ok(shell.page())
}

async fn virtual_account(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(id): Path<u64>) -> Answer {
    page_of(&app, &viewer, id, None, Entered::default()).await
}

fn find<'a>(
    state: &'a State,
    viewer: &Viewer,
    id: u64,
    action: Action,
) -> Result<(&'a Account, &'a VirtualAccount), AdminError> {
    let place = Place::VirtualAccount(VirtualAccountId(id));
    let va = state.virtual_account(VirtualAccountId(id)).filter(|_| viewer.may(Action::Look, place, state));
    let account = va.and_then(|va| state.account(va.account));
    let found =
        account.zip(va).ok_or_else(|| AdminError::new(Kind::NotFound, "this virtual account does not exist"))?;
    viewer.require(action, place, state)?;
    Ok(found)
}

fn named(account: &Account, va: &VirtualAccount) -> VirtualAccountRef {
    VirtualAccountRef { account: format!("id:{}", account.id), virtual_account: format!("id:{}", va.id) }
}

async fn create_token(Of(app): Of<Arc<App>>, Path(id): Path<u64>, Posted { viewer, form }: Posted) -> Answer {
    match make_token(&app, &viewer, id, &form).await {
        Ok(made) => Ok(super::register::created(&app.state(), &viewer, made)),
        Err(error) => page_of(&app, &viewer, id, None, Entered::refused(form, error)).await,
    }
}

pub async fn make_token(app: &App, viewer: &Viewer, id: u64, form: &Form) -> Result<CreateTokenReply, AdminError> {
    let state = app.state();
    let (account, va) = find(&state, viewer, id, Action::Look)?;
    let VirtualAccountRef { account, virtual_account } = named(account, va);
    let asked = CreateTokenRequest {
        account,
        virtual_account,
        description: form.get("description").trim().to_owned(),
        expires_days: form.number("days", "the number of days")?,
        max_uses: form.number("uses", "the number of uses")?,
        export_controlled: form.get("export").as_str() == "yes",
        ephemeral: form.get("ephemeral").as_str() == "yes",
        replaces: form.get("replaces").trim().to_owned(),
        no_expiry: form.text("no-expiry") == "yes",
        user: form.text("user"),
        group: form.text("group"),
    };
    Tokens::create(&app.context.service, viewer.request(form, asked)).await
}

async fn reveal(Of(app): Of<Arc<App>>, Path((id, token)): Path<(u64, u64)>, Posted { viewer, form }: Posted) -> Answer {
    let text = async {
        let state = app.state();
        let (account, va) = find(&state, &viewer, id, Action::Look)?;
        let VirtualAccountRef { account, virtual_account } = named(account, va);
        let asked = ListTokensRequest { account, virtual_account, id: token, reveal: true, ..Default::default() };
        let found = Tokens::list(&app.context.service, viewer.request(&form, asked)).await?.tokens.pop();
        found.and_then(|t| t.token).ok_or_else(|| AdminError::new(Kind::NotFound, "this token does not exist"))
    };
    let text = or_back(text.await, &format!("/inventory/{id}"))?;
    page_of(&app, &viewer, id, Some(text), Entered::default()).await
}

async fn confirm_revoke(
    Of(app): Of<Arc<App>>,
    Extension(viewer): Extension<Viewer>,
    Path((id, token)): Path<(u64, u64)>,
) -> Answer {
    let state = app.state();
    let back = format!("/inventory/{id}");
    let uses = or_back(check_token(&state, &viewer, id, token), &back)?.uses;
    let says = [
        "Products can no longer register with this token.",
        &format!("Products that have registered with it stay registered: {uses}."),
    ];
    Confirm::new(frame(&state, &viewer, HREF, "Revoke token"), "Revoke", &says, &back).page()
}

/// The token, if it belongs to the virtual account and this user may change it.
pub fn check_token<'a>(state: &'a State, viewer: &Viewer, id: u64, token: u64) -> Result<&'a Token, AdminError> {
    find(state, viewer, id, Action::ManageTokens)?;
    let found = state.token(TokenId(token)).filter(|token| token.va.0 == id);
    found.ok_or_else(|| AdminError::new(Kind::NotFound, "this token does not exist"))
}

pub fn no_expiry_field() -> Field {
    field("no-expiry", "Never expires")
        .kind("checkbox")
        .hint("For a connection string that you deploy to desktops or jobs.")
}

async fn revoke(Of(app): Of<Arc<App>>, Path((id, token)): Path<(u64, u64)>, Posted { viewer, form }: Posted) -> Answer {
    let result = async {
        check_token(&app.state(), &viewer, id, token)?;
        let asked = TokenRef { id: token, ..Default::default() };
        Tokens::revoke(&app.context.service, viewer.request(&form, asked)).await
    };
    finish(result.await, Done::TokenRevoked, &format!("/inventory/{id}"))
}

fn name_field(va: &VirtualAccount) -> Field {
    field("name", "New name").value(&va.name).required()
}

async fn rename(Of(app): Of<Arc<App>>, Path(id): Path<u64>, Posted { viewer, mut form }: Posted) -> Answer {
    let _lock = app.edits.lock("virtual account", id).await;
    let result = async {
        let state = app.state();
        let (account, va) = find(&state, &viewer, id, Action::ManageVirtualAccounts)?;
        merge(&[name_field(va)], &mut form)?;
        let name = form.get("name").trim().to_owned();
        let VirtualAccountRef { account, virtual_account } = named(account, va);
        let asked = RenameVirtualAccountRequest { account, virtual_account, name };
        VirtualAccounts::rename(&app.context.service, viewer.request(&form, asked)).await
    };
    match result.await {
        Ok(_) => Ok(Done::VirtualAccountRenamed.at(&format!("/inventory/{id}"))),
        Err(error) => page_of(&app, &viewer, id, None, Entered::refused(form, error)).await,
    }
}

async fn confirm_delete(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(id): Path<u64>) -> Answer {
    let state = app.state();
    let (account, va) = find(&state, &viewer, id, Action::ManageVirtualAccounts)?;
    let deleted = format!(
        "Virtual account {} of {} will be deleted with {}.",
        va.name,
        account.name,
        counted(state.tokens(va.id).count(), "token", "tokens")
    );
    let only = "This is only possible if it has no product instances and no purchased licenses. The default virtual \
                account cannot be deleted.";
    let shell = frame(&state, &viewer, HREF, &format!("Delete {}", va.name));
    let all = |text, path: &str| Verb::link(text, format!("{path}?va={id}&all=yes"));
    let products = [
        all("Transfer its products", super::instance_changes::TRANSFER),
        all("Remove its products", super::instance_changes::REMOVE),
    ];
    let shell = shell
        .verbs(
            state
                .pools(va.id)
                .any(|pool| !pool.terms.is_empty())
                .then(|| all("Transfer its licenses", "/licenses/transfer")),
        )
        .verbs(products.into_iter().filter(|_| va.instances > 0));
    Confirm::new(shell, "Delete", &[&deleted, only], &format!("/inventory/{id}")).page()
}

async fn delete(Of(app): Of<Arc<App>>, Path(id): Path<u64>, Posted { viewer, form }: Posted) -> Answer {
    let result = async {
        let state = app.state();
        let (account, va) = find(&state, &viewer, id, Action::ManageVirtualAccounts)?;
        VirtualAccounts::delete(&app.context.service, viewer.request(&form, named(account, va))).await
    };
    or_back(result.await, &format!("/inventory/{id}"))?;
    Ok(Done::VirtualAccountDeleted.at(HREF))
}
