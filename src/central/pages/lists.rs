//! The history: changes of licenses, usage, events and the audit log, newest first.

use super::accounts::customer;
use super::{Answer, App, Viewer};
use crate::caller::Caller;
use crate::events::{AuditRow, events_after, last_audit, list_audit};
use crate::sales::list_changes;
use crate::servers::{MeterSum, latest_metered};
use crate::store::{CentralEvent, Order, Page, Snapshot, Window};
use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use std::sync::Arc;
use web::cell::{Cell, prose};
use web::cells;
use web::list::Asked;
use web::shell::Shell;
use web::table::{Column, Table, column, sentences};
use web::view::{Time, number};

/// How many entries a page searches. The command line shows older ones.
const NEWEST: u64 = 1_000;

struct Row {
    time: Time,
    who: Cell,
    what: Cell,
    about: String,
}

/// Says so if older entries are not on the page.
fn newest(shell: Shell, cut: bool, command: &str) -> Shell {
    let says = format!("Only the newest {} entries are shown. For older entries, run `{command}`.", number(NEWEST));
    shell.lead(cut.then(|| prose(&says)))
}

fn show(shell: Shell, uri: &Uri, columns: [&'static str; 3], rows: Vec<Row>) -> Response {
    let asked = Asked::read(uri);
    let period = asked.period();
    let rows = rows
        .into_iter()
        .filter(|row| period.contains(&row.time.0))
        .map(|row| cells![row.time, row.who, row.what, web::words::rules(&row.about)]);
    page(shell, Table::of(&asked, &layout(columns), rows))
}

const fn layout([who, what, about]: [&'static str; 3]) -> [Column; 4] {
    [column("Time"), column(who), column(what), sentences(about)]
}

fn page(shell: Shell, table: Table) -> Response {
    shell.table(table.search("Any column").empty("Nothing yet.").period("From")).page()
}

pub async fn changes(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let orders =
        app.read(&viewer, |snapshot, caller| list_changes(snapshot, caller, (None, None, None), NEWEST)).await?;
    let columns = ["By", "License", "Change"];
    let shell = super::orders::frame(&viewer, "/orders/changes");
    let shell = newest(shell, orders.len() as u64 >= NEWEST, "licraft central order changes");
    Ok(show(shell, &uri, columns, orders.into_iter().map(order).collect()))
}

fn order(order: Order) -> Row {
    let words = |license: Option<&documents::LicenseTerms>| {
        license.map_or_else(|| "not known".to_owned(), |license| web::words::rules(&license.in_words_at(order.at)))
    };
    Row {
        time: Time(order.at),
        what: customer(
            format!("{} of {}/{}", order.tag, order.smart_account, order.virtual_account),
            &order.smart_account,
        ),
        about: format!("{} → {}", words(order.before.as_ref()), words(order.after.as_ref())),
        who: order.actor.into(),
    }
}

pub async fn usage(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let asked = Asked::read(&uri);
    let period = asked.period();
    let is_filtered = ["from", "until"].iter().any(|name| !asked.filter(name).is_empty());
    let list = move |snapshot: &Snapshot, caller: &Caller, window| {
        if !is_filtered {
            return latest_metered(snapshot, caller, window);
        }
        let mut sums = latest_metered(snapshot, caller, Window::ALL)?.rows;
        sums.retain(|sum| period.contains(&sum.changed));
        Ok(Page::of(sums, window))
    };
    let row = |sum: MeterSum| {
        let license =
            customer(format!("{} of {}/{}", sum.tag, sum.smart_account, sum.virtual_account), &sum.smart_account);
        cells![Time(sum.changed), license, sum.period, format!("{} {}", sum.amount, sum.unit)].into()
    };
    let table = app.table(&viewer, &asked, (&layout(["License", "Period (UTC)", "Sum"]), ""), list, row).await?;
    Ok(page(viewer.shell("/usage", "Usage"), table))
}

pub async fn events(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let events = app.read(&viewer, |snapshot, _| events_after(snapshot, 0, u64::MAX)).await?;
    let row = |event: CentralEvent| {
        let of = [event.account.as_str(), &event.server].join(" ").trim().to_owned();
        Row { time: Time(event.at), who: of.into(), what: event.kind.into(), about: event.message }
    };
    let columns = ["Account and Server", "Event", "Message"];
    let full = events.len() as u64 >= CentralEvent::RING;
    let cut = full.then(|| format!("Central keeps only the newest {} events.", number(CentralEvent::RING)));
    Ok(show(
        viewer.shell("/event-log", "Event Log").lead(cut),
        &uri,
        columns,
        events.into_iter().rev().map(row).collect(),
    ))
}

pub async fn audit(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let last = app.read(&viewer, |snapshot, _| last_audit(snapshot)).await?;
    let entries = app.read(&viewer, move |snapshot, _| list_audit(snapshot, last.saturating_sub(NEWEST))).await?;
    let row = |entry: AuditRow| Row {
        time: Time(entry.at),
        who: entry.actor.into(),
        what: entry.action.into(),
        about: entry.detail,
    };
    let columns = ["Who", "Action", "Detail"];
    let shell = newest(viewer.shell("/audit", "Audit Log"), last > NEWEST, "licraft central audit export");
    Ok(show(shell, &uri, columns, entries.into_iter().rev().map(row).collect()))
}
