//! The rules that data version 8 has replaced.

use super::{version_8, version_9};
use crate::command::Command;
use crate::state::{Apply, Done, Overrides};

pub const RULES: Overrides = Overrides {
    carry_out: Some(carry_out),
    // The reservations of a substitute can take away the instance's own.
    unreserved: Some(|state, instance, license, free| state.beside_reservations(instance, license, free).0),
    // Rules apply neither to borrowing nor to substitutes, and seats are kept for a waiter whom a rule denies.
    rule_against_borrowing: Some(|| None),
    has_substitute_rules: Some(|| false),
    is_barred: Some(|| false),
    ..version_8::RULES
};

pub fn carry_out(apply: &mut Apply<'_>, command: &Command) -> Done {
    forget_short_hosts(apply);
    let outcome = version_9::carry_out(apply, command);
    if apply.state.data_version() < 8 {
        forget_short_hosts(apply);
        // A later rule file names the revision from which it starts, and these versions count none.
        apply.state.rule_revisions.retain(apply.changes, |_| false);
    }
    outcome
}

/// A host without a domain matches no member that has one.
fn forget_short_hosts(apply: &mut Apply<'_>) {
    let memberships = &mut apply.state.index.memberships;
    for va in Vec::from_iter(memberships.keys().copied()) {
        memberships[&va].short_hosts = Default::default();
    }
}
