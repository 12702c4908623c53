//! Events and alerts.

use crate::basics::{AccountId, EventSeq, InstanceId, LicenseId, Millis, TokenId, VirtualAccountId};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use smol_str::SmolStr;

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
    /// One sentence for people.
    pub message: String,
    /// The subjects of the event in the account, at most [`crate::MAX_SUBJECTS`].
    pub concerns: Subjects,
}

/// Most events are about an instance, its virtual account and one license.
pub type Subjects = SmallVec<[Subject; 3]>;

impl Event {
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

    /// For a transfer, the part of the message before the virtual accounts.
    pub(crate) fn transferred(&self) -> Option<&str> {
        let words = match self.kind.as_str() {
            "license-transferred" => " transferred from \"",
            "instance-transferred" => " transferred to \"",
            _ => return None,
        };
        self.message.split_once(words).map(|(what, _)| what)
    }
}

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

/// The kinds of alerts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AlertKind {
    InsufficientLicenses,
    SynchronizationOverdue,
    SynchronizationFailed,
    AccountPending,
    ClusterDegraded,
    WitnessLost,
    /// The certificate for products does not have the new common name yet.
    CommonNamePending,
    CertificateExpiring,
    LicensesExpiring,
    LicensesExpired,
    FailedToConnect,
    FailedToRenew,
    DiskSpace,
    ClockSkew,
    /// Two nodes have served at the same time, and each has authorizations that the other one does not know.
    Conflict,
    /// A product wants to register a device that is registered with another key.
    DeviceClaimed,
    /// A node with a known key has connected from another address. It was moved or copied.
    NodeMoved,
    /// Two copies of one product instance run.
    DuplicateInstance,
    /// Data was lost, so licenses that look free may be borrowed.
    BorrowedUnknown,
    /// The use of a license has reached the threshold in the settings.
    LicensesRunningOut,
    BackupFailed,
    /// A receiver does not take its notices.
    NoticesDelayed,
    /// Products were denied a license, or have waited long for it.
    LicensesDenied,
    /// The vendor's proofs of an account expire soon.
    ProofExpiring,
    ProofExpired,
    /// A term, the vendor's rules or the account's certificates need a synchronization by a certain day.
    SynchronizationNeeded,
    /// A registration token that is in use expires soon, or has few uses left.
    TokenExpiring,
    TokenRejected,
    /// An admin identity or a CA certificate expires soon.
    CredentialExpiring,
    /// A product without a user or host has passed a rule that might apply to it.
    RuleBypassed,
}

/// The identity of an alert. There is one for each kind and source.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AlertKey {
    pub kind: AlertKind,
    /// The source as shown: a license and virtual account, an account, or a node.
    pub source: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    pub key: AlertKey,
    pub severity: Severity,
    pub account: Option<AccountId>,
    pub raised: Millis,
    pub due: Option<Millis>,
    pub message: String,
    /// How to solve it.
    pub action: String,
    /// It stays open until its cause is gone, but no longer counts as new.
    pub acknowledged: Option<Acknowledgement>,
}

/// The acknowledgement of an alert.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Acknowledgement {
    pub at: Millis,
    /// See [`Event::actor`].
    pub by: String,
}

/// An alert without its cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastAlert {
    /// Counts from 1.
    pub seq: u64,
    /// Its last content.
    pub alert: Alert,
    pub cleared: Millis,
    /// The actor whose request removed the cause; see [`Event::actor`].
    pub cleared_by: String,
}
