//! The first page. Its title is the answer: how many licenses are missing. Then what to buy or move, and what comes next.

use super::charts::Plot;
use super::license_changes::POOL;
use super::setup;
use crate::App;
use crate::act::Entered;
use crate::view::{Shell, Viewer, counted, frame, server_failed};
use askama::Template;
use axum::Extension;
use axum::extract::State as Of;
use axum::response::Response;
use license::{Action, AlertKind, DenialOutcome, LicenseId, Millis, Place, State};
use reports::{Advice, Ending, Forecast, Holding, Scope, demand, denials, links};
use std::cmp::Reverse;
use std::sync::Arc;
use web::cell::{Cell, coverage, link, linked, prose};
use web::cells;
use web::list::href;
use web::preferences::{blocking, day, start_of_day};
use web::table::{Row, Table, Verb, column, numbers, sentences};
use web::view::{Time, severity};

/// How many licenses, charts, dates and alerts are shown. The others are on their own pages.
const SHOWN: usize = 8;
/// How many days a chart looks ahead.
const AHEAD: u64 = 30;

#[derive(Template)]
#[template(path = "overview.html")]
struct OverviewPage {
    shell: Shell,
    /// The number of licenses that need attention.
    kinds: usize,
    table: Table,
    denials: Option<Table>,
    dates: Vec<(String, Cell)>,
    charts: Vec<Chart>,
    alerts: Vec<Cell>,
    /// The query that keeps the chosen virtual account.
    place: String,
}

pub async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    let state = app.state();
    if setup::is_fresh(&state) && viewer.may(Action::ManageCluster, Place::Server, &state) {
        return setup::steps(&app, &viewer, Entered::default()).await;
    }
    blocking(move || page(&state, &viewer)).await.unwrap_or_else(|error| server_failed(&error))
}

fn page(state: &State, viewer: &Viewer) -> Response {
    let (scope, place) = (viewer.scope(state), href("", [("va", viewer.asked().filter("va"))]));
    let advice = Advice::all(&scope);
    let needs = &advice[..advice.partition_point(|one| one.missing() > 0)];
    let mut used: Vec<_> = scope.holdings().filter(|one| one.pool.in_use + one.pool.unmet > 0).collect();
    used.sort_by_key(|Holding { pool, .. }| {
        (Reverse(pool.needed()), pool.spare().saturating_mul(100) / pool.in_use.max(1))
    });
    used.truncate(SHOWN);
    let short = || needs.iter().flat_map(|need| &need.here).map(|one| one.holding);
    let since = short().filter_map(|one| one.pool.out_of_compliance_since).min();
    let enforce = short().filter_map(|one| state.enforced_from(one.pool)).min();
    let mut shell = answer(frame(state, viewer, "/", "Overview"), &scope, needs, since.zip(enforce));
    shell.verbs.extend((!advice.is_empty()).then(|| Verb::link("Order list", format!("/reports/order-list{place}"))));
    shell.verbs.extend(
        viewer
            .may_somewhere(Action::ManageTokens)
            .then(|| Verb::link("Register a product", format!("/register{place}"))),
    );
    let table = if advice.is_empty() {
        fullest(&scope, &used)
    } else {
        to_buy(&scope, viewer, &advice[..advice.len().min(SHOWN)])
    };
    let mut alerts: Vec<_> = state
        .alerts()
        .filter(|a| a.key.kind != AlertKind::InsufficientLicenses && a.acknowledged.is_none() && scope.has_alert(a))
        .collect();
    alerts.sort_by_key(|alert| Reverse(alert.severity));
    let wider = (scope.place != Place::Server).then(|| viewer.everything(state));
    let alerts = alerts.into_iter().take(SHOWN).map(|alert| {
        let title = Cell::from(severity(alert.severity)).and(Cell::from(alert.key.kind.title()).class("strong"));
        title
            .and(linked(&web::words::plain(&alert.message), &scope.source(&alert.key.source)))
            .below(prose(&wider.as_ref().unwrap_or(&scope).alert_action(alert)))
    });
    let charts: Vec<_> = used.iter().filter_map(|one| Chart::of(&scope, one)).collect();
    let dates = dates(&scope, enforce, &charts);
    shell.around(|shell| OverviewPage {
        shell,
        kinds: advice.len(),
        table,
        denials: recent_denials(&scope),
        dates,
        charts,
        alerts: alerts.collect(),
        place,
    })
}

/// The title and the lines around it. `out`: since when licenses are missing, and from when products may enforce.
fn answer(mut shell: Shell, scope: &Scope<'_>, needs: &[Advice<'_>], out: Option<(Millis, Millis)>) -> Shell {
    shell.crumb = match scope.place {
        Place::Server => "All accounts".into(),
        Place::Account(id) => link("All accounts", "/").and("/").and(scope.account_link(Some(id))),
        Place::VirtualAccount(_) => {
            link("All accounts", "/").and("/").and(scope.vas.first().map(|(_, va)| scope.va_link(va)))
        }
    };
    let instances: u64 = scope.vas.iter().map(|(_, va)| va.instances).sum();
    let denied = demand::denied(scope);
    let denials =
        (denied > 0).then(|| Cell::from(format!("Products were denied {}.", counted(denied, "license", "licenses"))));
    let missing = counted(needs.iter().map(Advice::missing).sum::<u64>(), "license", "licenses");
    let missing = match needs.len() {
        0 | 1 => format!("Shortage of {missing}"),
        types => format!("Shortage of {missing} across {types} license types"),
    };
    let is_shown = |id| scope.vas.iter().any(|(_, va)| Some(va.account) == id);
    let expired_proof = scope
        .state
        .alerts()
        .find(|alert| alert.key.kind == license::AlertKind::ProofExpired && is_shown(alert.account));
    if let Some(alert) = expired_proof.filter(|_| out.is_none() && needs.is_empty()) {
        shell.heading = "Synchronize to keep your licenses".into();
        shell.lead = Cell::from(&alert.message).class("dot bad").and(denials);
        return shell;
    }
    let blocked: Vec<_> = scope.vas.iter().flat_map(|(_, va)| scope.state.blocked_licenses(va.id)).collect();
    (shell.heading, shell.lead) = match out {
        None if !needs.is_empty() => (
            missing,
            denials.unwrap_or_else(|| "Recent demand has exceeded the purchased quantity.".into()).class("dot bad"),
        ),
        None if denied > 0 => (
            format!("{} denied", counted(denied, "license was", "licenses were")),
            Cell::from("Enough licenses are purchased. The reasons are below.").class("dot bad"),
        ),
        None if !blocked.is_empty() => {
            let names = Cell::joined(blocked.iter().take(SHOWN).map(|license| links::license(license)), ", ");
            let lead = Cell::from("No term or grace period is running for").class("dot bad").and(names);
            (format!("{} cannot be used", counted(blocked.len(), "license", "licenses")), lead)
        }
        None if instances == 0 => ("No licenses are in use yet".into(), "No product instances are registered.".into()),
        None => (
            "Every license in use is covered".into(),
            Cell::from(format!("In Compliance, with {}.", counted(instances, "product instance", "product instances")))
                .class("dot good"),
        ),
        Some((since, enforce)) => {
            let first = format!("Out of Compliance since {}. Products may enforce from", day(since));
            let days = enforce.0.saturating_sub(shell.now.0).div_ceil(Millis::DAY);
            let left = if days == 0 { ".".to_owned() } else { format!(", in {}.", counted(days, "day", "days")) };
            let lead = Cell::joined(
                [Cell::from(first).class("dot bad").and(Cell::from(day(enforce)).class("strong")), left.into()],
                "",
            );
            (missing, lead.and(denials))
        }
    };
    shell
}

/// The name of a license, with its places if the user sees several.
fn named(scope: &Scope<'_>, places: &[Holding<'_>]) -> Cell {
    let more = (places.len() > 1).then(|| format!("and {} more", places.len() - 1));
    places
        .first()
        .map(|first| {
            links::license(first.license).below((scope.vas.len() > 1).then(|| scope.va_link(first.va).and(more)))
        })
        .into()
}

fn to_buy(scope: &Scope<'_>, viewer: &Viewer, all: &[Advice<'_>]) -> Table {
    let rows = all.iter().map(|advice| {
        let places = advice.here.iter().filter(|one| one.missing() > 0 || advice.missing() == 0);
        let places = Vec::from_iter(places.map(|one| one.holding));
        let sources = advice.spare.iter().take(SHOWN).map(|one| one.holding);
        let sources: String = sources.map(|one| format!("&{POOL}={}-{}", one.va.id, one.license.id)).collect();
        let may_transfer = advice.movable() > 0
            && !sources.is_empty()
            && viewer.may(Action::ManageLicenses, Place::Account(advice.license.account), scope.state);
        let cells = cells![
            named(scope, &places),
            advice.purchased(),
            advice.sum(|one| one.holding.pool.in_use),
            Cell::from(advice.to_buy).class(if advice.to_buy > 0 { "short" } else { "" }),
            advice.sentence()
        ];
        Row::new(
            cells,
            may_transfer.then(|| Verb::link("Transfer", format!("/licenses/transfer?to={}{sources}", places[0].va.id))),
        )
    });
    Table::small(
        &[column("License"), numbers("Purchased"), numbers("In Use"), numbers("To Buy"), sentences("Advice")],
        rows,
    )
}

/// The requests of the last days that never got their licenses. `None` if there are none.
fn recent_denials(scope: &Scope<'_>) -> Option<Table> {
    /// They outlast a weekend.
    const DAYS: u64 = 3;
    let state = scope.state;
    let recent = denials::all(scope).map(|(_, record)| record).filter(|record| {
        record.outcome != DenialOutcome::Granted && state.now() < record.last_attempt.plus(DAYS * Millis::DAY)
    });
    let latest = denials::latest(recent);
    if latest.is_empty() {
        // A product can lack a license for longer, or since before the first record.
        return demand::excerpt(scope, SHOWN, |one| one.denial.is_some());
    }
    let rows = latest.into_iter().take(SHOWN).map(|record| {
        cells![
            denials::who(record),
            denials::license(state, record),
            Time(record.last_attempt),
            prose(&denials::why(state, record))
        ]
    });
    Some(Table::small(&[column("Requester"), column("License"), column("Last Attempt"), sentences("Reason")], rows))
}

fn fullest(scope: &Scope<'_>, used: &[Holding<'_>]) -> Table {
    let rows = used.iter().map(|one @ Holding { pool, .. }| {
        cells![
            named(scope, &[*one]),
            pool.purchased,
            pool.in_use,
            coverage(pool.in_use, pool.balance(), 0),
            pool.balance()
        ]
    });
    Table::small(
        &[column("License"), numbers("Purchased"), numbers("In Use"), column("Coverage"), numbers("Balance")],
        rows,
    )
    .empty("No licenses are in use.")
}

/// A time that is shown as this day, because days of terms are the same for all users.
fn in_any_zone(day: &str) -> Millis {
    start_of_day(day, 0).unwrap_or(Millis(u64::MAX))
}

/// The next date of each kind, in their order.
fn dates(scope: &Scope<'_>, enforce: Option<Millis>, charts: &[Chart]) -> Vec<(String, Cell)> {
    let state = scope.state;
    let accounts = || {
        scope
            .vas
            .iter()
            .map(|(account, _)| *account)
            .filter(|account| scope.may(Action::Look, Place::Account(account.id)))
    };
    let of_account = |next: Option<(Millis, _)>, text: &str| {
        next.map(|(at, id)| (at, Cell::from(text).below(scope.account_link(Some(id)))))
    };
    let ending = Ending::all(scope, |end| end > state.now()).into_iter().find(|one| one.renewed < one.quantity);
    let runs_out = charts.iter().filter_map(|chart| chart.runs_out).min_by_key(|(at, _)| *at);
    let is_online = |account: license::AccountId| !state.central_url(account).is_empty();
    let all = [
        of_account(
            accounts()
                .filter(|a| is_online(a.id))
                .filter_map(|a| Some((upstream::schedule::next(state, a)?, a.id)))
                .min(),
            "Automatic synchronization",
        ),
        of_account(accounts().filter_map(|a| Some((a.sync.due?, a.id))).min(), "Synchronization due"),
        enforce.map(|at| (at, Cell::from("Products may enforce").class("short"))),
        ending.map(|ending| {
            let (balance, uncovered) = ending.after(scope);
            let missing = balance.min(0).unsigned_abs() + uncovered;
            let what =
                Cell::from(ending.quantity - ending.renewed).and("of").and(links::license(ending.holding.license));
            let then = if missing > 0 {
                format!("then {} missing", counted(missing, "is", "are"))
            } else {
                "no shortage afterwards".into()
            };
            let last_day = ending.end.last_day();
            let title = link("Last day of a term", href("/reports/ending-soon", [("until", last_day.as_str())]));
            (in_any_zone(&last_day), title.below(Cell::joined([what, then.into()], "; ")))
        }),
        runs_out.map(|(at, id)| {
            (at, link("Expected to run out", "/reports/forecast").below(state.license(id).map(links::license)))
        }),
    ];
    let mut dates: Vec<_> = all.into_iter().flatten().collect();
    dates.sort_by_key(|(at, _)| *at);
    dates.into_iter().map(|(at, what)| (day(at), what)).collect()
}

struct Chart {
    name: Cell,
    now: String,
    plot: Plot,
    says: String,
    runs_out: Option<(Millis, LicenseId)>,
}

impl Chart {
    fn of<'a>(scope: &Scope<'a>, one: &Holding<'a>) -> Option<Self> {
        let group = Forecast::of_group(scope, one.license, Place::VirtualAccount(one.va.id));
        let forecast = group.iter().find(|own| own.advice.license.id == one.license.id)?;
        let (trend, pool) = (&forecast.trend, one.pool);
        let runs_out = forecast.runs_out.map(|at| in_any_zone(&at.day()));
        Some(Self {
            name: named(scope, &[*one]).class("strong"),
            now: format!("{} of {}", pool.in_use, pool.purchased),
            plot: Plot::of(&trend.course(AHEAD)),
            says: runs_out.map_or_else(|| trend.outlook(AHEAD), |at| format!("Runs out on {}", day(at))),
            runs_out: runs_out.map(|at| (at, one.license.id)),
        })
    }
}
