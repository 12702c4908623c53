//! The files of allocation rules: licraft's own rule file, FlexNet options files, and lists of group members.

mod cost;
pub mod flexnet;
pub mod members;
mod read;
#[cfg(test)]
mod tests;
mod write;

use license::{MemberKind, Members, NamedTarget, OverUse, RuleKind};
use std::collections::{BTreeMap, BTreeSet};

/// The largest file, in bytes. It holds the most members that a server can have, with names of 35 bytes.
pub const MAX_FILE: usize = 8 << 20;

/// The keys of a group.
const MEMBER_KEYS: [(&str, MemberKind); 3] =
    [("users", MemberKind::User), ("hosts", MemberKind::Host), ("subnets", MemberKind::Subnet)];

/// The groups and rules of an account. `docs/allocation.md` describes its TOML form.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RuleFile {
    /// If set, the file cannot be applied to another account.
    pub account: Option<String>,
    /// If set, the file covers only this virtual account.
    pub virtual_account: Option<String>,
    /// By tag. `None` leaves the limits as they are.
    pub overage: Option<BTreeMap<String, OverUse>>,
    /// For `virtual_account`, or else for the default virtual account.
    pub main: Section,
    pub others: BTreeMap<String, Section>,
}

/// The groups and rules of one virtual account.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Section {
    pub groups: BTreeMap<String, Members>,
    /// For some of the `groups`: the kinds of members that the file leaves as they are.
    pub external: BTreeMap<String, BTreeSet<MemberKind>>,
    /// By tag, or `*`.
    pub licenses: BTreeMap<String, LicenseRules>,
}

/// The count of each rule of a license.
pub type LicenseRules = BTreeMap<(RuleKind, NamedTarget), u64>;

/// A value for an error message, in quotes and not longer than a line.
fn quoted(text: &str) -> String {
    const LONGEST: usize = 60;
    let start: String = text.chars().take(LONGEST).map(|c| if c.is_control() { '?' } else { c }).collect();
    format!("\"{start}{}\"", if text.chars().nth(LONGEST).is_some() { "..." } else { "" })
}
