//! The names of what was deleted, and where the history is no longer complete.

use crate::alerts::Event;
use crate::basics::{AccountId, Millis, RESERVED_ACTORS};
use serde::{Deserialize, Serialize};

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
