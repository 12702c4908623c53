//! Leads from a button to the form that sells: that of the subscription which has the license, or else a new one.

use super::{Answer, App, Viewer, subscription_state};
use crate::customers::Ending;
use crate::refusal::Result;
use crate::sales::book_of;
use crate::store::{Snapshot, VirtualAccount};
use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use orders::{LineStatus, SubscriptionRow};
use std::sync::Arc;
use web::form::query;
use web::list::href;
use web::table::Verb;
use web::view::see_other;

pub const MORE: &str = "/sell";

/// The button that sells a customer `missing` more of a license. Each value but `smart` can be empty.
pub fn more([smart, va, tag]: [&str; 3], missing: Option<u64>) -> Verb {
    let missing = missing.filter(|count| *count > 0).map(|count| count.to_string()).unwrap_or_default();
    Verb::link("Sell", href(MORE, [("smart", smart), ("va", va), ("tag", tag), ("quantity", &missing)]))
}

/// The button that opens a subscription with its next period filled in.
pub fn renewal(of: &Ending) -> Verb {
    let what = if of.maintenance { "renew-maintenance" } else { "renew" };
    Verb::link(
        "Renew",
        href(subscription_state::PATH, [("order", &*of.subscription), (what, &of.last_day.to_string())]),
    )
}

fn form_for_more(snapshot: &Snapshot, [smart, va, tag, quantity]: [&str; 4]) -> Result<String> {
    let mut accounts = snapshot.scan::<VirtualAccount>(&["virtual-account", smart])?;
    accounts.retain(|account| va.is_empty() || account.name == va);
    let books = accounts.into_iter().map(|account| book_of(snapshot, account)).collect::<Result<Vec<_>>>()?;
    let edit = |id: &str| href(subscription_state::PATH, [("order", id), ("tag", tag), ("quantity", quantity)]);

    let mut subscriptions: Vec<_> = books.iter().flat_map(|book| book.subscriptions(snapshot.now)).collect();
    subscriptions.retain(|row| row.status != LineStatus::Cancelled);
    let sells =
        |row: &&SubscriptionRow| row.status == LineStatus::Active && row.items.iter().any(|item| item.tag == tag);
    // Only the vendor knows which of several should grow.
    if subscriptions.iter().filter(sells).count() > 1 {
        return Ok(super::customer::page_of(smart));
    }
    if let Some(owner) = books.iter().find_map(|book| book.subscription_with(tag, snapshot.now)) {
        return Ok(edit(&owner.id));
    }
    Ok(match &subscriptions[..] {
        [only] => edit(&only.id),
        [_, _, ..] if tag.is_empty() => super::customer::page_of(smart),
        _ => href(subscription_state::PATH, [("smart", smart), ("va", va), ("tag", tag), ("quantity", quantity)]),
    })
}

pub async fn lead_to_more(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let values = ["smart", "va", "tag", "quantity"].map(|name| query(&uri, name));
    let form = app.read(&viewer, move |snapshot, _| form_for_more(snapshot, values.each_ref().map(String::as_str)));
    Ok(see_other(&form.await?))
}
