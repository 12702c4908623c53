//! The form that takes the whole state of a subscription, for a first sale and for every later change.

use super::order_forms::{item_fields, items};
use super::values::{text, value};
use axum::http::Uri;
use net::Problem;
use orders::{Catalog, LineStatus, OrderAction, Subscription, SubscriptionItem, SubscriptionState};
use web::fields::{Field, field, hidden};
use web::form::{Form, query};

pub const PATH: &str = "/subscriptions/set";

/// The items that the form shows: those of the subscription, and what the link to the form adds to them.
pub fn shown_items(existing: Option<&Subscription>, uri: &Uri) -> Vec<(String, String)> {
    let items = existing.map(Subscription::items).unwrap_or_default();
    let tag = query(uri, "tag");
    let missing = query(uri, "quantity");
    let is_new = !tag.is_empty() && items.iter().all(|item| item.tag != tag);
    let mut added = missing.parse::<u64>().unwrap_or(0);
    let mut shown = Vec::new();
    for item in items {
        let more = if item.tag == tag { std::mem::take(&mut added) } else { 0 };
        shown.push((item.tag, item.quantity.saturating_add(more).to_string()));
    }
    if is_new {
        shown.push((tag, missing));
    }
    shown
}

/// Who buys: only a new subscription asks for that.
fn buyer_fields(existing: Option<&Subscription>, uri: &Uri) -> Vec<Field> {
    if let Some(of) = existing {
        return vec![hidden("subscription", &of.id)];
    }
    vec![
        field("subscription", "Subscription ID")
            .about("reference")
            .required()
            .hint("Your own ID, such as that of your billing system, or an invoice number."),
        field("smart", "Customer")
            .about("smart account")
            .value(query(uri, "smart"))
            .hint("The name or the external ID of a customer. A new name creates the customer."),
        field("customer", "External ID").hint("Optional, for a new customer: their ID in your billing system."),
        field("va", "Virtual account")
            .about("virtual account")
            .value(query(uri, "va"))
            .hint("Needed only if the customer has several."),
    ]
}

/// With room for so many `lines`.
pub fn fields(existing: Option<&Subscription>, catalog: &Catalog, uri: &Uri, lines: usize) -> Vec<Field> {
    let items = shown_items(existing, uri);
    let status = match existing {
        Some(of) if of.status == LineStatus::Suspended => "suspended",
        Some(of) if of.status == LineStatus::Cancelled => "cancelled",
        Some(of) if of.trial => "trial",
        _ => "active",
    };
    let checkbox = |name: &str, label: &str, is_set: bool| {
        field(name, label).kind("checkbox").value(if is_set { "yes" } else { "" })
    };
    let statuses = [
        ("active", "Active: paid, or a payment is late"),
        ("trial", "Trial"),
        ("suspended", "Suspended: withheld from now on"),
        ("cancelled", "Cancelled or refunded: ends now"),
    ];
    let mut fields = buyer_fields(existing, uri);
    let item = |line: usize| items.get(line - 1).cloned().unwrap_or_default();
    fields.extend((1..=lines).flat_map(|line| item_fields(line, catalog, item(line))));
    fields.extend([
        field("status", "Status").select(statuses).value(status),
        field("last", "Paid until")
            .about("paid until")
            .kind("date")
            .value(existing.and_then(|of| of.last_day).map(String::from).unwrap_or_default())
            .hint("The last paid day, or the last day of the trial (UTC)."),
        checkbox(
            "ends",
            "It ends then: no renewal and no grace period",
            existing.is_some_and(|of| of.cancelled && of.status == LineStatus::Active),
        ),
        checkbox(
            "perpetual",
            "Or perpetual: the licenses never expire",
            existing.is_some_and(|of| of.last_day.is_none() && !of.items().is_empty()),
        ),
    ]);
    fields
}

pub fn request(form: &Form, catalog: &Catalog) -> Result<OrderAction, Problem> {
    let id =
        text(form, "subscription").ok_or_else(|| Problem::invalid("give the subscription an ID").at("subscription"))?;
    let status = value(form, "status")?.ok_or_else(|| Problem::invalid("choose a status").at("status"))?;
    let items = items(form, catalog)?.into_iter().map(|(tag, quantity)| SubscriptionItem { tag, quantity });
    let state = SubscriptionState {
        customer: text(form, "customer"),
        customer_name: text(form, "smart"),
        virtual_account: text(form, "va"),
        items: items.collect(),
        status,
        paid_until: value(form, "last")?,
        perpetual: text(form, "perpetual").is_some(),
        ends: text(form, "ends").is_some(),
        event_time: None,
    };
    Ok(OrderAction::Set(id, state))
}
