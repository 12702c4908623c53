//! The history of denials and waits.

use crate::basics::{Denial, InstanceId, LicenseId, Millis, Reason, TokenId, VirtualAccountId, names};
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

/// One request that was denied or had to wait, with its retries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DenialRecord {
    /// Counts the records of the whole server.
    pub number: u64,
    pub va: VirtualAccountId,
    /// `None` if the tag is unknown, or the product could not register.
    pub license: Option<LicenseId>,
    pub tag: SmolStr,
    pub count: u64,
    pub requester: Requester,
    /// That of the last attempt, with the rule that has decided.
    pub reason: DenialReason,
    pub rule: Option<String>,
    pub outcome: DenialOutcome,
    /// The first attempt.
    pub at: Millis,
    pub last_attempt: Millis,
    /// How many attempts were denied. 0: it has only waited.
    pub denials: u64,
    /// From the first attempt to the grant, or to the end of the wait, in milliseconds.
    pub waited: u64,
    /// The use of the pool plus its unmet demand, at the first attempt.
    pub(crate) pool_demand: u64,
    /// The number of the first of the requests that followed each other. Together, they need their seats only once.
    pub(crate) series: u64,
    /// Its user ran jobs in parallel, so what was taken for a retry may have been another job.
    pub(crate) is_ambiguous: bool,
    pub(crate) sequel: Sequel,
}

/// Who has made a request. A text is empty if the server does not know it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Requester {
    /// It may be gone. 0 if the product could not register.
    pub instance: InstanceId,
    pub name: SmolStr,
    pub user: SmolStr,
    pub host: SmolStr,
    pub address: SmolStr,
    pub product: SmolStr,
    pub token: TokenId,
}

/// Why a request was not granted at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum DenialReason {
    License(Denial),
    /// The token has rejected the registration.
    Token(Reason),
}

/// What became of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum DenialOutcome {
    Denied,
    Waiting,
    /// After a wait or a retry.
    Granted,
    /// It left the queue without the seats.
    GaveUp,
}

/// Which later request can continue a [`DenialRecord`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Sequel {
    None,
    /// One of the same instance, which is still asking.
    OwnRequest,
    /// One that starts `after` this one has ended, and has one of these keys (see `../denials.rs`).
    NextStart {
        after: Millis,
        retry_key: u64,
        step_key: u64,
    },
}

names!(DenialOutcome {
    Self::Denied => "denied",
    Self::Waiting => "waiting",
    Self::Granted => "granted",
    Self::GaveUp => "gave-up",
});
