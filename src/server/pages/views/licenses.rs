//! Licenses: the list with the quantity and use in each virtual account, and the page of each license.

use super::license_changes::POOL;
use super::license_detail::{Calculation, Rules};
use super::usage::{self, UsageChart};
use crate::App;
use crate::act::{Answer, Done, Entered, Posted};
use crate::view::{Badge, Shell, Tone, Viewer, frame, server_failed};
use askama::Template;
use axum::extract::{Path, State as Of};
use axum::{Extension, Router};
use license::{Account, Action, Alert, Copies, License, LicenseId, OverUse, Place, State, VirtualAccount};
use license::{Pool, Subject, VirtualAccountId};
use net::{AdminError, Kind};
use proto::admin::{
    Billing, LabelLicenseRequest, LicenseRef, ListLicensesRequest, Loan, TermStatus, UsageRequest, VirtualAccountRef,
};
use proto::calls::Licenses;
use reports::{Scope, activity, demand, links, pool_size};
use std::collections::BTreeSet;
use std::sync::Arc;
use web::cell::{Cell, coverage, link};
use web::fields::{Fields, field};
use web::form::Form;
use web::list::href;
use web::preferences::blocking;
use web::routing::{get, post};
use web::table::{Column, Row, Table, Verb, column, numbers};
use web::{cells, facts};

pub const HREF: &str = "/licenses";
/// How many product instances the page of a license shows, those with the highest use first.
const USERS: usize = 10;

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route(HREF, get(show))
        .route("/licenses/{id}", get(license))
        .route("/licenses/{id}/labels", post(label))
}

/// The name of a license from the service.
fn title(license: &proto::admin::License) -> &str {
    if license.license.is_empty() { &license.tag } else { &license.license }
}

const fn paid(billing: Billing) -> &'static str {
    if matches!(billing, Billing::Usage) { "Usage" } else { "Prepaid" }
}

/// A badge for each kind among these alerts, the most severe first.
pub fn badges(mut alerts: Vec<&Alert>) -> Cell {
    alerts.sort_by_key(|alert| (std::cmp::Reverse(alert.severity), alert.key.kind));
    alerts.dedup_by_key(|alert| alert.key.kind);
    Cell::joined(alerts.iter().map(|alert| Badge(web::view::severity(alert.severity).0, alert.key.kind.title())), " ")
}

pub fn name(license: &License) -> String {
    links::license_name(license).to_owned()
}

/// A quick filter: its name, its text, and its rule.
type Quick = (&'static str, &'static str, fn(&Pool, &State) -> bool);

const QUICK: [Quick; 4] = [
    ("", "All", |_, _| true),
    ("short", "Insufficient", |pool, _| pool.balance() < 0 || pool.unmet > 0),
    ("expiring", "Expiring", |pool, state| {
        pool.expiring(state.settings().licenses_expiring_days * license::Millis::DAY).is_some()
    }),
    ("unused", "Unused", |pool, _| pool.in_use == 0 && pool.substitution == 0 && pool.unmet == 0),
];

const COLUMNS: &[Column] = &[
    column("License").by("license"),
    column("Tag").by("tag").optional(),
    column("Virtual Account").by("virtualAccount"),
    column("Billing").by("billing").minor(),
    numbers("Purchased").by("purchased"),
    numbers("In Use").by("inUse"),
    numbers("Substitution").by("substitution").minor(),
    numbers("Balance").by("balance"),
    column("Coverage").minor(),
    column("Alerts"),
    column("Labels").optional(),
    numbers("Unmet").by("unmet").optional(),
];

/// Names a license in a virtual account, in forms.
pub fn key(license: &proto::admin::License) -> String {
    format!("{}-{}", license.virtual_account_id, license.id)
}

fn in_use(one: &proto::admin::License) -> Cell {
    let report = href("/reports/unmet-demand", [("q", &*one.tag), ("va", &one.virtual_account_id.to_string())]);
    let unmet = (one.unmet > 0).then(|| Cell::from(format!("{} unmet", one.unmet)).class("short whole"));
    let waiting = (one.waiting > 0).then(|| Cell::from(format!("{} waiting", one.waiting)).class("whole"));
    let mut demand = unmet.into_iter().chain(waiting);
    // Two links would be too close together for a finger.
    Cell::from(one.in_use).below(demand.next().map(|first| link(first, &report))).below(demand.next())
}

fn row(all: &Scope<'_>, viewer: &Viewer, one: &proto::admin::License) -> Row {
    let (path, key, may) = (format!("{HREF}/{}", one.id), key(one), viewer.may_somewhere(Action::ManageLicenses));
    let labels =
        Cell::joined(one.labels.iter().map(|label| link(label, href(HREF, [("label", label.as_str())]))), ", ");
    let cells = cells![
        link(title(one), &path).below((title(one) != one.tag).then_some(&one.tag)).below(labels.clone()),
        &one.tag,
        all.place_link(&one.account, &one.virtual_account),
        paid(one.billing()),
        one.purchased,
        in_use(one),
        Cell::from(one.substitution).class("neutral"),
        one.balance,
        coverage(one.in_use, one.balance, 0),
        badges(all.state.pool_alerts(VirtualAccountId(one.virtual_account_id), LicenseId(one.id))),
        labels,
        one.unmet
    ];
    let mut verbs = vec![
        Verb::link("Open", path),
        Verb::link(
            "Usage by day",
            href("/reports/use-by-day", [("q", &*one.tag), ("va", &one.virtual_account_id.to_string())]),
        ),
    ];
    verbs.extend(
        (may && one.purchased > 0 && all.has_several(Some(&one.account)))
            .then(|| Verb::link("Transfer", format!("{HREF}/transfer?{POOL}={key}"))),
    );
    verbs.extend(may.then(|| Verb::link("Label", format!("{HREF}/label?{POOL}={key}"))));
    Row { cells, key, verbs }
}

/// Licenses that match the URL, without its quick filter.
async fn fetch(
    app: &App,
    viewer: &Viewer,
    offset: u64,
    limit: u64,
) -> Result<(Vec<proto::admin::License>, u64), AdminError> {
    let (asked, VirtualAccountRef { account, virtual_account }) = (viewer.asked(), viewer.place(&app.state()));
    let wanted = ListLicensesRequest {
        account,
        virtual_account,
        labels: asked.filter("label").to_owned(),
        search: asked.search,
        sort: asked.sort,
        offset,
        limit,
        status: Vec::new(),
    };
    Licenses::list(&app.context.service, viewer.look(wanted)).await.map(|reply| (reply.licenses, reply.total))
}

/// All licenses that match the URL.
pub async fn matching(app: &App, viewer: &Viewer) -> Result<Vec<proto::admin::License>, AdminError> {
    let ((mut all, _), state) = (fetch(app, viewer, 0, u64::MAX).await?, app.state());
    if let Some((.., holds)) = QUICK.iter().find(|(name, ..)| *name == viewer.asked().filter("show")) {
        all.retain(|one| {
            state
                .pool(VirtualAccountId(one.virtual_account_id), LicenseId(one.id))
                .is_some_and(|pool| holds(pool, &state))
        });
    }
    Ok(all)
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let (state, asked) = (app.state(), viewer.asked());
    let (all, holdings) = (viewer.everything(&state), viewer.scope(&state).holdings().collect::<Vec<_>>());
    let row = |one| row(&all, &viewer, &one);
    let table = match asked.filter("show") {
        "" => Table::fetched(&asked, COLUMNS, |offset, limit| fetch(&app, &viewer, offset, limit), row).await?,
        _ => Table::found(&asked, COLUMNS, matching(&app, &viewer).await?, row),
    };
    let quick = QUICK
        .map(|(name, text, holds)| (name, text, holdings.iter().filter(|one| holds(one.pool, &state)).count() as u64));
    let labels: BTreeSet<_> =
        holdings.iter().flat_map(|one| &one.license.labels).map(|label| (proto::natural(label), label)).collect();
    let verbs = all
        .has_several(None)
        .then(|| Verb::link("Transfer", "/licenses/transfer"))
        .into_iter()
        .chain([Verb::link("Label", "/licenses/label")]);
    let table = viewer
        .with_places(&state, table)
        .search("License, label, account or alert")
        .empty("No licenses are purchased or in use.")
        .quick(quick)
        .choice("label", "All labels", labels.into_iter().map(|(_, label)| (label, label)))
        .select(POOL, verbs.filter(|_| viewer.may_somewhere(Action::ManageLicenses)));
    Ok(frame(&state, &viewer, HREF, "Licenses").table(table).page())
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
    /// The day on which the vendor's proof expires, and whether it has.
    proof: Option<(String, bool)>,
    figures: [(&'static str, Cell); 4],
    /// With the number of all rows.
    demand: Option<(Table, usize)>,
    pool_sizes: Option<Table>,
    several: bool,
    pools: Table,
    chart: Option<UsageChart>,
    terms: Table,
    /// Each with its bar and its count.
    users: Vec<(Cell, Cell, u64)>,
    more_users: usize,
    may_transfer: bool,
    rules: Rules,
    calculations: Vec<Calculation>,
    history: Table,
}

async fn license(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(id): Path<u64>) -> Answer {
    page_of(app, viewer, id, Entered::default()).await
}

async fn page_of(app: Arc<App>, viewer: Viewer, id: u64, entered: Entered) -> Answer {
    let known = known(&app, &viewer, id).await?;
    // This reads all instances of the virtual accounts, so do not run it on a thread that serves.
    let rendered = blocking(move || -> Answer {
        let template = LicensePage::of(&app.state(), &viewer, id, entered, known)?;
        Ok(template.shell.around(|shell| LicensePage { shell, ..template }))
    });
    rendered.await.unwrap_or_else(|error| Ok(server_failed(&error)))
}

/// A license that this user sees, and the virtual accounts of its account that the user sees. There is at least one.
type Seen<'a> = (&'a License, &'a Account, Vec<(&'a Account, &'a VirtualAccount)>);

pub fn seen<'a>(state: &'a State, viewer: &Viewer, id: u64) -> Result<Seen<'a>, AdminError> {
    let missing =
        || AdminError::new(Kind::NotFound, "this license does not exist").hint("see ").command("license list");
    let license = state.license(LicenseId(id)).filter(|license| viewer.sees_license(license, state));
    let license = license.ok_or_else(missing)?;
    let vas: Vec<_> =
        viewer.virtual_accounts(state).into_iter().filter(|(account, _)| account.id == license.account).collect();
    let Some((account, _)) = vas.first().copied() else { return Err(missing()) };
    Ok((license, account, vas))
}

/// The reference of a license for the service.
pub fn named(state: &State, viewer: &Viewer, id: u64) -> Result<LicenseRef, AdminError> {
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
    let shown = Licenses::show(&app.context.service, viewer.look(asked)).await?;
    let span = usage::span(&viewer.uri);
    let asked = UsageRequest { account, license, days: Some(span.into()), ..Default::default() };
    let usage = Licenses::usage(&app.context.service, viewer.look(asked)).await?;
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
        let all = viewer.everything(state);
        let terms = pools.iter().flat_map(|one| {
            one.terms.iter().map(|t| {
                cells![
                    &one.virtual_account,
                    t.quantity,
                    &t.first_day,
                    if t.end.is_some() { t.last_day.as_str() } else { "perpetual" },
                    paid(t.billing()),
                    badge(t.status())
                ]
            })
        });
        let columns = [
            column("Virtual Account"),
            numbers("Quantity"),
            column("First Day (UTC)"),
            column("Last Day (UTC)"),
            column("Billing"),
            column("Status"),
        ];
        let rows = pools.iter().map(|one| row(&all, viewer, one)).map(|mut row| {
            Row::new(row.cells.split_off(2), row.verbs.into_iter().filter(|verb| verb.text == "Transfer"))
        });
        let (users, more_users) = users(state, &vas, license.id);
        let may_transfer = viewer.may(Action::ManageLicenses, Place::Account(account.id), state);
        let label = field("add", "New label").required().hint("Separate several labels with commas.");
        let lead = Cell::from(&license.tag)
            .and("·")
            .and(all.account_link(Some(account.id)))
            .and(license.export_controlled.then_some(Badge(Tone::Plain, "Export-controlled")));
        let explain = pools.first().map(|one| {
            Verb::link(
                "Explain a request",
                href(super::allocation::EXPLAIN, [("license", &*one.tag), ("va", &one.virtual_account_id.to_string())]),
            )
        });
        let sources: BTreeSet<_> =
            vas.iter().filter_map(|(_, va)| state.pool_alert_source(va.id, license.id)).collect();
        let sum = |value: fn(&proto::admin::License) -> u64| pools.iter().map(value).sum::<u64>();
        let unmet = sum(|one| one.unmet);
        let missing = sum(|one| one.balance.min(0).unsigned_abs());
        Ok(Self {
            shell: frame(state, viewer, HREF, &name(license))
                .lead(lead)
                .verbs(
                    explain
                        .into_iter()
                        .chain(may_transfer.then(|| Verb::link("Limit overage", format!("{HREF}/{id}/overage")))),
                )
                .entered(entered)
                .form(may_transfer.then(|| Fields::new("", format!("{HREF}/{id}/labels"), "Add label", [label]))),
            id,
            license: license.clone(),
            proof: upstream::Deadlines::of_license(license).proof_expires.map(|at| (at.day(), at <= state.now())),
            figures: facts![
                ("In Use", sum(|one| one.in_use)),
                ("Purchased", sum(|one| one.purchased)),
                ("Missing", Cell::from(missing).class(if missing > 0 { "short" } else { "" })),
                ("Unmet", Cell::from(unmet).class(if unmet > 0 { "short" } else { "" }))
            ],
            demand: demand::excerpt(&all, USERS, |one| one.license.is_some_and(|own| own.id == license.id)),
            pool_sizes: pool_size::of_license(&all, license.id),
            several: pools.len() > 1,
            pools: Table::small(&COLUMNS[2..], rows).empty("No licenses are purchased or in use."),
            terms: Table::small(&columns, terms).empty("No licenses were purchased."),
            chart,
            users,
            more_users,
            may_transfer,
            rules: Rules::of(state, viewer, license),
            calculations: vas.iter().filter_map(|(_, va)| Calculation::of(state, va, license, &loans)).collect(),
            history: activity::recent(&all, |entry| {
                entry.concerns.contains(&Subject::License(license.id)) || sources.contains(entry.source)
            }),
        })
    }
}

/// The instances that use the most of it, and the number of the others.
fn users(state: &State, vas: &[(&Account, &VirtualAccount)], license: LicenseId) -> (Vec<(Cell, Cell, u64)>, usize) {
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
    let most = users.first().map_or(0, |(.., count)| *count);
    let shown = users.iter().take(USERS).map(|(i, va, count)| {
        (
            link(i.name(), format!("/product-instances/{}", i.id)).below((vas.len() > 1).then_some(&va.name)),
            coverage(*count, 0, most),
            *count,
        )
    });
    (shown.collect(), users.len().saturating_sub(USERS))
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
        return Err(AdminError::new(Kind::Invalid, "no label was given").at("add").hint("enter a label"));
    }
    let LicenseRef { account, license } = named(&app.state(), viewer, id)?;
    let asked = LabelLicenseRequest { account, license, add, remove };
    Licenses::label(&app.context.service, viewer.request(form, asked)).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_separated_by_commas() {
        assert_eq!(labels(" voice, cost center 7 ,,"), ["voice", "cost center 7"]);
    }
}
