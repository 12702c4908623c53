//! The page that answers everything about one license.

use super::license_detail::{Calculation, Rules};
use super::licenses::{COLUMNS, HREF, labels, name, named, paid, row, seen, set_labels};
use super::usage::need::NeedChart;
use super::usage::{self, UsageChart};
use super::{allocation, named_users, seats};
use crate::App;
use crate::act::{Answer, Confirm, Done, Entered, Posted};
use crate::view::{Badge, Shell, Tone, Viewer, frame, server_failed};
use askama::Template;
use axum::extract::{Path, State as Of};
use axum::{Extension, Router};
use license::{Action, Copies, DenialRecord, License, OverUse, Place, State, Subject};
use net::AdminError;
use proto::admin::{
    LicenseDetail, LicenseRef, LicenseSummary, LicenseSummaryRequest, PurchaseAdvice, TermStatus, UsageRequest,
};
use proto::calls::{LicenseSummaries, Licenses};
use reports::{Scope, activity, denials};
use std::collections::BTreeSet;
use std::sync::Arc;
use web::cell::{Cell, prose};
use web::fields::{Fields, field};
use web::list::href;
use web::preferences::blocking;
use web::routing::{get, post};
use web::table::{Row, Table, Verb, column, numbers, sentences};
use web::view::Time;
use web::{cells, facts};

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route("/licenses/{id}", get(show))
        .route("/licenses/{id}/labels", post(label))
        .route("/licenses/{id}/rules", post(set_rule))
}

#[derive(Template)]
#[template(path = "license.html")]
struct LicensePage {
    shell: Shell,
    id: u64,
    license: License,
    /// The day on which the vendor's proof expires, and whether it has.
    proof: Option<(String, bool)>,
    figures: Vec<(&'static str, Cell)>,
    advice: PurchaseAdvice,
    summary: LicenseSummary,
    holders: Table,
    named_users: Table,
    queue: Table,
    denials: Table,
    allocation: Table,
    has_denials: bool,
    /// The last change. Its section is open.
    changed: Option<Done>,
    several: bool,
    pools: Table,
    /// For floating seats, it takes the place of `chart`.
    need: Option<NeedChart>,
    chart: Option<UsageChart>,
    terms: Table,
    may_transfer: bool,
    rules: Rules,
    calculations: Vec<Calculation>,
    history: Table,
}

/// The data about a license from the services.
struct Known {
    detail: LicenseDetail,
    summary: LicenseSummary,
    /// Its usage over the period in the URL.
    chart: Option<UsageChart>,
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(id): Path<u64>) -> Answer {
    page_of(app, viewer, id, Entered::default()).await
}

async fn page_of(app: Arc<App>, viewer: Viewer, id: u64, entered: Entered) -> Answer {
    let known = known(&app, &viewer, id).await?;
    // This reads all events, so do not run it on a thread that serves.
    let rendered = blocking(move || -> Answer {
        let template = LicensePage::of(&app.state(), &viewer, id, entered, known)?;
        Ok(template.shell.around(|shell| LicensePage { shell, ..template }))
    });
    rendered.await.unwrap_or_else(|error| Ok(server_failed(&error)))
}

async fn known(app: &App, viewer: &Viewer, id: u64) -> Result<Known, AdminError> {
    let state = app.state();
    let service = &app.context.service;
    let request = named(&state, viewer, id)?;
    let LicenseRef { account, license } = request.clone();
    let detail = Licenses::show(service, viewer.look(request)).await?;
    let request = LicenseSummaryRequest { account: account.clone(), license: license.clone(), ..Default::default() };
    let summary = LicenseSummaries::show(service, viewer.look(request)).await?;
    let span = usage::span(&viewer.uri);
    let request = UsageRequest { account, license, days: Some(span.into()), ..Default::default() };
    let usage = Licenses::usage(service, viewer.look(request)).await?;
    Ok(Known { detail, summary, chart: UsageChart::of(&usage.days, span, state.now()) })
}

impl LicensePage {
    fn of(state: &State, viewer: &Viewer, id: u64, entered: Entered, known: Known) -> Result<Self, AdminError> {
        let Known { detail: LicenseDetail { licenses: pools, loans, .. }, mut summary, chart } = known;
        let (license, account, vas) = seen(state, viewer, id)?;
        let all = viewer.everything(state);
        let rows = pools.iter().map(|one| row(&all, viewer, one)).map(|mut row| {
            Row::new(row.cells.split_off(2), row.verbs.into_iter().filter(|verb| verb.text == "Transfer"))
        });
        let may_transfer = viewer.may(Action::ManageLicenses, Place::Account(account.id), state);
        let may_allocate = viewer.may_somewhere(Action::ManageInstances);
        let label = field("add", "New label").required().hint("Separate several labels with commas.");
        let lead = Cell::joined(badges(&pools), " ")
            .and(&license.tag)
            .and("·")
            .and(all.account_link(Some(account.id)))
            .and(license.export_controlled.then_some(Badge(Tone::Plain, "Export-controlled")));
        let sources: BTreeSet<_> =
            vas.iter().filter_map(|(_, va)| state.pool_alert_source(va.id, license.id)).collect();
        let is_floating = license.policy.lease_seconds > 0;
        let seat_history = href("/reports/seat-history", [("va", &*account.id.to_string()), ("license", &license.tag)]);
        let records = denials::latest(vas.iter().flat_map(|(_, va)| state.pool_denials(va.id, license.id)));
        let rules_path = format!("{HREF}/{id}/rules");
        let shell = frame(state, viewer, HREF, &name(license))
            .lead(lead)
            .entered(entered)
            .form(may_allocate.then(|| allocation::rule_form(state, viewer, license, &rules_path)))
            .verbs([Verb::link("Explain a request", format!("{HREF}/{id}/explain"))])
            .verbs(is_floating.then(|| Verb::link("Seat history", seat_history)))
            .verbs(may_transfer.then(|| Verb::link("Limit overage", format!("{HREF}/{id}/overage"))))
            .form(
                may_transfer.then(|| Fields::new("Add a label", format!("{HREF}/{id}/labels"), "Add label", [label])),
            );
        let several = pools.len() > 1;
        let known_columns: &[&str] = if several { &["License"] } else { &["License", "Virtual Account"] };
        let holders = summary.holders.iter().map(|seat| seats::holder(&all, seat, may_allocate));
        let names = summary.named_users.iter().map(|name| named_users::row(&all, name, may_allocate));
        let advice = summary.advice.take().unwrap_or_default();
        Ok(Self {
            id,
            license: license.clone(),
            proof: upstream::Deadlines::of_license(license).proof_expires.map(|at| (at.day(), at <= state.now())),
            figures: figures(&pools, &advice),
            advice,
            holders: Table::small(seats::HOLDERS, holders).empty("No product instances.").hiding(known_columns),
            named_users: Table::small(named_users::COLUMNS, names)
                .empty("No license is assigned yet.")
                .hiding(known_columns),
            queue: seats::queue(&all, &summary.queue, may_allocate).hiding(known_columns),
            denials: recent_denials(state, &records),
            allocation: shell.with_forms(allocation::rules(&all, &summary.rules, may_allocate.then_some(&rules_path))),
            has_denials: !records.is_empty(),
            changed: Done::named(&viewer.uri),
            summary,
            several,
            pools: Table::small(&COLUMNS[2..], rows).empty("No licenses are purchased or in use."),
            terms: terms(&pools),
            need: NeedChart::of(&Scope::new(state, viewer.user.rights(), Some(account.id.0)), license, &viewer.uri),
            chart,
            may_transfer,
            rules: Rules::of(state, viewer, license),
            calculations: vas.iter().filter_map(|(_, va)| Calculation::of(state, va, license, &loans)).collect(),
            history: activity::recent(&all, |entry| {
                let is_about = entry.concerns.contains(&Subject::License(license.id)) || sources.contains(entry.source);
                is_about && entry.name != "license-refused"
            }),
            shell,
        })
    }
}

/// Whether the usage is covered, the state of the terms if none of them is active, and whether products were denied.
fn badges(pools: &[proto::admin::License]) -> impl Iterator<Item = Badge> {
    let has = |status| pools.iter().flat_map(|one| &one.terms).any(|term| term.status() == status);
    let terms = [TermStatus::Suspended, TermStatus::Active, TermStatus::Expired, TermStatus::NotStarted];
    let inactive = match terms.into_iter().find(|status| has(*status)) {
        None | Some(TermStatus::Active) => None,
        Some(status) => Some(Badge(Tone::Bad, badge(status).1)),
    };
    let unmet = pools.iter().any(|one| one.unmet > 0).then_some(Badge(Tone::Bad, "Unmet demand"));
    let compliance = if pools.iter().any(|one| one.balance < 0) {
        Badge(Tone::Bad, "Out of Compliance")
    } else if unmet.is_some() || inactive.is_some() {
        // A license that products cannot get must not look healthy.
        Badge(Tone::Plain, "In Compliance")
    } else {
        Badge(Tone::Good, "In Compliance")
    };
    [Some(compliance), inactive, unmet].into_iter().flatten()
}

fn figures(pools: &[proto::admin::License], advice: &PurchaseAdvice) -> Vec<(&'static str, Cell)> {
    let sum = |value: fn(&proto::admin::License) -> u64| pools.iter().map(value).sum::<u64>();
    let mut figures = Vec::from(facts![("In Use", sum(|one| one.in_use)), ("Purchased", sum(|one| one.purchased))]);
    let occasional = [
        ("Reserved", sum(|one| one.reserved), ""),
        ("Waiting", sum(|one| one.waiting), ""),
        ("Unmet", sum(|one| one.unmet), "short"),
        ("Missing", sum(|one| one.balance.min(0).unsigned_abs()), "short"),
        ("To Buy", advice.to_buy, "short"),
        ("To Renew", advice.to_renew, ""),
    ];
    let present = occasional.into_iter().filter(|(_, count, _)| *count > 0);
    figures.extend(present.map(|(name, count, class)| (name, Cell::from(count).class(class))));
    figures
}

fn recent_denials(state: &State, all: &[&DenialRecord]) -> Table {
    const SHOWN: usize = 10;
    let columns = [
        column("User"),
        column("Host"),
        column("Last Attempt"),
        numbers("Count"),
        column("Outcome"),
        sentences("Reason"),
    ];
    let rows = all.iter().take(SHOWN).map(|record| {
        let requester = &record.requester;
        let host = if requester.host.is_empty() { &requester.name } else { &requester.host };
        cells![
            requester.user.as_str(),
            Cell::from(host.as_str()).below(requester.address.as_str()),
            Time(record.last_attempt),
            record.count,
            denials::outcome(record.outcome.as_str()),
            prose(&denials::why(state, record)).below(denials::holders_link(state, record))
        ]
    });
    Table::small(&columns, rows).empty("No request was denied.")
}

fn terms(pools: &[proto::admin::License]) -> Table {
    let columns = [
        column("Virtual Account"),
        numbers("Quantity"),
        column("First Day (UTC)"),
        column("Last Day (UTC)"),
        column("Billing"),
        column("Status"),
    ];
    let rows = pools.iter().flat_map(|one| {
        one.terms.iter().map(|term| {
            let last_day = if term.end.is_some() { term.last_day.as_str() } else { "perpetual" };
            let has_grace = term.last_usable_day != term.last_day;
            let grace = has_grace.then(|| format!("Grace until {}", term.last_usable_day));
            cells![
                &one.virtual_account,
                term.quantity,
                &term.first_day,
                Cell::from(last_day).below(grace.or(term.final_end.then(|| "No grace period".to_owned()))),
                paid(term.billing()),
                badge(term.status())
            ]
        })
    });
    Table::small(&columns, rows).empty("No licenses were purchased.")
}

/// The status of a term.
const fn badge(status: TermStatus) -> Badge {
    match status {
        TermStatus::NotStarted => Badge(Tone::Plain, "Not started"),
        TermStatus::Expired => Badge(Tone::Plain, "Expired"),
        TermStatus::Suspended => Badge(Tone::Bad, "Suspended"),
        TermStatus::Active | TermStatus::Unspecified => Badge(Tone::Good, "Active"),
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

/// Adds or removes a rule. A first allow rule needs a confirmation.
async fn set_rule(Of(app): Of<Arc<App>>, Path(id): Path<u64>, Posted { viewer, form }: Posted) -> Answer {
    let page = format!("{HREF}/{id}");
    match allocation::set_rule(&app, &viewer, &form).await {
        Ok(allocation::Saving::Done(done)) => Ok(done.at(&page)),
        Ok(allocation::Saving::Unconfirmed(confirm)) => Confirm { back: page, ..*confirm }.page(),
        Err(error) => page_of(app, viewer, id, Entered::refused(form, error)).await,
    }
}
