//! What products needed and did not get, the records of denials and waits, and the demand log.

use super::Hold;
use crate::basics::{Denial, InstanceId, LicenseId, Millis, Reason, TokenId, VirtualAccountId, names};
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

/// A denied license that somebody still needs. Retries update it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnmetDemand {
    pub va: VirtualAccountId,
    /// The requester and the tag. Jobs that follow each other are one requester, because a retry is a new job.
    pub key: (String, String),
    /// `None`: the tag is unknown.
    pub license: Option<LicenseId>,
    /// The instance that was denied last. It may be gone.
    pub instance: InstanceId,
    pub name: String,
    pub user: String,
    pub requested: u64,
    /// How many more licenses the request would put in use.
    pub missing: u64,
    /// The user or device, if the license is counted by these. Only the highest of their demands counts.
    pub shared_by: Option<String>,
    pub reason: Denial,
    /// The rule that has decided, as text.
    pub rule: Option<String>,
    pub since: Millis,
    /// A registered product keeps asking. Otherwise, the requester has given up for now.
    pub is_standing: bool,
    /// When a job or a request for seats is forgotten without a retry.
    pub expires: Option<Millis>,
    /// When the requester last began to ask, as a product does at each start. 0 before data version 7.
    pub attempted: Millis,
}

/// Counters of a pool that never decrease, for metrics.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DemandTotals {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    /// Without retries.
    pub denials: u64,
    /// The waits that have ended, and their sum in milliseconds.
    pub waits: u64,
    pub waited: u64,
    /// The time of the last entry or hold that was removed from the demand log.
    pub(crate) holds_missing_until: Option<Millis>,
}

/// A part of the demand log of a pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DemandBlock {
    /// Counts the blocks of all pools.
    pub number: u64,
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub entries: Vec<DemandEntry>,
    /// The holds that ended during these entries.
    pub holds: Vec<Hold>,
}

impl DemandBlock {
    fn times(&self) -> impl Iterator<Item = Millis> {
        let entries = self.entries.first().into_iter().chain(self.entries.last()).map(|entry| entry.at);
        entries.chain(self.holds.first().into_iter().chain(self.holds.last()).map(|hold| hold.end))
    }

    pub(crate) fn first_time(&self) -> Millis {
        self.times().min().unwrap_or_default()
    }

    pub(crate) fn last_time(&self) -> Millis {
        self.times().max().unwrap_or_default()
    }
}

/// An entry of the demand log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DemandEntry {
    pub at: Millis,
    pub kind: DemandKind,
    /// The id of the instance, or a hash of the user or device that shares the seats. From data version 8 on, a
    /// request that was not served has its series of denials instead of the id.
    pub holder: u64,
    pub count: u64,
    /// The length of a wait, in milliseconds.
    pub waited: u64,
    /// A hash of the product, user and host. 0 before data version 8.
    pub(crate) origin: u32,
    /// The cap of the user, and the lowest other cap: a hash of the target, and the count. The hash 0 means none.
    pub(crate) user_cap: (u32, u32),
    pub(crate) shared_cap: (u32, u32),
    /// The reserved seats that were idle once the request had its own. 0 before data version 10.
    pub(crate) idle_reserved: u32,
}

/// What a [`DemandEntry`] records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DemandKind {
    Taken,
    /// Taken by a request that was willing to wait.
    TakenOrWaiting,
    Released,
    /// Too few were free.
    Denied,
    /// The holder had waited for the seats that it has just taken.
    Waited,
    GaveUp,
    /// The seats that were just taken are those that this holder was denied.
    Retried,
    /// The script of a denied holder has started its next job.
    MovedOn,
    /// A cap has denied it. That is demand once the cap is raised.
    Capped,
    /// The job that has just taken seats was denied another license. `count` is 0 unless that is a new shortage.
    Incomplete,
}

/// One request that was denied or had to wait, with its retries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
pub enum DenialReason {
    License(Denial),
    /// The token has rejected the registration.
    Token(Reason),
}

/// What became of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DenialOutcome {
    Denied,
    Waiting,
    /// After a wait or a retry.
    Granted,
    /// It left the queue without the seats.
    GaveUp,
}

names!(DenialOutcome {
    Self::Denied => "denied",
    Self::Waiting => "waiting",
    Self::Granted => "granted",
    Self::GaveUp => "gave-up",
});

/// Which later request can continue a [`DenialRecord`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Sequel {
    None,
    /// One of the same instance, which is still asking.
    OwnRequest,
    /// One that starts `after` this one has ended, and has one of these keys.
    NextStart {
        after: Millis,
        retry_key: u64,
        step_key: u64,
    },
}
