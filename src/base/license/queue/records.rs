//! Who waits for seats.

use crate::basics::{AccountId, InstanceId, LicenseId, Millis, VirtualAccountId};
use crate::products::Udi;
use serde::{Deserialize, Serialize};

/// A product in the queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waiter {
    pub instance: InstanceId,
    pub va: VirtualAccountId,
    /// Lower ones came earlier. One order for all licenses keeps two waiters from blocking each other.
    pub ticket: u64,
    pub since: Millis,
    /// The counts that it wants of the seats of which it has fewer.
    pub counts: Vec<(LicenseId, u64)>,
    /// It loses its place like a seat with this lease.
    pub lease_seconds: u64,
}

/// The queue positions of a [`Waiter`] that takes each license as soon as it can.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SeparateWait {
    pub instance: InstanceId,
    /// Sorted by license and count. A license has a further part for each time that its count was raised.
    pub parts: Vec<WaitPart>,
}

/// A count that a product waits for, with its position in the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct WaitPart {
    pub license: LicenseId,
    pub count: u64,
    pub ticket: u64,
    pub since: Millis,
}

/// What the waits of a device or job mean for its later requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PastWait {
    pub account: AccountId,
    pub udi: Udi,
    /// The counts that it was willing to wait for, although the vendor allows overage.
    pub awaited: Vec<(LicenseId, u64)>,
    /// It gets no more of these licenses until it has stopped asking for more.
    pub cancelled: Vec<LicenseId>,
    /// Set when its instance is removed.
    pub expires: Option<Millis>,
}

impl PastWait {
    pub(crate) fn expiry_key(&self) -> Option<(Millis, AccountId, Udi)> {
        Some((self.expires?, self.account, self.udi.clone()))
    }
}
