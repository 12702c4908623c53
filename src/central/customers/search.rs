//! Finds customers, orders and licenses by a part of their names or references.

use crate::caller::Caller;
use crate::catalog::load_catalog;
use crate::orders::{EntitlementRecord, OrderRecord, OrderRow, Reference, numbered_order};
use crate::refusal::Result;
use crate::store::{Snapshot, VirtualAccount};
use documents::LicenseTerms;
use input::name::look;
use std::collections::BTreeSet;

/// The highest number of results of each kind.
pub const MAX_RESULTS: usize = 25;

pub struct SearchResults {
    pub customers: Vec<String>,
    pub orders: Vec<OrderRow>,
    pub licenses: Vec<LicenseTerms>,
}

pub fn search_all(snapshot: &Snapshot, caller: &Caller, text: &str) -> Result<SearchResults> {
    let wanted = look(text);
    let matches = |name: &str| !wanted.is_empty() && look(name).contains(&wanted);
    let mut customers = snapshot.names(&["smart-account"])?;
    customers.retain(|name| caller.sees(name) && matches(name));
    let places = snapshot.scan::<VirtualAccount>(&["virtual-account"])?.into_iter();
    customers.extend(
        places
            .filter(|va| caller.sees(&va.smart_account) && matches(&va.name) && !matches(&va.smart_account))
            .map(|va| va.smart_account),
    );
    customers.dedup();
    customers.truncate(MAX_RESULTS);

    let mut references = snapshot.names(&[Reference::TABLE])?;
    references.retain(|reference| matches(reference));
    // An exact match comes first.
    references.sort_by_key(String::len);
    let referred =
        references.iter().map(|name| snapshot.require(&Reference::key(name)).map(|used: Reference| used.order));
    let own = snapshot.own_account(caller)?;
    let mut orders = Vec::<OrderRow>::new();
    for number in OrderRecord::number_of(&text.to_lowercase()).map(Ok).into_iter().chain(referred) {
        let Some(order) = numbered_order(snapshot, number?)? else { continue };
        let visible = own.as_ref().is_none_or(|own| own.id == order.smart_account_id);
        if visible && orders.iter().all(|known| known.id != order.id()) {
            orders.push(order.row(snapshot.now));
        }
        if orders.len() == MAX_RESULTS {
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
    Ok(SearchResults { customers, orders, licenses })
}
