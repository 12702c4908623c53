//! Finds customers, subscriptions and licenses by a part of their names, details or references.

use crate::caller::Caller;
use crate::refusal::Result;
use crate::sales::{EntitlementRecord, Reference, book_with, load_catalog, numbered_order, subscriptions_of};
use crate::store::{SmartAccount, Snapshot, VirtualAccount};
use documents::LicenseTerms;
use input::name::look;
use orders::{OrderRecord, SubscriptionRow};
use std::collections::BTreeSet;

/// The highest number of results of each kind.
pub const MAX_RESULTS: usize = 25;

pub struct SearchResults {
    pub customers: Vec<SmartAccount>,
    /// Those with a matching order or request.
    pub subscriptions: Vec<SubscriptionRow>,
    pub licenses: Vec<LicenseTerms>,
}

pub fn search_all(snapshot: &Snapshot, caller: &Caller, text: &str) -> Result<SearchResults> {
    let wanted = look(text);
    let matches = |name: &str| !wanted.is_empty() && look(name).contains(&wanted);
    let places = snapshot.scan::<VirtualAccount>(&["virtual-account"])?.into_iter();
    let by_place: BTreeSet<_> = places.filter(|va| matches(&va.name)).map(|va| va.smart_account).collect();
    let is_named = |customer: &SmartAccount| customer.search_terms().any(|text| matches(text));
    let mut customers = snapshot.scan::<SmartAccount>(&["smart-account"])?;
    customers
        .retain(|customer| caller.sees(&customer.name) && (by_place.contains(&customer.name) || is_named(customer)));
    // An exact external id comes first, and a match of only a virtual account last.
    customers
        .sort_by_cached_key(|customer| (customer.details.external_id.as_deref() != Some(text), !is_named(customer)));
    customers.truncate(MAX_RESULTS);

    let mut references = snapshot.names(&[Reference::TABLE])?;
    references.retain(|reference| matches(reference));
    // An exact match comes first.
    references.sort_by_key(String::len);
    let referred =
        references.iter().map(|name| snapshot.require(&Reference::key(name)).map(|used: Reference| used.order));
    let own = snapshot.own_account(caller)?;
    let mut subscriptions = Vec::<SubscriptionRow>::new();
    for number in OrderRecord::number_of(&text.to_lowercase()).map(Ok).into_iter().chain(referred) {
        let Some(order) = numbered_order(snapshot, number?)? else { continue };
        if own.as_ref().is_some_and(|own| own.id != order.smart_account_id) {
            continue;
        }
        let Some((book, index)) = book_with(snapshot, &order)? else { continue };
        let first = book.orders()[book.first_order(index)].id();
        if subscriptions.iter().all(|known| known.id != first) {
            subscriptions.extend(subscriptions_of(snapshot, &book)?.into_iter().filter(|row| row.id == first));
        }
        if subscriptions.len() == MAX_RESULTS {
            break;
        }
    }

    let mut licenses: Vec<_> = match &own {
        None => load_catalog(snapshot)?.licenses().cloned().collect(),
        Some(own) => snapshot
            .scan::<EntitlementRecord>(&["entitlement", &own.name])?
            .into_iter()
            .map(|held| held.license)
            .collect(),
    };
    let mut seen = BTreeSet::new();
    licenses.retain(|license| (matches(&license.tag) || matches(&license.name)) && seen.insert(license.tag.clone()));
    licenses.truncate(MAX_RESULTS);
    Ok(SearchResults { customers, subscriptions, licenses })
}
