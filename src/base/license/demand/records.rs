//! What products needed and did not get, and the log from which other pool sizes are estimated.

use crate::basics::{Denial, InstanceId, LicenseId, Millis, VirtualAccountId};
use serde::{Deserialize, Serialize};

/// A denied license that somebody still needs. Retries update it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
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
#[non_exhaustive]
pub struct DemandTotals {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    /// Without retries.
    pub denials: u64,
    /// The waits that have ended, and their sum in milliseconds.
    pub waits: u64,
    pub waited: u64,
}

/// A part of the demand log of a pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DemandBlock {
    /// Counts the blocks of all pools.
    pub number: u64,
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub entries: Vec<DemandEntry>,
}

/// An entry of the demand log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DemandEntry {
    pub at: Millis,
    pub kind: DemandKind,
    /// The id of the instance, or a hash of the user or device that shares the seats. From data version 8 on, a
    /// request that was not served has its [`DenialRecord::series`] instead of the id.
    pub holder: u64,
    pub count: u64,
    /// The length of a wait, in milliseconds.
    pub waited: u64,
    /// A hash of the product, user and host. 0 before data version 8.
    pub(crate) origin: u32,
    /// The cap of the user, and the lowest other cap: a hash of the target, and the count. The hash 0 means none.
    pub(crate) user_cap: (u32, u32),
    pub(crate) shared_cap: (u32, u32),
}

/// What a [`DemandEntry`] records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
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

/// What an account lacks of a license, as the vendor learns it. It names nobody.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Shortfall {
    /// The sum of [`Pool::unmet_by_shortage`].
    pub unmet: u64,
    /// In the last 30 days.
    pub denials: u64,
    pub waits: u64,
}

/// What the server advises its customer to own of a license, as the vendor learns it. It names nobody, and no rule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct VendorAdvice {
    pub to_buy: u64,
    /// The quantity that the server knew of. The vendor may have sold more since.
    pub purchased: u64,
    pub reason: String,
}

/// The advice that the next or the outstanding synchronization sends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SentAdvice {
    pub license: LicenseId,
    pub advice: VendorAdvice,
}
