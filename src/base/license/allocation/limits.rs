//! The limits and periods of rules and groups.

use crate::basics::Millis;

/// The same for all kinds of rules, since data version 6. A change of a rule reads them all.
pub(crate) const MAX_ALLOCATION_RULES: usize = 2_000;
/// The groups of a server, and their members together: about 60 MB.
pub(crate) const MAX_GROUPS: usize = 20_000;
pub(crate) const MAX_GROUP_MEMBERS: usize = 200_000;
/// The members that one command adds and removes, so that other commands do not wait long.
pub const MEMBERS_PER_COMMAND: usize = 20_000;
/// The rules and members that one file changes, for the same reason.
pub(crate) const CHANGES_PER_RULE_FILE: usize = 50_000;
/// How long after a change a waiter that matches no allow rule keeps its position: the time to type the next command.
pub(crate) const RULES_SETTLE: u64 = Millis::MINUTE;
/// The use of a rule is stored at most this often, so that most requests write no further record.
pub(crate) const RULE_USE_INTERVAL: u64 = Millis::MINUTE;
/// How long a bypassed rule is reported. It covers a product that runs once a week.
pub(crate) const BYPASS_MEMORY: u64 = 8 * Millis::DAY;
