//! Events, the names of what was deleted, and where the history is no longer complete.

use crate::basics::{
    AccountId, EventSeq, InstanceId, LicenseId, Millis, RESERVED_ACTORS, TokenId, VirtualAccountId, names,
};
use crate::messages::EventValues;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use smol_str::SmolStr;
use std::sync::Arc;

/// An entry of the event log. Most commands make one, so its short parts need no allocation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    pub seq: EventSeq,
    pub at: Millis,
    pub severity: Severity,
    /// The account, if the event concerns one.
    pub account: Option<AccountId>,
    /// The stable name of the kind of event, for example `instance-registered`.
    pub kind: SmolStr,
    /// The actor: a user, `uid N` on the socket, an instance, or a node.
    pub actor: SmolStr,
    /// For people. It is not stored if the event has values.
    pub message: String,
    /// The subjects of the event in the account, at most [`crate::MAX_SUBJECTS`].
    pub concerns: Subjects,
    /// `None` for an event that was stored as a sentence.
    pub values: Option<Arc<EventValues>>,
}

/// The parts of the history. Each has its own room, so that one cannot push out another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Topic {
    /// Events of the daily work of products.
    Traffic,
    Refusals,
    /// Events by administrators and their programs.
    Changes,
    /// All other events, for example synchronizations and failovers.
    Operation,
    /// The usage history of deleted virtual accounts.
    Usage,
}

impl Topic {
    pub const EVENTS: [Self; 4] = [Self::Traffic, Self::Refusals, Self::Changes, Self::Operation];
}

impl Event {
    /// It decides what replicas keep, so another topic for an event needs a new data version.
    #[must_use]
    pub fn topic(&self) -> Topic {
        match self.kind.as_str() {
            "usage-changed"
            | "instance-registered"
            | "instance-deregistered"
            | "instance-replaced"
            | "instance-readmitted"
            | "instance-forked"
            | "instance-lapsed"
            | "first-report" => Topic::Traffic,
            "license-refused" | "token-rejected" => Topic::Refusals,
            "license-freed-early" => Topic::Changes,
            _ if is_person(&self.actor) => Topic::Changes,
            "seat-freed" | "seat-reclaimed" => Topic::Traffic,
            _ => Topic::Operation,
        }
    }

    /// Whether this is one of its subjects.
    #[must_use]
    pub fn is_about(&self, subject: Subject) -> bool {
        self.concerns.contains(&subject)
    }

    /// For a transfer, the source comes first.
    pub(crate) fn virtual_accounts(&self) -> impl Iterator<Item = VirtualAccountId> {
        self.concerns.iter().filter_map(|subject| match subject {
            Subject::VirtualAccount(id) => Some(*id),
            _ => None,
        })
    }

    pub(crate) fn is_transfer(&self) -> bool {
        matches!(self.kind.as_str(), "license-transferred" | "instance-transferred")
    }
}

/// Whether an actor is an administrator, or the program of one.
#[must_use]
pub fn is_person(actor: &str) -> bool {
    !RESERVED_ACTORS.contains(&actor)
        && !actor.is_empty()
        && !["instance ", "node "].iter().any(|first| actor.starts_with(first))
}

/// A place has lost history. Each place has its own record, so that users learn nothing about other places.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryGap {
    /// The id of an account or a virtual account. 0: the whole server.
    pub place: u64,
    pub topic: Topic,
    /// The last day of which something is missing, since the Unix epoch (UTC).
    pub day: u64,
}

/// Something that no longer exists, but that the history names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deleted {
    pub id: u64,
    pub at: Millis,
    pub name: String,
    pub was: DeletedKind,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeletedKind {
    Account,
    VirtualAccount { account: AccountId },
    License { tag: String },
}

/// Most events are about an instance, its virtual account and one license.
pub type Subjects = SmallVec<Subject, 3>;

/// A possible subject of an event. It may have been removed since.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Subject {
    VirtualAccount(VirtualAccountId),
    License(LicenseId),
    Instance(InstanceId),
    Token(TokenId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Severity {
    Informational,
    Minor,
    Major,
}

/// An event before it has a number in the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewEvent {
    pub severity: Severity,
    pub account: Option<AccountId>,
    pub kind: String,
    /// With `values`, only the audit log stores this.
    pub message: String,
    pub values: Option<Box<EventValues>>,
}

names!(Severity {
    Self::Informational => "informational",
    Self::Minor => "minor",
    Self::Major => "major",
});
