//! The dates of an account: its terms, and what it needs a synchronization for.

use super::{Expiry, open_severity};
use license::{Account, AccountStatus, AlertKind, Millis, Place, Pool, SYNC_DROPPED, SYNC_DUE, Severity, State};
use upstream::Deadlines;

pub(super) fn expiries(state: &State, account: &Account) -> Vec<Expiry> {
    if account.status != AccountStatus::Active {
        return Vec::new();
    }
    let name = &account.name;
    let deadlines = Deadlines::of_account(state, account);
    let open = |kind: AlertKind, about: &str| open_severity(state, kind, format!("{name}{about}"));
    let renewed = |subject: &str, due: Option<Millis>, severity: Option<Severity>, effect: &'static str| {
        let subject = format!("{subject} of account {name}");
        let expiry = Expiry::of_server(subject, due?, effect, "A synchronization renews it.");
        Some(Expiry { place: Place::Account(account.id), account: Some(account.id), severity, ..expiry })
    };
    let synchronized = [
        renewed(
            "The offline period",
            account.sync.due.map(|due| due.plus(SYNC_DROPPED - SYNC_DUE)),
            open(AlertKind::SynchronizationOverdue, ""),
            "After that, central rejects this server until the vendor re-adopts it.",
        ),
        renewed(
            "A vendor proof",
            deadlines.proof_expires,
            open(AlertKind::ProofExpiring, ": proofs").or_else(|| open(AlertKind::ProofExpired, ": proofs")),
            "After that, products that require a proof lose their licenses.",
        ),
        renewed(
            "The certificate",
            deadlines.chain_expires,
            open(AlertKind::SynchronizationNeeded, ": certificates"),
            "After that, products cannot register or renew their licenses.",
        ),
    ];
    let pools = state.virtual_accounts(account.id).flat_map(|va| state.pools(va.id));
    synchronized.into_iter().flatten().chain(pools.filter_map(|pool| next_term(state, pool))).collect()
}

/// The next end of a term that leaves fewer licenses.
fn next_term(state: &State, pool: &Pool) -> Option<Expiry> {
    let (end, _) = pool.expiring(u64::MAX)?;
    let va = state.virtual_account(pool.va)?;
    let subject = format!("A term of {} in {}", state.license(pool.license)?.tag, va.name);
    let last_moment = Millis(end.0.saturating_sub(1));
    Some(Expiry {
        place: Place::VirtualAccount(va.id),
        account: Some(va.account),
        severity: open_severity(state, AlertKind::LicensesExpiring, state.pool_alert_source(va.id, pool.license)?),
        ..Expiry::of_server(subject, last_moment, "After that, there are fewer licenses.", "Renew it with the vendor.")
    })
}
