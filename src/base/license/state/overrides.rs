//! The decisions that [`crate::former`] replaces while it replays the log of an older release. A log has commands and no
//! outcomes, so another decision would give later commands other ids.
//!
//! A rule that starts with [`overridable!`] does not depend on a version, and a running node never replaces it. Each
//! field is named after its rule, and gets those arguments that the older rules need.

use super::{Apply, Done, State};
use crate::allocation::Reservations;
use crate::basics::{AccountId, LicenseId, Millis, RefusedLicense, VirtualAccountId};
use crate::command::Command;
use crate::history::AuditLine;
use crate::pools::{Loan, Pool};
use crate::products::{Counts, Instance, Sender};
use crate::terms::{Bridge, License, Term};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Returns the result of the rule's replacement, if it has one.
macro_rules! overridable {
    ($state:expr, $rule:ident($($argument:expr),*)) => {
        if let Some(rule) = $state.overrides.and_then(|overrides| overrides.$rule) {
            return rule($($argument),*);
        }
    };
}
pub(crate) use overridable;

type Places = Vec<Vec<Term>>;
type Balances = BTreeMap<LicenseId, i64>;
type HolderDate = fn(&State, VirtualAccountId, &License, u64) -> Option<Millis>;

macro_rules! overrides {
    ($($rule:ident: $type:ty,)+) => {
        // Each type is the signature of a rule, which an alias would only hide.
        #[allow(clippy::type_complexity)]
        pub(crate) struct Overrides {
            $(pub $rule: Option<$type>,)+
        }

        impl Overrides {
            pub const NONE: Self = Self { $($rule: None,)+ };
        }
    };
}

overrides! {
    carry_out: fn(&mut Apply<'_>, &Command) -> Done,
    audit_line: fn(&State, &str, &Command) -> Option<AuditLine>,

    share_terms: fn(&State, Places, Vec<Term>) -> Places,
    place_renewals: fn(Places, Vec<Term>, Bridge) -> Places,
    split_terms: fn(Vec<Term>, u64, Option<Millis>, Millis) -> Result<[Vec<Term>; 2], u64>,

    free: fn(&State, VirtualAccountId, LicenseId) -> Option<u64>,
    substituted: fn(Vec<Loan>, Balances) -> (Vec<Loan>, Balances),
    graced_after: fn() -> u64,
    allowed_until: fn() -> Option<Millis>,
    grace_ends: HolderDate,
    borrowable_until: HolderDate,
    shortage_by_term: fn(&State, &Pool) -> u64,
    shortage_began: fn(&Apply<'_>, VirtualAccountId, LicenseId) -> Option<Millis>,
    note_grant: fn(&mut Apply<'_>, VirtualAccountId, LicenseId),

    user_key: fn(&str) -> Cow<'_, str>,
    unreserved: fn(&State, &Instance, &License, u64) -> u64,
    reservations_with: fn(&State, &Instance, LicenseId) -> Option<Reservations>,
    rule_against_borrowing: fn() -> Option<String>,
    has_substitute_rules: fn() -> bool,

    use_with_queue: fn(&mut Apply<'_>, &mut Instance, AccountId, Counts, &mut Vec<RefusedLicense>, &Sender),
    left_by_queue: fn(&State, &Instance, LicenseId, u64) -> u64,
    borrowing_delays_queue: fn() -> bool,
    is_barred: fn() -> bool,
    deal_turn: fn() -> (u64, u64),
}

impl std::fmt::Debug for Overrides {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Overrides")
    }
}

impl PartialEq for Overrides {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for Overrides {}
