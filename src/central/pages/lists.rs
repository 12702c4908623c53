//! The history: orders, events and the audit log, newest first.

use super::{Answer, App, Viewer, unexpected};
use crate::admin::{AdminReply, AdminRequest, AuditRow, CentralEvent, MeterSum, Order};
use askama::Template;
use axum::Extension;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::Response;
use std::sync::Arc;
use web::list::{Asked, List};
use web::view::{Shell, Time, page};

/// How many entries a page searches. The command line shows older ones.
const NEWEST: u64 = 1_000;

struct Row {
    time: Time,
    who: String,
    what: String,
    about: String,
}

proto::row!(Row: who, what, about);

#[derive(Template)]
#[template(path = "central_list.html")]
struct ListPage {
    shell: Shell,
    list: List<Row>,
    /// The titles of the columns after the time.
    columns: [&'static str; 3],
}

fn show(
    viewer: &Viewer,
    uri: &Uri,
    frame: (&'static str, &'static str),
    columns: [&'static str; 3],
    rows: Vec<Row>,
) -> Response {
    let list = Asked::read(uri).page(rows);
    page(StatusCode::OK, &ListPage { shell: viewer.shell(frame.0, frame.1), list, columns })
}

pub async fn orders(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let request = AdminRequest::Orders { smart_account: None, virtual_account: None, tag: None, limit: NEWEST };
    let AdminReply::Orders(orders) = app.ask(&viewer, request).await? else { return Err(unexpected()) };
    let columns = ["By", "License", "Change"];
    Ok(show(&viewer, &uri, ("/orders", "Orders"), columns, orders.into_iter().map(order).collect()))
}

fn order(order: Order) -> Row {
    let words = |license: Option<&crate::document::LicenseTerms>| {
        license.map_or_else(|| "not known".to_owned(), |license| license.in_words())
    };
    Row {
        time: Time(order.at),
        what: format!("{} of {}/{}", order.tag, order.smart_account, order.virtual_account),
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
        what: sum.period,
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
        Row { time: Time(event.at), who: of, what: event.kind, about: event.message }
    };
    let columns = ["Account and Server", "Event", "Message"];
    Ok(show(&viewer, &uri, ("/event-log", "Event Log"), columns, events.into_iter().rev().map(row).collect()))
}

pub async fn audit(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let last = app.shared.run(|service| service.last_audit()).await.map_err(|problem| super::refused(&problem))?;
    let request = AdminRequest::Audit { after: last.saturating_sub(NEWEST) };
    let AdminReply::Audit(entries) = app.ask(&viewer, request).await? else { return Err(unexpected()) };
    let row = |entry: AuditRow| Row { time: Time(entry.at), who: entry.actor, what: entry.action, about: entry.detail };
    let columns = ["Who", "Action", "Detail"];
    Ok(show(&viewer, &uri, ("/audit", "Audit Log"), columns, entries.into_iter().rev().map(row).collect()))
}
