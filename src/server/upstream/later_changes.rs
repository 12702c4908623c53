//! Compares the future terms in a response from central with the terms that the server has.

use license::{AccountId, Entitlement, Millis, State, Term, quantity_at};
use std::collections::BTreeMap;

/// A future period for which a response changes the purchased quantity of a license.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaterChange {
    pub tag: String,
    pub name: String,
    pub start: Millis,
    pub end: Option<Millis>,
    pub purchased: u64,
    pub purchased_after: u64,
}

/// The terms of one license, without and with the response.
#[derive(Default)]
pub struct Comparison<'a> {
    pub name: &'a str,
    pub before: Vec<Term>,
    pub after: &'a [Term],
}

/// The changes that start after `now`, sorted by tag and time.
pub(crate) fn between(
    state: &State,
    account: AccountId,
    entitlements: &[Entitlement],
    now: Millis,
) -> Vec<LaterChange> {
    let mut licenses: BTreeMap<&str, Comparison<'_>> = BTreeMap::new();
    for license in state.licenses(account) {
        let pools = state.virtual_accounts(account).filter_map(|va| state.pool(va.id, license.id));
        let before = pools.flat_map(|pool| pool.terms.iter().cloned()).collect();
        licenses.insert(&license.tag, Comparison { name: &license.name, before, after: &[] });
    }
    for entitlement in entitlements {
        let comparison = licenses.entry(&entitlement.tag).or_default();
        comparison.name = &entitlement.name;
        comparison.after = &entitlement.terms;
    }
    licenses.iter().flat_map(|(tag, comparison)| comparison.changes(tag, now)).collect()
}

impl Comparison<'_> {
    pub fn changes(&self, tag: &str, now: Millis) -> Vec<LaterChange> {
        let terms = self.before.iter().chain(self.after);
        let mut starts: Vec<Millis> = terms.flat_map(|term| term.end.into_iter().chain([term.start])).collect();
        starts.retain(|start| *start > now);
        starts.push(now);
        starts.sort_unstable();
        starts.dedup_by_key(|start| (quantity_at(&self.before, *start), quantity_at(self.after, *start)));
        // The first period is the current one.
        let periods = (1..starts.len()).map(|index| LaterChange {
            tag: tag.to_owned(),
            name: self.name.to_owned(),
            start: starts[index],
            end: starts.get(index + 1).copied(),
            purchased: quantity_at(&self.before, starts[index]),
            purchased_after: quantity_at(self.after, starts[index]),
        });
        periods.filter(|period| period.purchased != period.purchased_after).collect()
    }
}
