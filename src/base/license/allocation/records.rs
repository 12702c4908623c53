//! Allocation rules, and the groups that they name.

use super::fold;
use crate::basics::{AccountId, GroupId, InstanceId, LicenseId, Millis, VirtualAccountId, names};
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::collections::BTreeMap;
use std::fmt;

/// An administrator's rule for one license in one virtual account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AllocationRule {
    pub va: VirtualAccountId,
    /// Can be [`LicenseId::ALL`].
    pub license: LicenseId,
    pub kind: RuleKind,
    pub target: RuleTarget,
    /// The name of the target, as the administrator spelled it.
    pub name: String,
    /// See [`RuleKind::value`].
    pub count: u64,
}

/// What a rule does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum RuleKind {
    Reserve,
    Cap,
    /// Once a license has such a rule, nobody gets it without one.
    Allow,
    Deny,
    /// Denies the products that would bypass any rule because they have no user, host or address.
    DenyUnidentified,
    /// Once a license has such a rule, nobody borrows it without one.
    AllowBorrow,
    DenyBorrow,
    /// The longest borrowing period.
    MaxBorrow,
    /// How many licenses cannot be borrowed.
    Keep,
    /// After how long an idle seat goes to a waiter.
    IdleTimeout,
}

/// What the count of a rule means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleValue {
    /// The count is 0.
    None,
    Licenses,
    Seconds,
}

impl RuleKind {
    /// Every kind, in the stored order.
    pub fn all() -> impl Iterator<Item = Self> {
        // A match, so that a new kind cannot be forgotten.
        std::iter::successors(Some(Self::Reserve), |kind| match kind {
            Self::Reserve => Some(Self::Cap),
            Self::Cap => Some(Self::Allow),
            Self::Allow => Some(Self::Deny),
            Self::Deny => Some(Self::DenyUnidentified),
            Self::DenyUnidentified => Some(Self::AllowBorrow),
            Self::AllowBorrow => Some(Self::DenyBorrow),
            Self::DenyBorrow => Some(Self::MaxBorrow),
            Self::MaxBorrow => Some(Self::Keep),
            Self::Keep => Some(Self::IdleTimeout),
            Self::IdleTimeout => None,
        })
    }

    #[must_use]
    pub const fn value(self) -> RuleValue {
        match self {
            Self::Allow | Self::Deny | Self::DenyUnidentified | Self::AllowBorrow | Self::DenyBorrow => RuleValue::None,
            Self::Reserve | Self::Cap | Self::Keep => RuleValue::Licenses,
            Self::MaxBorrow | Self::IdleTimeout => RuleValue::Seconds,
        }
    }

    /// Whether such a rule can be for everyone, or else for a user, group or label.
    #[must_use]
    pub const fn accepts(self, is_for_everyone: bool) -> bool {
        match self {
            Self::Reserve | Self::Cap | Self::Allow | Self::Deny | Self::AllowBorrow => !is_for_everyone,
            Self::DenyUnidentified | Self::Keep => is_for_everyone,
            Self::DenyBorrow | Self::MaxBorrow | Self::IdleTimeout => true,
        }
    }

    pub(crate) const fn occasion(self) -> Occasion {
        match self {
            Self::Reserve | Self::Cap | Self::Allow | Self::Deny | Self::DenyUnidentified => Occasion::Request,
            Self::AllowBorrow | Self::DenyBorrow | Self::MaxBorrow | Self::Keep => Occasion::Borrowing,
            Self::IdleTimeout => Occasion::Idleness,
        }
    }

    /// Whether a product gains by not matching such a rule.
    pub(crate) const fn restricts_target(self) -> bool {
        match self {
            Self::Cap | Self::Deny | Self::DenyBorrow | Self::MaxBorrow | Self::IdleTimeout => true,
            Self::Reserve | Self::Allow | Self::AllowBorrow | Self::DenyUnidentified | Self::Keep => false,
        }
    }

    /// Whether a product that lacks a name with which such a rule is compared is denied.
    pub(crate) const fn requires_names(self) -> bool {
        matches!(self, Self::Cap | Self::Deny | Self::DenyBorrow)
    }

    /// A rule of this kind in words.
    #[must_use]
    pub fn describe(self, target: &NamedTarget, count: u64) -> String {
        let duration = || input::duration::text(count);
        match self {
            Self::Reserve => format!("reserve {count} for {target}"),
            Self::Cap if matches!(target, NamedTarget::User(name) if fold(name) == "*") => {
                format!("cap each user at {count}")
            }
            Self::Cap => format!("cap {target} at {count}"),
            Self::Allow | Self::Deny => format!("{self} {target}"),
            Self::DenyUnidentified => "deny products without a user or host".to_owned(),
            Self::AllowBorrow => format!("allow {target} to borrow"),
            Self::DenyBorrow => format!("deny borrowing to {target}"),
            Self::MaxBorrow => format!("limit borrowing by {target} to {}", duration()),
            Self::Keep => format!("keep {count} from being borrowed"),
            Self::IdleTimeout => format!("reclaim idle seats of {target} after {}", duration()),
        }
    }
}

/// When a rule is consulted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Occasion {
    Request,
    Borrowing,
    Idleness,
}

impl LicenseId {
    /// In a rule: each license of the account, including later ones.
    pub const ALL: Self = Self(0);
}

/// To whom a rule applies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum RuleTarget {
    /// In a stored rule, the name is folded like [`crate::Holder::folded_user`].
    User(SmolStr),
    Label(SmolStr),
    Group(GroupId),
    Everyone,
}

/// A [`RuleTarget`] as an administrator writes it. Its group need not exist yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum NamedTarget {
    Everyone,
    Group(String),
    User(String),
    Label(String),
}

impl fmt::Display for NamedTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Everyone => f.write_str("everyone"),
            Self::Group(name) => write!(f, "group {name}"),
            Self::User(name) => write!(f, "user {name}"),
            Self::Label(name) => write!(f, "label {name}"),
        }
    }
}

impl RuleTarget {
    /// The target of the cap for each user who has no other one.
    pub(crate) const EACH_USER: Self = Self::User(SmolStr::new_inline("*"));
    /// Sorts before all others.
    pub(crate) const FIRST: Self = Self::User(SmolStr::new_inline(""));
}

impl SeatRule {
    pub(crate) fn generalized(self, name: &str) -> (RuleKind, RuleTarget) {
        match self {
            Self::Reservation => (RuleKind::Reserve, RuleTarget::Label(name.into())),
            Self::Cap => (RuleKind::Cap, RuleTarget::User(name.into())),
        }
    }
}

impl AllocationRule {
    #[must_use]
    pub fn named_target(&self) -> NamedTarget {
        match self.target {
            RuleTarget::User(_) => NamedTarget::User(self.name.clone()),
            RuleTarget::Label(_) => NamedTarget::Label(self.name.clone()),
            RuleTarget::Group(_) => NamedTarget::Group(self.name.clone()),
            RuleTarget::Everyone => NamedTarget::Everyone,
        }
    }

    pub(crate) fn key(&self) -> (VirtualAccountId, LicenseId, RuleKind, RuleTarget) {
        (self.va, self.license, self.kind, self.target.clone())
    }

    /// The same rule in the terms of data version 2, if that has such rules.
    #[must_use]
    pub const fn seat_rule(&self) -> Option<SeatRule> {
        match (self.kind, &self.target) {
            (RuleKind::Reserve, RuleTarget::Label(_)) => Some(SeatRule::Reservation),
            (RuleKind::Cap, RuleTarget::User(_)) => Some(SeatRule::Cap),
            _ => None,
        }
    }
}

impl fmt::Display for AllocationRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.kind.describe(&self.named_target(), self.count))
    }
}

/// When a rule was last used. Its key is that of the rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleUse {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub kind: RuleKind,
    pub target: RuleTarget,
    /// Accurate to a minute.
    pub matched: Option<Millis>,
    pub bypass: Option<Bypass>,
}

/// A product that got a license although a rule might have applied to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bypass {
    pub at: Millis,
    pub license: LicenseId,
    pub product: String,
    /// What the server did not know about the product.
    pub missing: MemberKind,
}

/// The last change of the groups, rules and overage limits of an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleRevision {
    pub account: AccountId,
    pub number: u64,
    /// Until then, further commands may belong to the same change.
    pub settles: Millis,
}

/// A named set of users, hosts and subnets in a virtual account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AllocationGroup {
    pub id: GroupId,
    pub va: VirtualAccountId,
    pub name: String,
    /// The kinds of members that come from elsewhere, such as a directory, and not from the rule file. Sorted.
    pub external: Vec<MemberKind>,
}

/// One member of a group. Each has its own record, because a group can be larger than a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupMember {
    pub group: GroupId,
    pub kind: MemberKind,
    /// See [`MemberKind::canonical`].
    pub value: String,
}

/// What a member of a group is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum MemberKind {
    User,
    Host,
    Subnet,
}

/// A virtual account whose groups have changed, while some of its instances still count for their old groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Regrouping {
    pub va: VirtualAccountId,
    /// The last instance that is up to date.
    pub done: Option<InstanceId>,
}

/// The reservations for labels and the caps for users of one pool. Only data before version 6 has this record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeatRules {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub counts: BTreeMap<(SeatRule, String), u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SeatRule {
    /// Only products with this label can take these licenses.
    #[default]
    Reservation,
    /// The products of this user can have no more. `*` is for each user without another cap.
    Cap,
}

names!(RuleKind {
    Self::Reserve => "reserve",
    Self::Cap => "cap",
    Self::Allow => "allow",
    Self::Deny => "deny",
    Self::DenyUnidentified => "deny-unidentified",
    Self::AllowBorrow => "allow-borrow",
    Self::DenyBorrow => "deny-borrow",
    Self::MaxBorrow => "max-borrow",
    Self::Keep => "keep",
    Self::IdleTimeout => "idle",
});

names!(RuleTarget {
    Self::User(_) => "user",
    Self::Label(_) => "label",
    Self::Group(_) => "group",
    Self::Everyone => "everyone",
});

names!(MemberKind {
    Self::User => "user",
    Self::Host => "host",
    Self::Subnet => "subnet",
});
