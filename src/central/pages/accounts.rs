//! Customers with their licenses and usage, and the first page, which says who needs attention.

use super::{Answer, App, Viewer, policy, registrations, renewals, servers, sorted_by};
use crate::catalog::rules_in_words;
use crate::customers::{AccountRow, Balance, Renewals, list_accounts};
use crate::store::Window;
use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use std::collections::BTreeSet;
use std::sync::Arc;
use web::cell::{Cell, link};
use web::cells;
use web::shell::Shell;
use web::table::{Column, Row, Table, Verb, column, numbers};
use web::view::counted;

const COLUMNS: &[Column] = &[
    column("Smart Account"),
    column("Virtual Account"),
    column("On-prem Account").optional(),
    column("License"),
    numbers("Purchased"),
    numbers("In Use"),
    numbers("Substitution"),
    numbers("Balance"),
    column("Policy"),
    numbers("Freed Early").optional(),
];
/// How many rows of each kind the first page shows.
const SHOWN: usize = 10;

pub async fn accounts(app: &App, viewer: &Viewer) -> Result<Vec<AccountRow>, Response> {
    Ok(app
        .read(viewer, |snapshot, caller| list_accounts(snapshot, caller.smart_account.as_deref(), Window::ALL))
        .await?
        .rows)
}

/// A link to the page of a customer.
pub fn customer(text: impl Into<Cell>, smart_account: &str) -> Cell {
    link(text, super::customer::page_of(smart_account))
}

/// The frame of the list of customers, and of that of their licenses.
pub fn frame(viewer: &Viewer, here: &str, title: &str) -> Shell {
    let mut shell = viewer.shell("/customers", title).verbs(verbs(viewer));
    shell.heading = "Customers".into();
    shell.tabs =
        [("/customers", "Totals"), ("/accounts", "By License")].map(|(to, text)| super::tab(to, text, here)).into();
    shell
}

pub fn missing(accounts: &[AccountRow]) -> u64 {
    accounts.iter().flat_map(|row| row.balances().into_values()).map(|has| has.missing()).fold(0, u64::saturating_add)
}

pub fn rules(has: &Balance) -> Cell {
    Cell::joined(has.license.into_iter().flat_map(rules_in_words), ", ").class("sub")
}

pub fn license_verbs(account: &AccountRow, has: &Balance, viewer: &Viewer) -> Vec<Verb> {
    let place = [&account.smart_account, account.virtual_account.as_deref().unwrap_or_default(), has.tag];
    let verbs = [("Order", "/orders/new")].into_iter().chain(has.license.map(|_| ("Policy", "/policy")));
    verbs.filter(|_| viewer.is_operator()).map(|(text, path)| Verb::link(text, policy::about(path, place))).collect()
}

fn row(account: &AccountRow, has: &Balance, viewer: &Viewer) -> Row {
    let smart = &account.smart_account;
    let mut cells = cells![customer(smart, smart), account.virtual_account.as_ref(), account.account.as_ref()];
    if !has.tag.is_empty() {
        let next = has.license.and_then(|license| license.next_change(viewer.now));
        let next = next.map(|(at, then)| format!("until {}, then {then}", at.last_day()));
        let perpetual = (has.purchased > 0).then(|| format!("{} perpetual", has.purchased));
        let freed = account.freed_early.get(has.tag).copied();
        cells.extend(cells![
            Cell::from(has.name()).below(has.tag),
            Cell::from(has.purchased).below(next.or(perpetual)),
            Cell::from(has.in_use).below(freed.map(|count| format!("{count} freed early"))),
            Cell::from(has.substitution).class("neutral"),
            has.spare(),
            rules(has),
            freed
        ]);
    }
    cells.resize(COLUMNS.len(), Cell::default());
    Row::new(cells, license_verbs(account, has, viewer))
}

/// Each license of each account. An account without licenses has one without a tag.
fn balances(accounts: &[AccountRow]) -> impl Iterator<Item = (&AccountRow, Balance<'_>)> {
    accounts.iter().flat_map(|account| {
        let all = account.balances();
        let none = all.is_empty().then(Balance::default);
        all.into_values().chain(none).map(move |has| (account, has))
    })
}

fn verbs(viewer: &Viewer) -> impl Iterator<Item = Verb> {
    [Verb::link("New order", "/orders/new"), Verb::link("New customer", "/accounts/new")]
        .into_iter()
        .filter(|_| viewer.is_operator())
}

pub async fn show(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let (asked, accounts) = (sorted_by(&uri, "Smart Account"), accounts(&app, &viewer).await?);
    let all: Vec<_> = balances(&accounts).collect();
    let quick = [
        ("", "All", all.len() as u64),
        ("short", "Insufficient", all.iter().filter(|(_, has)| has.missing() > 0).count() as u64),
    ];
    let wanted = |has: &Balance| {
        (has.missing() > 0 || asked.filter("show") != "short") && ["", has.tag].contains(&asked.filter("label"))
    };
    let rows = all.iter().filter(|(_, has)| wanted(has)).map(|(account, has)| row(account, has, &viewer));
    let table = Table::of(&asked, COLUMNS, rows)
        .search("Account or license")
        .input("label", "Tag", "text")
        .empty("No customers yet.")
        .quick(quick)
        .counting_all();
    Ok(frame(&viewer, "/accounts", "Accounts").table(table).page())
}

pub async fn overview(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let Renewals { ending, over_use: short, .. } = renewals::due(&app, &viewer).await?;
    let mut shortest = Vec::new();
    for over in short.iter().take(SHOWN) {
        let mut own = super::customer::named(&app, &viewer, &over.smart_account).await?.accounts;
        own.retain(|account| account.virtual_account.as_ref() == Some(&over.virtual_account));
        let found = balances(&own).find(|(_, has)| has.tag == over.tag);
        shortest.extend(found.map(|(account, has)| row(account, &has, &viewer)));
    }
    let mut silent = servers::servers(&app, &viewer, false).await?;
    silent.retain(|row| servers::needs_attention(row, viewer.now));
    let mut shell = viewer.shell("/", "Overview").verbs(verbs(&viewer));
    shell.heading = match short.iter().map(|over| &over.smart_account).collect::<BTreeSet<_>>().len() {
        0 => "Every license in use is covered".to_owned(),
        customers => format!(
            "{} short of {}",
            counted(customers, "customer is", "customers are"),
            counted(short.iter().map(|over| over.missing).fold(0, u64::saturating_add), "license", "licenses")
        ),
    };
    let more =
        [(short.len(), "/accounts?show=short"), (silent.len(), "/servers?show=silent"), (ending.len(), "/renewals")];
    let [more_short, more_silent, more_ending] =
        more.map(|(all, href)| (all > SHOWN).then(|| link(format!("Show all {all}"), href).class("links")));
    let short = Table::small(COLUMNS, shortest).empty("Nobody.");
    let silent = Table::small(servers::COLUMNS, silent.into_iter().take(SHOWN).map(|row| servers::row(row, &viewer)))
        .empty("Every server has synchronized in time.");
    let ending = Table::small(renewals::ENDING, ending.iter().take(SHOWN).map(|line| renewals::ending(line, &viewer)));
    shell = shell
        .lead("As of the last synchronization of each server.")
        .heading("Who is short")
        .table(short)
        .part(more_short)
        .heading("What ends soon")
        .table(ending.empty("Nothing."))
        .part(more_ending)
        .heading("Silent and contested servers")
        .table(silent)
        .part(more_silent);
    if viewer.is_operator() {
        let waiting =
            registrations::all(&app, &viewer).await?.into_iter().filter(|row| row.status == "waits").take(SHOWN);
        shell = shell
            .heading("Waiting for approval")
            .table(Table::small(registrations::COLUMNS, waiting.map(registrations::row)).empty("No account waits."));
    }
    Ok(shell.page())
}
