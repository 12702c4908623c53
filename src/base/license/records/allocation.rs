//! Allocation rules, and the groups that they name.

use super::*;

/// An administrator's rule for one license in one virtual account. See `../allocation.rs`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct AllocationRule {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub kind: RuleKind,
    pub target: RuleTarget,
    /// The name of the target, as the administrator spelled it.
    pub name: String,
    /// 0 for allow and deny.
    pub count: u64,
}

/// What a rule does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum RuleKind {
    Reserve,
    Cap,
    /// Once a license has such a rule, nobody gets it without one.
    Allow,
    Deny,
}

/// To whom a rule applies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum RuleTarget {
    /// In a stored rule, the name is folded like [`Holder::folded_user`].
    User(SmolStr),
    Label(SmolStr),
    Group(GroupId),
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
        let Self { kind, target, name, count, .. } = self;
        match kind {
            RuleKind::Reserve => write!(f, "reserve {count} for {target} {name}"),
            RuleKind::Cap if *target == RuleTarget::EACH_USER => write!(f, "cap each user at {count}"),
            RuleKind::Cap => write!(f, "cap {target} {name} at {count}"),
            RuleKind::Allow | RuleKind::Deny => write!(f, "{kind} {target} {name}"),
        }
    }
}

/// A named set of users, hosts and subnets in a virtual account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct AllocationGroup {
    pub id: GroupId,
    pub va: VirtualAccountId,
    pub name: String,
}

/// One member of a group. Each has its own record, because a group can be larger than a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct GroupMember {
    pub group: GroupId,
    pub kind: MemberKind,
    /// See [`MemberKind::canonical`].
    pub value: String,
}

/// What a member of a group is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum MemberKind {
    User,
    Host,
    Subnet,
}

/// A virtual account whose groups have changed, while some of its instances still count for their old groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Regrouping {
    pub va: VirtualAccountId,
    /// The last instance that is up to date.
    pub done: Option<InstanceId>,
}
