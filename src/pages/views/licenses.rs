//! Licenses: the list with the quantity and use in each virtual account, and the page of each license.

use super::drawing::Bar;
use super::events::EventRow;
use super::inventory;
use super::license_detail::{Calculation, Rules, history};
use super::usage::{self, UsageChart};
use crate::App;
use crate::act::{Answer, Done, Entered, Posted, called};
use crate::view::{Badge, Shell, Tone, Viewer, download, frame, page, server_failed};
use askama::Template;
use axum::extract::{Path, State as Of};
use axum::routing::{get, post};
use axum::{Extension, Router};
use http::StatusCode;
use license::{Account, Action, AlertKind, Copies, License, LicenseId, OverUse, Place, State, VirtualAccount};
use net::{AdminError, Kind};
use proto::admin::licenses_server::Licenses;
use proto::admin::{
    Billing, LabelLicenseRequest, LicenseRef, ListLicensesRequest, Loan, Term, TermStatus, TransferLicenseRequest,
    UsageRequest, VirtualAccountRef,
};
use std::collections::BTreeSet;
use std::sync::Arc;
use web::form::Form;
use web::list::{Asked, Choice, List};
use web::preferences::blocking;

pub const HREF: &str = "/licenses";
/// The other filters of the list.
const FILTERS: &[&str] = &["label"];
/// How many product instances the page of a license shows, those with the highest use first.
const USERS: usize = 20;

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route(HREF, get(show))
        .route("/licenses.csv", get(csv))
        .route("/licenses/{id}", get(license))
        .route("/licenses/{id}/transfer", post(transfer))
        .route("/licenses/{id}/labels", post(label))
}

/// The name of a license from the service.
fn title(license: &proto::admin::License) -> &str {
    if license.license.is_empty() { &license.tag } else { &license.license }
}

const fn paid(billing: Billing) -> &'static str {
    if matches!(billing, Billing::Usage) { "Usage" } else { "Prepaid" }
}

fn alert(license: &proto::admin::License) -> Option<Badge> {
    (license.balance < 0).then(|| Badge(Tone::Bad, AlertKind::InsufficientLicenses.title()))
}

pub fn name(license: &License) -> String {
    if license.name.is_empty() { license.tag.clone() } else { license.name.clone() }
}

/// Asks for the licenses that match the URL.
fn wanted(asked: &Asked, place: VirtualAccountRef) -> ListLicensesRequest {
    ListLicensesRequest {
        account: place.account,
        virtual_account: place.virtual_account,
        search: asked.search.clone(),
        labels: asked.filter("label").to_owned(),
        sort: asked.sort.clone(),
        ..Default::default()
    }
}

#[derive(Template)]
#[template(path = "licenses.html")]
struct LicensesPage {
    shell: Shell,
    vas: Vec<(u64, String)>,
    choices: Vec<Choice>,
    /// Whether this user may change licenses somewhere.
    may_change: bool,
    list: List<proto::admin::License>,
}

/// The filter for labels that the user's licenses have.
fn label_choice(state: &State, viewer: &Viewer) -> Choice {
    let licenses = viewer.seen_accounts(state).into_iter().flat_map(|account| state.licenses(account.id));
    let labelled = licenses.filter(|license| !license.labels.is_empty() && viewer.sees_license(license, state));
    let labels: BTreeSet<&String> = labelled.flat_map(|license| &license.labels).collect();
    Choice::new("label", "Label", "All labels", labels.into_iter().map(|label| (label, label)))
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let state = app.state();
    let asked = Asked::read(&viewer.uri).filtered(&viewer.uri, FILTERS);
    let (vas, place) = inventory::filter(&state, &viewer);
    let (service, wanted) = (&app.context.service, wanted(&asked, place));
    let fetch = |offset, limit| {
        let wanted = viewer.look(ListLicensesRequest { offset, limit, ..wanted.clone() });
        async move { called(Licenses::list(service, wanted).await).map(|reply| (reply.licenses, reply.total)) }
    };
    let list = asked.fetched(fetch, |license| license).await?;
    let choices = vec![label_choice(&state, &viewer)];
    let may_change = !viewer.retired && viewer.user.role.may(Action::ManageLicenses);
    let shell = frame(&state, &viewer, HREF, "Licenses");
    Ok(page(StatusCode::OK, &LicensesPage { shell, vas, choices, may_change, list }))
}

/// The whole filtered list as a table for a spreadsheet (RFC 4180).
async fn csv(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let asked = Asked::read(&viewer.uri).filtered(&viewer.uri, FILTERS);
    let (_, place) = inventory::filter(&app.state(), &viewer);
    let wanted = ListLicensesRequest { limit: u64::MAX, ..wanted(&asked, place) };
    let rows = called(Licenses::list(&app.context.service, viewer.look(wanted)).await)?.licenses;
    let mut text = String::from(
        "License,Tag,Account,Virtual Account,Billing,Purchased,In Use,Substitution,Balance,Alerts,Labels\r\n",
    );
    for row in rows {
        let alert = field(&row.alerts.join(", "));
        let billing = paid(row.billing());
        let texts = [title(&row), &row.tag, &row.account, &row.virtual_account].map(field);
        let numbers = format!("{},{},{},{}", row.purchased, row.in_use, row.substitution, row.balance);
        let labels = field(&row.labels.join(", "));
        text.push_str(&format!("{},{},{numbers},{alert},{labels}\r\n", texts.join(","), field(billing)));
    }
    Ok(download("text/csv; charset=utf-8", "licenses.csv", text))
}

/// A text as a CSV field. If a spreadsheet could read it as a formula, it starts with an apostrophe.
pub fn field(text: &str) -> String {
    let formula = text.starts_with(['=', '+', '-', '@', '\t', '\r']);
    let text = if formula { format!("'{text}") } else { text.to_owned() };
    if text.contains(['"', ',', '\r', '\n']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
}

/// The status of a term.
const fn badge(status: TermStatus) -> Badge {
    match status {
        TermStatus::NotStarted => Badge(Tone::Plain, "Not started"),
        TermStatus::Expired => Badge(Tone::Plain, "Expired"),
        TermStatus::Active | TermStatus::Unspecified => Badge(Tone::Good, "Active"),
    }
}

#[derive(Template)]
#[template(path = "license.html")]
struct LicensePage {
    shell: Shell,
    id: u64,
    license: License,
    account: String,
    pools: Vec<proto::admin::License>,
    chart: Option<UsageChart>,
    /// The terms with their virtual accounts.
    terms: Vec<(String, Term)>,
    users: Vec<(u64, String, String, u64)>,
    more_users: usize,
    may_transfer: bool,
    rules: Rules,
    calculations: Vec<Calculation>,
    history: Vec<EventRow>,
    vas: Vec<String>,
    entered: Entered,
}

async fn license(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(id): Path<u64>) -> Answer {
    page_of(app, viewer, id, Entered::default()).await
}

async fn page_of(app: Arc<App>, viewer: Viewer, id: u64, entered: Entered) -> Answer {
    let known = known(&app, &viewer, id).await?;
    // This reads all instances of the virtual accounts, so do not run it on a thread that serves.
    let rendered = blocking(move || -> Answer {
        let template = LicensePage::of(&app.state(), &viewer, id, entered, known)?;
        Ok(page(template.entered.status(), &template))
    });
    rendered.await.unwrap_or_else(|error| Ok(server_failed(&error)))
}

/// A license that this user sees, and the virtual accounts of its account that the user sees. There is at least one.
type Seen<'a> = (&'a License, &'a Account, Vec<(&'a Account, &'a VirtualAccount)>);

fn seen<'a>(state: &'a State, viewer: &Viewer, id: u64) -> Result<Seen<'a>, AdminError> {
    let missing = || AdminError::new(Kind::NotFound, "this license does not exist").hint("see the page Licenses");
    let license = state.license(LicenseId(id)).filter(|license| viewer.sees_license(license, state));
    let license = license.ok_or_else(missing)?;
    let vas: Vec<_> =
        viewer.virtual_accounts(state).into_iter().filter(|(account, _)| account.id == license.account).collect();
    let Some((account, _)) = vas.first().copied() else { return Err(missing()) };
    Ok((license, account, vas))
}

/// The reference of a license for the service.
fn named(state: &State, viewer: &Viewer, id: u64) -> Result<LicenseRef, AdminError> {
    let (_, account, _) = seen(state, viewer, id)?;
    Ok(LicenseRef { account: format!("id:{}", account.id), license: format!("id:{id}") })
}

/// The data about a license from the service.
struct Known {
    pools: Vec<proto::admin::License>,
    loans: Vec<Loan>,
    /// Its usage over the period in the URL.
    chart: Option<UsageChart>,
}

async fn known(app: &App, viewer: &Viewer, id: u64) -> Result<Known, AdminError> {
    let state = app.state();
    let asked = named(&state, viewer, id)?;
    let LicenseRef { account, license } = asked.clone();
    let shown = called(Licenses::show(&app.context.service, viewer.look(asked)).await)?;
    let span = usage::span(&viewer.uri);
    let asked = UsageRequest { account, license, days: Some(span.into()), ..Default::default() };
    let usage = called(Licenses::usage(&app.context.service, viewer.look(asked)).await)?;
    let chart = UsageChart::of(&usage.days, span, state.now());
    Ok(Known { pools: shown.licenses, loans: shown.loans, chart })
}

impl LicensePage {
    fn of(
        state: &State,
        viewer: &Viewer,
        id: u64,
        entered: Entered,
        Known { pools, loans, chart }: Known,
    ) -> Result<Self, AdminError> {
        let (license, account, vas) = seen(state, viewer, id)?;
        let terms = pools.iter().flat_map(|l| l.terms.iter().map(move |term| (l.virtual_account.clone(), *term)));
        let mut users = users(state, &vas, license.id);
        let more_users = users.len().saturating_sub(USERS);
        users.truncate(USERS);
        let may_transfer = viewer.may(Action::ManageLicenses, Place::Account(account.id), state);
        Ok(Self {
            shell: frame(state, viewer, HREF, "License"),
            id,
            license: license.clone(),
            account: account.name.clone(),
            chart,
            terms: terms.collect(),
            users,
            more_users,
            may_transfer,
            rules: Rules::of(state, viewer, license),
            calculations: vas.iter().filter_map(|(_, va)| Calculation::of(state, va, license, &loans)).collect(),
            history: history(state, viewer, &vas, license),
            vas: vas.iter().map(|(_, va)| va.name.clone()).collect(),
            pools,
            entered,
        })
    }
}

/// The instances that use it, those with the highest use first: id, name, virtual account and count.
fn users(state: &State, vas: &[(&Account, &VirtualAccount)], license: LicenseId) -> Vec<(u64, String, String, u64)> {
    let mut users = Vec::new();
    for (_, va) in vas {
        if state.pool(va.id, license).is_none_or(|pool| pool.in_use == 0) {
            continue;
        }
        for instance in state.instances_of(va.id, None) {
            let count = instance.count(license);
            if count > 0 {
                users.push((instance, va, count));
            }
        }
    }
    users.sort_by_key(|(instance, _, count)| (std::cmp::Reverse(*count), instance.id));
    users.into_iter().map(|(i, va, count)| (i.id.0, i.name(), va.name.clone(), count)).collect()
}

async fn transfer(Of(app): Of<Arc<App>>, Path(id): Path<u64>, Posted { viewer, form }: Posted) -> Answer {
    match carry_out(&app, &viewer, &form, id).await {
        Ok(()) => Ok(Done::LicenseTransferred.at(&format!("/licenses/{id}"))),
        Err(error) => page_of(app, viewer, id, Entered::refused(form, error)).await,
    }
}

/// Adds a label to a license, or removes one.
async fn label(Of(app): Of<Arc<App>>, Path(id): Path<u64>, Posted { viewer, form }: Posted) -> Answer {
    let (add, remove) = (labels(&form.get("add")), form.all("remove"));
    match set_labels(&app, &viewer, &form, id, (add, remove)).await {
        Ok(()) => Ok(Done::LicenseLabelled.at(&format!("/licenses/{id}"))),
        Err(error) => page_of(app, viewer, id, Entered::refused(form, error)).await,
    }
}

/// Reads labels that are separated by commas.
pub fn labels(text: &str) -> Vec<String> {
    text.split(',').map(str::trim).filter(|label| !label.is_empty()).map(str::to_owned).collect()
}

/// Changes the labels of one license: those to add, and those to remove.
pub async fn set_labels(
    app: &App,
    viewer: &Viewer,
    form: &Form,
    id: u64,
    (add, remove): (Vec<String>, Vec<String>),
) -> Result<(), AdminError> {
    if add.is_empty() && remove.is_empty() {
        return Err(AdminError::new(Kind::Invalid, "no label was given").hint("enter a label"));
    }
    let LicenseRef { account, license } = named(&app.state(), viewer, id)?;
    let asked = LabelLicenseRequest { account, license, add, remove };
    called(Licenses::label(&app.context.service, viewer.ask(form, asked)).await).map(drop)
}

async fn carry_out(app: &App, viewer: &Viewer, form: &Form, id: u64) -> Result<(), AdminError> {
    let LicenseRef { account, license } = named(&app.state(), viewer, id)?;
    let asked = TransferLicenseRequest {
        account,
        license,
        from: form.get("from").to_string(),
        to: form.get("to").to_string(),
        quantity: form.number("quantity", "the quantity")?.unwrap_or_default(),
    };
    called(Licenses::transfer(&app.context.service, viewer.ask(form, asked)).await).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_csv_field_is_never_a_formula() {
        assert_eq!(field("Base"), "Base");
        assert_eq!(field("a,\"b\""), "\"a,\"\"b\"\"\"");
        assert_eq!(field("=1+1"), "'=1+1");
    }

    #[test]
    fn labels_are_separated_by_commas() {
        assert_eq!(labels(" voice, cost center 7 ,,"), ["voice", "cost center 7"]);
    }
}
