//! What a release has decided, without its events, alerts and history.

use license::*;
use std::fmt::Write;

/// The outcome of a command, and the accounts, ids, terms, grants and audit log after it. One line for each thing.
pub fn decisions(outcome: &Outcome, state: &State) -> String {
    let mut text = match outcome {
        Outcome::Authorized(response) => {
            let dates = |one: &LicenseStatus| [one.borrowed_until, one.valid_until].map(|date| date.map(|date| date.0));
            let grant = |one: &LicenseStatus| (one.tag.clone(), one.count, dates(one));
            let granted = Vec::from_iter(response.licenses.iter().map(grant));
            let denied = Vec::from_iter(response.refused.iter().map(|one| (&one.tag, one.count)));
            format!("granted {granted:?}, denied {denied:?}\n")
        }
        Outcome::Registered(registered) => format!("registered {} {}\n", registered.instance, registered.repeated),
        Outcome::Created(id) => format!("created {id}\n"),
        Outcome::Refused(_) => "refused\n".to_owned(),
        _ => "done\n".to_owned(),
    };
    let mut add = |line: std::fmt::Arguments<'_>| writeln!(text, "{line}").unwrap();
    add(format_args!("last id {}", state.meta().last_id));
    add(format_args!("audit log {}", hex::encode(state.meta().audit_head)));
    for user in state.users() {
        add(format_args!("user {} {} {}", user.name, user.role, user.disabled));
    }
    for vendor in state.vendors() {
        add(format_args!("vendor {} {} {}", vendor.id.0, vendor.name, state.shares_demand(vendor.id)));
    }
    for account in state.accounts() {
        add(format_args!("account {} {} {}", account.id, account.name, account.status));
        for license in state.licenses(account.id) {
            add(format_args!("license {} {}", license.id, license.tag));
        }
        for va in state.virtual_accounts(account.id) {
            add(format_args!("virtual account {} {}", va.id, va.name));
            for pool in state.pools(va.id).filter(|pool| pool.in_use > 0 || !pool.terms.is_empty()) {
                let term = |term: &Term| (term.quantity, term.start.0, term.end.map(|end| end.0), term.series);
                let terms = Vec::from_iter(pool.terms.iter().map(term));
                let short_since = pool.out_of_compliance_since.map(|since| since.0);
                add(format_args!("pool {} {terms:?} {} {short_since:?}", pool.license, pool.in_use));
            }
            for rule in state.allocation_rules(va.id) {
                add(format_args!("rule {} {} {} {}", rule.license, rule.kind, rule.name, rule.count));
            }
        }
    }
    for token in state.all_tokens() {
        add(format_args!("token {} {} {}", token.id, token.uses, token.revoked));
    }
    for instance in state.instances(None).chain(state.unreturned()) {
        let seat = |seat: &Seat| (seat.license.0, seat.lease_seconds, seat.until.map(|until| until.0));
        let seats = Vec::from_iter(instance.seats.iter().map(seat));
        let usage = Vec::from_iter(instance.usage.iter().map(|(license, count)| (license.0, *count)));
        add(format_args!("instance {} {} {} {usage:?} {seats:?}", instance.id, instance.va, instance.number()));
    }
    for waiter in state.waiters() {
        let counts = Vec::from_iter(waiter.counts.iter().map(|(license, count)| (license.0, *count)));
        add(format_args!("waiter {} {} {counts:?}", waiter.instance, waiter.ticket));
    }
    text
}
