//! What the records of one data version need to be those of the next.

use super::version_9;
use crate::alerts::{AlertKey, AlertKind};
use crate::allocation::{AllocationRule, Memberships};
use crate::demand::HistoryStart;
use crate::messages::Spelling;
use crate::pools::{Excess, Pool};
use crate::state::{Apply, Done};
use std::sync::Arc;

/// Carries out [`crate::Command::UseDataVersion`] for an older state.
pub fn raise(apply: &mut Apply<'_>, version: u64) -> Done {
    let before = apply.state.data_version();
    if version <= before {
        return apply.use_data_version(version);
    }
    let begins = |first: u64| before < first && first <= version;
    apply.state.overrides = super::overrides(version);
    if begins(4) {
        begin_orders(apply);
    }
    if begins(6) {
        fold_users(apply);
    }
    if begins(7) {
        // No alert has named a grace period yet.
        apply.former_graces = apply.state.licenses.keys().map(|license| (*license, 0)).collect();
        apply.watch_terms_anew();
    }
    if begins(8) {
        // Hosts now match more members.
        apply.state.index.memberships = Memberships::of(apply.state, &apply.state.index.domains);
        for va in Vec::from_iter(apply.state.index.memberships.keys().copied()) {
            apply.begin_regrouping(va);
        }
    }
    if begins(10) {
        keep_shortage_dates(apply);
        note_history_start(apply);
        // The port now presents a pending common name.
        apply.drop_alert(&AlertKey { kind: AlertKind::CommonNamePending, source: "server certificate".into() });
    }
    if begins(11) {
        give_pool_alerts_values(apply);
        apply.note_product_hosts();
    }
    apply.use_data_version(version)
}

/// Applies the rules of data version 4 to the renewals and loans that are already here.
fn begin_orders(apply: &mut Apply<'_>) {
    let state = &mut *apply.state;
    // The ring is all that was kept of events.
    state.meta.events_lost = state.events.get_min().filter(|(seq, _)| *seq > 1).map(|(_, oldest)| oldest.at);
    state.meta.orders_since = apply.now;
    let now = state.meta.expiry;
    for (account, license) in Vec::from_iter(state.licenses.values().map(|license| (license.account, license.id))) {
        apply.replace_terms(account, license, now, |_, mut held| {
            let later = held.last_mut().map(|default| default.extract_if(.., |term| term.start > now).collect());
            version_9::place_renewals(held, later.unwrap_or_default())
        });
    }
    for account in Vec::from_iter(apply.state.accounts.keys().copied()) {
        apply.substitute_anew(account, &[]);
    }
}

/// The names of users no longer have a case, so some rules merge.
fn fold_users(apply: &mut Apply<'_>) {
    let mut rules = Vec::from_iter(apply.state.allocation_rules.rows().cloned());
    rules.sort_by_key(|rule| (rule.va, rule.license, rule.count));
    rules.iter().for_each(|rule| apply.store_rule(rule.clone(), false));
    for rule in rules {
        apply.merge_rule(AllocationRule { target: apply.state.folded(&rule.target), ..rule }, Spelling::Case);
    }
    for pool in Vec::from_iter(apply.state.index.rules.keys().copied()) {
        apply.index_rules(pool);
    }
    apply.regroup_all();
}

/// Products were told dates that follow from the stored date of their shortage, so all of it becomes an excess.
fn keep_shortage_dates(apply: &mut Apply<'_>) {
    let excess = |pool: &Pool| Some(Excess { quantity: pool.shortage(), since: pool.out_of_compliance_since? });
    let short = Vec::from_iter(apply.state.pools.iter().filter_map(|(key, pool)| Some((*key, excess(pool)?))));
    for (key, excess) in short {
        if let Some(pool) = apply.state.pools.edit(&key, apply.changes) {
            pool.excess = Some(excess);
        }
    }
}

/// The seat history begins now. Reports must say so if seats were used before.
fn note_history_start(apply: &mut Apply<'_>) {
    let state = &*apply.state;
    let is_floating = |id| state.license(id).is_some_and(|license| license.policy.lease_seconds > 0);
    let mut pools = state.pools.keys().chain(state.usage.keys());
    if pools.any(|&(va, id)| is_floating(id) && state.first_use(va, id).is_some()) {
        *apply.state.history_start.edit(apply.changes) = Some(Arc::new(HistoryStart { at: apply.now }));
    }
}

/// Alerts are grouped by their values, and those about a term may not change for months.
fn give_pool_alerts_values(apply: &mut Apply<'_>) {
    let has_alert = |pool: &&Pool| !apply.state.pool_alerts(pool.va, pool.license).is_empty();
    for pool in Vec::from_iter(apply.state.pools.rows().filter(has_alert).cloned()) {
        apply.alert_shortage(&pool);
        apply.alert_terms(&pool, apply.announced_stop(&pool));
    }
}
