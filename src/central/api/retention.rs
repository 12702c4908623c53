//! Removes old records once a day, so that the store does not grow for ever. `docs/central.md` has each retention.

use super::KeptReply;
use crate::events::forget_audit_entries;
use crate::refusal::Result;
use crate::sales::{ORDER_TABLE, all_keys_of};
use crate::servers::{fold_sums, forget_usage_records, withdraw_registrations};
use crate::service::Service;
use crate::store::{AccountRecord, BOOKS_KEPT, Change, Registration, ServerRecord, Snapshot, TlsIssuer, decode};
use license::Millis;
use orders::OrderRecord;
use serde::Deserialize;
use std::collections::HashSet;

/// A [`KeptReply`] of any release, whatever its reply is.
#[derive(Deserialize)]
struct Dated {
    at: Millis,
}

/// The caller must hold `writer`.
pub fn tidy_if_due(service: &Service) -> Result<()> {
    let snapshot = &service.snapshot()?;
    let mut change = service.begin("")?;
    if change.now.0.abs_diff(change.meta.tidied.0) < Millis::DAY {
        return Ok(());
    }
    // Ages count up to the run before this one. So a clock that is wrong for less than a day removes nothing.
    let then = change.meta.tidied.min(change.now);
    change.meta.tidied = change.now;
    snapshot.each(&[KeptReply::TABLE], |key, value| {
        if decode::<Dated>(key, value)?.at.plus(KeptReply::KEPT) < then {
            change.batch.remove(key);
        }
        Ok(())
    })?;
    let cut = Millis(then.0.saturating_sub(BOOKS_KEPT));
    let oldest_order = forget_orders(snapshot, cut, &mut change)?;
    // The log is a chain, so everything since the oldest order stays with it.
    forget_audit_entries(snapshot, cut.min(oldest_order), &mut change)?;
    forget_servers(snapshot, cut, &mut change)?;
    forget_usage_records(snapshot, then, &mut change)?;
    fold_sums(snapshot, cut, &mut change)?;
    service.finish(change)
}

/// The first order of a subscription has its reference and files, so it stays as long as any renewal does. Returns when
/// the oldest remaining order was made, or else the present.
fn forget_orders(snapshot: &Snapshot, cut: Millis, change: &mut Change) -> Result<Millis> {
    let made = |order: &OrderRecord| order.history.iter().map(|event| event.at).min().unwrap_or_default();
    let mut oldest = change.now;
    let mut old = Vec::new();
    let mut kept_series = HashSet::new();
    snapshot.each(&[ORDER_TABLE], |key, value| {
        let order: OrderRecord = decode(key, value)?;
        if order.lines.iter().all(|line| line.is_over(cut)) && order.history.iter().all(|event| event.at < cut) {
            old.push(order);
        } else {
            oldest = oldest.min(made(&order));
            kept_series.extend(order.lines.iter().map(|line| line.series));
        }
        Ok(())
    })?;
    for order in old {
        let is_first = |series: u64| series / OrderRecord::MAX_LINES as u64 == order.number;
        let names_subscription = (order.reference.is_some() || !order.files.is_empty())
            && order.lines.iter().any(|line| is_first(line.series) && kept_series.contains(&line.series));
        if names_subscription {
            oldest = oldest.min(made(&order));
        } else {
            all_keys_of(&order).for_each(|key| change.batch.remove(&key));
        }
    }
    Ok(oldest)
}

fn forget_servers(snapshot: &Snapshot, cut: Millis, change: &mut Change) -> Result<()> {
    // With its old right, a forgotten account could register again.
    withdraw_registrations(snapshot, change, |known: &Registration| known.created < cut)?;
    for server in snapshot.scan::<ServerRecord>(&["server"])? {
        let accounts = snapshot.scan::<AccountRecord>(&["account", &server.uid])?;
        let old: Vec<_> = accounts.iter().filter(|account| account.closed.is_some_and(|at| at < cut)).collect();
        let mut keys: Vec<_> = old.iter().flat_map(|account| account.all_keys()).collect();
        if old.len() == accounts.len() && server.last_contact < cut && !server.revoked {
            keys.extend([ServerRecord::key(&server.uid), TlsIssuer::key(&server.uid)]);
            keys.extend(snapshot.keys(&["closed", &server.uid])?);
            keys.extend(snapshot.keys(&["released-tls-issuer", &server.uid])?);
        }
        keys.iter().for_each(|key| change.batch.remove(key));
    }
    Ok(())
}
