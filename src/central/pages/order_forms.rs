//! The forms that add, renew, change and cancel an order. The user confirms what the customer will then have.

use super::orders::{named, page_of};
use super::values::{confirmed, number, text, value};
use super::{
    Answer, App, Viewer, customer, entered, order_confirmation, subscription_list, subscription_state, subscriptions,
    unexpected,
};
use crate::api::{Reply, Request};
use crate::customers::Customer;
use crate::sales::{load_catalog, preview_order};
use crate::store::SmartAccount;
use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use documents::{BillingKind, RefusalReason};
use license::{MAX_COUNT, MAX_GRACE_DAYS};
use net::Problem;
use orders::{
    AddOrder, Booking, CancelOrder, Catalog, ChangeOrder, Day, NewLine, OrderAction, OrderRow, PolicyChange, RenewOrder,
};
use std::sync::Arc;
use web::cell::{Cell, link};
use web::fields::{Entered, Field, Fields, field, hidden, side_by_side};
use web::form::{Form, query};
use web::list::href;
use web::view::see_other;

/// The fields of all these forms, apart from the lines of a new order. The confirmation carries them along.
const NAMES: &str = "smart place reference quantity first last days months years perpetual billing over-use grace \
                     versions maintenance line from rules at-term-end final subscription customer va status ends";
/// The most lines in the form of a new order, and where its button for one more line sends it.
const MAX_LINES: usize = 25;
const ADD_LINE: &str = "/orders/new?add=line";
/// The form of a subscription has room for this many more licenses.
const SPARE_LINES: usize = 3;
/// With a larger catalog, the tag is typed, so that the page stays small.
pub const MAX_CHOICES: usize = 500;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    Set,
    Add,
    Renew,
    Change,
    Cancel,
    Subscription(subscriptions::Action),
}

impl Action {
    fn of(uri: &Uri) -> Self {
        match uri.path() {
            subscription_state::PATH => Self::Set,
            "/orders/renew" => Self::Renew,
            "/orders/change" => Self::Change,
            "/orders/cancel" => Self::Cancel,
            path => subscriptions::Action::at(path).map_or(Self::Add, Self::Subscription),
        }
    }

    /// The entry of the navigation to which its pages belong.
    const fn section(self) -> &'static str {
        if matches!(self, Self::Set) { subscription_list::PATH } else { "/orders" }
    }

    const fn button(self) -> &'static str {
        match self {
            Self::Set => "Save subscription",
            Self::Add => "Place order",
            Self::Renew => "Renew order",
            Self::Change => "Change order",
            Self::Cancel => "Remove licenses",
            Self::Subscription(action) => action.button(),
        }
    }
}

pub fn quantity() -> Field {
    field("quantity", "Quantity").number(1, MAX_COUNT, "")
}

pub fn last_day(label: &str) -> Field {
    field("last", label).about("last day").kind("date").hint("The term includes this day (UTC).")
}

pub fn length() -> [Field; 3] {
    let units = [("years", "Years"), ("months", "Or months"), ("days", "Or days")];
    side_by_side(units.map(|(name, label)| field(name, label).kind("number").with("min", 1)))
}

/// The names of the license and the quantity of a line, which count from 1.
fn line_names(line: usize) -> [String; 2] {
    ["tag", "quantity"].map(|name| if line == 1 { name.to_owned() } else { format!("{name}-{line}") })
}

fn line_count(form: &Form) -> usize {
    (2..=MAX_LINES).rfind(|line| !form.all(&line_names(*line)[0]).is_empty()).unwrap_or(1)
}

/// The license and the quantity of a line, with these values.
pub fn item_fields(line: usize, catalog: &Catalog, (wanted, quantity): (String, String)) -> [Field; 2] {
    let mut licenses: Vec<_> =
        catalog.licenses().map(|row| (row.tag.clone(), format!("{} ({})", row.name, row.tag))).collect();
    licenses.sort_by(|a, b| a.1.cmp(&b.1));
    let [tag, count] = line_names(line);
    let number = if line == 1 { String::new() } else { format!(" {line}") };
    let license = field(tag, format!("License{number}"));
    let count = field(count, format!("Quantity{number}")).number(1, MAX_COUNT, "").value(quantity);
    let license = match line {
        _ if licenses.len() > MAX_CHOICES => license.hint("Enter its tag."),
        1 => choice(license, licenses, &wanted),
        _ => license.select([(String::new(), "None".to_owned())].into_iter().chain(licenses)),
    };
    let license = license.value(wanted);
    if line > 1 {
        return side_by_side([license, count]);
    }
    side_by_side([license.hint(link("Add a license to the catalog", "/catalog/edit")), count.required()])
}

/// The tag and the quantity of each line that is filled in.
pub fn items(form: &Form, catalog: &Catalog) -> Result<Vec<(String, u64)>, Problem> {
    let mut items = Vec::new();
    for n in 1..=line_count(form) {
        let [tag, quantity] = line_names(n).map(|name| form.text(&name));
        if n > 1 && tag.is_empty() && quantity.is_empty() {
            continue;
        }
        let wrong = |field, why: String| {
            if n == 1 { Problem::invalid(why).at(field) } else { Problem::invalid(format!("line {n}: {why}")) }
        };
        if catalog.get(&tag).is_none() {
            return Err(wrong("tag", format!("the catalog has no tag {tag:?}; choose a license, or add it there")));
        }
        let quantity = quantity.parse().map_err(|_| wrong("quantity", "the quantity must be a whole number".into()))?;
        items.push((tag, quantity));
    }
    Ok(items)
}

pub fn final_end() -> Field {
    field("final", "Final: no grace period follows").kind("checkbox")
}

/// An order for missing licenses ends together with the customer's subscription.
fn subscription_end(of: &Customer, uri: &Uri) -> Option<Day> {
    let [va, tag, missing] = ["va", "tag", "quantity"].map(|name| query(uri, name));
    let lines = of
        .orders
        .iter()
        .filter(|order| !missing.is_empty() && order.virtual_account == va)
        .flat_map(|order| &order.lines);
    lines.filter(|line| line.tag == tag && line.is_open()).filter_map(|line| line.last_day).max()
}

async fn read_catalog(app: &App, viewer: &Viewer) -> Result<Catalog, Response> {
    app.read(viewer.operator()?, |snapshot, _| load_catalog(snapshot)).await
}

pub fn renewal_rules() -> Field {
    field("rules", "Rules").select([
        ("", "Those of the last term, unless a trial ends"),
        ("keep", "Those of the last term"),
        ("catalog", "Those of the catalog"),
    ])
}

pub fn reference() -> Field {
    field("reference", "Reference").hint("Optional, such as an invoice number. Each reference is processed only once.")
}

/// Nothing is chosen for the user, unless there is no other choice.
fn choice(field: Field, values: Vec<(String, String)>, wanted: &str) -> Field {
    let only = matches!(&values[..], [(only, _)] if wanted.is_empty() || only == wanted);
    let none = (!only).then(|| (String::new(), "Choose…".to_owned()));
    field.select(none.into_iter().chain(values)).value(wanted).required()
}

fn new_fields(of: &Customer, catalog: &Catalog, uri: &Uri, lines: usize) -> Vec<Field> {
    let place = |va: &str| if va.is_empty() { String::new() } else { format!("{}/{va}", of.name) };
    let places = of.accounts.iter().filter_map(|row| row.virtual_account.clone()).map(|va| (place(&va), va));
    let mut fields = vec![
        hidden("smart", &of.name),
        choice(field("place", "Virtual account"), places.collect(), &place(&query(uri, "va"))),
    ];
    let item = |line| if line == 1 { (query(uri, "tag"), query(uri, "quantity")) } else { Default::default() };
    fields.extend((1..=lines).flat_map(|line| item_fields(line, catalog, item(line))));
    fields.push(field("first", "First day").kind("date").hint("Leave empty to start now."));
    fields.extend(length());
    fields.extend([
        last_day("Or the last day").value(subscription_end(of, uri).map(String::from).unwrap_or_default()),
        field("perpetual", "Or perpetual: the licenses never expire").kind("checkbox"),
        reference(),
        field("billing", "Billing").select([
            ("", "No change (prepaid if new)"),
            ("prepaid", "Prepaid"),
            ("usage", "Usage"),
        ]),
        field("over-use", "Overage")
            .select([("", "No change"), ("allow", "Allow"), ("refuse", "Refuse")])
            .hint("This rule and the next three apply only during the term of this order."),
        field("grace", "Grace period")
            .number(0, MAX_GRACE_DAYS, "days")
            .hint("Enter 0 for a trial. Leave empty to keep the current value."),
        field("versions", "Versions").hint("For example, 4.x or 2..4. Leave empty to keep the current value."),
        field("maintenance", "Last day of maintenance").kind("date").hint("Leave empty to keep the current value."),
    ]);
    fields
}

fn order_form(action: Action, order: &OrderRow, uri: &Uri) -> (String, Fields) {
    let all = (action != Action::Change && order.lines.len() > 1).then(|| (String::new(), "All lines".to_owned()));
    let lines = order.lines.iter().map(|line| {
        let until = line.last_day.map_or_else(|| "perpetual".into(), |day| format!("until {day}"));
        (line.line.to_string(), format!("{}: {} of {}, {until}", line.line, line.quantity, line.tag))
    });
    let line = field("line", "Line").select(all.into_iter().chain(lines)).value(query(uri, "line"));
    let from = |label| field("from", label).kind("date").hint("Leave empty to apply it now.");
    let (verb, says, own) = match action {
        Action::Set | Action::Add | Action::Renew | Action::Subscription(_) => (
            "Renew",
            "The new order starts when this order or its latest renewal expires.",
            length()
                .into_iter()
                .chain([
                    last_day("Or the last day"),
                    field("first", "First day")
                        .about("first day")
                        .kind("date")
                        .hint("For a late renewal. By default, the renewal starts the day after the last term."),
                    quantity().hint("Defaults to the quantity at the end of this order or its latest renewal."),
                    renewal_rules(),
                ])
                .collect(),
        ),
        Action::Change => (
            "Change",
            "Enter a new quantity, a new last day, or both. Renewals are not affected.",
            vec![quantity(), from("First day with this quantity"), last_day("Last day"), final_end()],
        ),
        Action::Cancel => (
            "Cancel",
            "Other orders, including renewals, are not affected. Products can keep running during the grace \
             period.",
            vec![from("First day without the licenses"), final_end()],
        ),
    };
    let fields = Fields::new("", "", "Continue", [line].into_iter().chain(own).chain([reference()]));
    (format!("{verb} order {}", order.id), fields.says(says))
}

/// The customer of a new order.
fn buyer(uri: &Uri, form: &Form) -> String {
    let named = text(form, "smart").unwrap_or_else(|| query(uri, "smart"));
    if named.is_empty() { form.text("place").split('/').next().unwrap_or_default().to_owned() } else { named }
}

fn back(uri: &Uri, form: &Form) -> String {
    match (Action::of(uri), query(uri, "order"), query(uri, "smart")) {
        (Action::Add, ..) => customer::page_of(&buyer(uri, form)),
        (Action::Set, order, smart) if order.is_empty() && smart.is_empty() => subscription_list::PATH.into(),
        (Action::Set, order, smart) if order.is_empty() => customer::page_of(&smart),
        (_, order, _) => page_of(&order),
    }
}

/// The link to its customer, the title, and the form.
async fn state_form(app: &App, viewer: &Viewer, uri: &Uri, form: &Form) -> Result<(Cell, (String, Fields)), Response> {
    let existing =
        if query(uri, "order").is_empty() { None } else { Some(subscriptions::named(app, viewer, uri).await?) };
    let known = subscription_state::shown_items(existing.as_ref(), uri).len();
    // A line that the form cannot show would be taken for a removed one.
    if known > MAX_LINES {
        let why = format!("this form has room for {MAX_LINES} licenses; use `licraft central subscription set`");
        return Err(viewer
            .shell("/orders", "Subscription")
            .entered(entered(Form::default(), Problem::invalid(why)))
            .page());
    }
    let lines = (known + SPARE_LINES).max(line_count(form)).min(MAX_LINES);
    let fields = subscription_state::fields(existing.as_ref(), &read_catalog(app, viewer).await?, uri, lines);
    let fields = Fields::new("", "", "Continue", fields);
    let Some(of) = existing else {
        return Ok((link("Subscriptions", subscription_list::PATH), ("New subscription".into(), fields)));
    };
    let title = format!("Subscription {}", of.reference.as_ref().unwrap_or(&of.id));
    let says = "Enter its whole state. A lower quantity or a removed license takes effect now, with no grace period.";
    let crumb = customer::place(&of.orders[0].smart_account, &of.orders[0].virtual_account);
    let mut fields = fields.says(&of.to_string()).says(says);
    if let Some(later) = of.later_items() {
        let later = subscription_list::items_in_words(&later);
        fields = fields.says(&format!("It is scheduled to have {later} later. Saving this form replaces that."));
    }
    Ok((crumb, (title, fields)))
}

async fn form_page(app: &App, viewer: &Viewer, uri: &Uri, entered: Entered) -> Answer {
    let (smart, back) = (buyer(uri, &entered.form), back(uri, &entered.form));
    let (crumb, (title, fields)) = match Action::of(uri) {
        Action::Add if smart.is_empty() => return Ok(see_other(&href("/orders/for", [("show", &*query(uri, "tag"))]))),
        Action::Add => {
            let found = customer::named(app, viewer, &smart).await?;
            if found.accounts.is_empty() {
                return Ok(see_other(&href("/accounts/new", [("smart", &*smart)])));
            }
            let lines = (line_count(&entered.form) + usize::from(!query(uri, "add").is_empty())).clamp(2, MAX_LINES);
            let fields = new_fields(&found, &read_catalog(app, viewer).await?, uri, lines);
            let form = Fields::new("", "/orders/new", "Continue", fields)
                .says("This order adds to the customer's existing licenses. It does not change a subscription.")
                .or((lines < MAX_LINES).then_some(("Add a line", ADD_LINE)));
            (link(&smart, &back), (format!("New order for {smart}"), form))
        }
        Action::Set => state_form(app, viewer, uri, &entered.form).await?,
        Action::Subscription(action) => {
            let subscription = subscriptions::named(app, viewer, uri).await?;
            let first = &subscription.orders[0];
            let catalog = read_catalog(app, viewer).await?;
            (customer::place(&first.smart_account, &first.virtual_account), action.form(&subscription, &catalog))
        }
        action => {
            let order = named(app, viewer, uri).await?.order;
            (customer::place(&order.smart_account, &order.virtual_account), order_form(action, &order, uri))
        }
    };
    let mut shell = viewer.shell(Action::of(uri).section(), &title).entered(entered);
    shell.crumb = crumb;
    Ok(shell.form(fields.cancel(&back)).page())
}

pub async fn show(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    form_page(&app, viewer.operator()?, &uri, Entered::default()).await
}

fn new_order(form: &Form, smart_account: String, catalog: &Catalog) -> Result<AddOrder, Problem> {
    let virtual_account = form.text("place").strip_prefix(&format!("{smart_account}/")).map(str::to_owned);
    let virtual_account = virtual_account.ok_or_else(|| Problem::invalid("choose a virtual account").at("place"))?;
    let has_term = ["last", "days", "months", "years"].iter().any(|name| text(form, name).is_some());
    if has_term == text(form, "perpetual").is_some() {
        return Err(
            Problem::invalid("either give the length or the last day of the term, or choose perpetual").at("perpetual")
        );
    }
    let shared = NewLine {
        first_day: value(form, "first")?,
        last_day: value(form, "last")?,
        days: number(form, "days")?,
        months: number(form, "months")?,
        years: number(form, "years")?,
        billing: [BillingKind::Prepaid, BillingKind::Usage].into_iter().find(|b| b.as_str() == form.text("billing")),
        policy: PolicyChange {
            over_use: value(form, "over-use")?,
            grace_days: value(form, "grace")?,
            versions: text(form, "versions"),
            maintenance_until: text(form, "maintenance"),
            ..PolicyChange::default()
        },
        ..NewLine::default()
    };
    let reference = text(form, "reference");
    let lines = items(form, catalog)?.into_iter().map(|(tag, quantity)| NewLine { tag, quantity, ..shared.clone() });
    Ok(AddOrder { smart_account, virtual_account, virtual_account_id: None, reference, lines: lines.collect() })
}

fn request(form: &Form, uri: &Uri, catalog: &Catalog) -> Result<OrderAction, Problem> {
    let (order, reference) = (query(uri, "order"), text(form, "reference"));
    let (line, quantity, days) = (number(form, "line")?, number(form, "quantity")?, number(form, "days")?);
    let (from, last_day) = (value::<Day>(form, "from")?, value::<Day>(form, "last")?);
    Ok(match Action::of(uri) {
        Action::Set => subscription_state::request(form, catalog)?,
        Action::Add => OrderAction::Add(new_order(form, buyer(uri, form), catalog)?),
        Action::Renew => {
            let renewal = RenewOrder {
                reference,
                line,
                last_day,
                days,
                quantity,
                first_day: value(form, "first")?,
                months: number(form, "months")?,
                years: number(form, "years")?,
                rules: value(form, "rules")?,
            };
            OrderAction::Renew(order, renewal)
        }
        Action::Change => OrderAction::Change(order, ChangeOrder { reference, line, quantity, from, last_day }),
        Action::Cancel => OrderAction::Cancel(order, CancelOrder { reference, line, from }),
        Action::Subscription(action) => OrderAction::Subscription(order, action.request(form)?),
    })
}

/// Each confirmation has its own key, so one that is sent twice is carried out once.
pub async fn send(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri, form: Form) -> Answer {
    let catalog = read_catalog(&app, &viewer).await?;
    if !query(&uri, "add").is_empty() {
        return form_page(&app, &viewer, &uri, Entered { error: None, form }).await;
    }
    let action = match request(&form, &uri, &catalog) {
        Ok(action) => action,
        Err(problem) => return form_page(&app, &viewer, &uri, entered(form, problem)).await,
    };
    let mut shell = viewer.shell(Action::of(&uri).section(), "Confirm");
    let mut booking = Booking::from(action);
    booking.options.is_final = text(&form, "final").is_some();
    if let Some(key) = text(&form, "confirmed") {
        let mut confirmed = booking.clone();
        confirmed.options.quote = text(&form, "quote");
        match app.shared.request(viewer.caller(), Request::Book(confirmed).once(key)).await {
            Ok(Reply::Order(reply)) => return Ok(see_other(&page_of(&reply.order.id))),
            Ok(_) => return Err(unexpected()),
            Err(problem) if RefusalReason::of(&problem) == Some(RefusalReason::Changed) => {
                shell = shell.entered(entered(Form::default(), problem))
            }
            Err(problem) => return form_page(&app, &viewer, &uri, entered(form, problem)).await,
        }
    }
    let preview = match app.shared.read(|snapshot| preview_order(snapshot, booking)).await {
        Ok(preview) => preview,
        Err(problem) => return form_page(&app, &viewer, &uri, entered(form, problem)).await,
    };
    let more_lines: Vec<_> = (2..=line_count(&form)).flat_map(line_names).collect();
    let names = format!("{NAMES} tag {}", more_lines.join(" "));
    let quote = preview.quote.as_ref().map(|quote| quote.id.as_str());
    let fields = confirmed(&form, &names, Action::of(&uri).button(), "", quote).cancel(&back(&uri, &form));
    let buyer = SmartAccount::key(&preview.order.smart_account);
    let is_new_customer = app.read(&viewer, move |snapshot, _| Ok(snapshot.bytes(&buyer)?.is_none())).await?;
    Ok(order_confirmation::page(shell, (&preview, is_new_customer), fields, viewer.now))
}
