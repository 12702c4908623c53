//! The page of one customer. It has the first rows of each list; a long list also has a page of its own.

use super::accounts::customer;
use super::{Answer, App, Viewer, account_forms, accounts, connect, not_found, orders, registrations, servers};
use crate::customers::{AccountRow, Customer, customer_history, show_customer};
use axum::Extension;
use axum::extract::{Path, State};
use axum::http::Uri;
use axum::response::Response;
use input::shell::word;
use std::collections::BTreeMap;
use std::sync::Arc;
use web::cell::{Cell, coverage, link};
use web::cells;
use web::form::query;
use web::list::{Asked, href, segment};
use web::shell::Copies;
use web::table::{Column, Row, Table, Verb, column, numbers, sentences};
use web::view::{Badge, Time, Tone, counted, number};

/// With this many rows of each list, the page stays small for the largest customer.
const SHOWN: usize = 10;

pub fn page_of(name: &str) -> String {
    href("/customer", [("name", name)])
}

/// A virtual account, as a link to its customer.
pub fn place(smart: &str, va: &str) -> Cell {
    customer(format!("{smart}/{va}"), smart)
}

pub async fn named(app: &App, viewer: &Viewer, name: &str) -> Result<Customer, Response> {
    let name = name.to_owned();
    app.read(viewer, move |snapshot, caller| show_customer(snapshot, caller, &name, snapshot.now)).await
}

struct List {
    title: &'static str,
    empty: &'static str,
    columns: Vec<Column>,
    rows: Vec<Row>,
}

fn name_of(account: &AccountRow) -> &str {
    account.virtual_account.as_deref().unwrap_or_default()
}

/// Most customers have only one.
fn place_column(of: &Customer) -> Column {
    if of.accounts.len() > 1 { column("Virtual Account") } else { column("Virtual Account").optional() }
}

fn licenses(of: &Customer, viewer: &Viewer) -> List {
    let own: BTreeMap<_, _> =
        of.exceptions.iter().map(|own| ((&*own.virtual_account, &*own.tag), &own.rules)).collect();
    let all = of.accounts.iter().flat_map(|account| account.balances().into_values().map(move |has| (account, has)));
    let mut all: Vec<_> = all.collect();
    all.sort_by_key(|(_, has)| (has.spare().min(0), has.purchased == 0));
    let rows = all.into_iter().map(|(account, has)| {
        let next = has.license.and_then(|license| license.next_change(viewer.now));
        let own = own
            .get(&(name_of(account), has.tag))
            .map(|rules| format!("Exceptions: {}", web::words::rules(&rules.join(", "))));
        let lent = (has.substitution != 0).then(|| format!("{:+} by substitution", has.substitution));
        let cells = cells![
            Cell::from(has.name()).below(has.tag),
            name_of(account),
            has.purchased,
            next.map(|(at, then)| format!("{} from {}", number(then), at.day())),
            has.in_use,
            Cell::from(has.spare()).below(lent),
            accounts::rules(&has).below(own),
            coverage(has.in_use, has.spare(), 0)
        ];
        Row::new(cells, accounts::license_verbs(account, &has, viewer))
    });
    let columns = vec![
        column("License"),
        place_column(of),
        numbers("Today"),
        column("Next"),
        numbers("In Use"),
        numbers("Balance"),
        column("Policy"),
        column("Coverage"),
    ];
    List { title: "Licenses", empty: "No licenses have been ordered yet.", columns, rows: rows.collect() }
}

fn order_lines(of: &Customer, viewer: &Viewer) -> List {
    let lines = of.orders.iter().flat_map(|order| order.lines.iter().map(move |line| (order, line)));
    let rows = lines.map(|(order, line)| {
        let head =
            cells![link(&order.id, orders::page_of(&order.id)).below(order.reference.as_ref()), &order.virtual_account];
        let verbs = orders::verbs(order, Some(line)).into_iter().filter(|_| viewer.is_operator());
        Row::new([head, orders::line_cells(line)].concat(), verbs)
    });
    let columns = [&[column("Order"), place_column(of)], orders::LINE].concat();
    List { title: "Orders", empty: "No orders yet.", columns, rows: rows.collect() }
}

fn sites(of: &Customer, viewer: &Viewer) -> List {
    let bound: BTreeMap<_, _> = of.servers.iter().map(|server| (&server.virtual_account, server)).collect();
    let rows = of.accounts.iter().map(|account| {
        let va = name_of(account);
        let verb =
            |text, path| viewer.is_operator().then(|| Verb::link(text, href(path, [("smart", &*of.name), ("va", va)])));
        let verbs = [
            verb("New code", "/accounts/new"),
            verb("Offline terms", "/customer/offline"),
            verb("Rename", "/customer/rename"),
            verb("Move", "/customer/move"),
        ]
        .into_iter()
        .flatten();
        let Some(server) = bound.get(&account.virtual_account) else {
            return Row::new(
                cells![va, Badge(Tone::Plain, "No server"), "", "", ""],
                verbs.chain(verb("Host", "/customer/host")),
            );
        };
        let name = Cell::from(&server.server).class("mono").below(server.account.as_ref());
        let cells = cells![va, servers::status(server, viewer.now), Time(server.heard()), server.instances, name];
        Row::new(cells, verbs.chain(servers::verbs(server, viewer)))
    });
    let columns = vec![
        column("Virtual Account"),
        column("Status"),
        column("Last Contact"),
        numbers("Instances"),
        column("Server"),
    ];
    List { title: "Servers", empty: "No virtual accounts yet.", columns, rows: rows.collect() }
}

async fn lists(app: &App, viewer: &Viewer, of: &Customer) -> Result<Vec<List>, Response> {
    let mut lists = vec![licenses(of, viewer), order_lines(of, viewer), sites(of, viewer)];
    if viewer.is_operator() {
        let rows = of.registrations.iter().cloned().map(registrations::row).collect();
        lists.push(List {
            title: "Codes",
            empty: "No registration codes.",
            columns: registrations::COLUMNS.into(),
            rows,
        });
        let rows = of.users.iter().map(|user| cells![&user.name, Time(user.created)].into()).collect();
        let columns = vec![column("User"), column("Created")];
        lists.push(List { title: "Users", empty: "This customer has no users yet.", columns, rows });
    }
    let name = of.name.clone();
    let all = app.read(viewer, move |snapshot, caller| customer_history(snapshot, caller, &name, snapshot.now)).await?;
    let rows = all.into_iter().map(|one| {
        let order = one.order.map(|id| link(&id, orders::page_of(&id)));
        cells![Time(one.at), Cell::from(order).and(one.what), one.actor].into()
    });
    let columns = vec![column("Time"), sentences("What"), column("By")];
    lists.push(List { title: "History", empty: "Nothing yet.", columns, rows: rows.collect() });
    Ok(lists)
}

fn summary(of: &Customer) -> String {
    let state = match accounts::missing(&of.accounts) {
        _ if of.servers.iter().all(|server| server.synchronized.is_none()) => "No usage has been reported yet".into(),
        0 => "Every license in use is covered".into(),
        missing => format!("Shortage of {}", counted(missing, "license", "licenses")),
    };
    format!("{state}. Customer since {}, with the ID {}.", of.created.day(), of.id)
}

pub async fn show(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let found = named(&app, &viewer, &query(&uri, "name")).await?;
    let verbs = [
        ("New subscription", super::subscription_state::PATH),
        ("New order", "/orders/new"),
        ("New virtual account", "/accounts/new"),
        ("New user", "/users"),
        ("Rename", "/customer/rename"),
        ("Edit details", "/customer/details"),
    ];
    let verbs = verbs.map(|(text, path)| Verb::link(text, href(path, [("smart", &*found.name)])));
    let mut shell = viewer.shell("/customers", &found.name).lead(summary(&found));
    shell.crumb = link("Customers", "/customers");
    let details = account_forms::details(&app, &viewer, &found.name).await?;
    let facts = [("External ID", details.external_id), ("Contact", details.contact)];
    let facts: Vec<_> = facts.into_iter().filter_map(|(name, text)| Some((name, Cell::from(text?)))).collect();
    if !facts.is_empty() {
        shell = shell.facts(facts);
    }
    for List { title, empty, columns, rows } in lists(&app, &viewer, &found).await? {
        let all = format!("/customer/~{}/{}", segment(&found.name), title.to_lowercase());
        let more = (rows.len() > SHOWN).then(|| link(format!("Show all {}", number(rows.len())), all).class("links"));
        shell =
            shell.heading(title).table(Table::small(&columns, rows.into_iter().take(SHOWN)).empty(empty)).part(more);
    }
    let code =
        if viewer.is_operator() { "Create one with \"New code\" under Servers." } else { "Ask the vendor for one." };
    let says = format!("A server needs the vendor string and a registration code. {code}");
    shell = shell
        .part(Some(Copies { title: "Connect a server", says, values: connect::values(&app) }))
        .part(Some(connect::root_link()));
    Ok(shell.verbs(verbs.into_iter().filter(|_| viewer.is_operator())).page())
}

pub async fn list(
    State(app): State<Arc<App>>,
    Extension(viewer): Extension<Viewer>,
    Path((name, part)): Path<(String, String)>,
    uri: Uri,
) -> Answer {
    let lists = lists(&app, &viewer, &named(&app, &viewer, &name).await?).await?;
    let list = lists.into_iter().find(|list| list.title.eq_ignore_ascii_case(&part)).ok_or_else(not_found)?;
    let table = Table::of(&Asked::read(&uri), &list.columns, list.rows).search("Any column").empty(list.empty);
    let mut shell = viewer.shell("/customers", list.title);
    shell.crumb = customer(&name, &name);
    Ok(shell.table(table.counting_all()).page())
}

/// Central has no rights on any cluster, so an administrator of the cluster runs this step.
pub async fn host(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let (found, va) = (named(&app, viewer.operator()?, &query(&uri, "smart")).await?, query(&uri, "va"));
    found.accounts.iter().find(|account| name_of(account) == va).ok_or_else(not_found)?;
    let (smart, va, dir) = (word(&found.name), word(&va), word(app.shared.service.dir.display()));
    let command = format!("licraft central host --smart-account={smart} --virtual-account={va} --dir {dir}");
    let says = "This command creates an account on your cluster and prints the command that registers a product. If \
                the cluster runs on other hosts, add --endpoint, --identity and --cluster-ca.";
    let mut shell = viewer.shell("/customers", "Host this customer").lead("For a customer without a server.");
    shell.crumb = customer(&found.name, &found.name);
    let values = vec![("command", "Command", command)];
    Ok(shell.part(Some(Copies { title: "Run this on the central host", says: says.into(), values })).page())
}
