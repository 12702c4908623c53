//! The order book, and the page of one order.

use super::accounts::customer;
use super::advanced::Advanced;
use super::{Answer, App, Viewer, connect, subscription_list, subscription_state, subscriptions};
use crate::caller::Caller;
use crate::refusal::CentralError;
use crate::sales::{find_order, list_order_lines, order_book, show_order};
use crate::servers::invitation_of_sale;
use crate::store::{CustomerDetails, Page, Snapshot};
use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use orders::{FindOrders, LineRow, LineStatus, OrderRecord, OrderReply, OrderRow};
use std::sync::Arc;
use web::cell::{Cell, link};
use web::cells;
use web::form::query;
use web::list::{Asked, href};
use web::shell::{Facts, Shell};
use web::table::{Column, Row, Table, Verb, column, numbers, sentences};
use web::view::{Badge, Time, Tone};

pub const LINE: &[Column] = &[
    column("License"),
    numbers("Quantity"),
    column("First Day"),
    column("Last Day"),
    column("Billing"),
    column("Status"),
];

pub fn page_of(id: &str) -> String {
    href("/orders/show", [("order", id)])
}

/// The page that has an invitation for the buyer of `order`: its own, or else the form for a new one.
pub fn invitation_page(snapshot: &Snapshot, order: &OrderRecord) -> Result<String, CentralError> {
    if invitation_of_sale(snapshot, order.virtual_account_id, &order.id())?.is_some() {
        return Ok(page_of(&order.id()));
    }
    Ok(href("/accounts/new", [("smart", &*order.smart_account), ("va", &order.virtual_account)]))
}

/// The frame of both lists.
pub fn frame(viewer: &Viewer, here: &str) -> Shell {
    let mut shell = viewer.shell("/orders", "Orders");
    shell.tabs =
        [("/orders", "Order Book"), ("/orders/changes", "Changes")].map(|(to, text)| super::tab(to, text, here)).into();
    let lead = Cell::from("The history of all sales. Each change of a subscription is recorded as orders.");
    if !viewer.is_operator() {
        return shell.lead(lead);
    }
    let lead = lead.and("For a term that starts in the future,").and(link("book a single order", "/orders/new"));
    shell.lead(lead).verbs([Verb::link("New subscription", subscription_state::PATH)])
}

pub const fn status_name(status: LineStatus) -> &'static str {
    match status {
        LineStatus::Active => "Active",
        LineStatus::Future => "Future",
        LineStatus::Ended => "Ended",
        LineStatus::Cancelled => "Cancelled",
        LineStatus::Suspended => "Suspended",
    }
}

pub fn badge(status: LineStatus, is_trial: bool) -> Badge {
    let tone = match status {
        LineStatus::Active if is_trial => return Badge(Tone::Good, "Trial"),
        LineStatus::Active => Tone::Good,
        LineStatus::Future | LineStatus::Ended => Tone::Plain,
        LineStatus::Cancelled => Tone::Warn,
        LineStatus::Suspended => Tone::Bad,
    };
    Badge(tone, status_name(status))
}

pub fn line_cells(line: &LineRow) -> Vec<Cell> {
    let status = badge(LineStatus::of_row(line), line.trial);
    let quantity = Cell::from(line.quantity).below(line.plans_in_words());
    let last_day = line.last_day.map_or_else(|| "perpetual".into(), String::from);
    let license = Cell::from(&line.tag).below(web::words::rules(&line.rules.join("; ")));
    cells![license, quantity, line.first_day.to_string(), last_day, line.billing.as_str(), status]
}

fn customer_of(order: &OrderRow) -> Cell {
    customer(format!("{}/{}", order.smart_account, order.virtual_account), &order.smart_account)
}

fn columns() -> Vec<Column> {
    let for_import = ["Virtual Account", "Customer ID", "Virtual Account ID", "Next", "External ID", "Contact"]
        .map(|title| column(title).optional());
    [&["Order", "Reference", "Customer"].map(column), LINE, &for_import].concat()
}

/// For an order with one line; see [`OrderRow::split`].
fn row((details, order): (CustomerDetails, OrderRow)) -> Row {
    let head = cells![link(&order.id, page_of(&order.id)), order.reference.as_ref(), customer_of(&order)];
    let [customer_id, account_id] =
        [order.smart_account_id, order.virtual_account_id].map(|id| id.map(|id| id.to_string()));
    let line = &order.lines[0];
    [
        head,
        line_cells(line),
        cells![&order.virtual_account, customer_id, account_id, line.plans_in_words()],
        cells![details.external_id, details.contact],
    ]
    .concat()
    .into()
}

pub fn table_of(orders: Vec<OrderRow>) -> Table {
    Table::small(
        &columns(),
        orders.into_iter().flat_map(OrderRow::split).map(|order| row((CustomerDetails::default(), order))),
    )
}

pub async fn all(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let asked = Asked::read(&uri);
    let status = asked.filter("show").to_owned();
    let list = move |snapshot: &Snapshot, caller: &Caller, window| {
        let page = if status.is_empty() && caller.smart_account.is_none() {
            list_order_lines(snapshot, window)?
        } else {
            let orders = order_book(snapshot, caller, &FindOrders::default(), snapshot.now)?;
            let lines = orders.into_iter().flat_map(OrderRow::split);
            Page::of(lines.filter(|order| status.is_empty() || order.lines[0].status == status).collect(), window)
        };
        page.try_map(|order| Ok((snapshot.details(order.smart_account_id)?, order)))
    };
    let statuses = LineStatus::ALL.map(|status| (status.name(), status_name(status)));
    let table = app.table(&viewer, &asked, (&columns(), ""), list, row).await?;
    let table = table.search("Order, customer or license").choice("show", "Any status", statuses);
    Ok(frame(&viewer, "/orders").table(table.empty("No orders yet.").counting_all()).page())
}

/// The order that the URL names.
pub async fn named(app: &App, viewer: &Viewer, uri: &Uri) -> Result<OrderReply, Response> {
    let name = query(uri, "order");
    Ok(*app.read(viewer, move |snapshot, caller| show_order(snapshot, caller, &name, snapshot.now)).await?)
}

/// What an operator can do with one line, or with all: texts with their pages.
pub fn steps(order: &OrderRow, line: Option<&LineRow>) -> impl Iterator<Item = (&'static str, String)> {
    let lines = line.map_or(&order.lines[..], std::slice::from_ref);
    let number = line.map(|line| line.line.to_string()).unwrap_or_default();
    let open = lines.iter().any(LineRow::is_open);
    let renewable = lines.iter().any(|line| line.last_day.is_some() && line.cancelled_from.is_none());
    let all = [(renewable, "Renew", "renew"), (open, "Change", "change"), (open, "Cancel licenses", "cancel")];
    let to = move |verb| href(&format!("/orders/{verb}"), [("order", order.id.as_str()), ("line", &number)]);
    all.into_iter().filter(|(offered, ..)| *offered).map(move |(_, text, verb)| (text, to(verb)))
}

pub async fn one(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let OrderReply { order, holdings, renewals, .. } = named(&app, &viewer, &uri).await?;
    let offered = viewer.is_operator() && !holdings.is_empty();
    let subscription = subscriptions::named(&app, &viewer, &uri).await?;
    let first = subscription.id.clone();
    let first = app.read(&viewer, move |snapshot, _| find_order(snapshot, &first)).await?;
    let invited = match order.virtual_account_id {
        Some(account) if offered => {
            let id = order.id.clone();
            app.read(&viewer, move |snapshot, _| invitation_of_sale(snapshot, account, &id)).await?
        }
        _ => None,
    };
    let lines = order.lines.iter().map(|line| [cells![line.line.to_string()], line_cells(line)].concat());
    let has = holdings.iter().map(|has| {
        let next = has.next_change.map(|next| next.to_string());
        cells![Cell::from(&has.name).below(&has.tag), has.today, next, web::words::rules(&has.rules.join("; "))]
    });
    let has = Table::small(&[column("License"), numbers("Today"), column("Next Change"), sentences("Policy")], has);
    let history = order.history.iter().rev();
    let history = history
        .map(|event| cells![Time(event.at), &event.actor, event.reference.as_ref(), web::words::rules(&event.what)]);
    let lines = Table::small(&[&[column("Line")], LINE].concat(), lines);
    let invitation = invited.as_ref().map(connect::invitation);
    let mut shell = if first.is_subscription() && order.id == subscription.id {
        let shell = viewer.shell(subscription_list::PATH, &format!("Subscription {}", first.name()));
        let shell = shell.lead(customer_of(&order)).part(invitation).facts(subscriptions::facts(&subscription));
        shell.heading(&format!("First order, {}", order.id)).table(lines)
    } else {
        let reference = order.reference.as_ref().map(|reference| format!("· Reference {reference}"));
        let shell = viewer.shell("/orders", &format!("Order {}", order.id)).lead(customer_of(&order).and(reference));
        shell.part(invitation).table(lines).heading("Subscription").facts(subscriptions::facts(&subscription))
    };
    // The form of the whole state covers all single steps, and a later state would undo them.
    if offered && first.newest_state.is_some() {
        shell = shell.verbs([subscriptions::edit(&subscription)]);
    } else if offered {
        let of_order = steps(&order, None).map(|(text, to)| link(text, to));
        let of_order = (!first.is_subscription()).then(|| ("This order only", Cell::joined(of_order, " · ")));
        let with_renewals = ("With all renewals", subscriptions::single_steps(&subscription));
        let steps = Facts(of_order.into_iter().chain([with_renewals]).collect());
        shell = shell
            .verbs(subscriptions::verbs(&subscription))
            .part(Some(Advanced { title: "Single steps", part: steps }));
    }
    if !renewals.is_empty() {
        shell = shell.heading("Renewals").table(table_of(renewals));
    }
    Ok(shell
        .heading("Customer totals across all orders")
        .table(has.empty("The account was deleted."))
        .heading("History")
        .table(Table::small(&[column("Time"), column("By"), column("Reference"), sentences("What")], history))
        .page())
}
