//! The history: orders, events and the audit log, newest first.

use super::accounts::customer;
use super::{Answer, App, Viewer, unexpected};
use crate::admin::{AdminReply, AdminRequest, AuditRow, CentralEvent, MeterSum, Order};
use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use std::sync::Arc;
use web::cell::Cell;
use web::cells;
use web::list::Asked;
use web::table::{Table, Verb, column, sentences};
use web::view::Time;

/// How many entries a page searches. The command line shows older ones.
const NEWEST: u64 = 1_000;

struct Row {
    time: Time,
    who: String,
    what: Cell,
    about: String,
}

fn show(
    viewer: &Viewer,
    uri: &Uri,
    frame: (&'static str, &'static str),
    columns: [&'static str; 3],
    rows: Vec<Row>,
) -> Response {
    let asked = Asked::read(uri);
    let period = asked.period();
    let rows = rows
        .into_iter()
        .filter(|row| period.contains(&row.time.0))
        .map(|row| cells![row.time, row.who, row.what, row.about]);
    let table =
        Table::of(&asked, &[column("Time"), column(columns[0]), column(columns[1]), sentences(columns[2])], rows);
    let order = (frame.0 == "/orders" && viewer.is_operator()).then(|| Verb::link("New order", "/orders/new"));
    viewer
        .shell(frame.0, frame.1)
        .verbs(order)
        .table(table.search("Any column").empty("Nothing yet.").period("From"))
        .page()
}

pub async fn orders(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let request = AdminRequest::Orders { smart_account: None, virtual_account: None, tag: None, limit: NEWEST };
    let AdminReply::Orders(orders) = app.ask(&viewer, request).await? else { return Err(unexpected()) };
    let columns = ["By", "License", "Change"];
    Ok(show(&viewer, &uri, ("/orders", "Orders"), columns, orders.into_iter().map(order).collect()))
}

fn order(order: Order) -> Row {
    let words = |license: Option<&documents::LicenseTerms>| {
        license.map_or_else(|| "not known".to_owned(), |license| license.in_words())
    };
    Row {
        time: Time(order.at),
        what: customer(
            format!("{} of {}/{}", order.tag, order.smart_account, order.virtual_account),
            &order.smart_account,
        ),
        about: format!("{} → {}", words(order.before.as_ref()), words(order.after.as_ref())),
        who: order.actor,
    }
}

pub async fn usage(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let AdminReply::Metered(mut sums) = app.ask(&viewer, AdminRequest::Metered).await? else {
        return Err(unexpected());
    };
    sums.sort_by(|a, b| b.period.cmp(&a.period));
    let row = |sum: MeterSum| Row {
        time: Time(sum.changed),
        who: format!("{} of {}/{}", sum.tag, sum.smart_account, sum.virtual_account),
        what: sum.period.into(),
        about: format!("{} {}", sum.amount, sum.unit),
    };
    Ok(show(
        &viewer,
        &uri,
        ("/usage", "Usage"),
        ["License", "Period (UTC)", "Sum"],
        sums.into_iter().map(row).collect(),
    ))
}

pub async fn events(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let AdminReply::Events(events) = app.ask(&viewer, AdminRequest::Events).await? else { return Err(unexpected()) };
    let row = |event: CentralEvent| {
        let of = [event.account.as_str(), &event.server].join(" ").trim().to_owned();
        Row { time: Time(event.at), who: of, what: event.kind.into(), about: event.message }
    };
    let columns = ["Account and Server", "Event", "Message"];
    Ok(show(&viewer, &uri, ("/event-log", "Event Log"), columns, events.into_iter().rev().map(row).collect()))
}

pub async fn audit(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let last = app.shared.run(|service| service.last_audit()).await.map_err(|problem| super::refused(&problem))?;
    let request = AdminRequest::Audit { after: last.saturating_sub(NEWEST) };
    let AdminReply::Audit(entries) = app.ask(&viewer, request).await? else { return Err(unexpected()) };
    let row = |entry: AuditRow| Row {
        time: Time(entry.at),
        who: entry.actor,
        what: entry.action.into(),
        about: entry.detail,
    };
    let columns = ["Who", "Action", "Detail"];
    Ok(show(&viewer, &uri, ("/audit", "Audit Log"), columns, entries.into_iter().rev().map(row).collect()))
}
