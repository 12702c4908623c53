//! Who waits for seats.

use super::Spot;
use crate::basics::{AccountId, InstanceId, LicenseId, Millis, VirtualAccountId};
use crate::products::Udi;
use serde::{Deserialize, Serialize};

/// A product in the queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waiter {
    pub instance: InstanceId,
    pub va: VirtualAccountId,
    /// Lower ones came earlier. It decides between equal turns ([`WaitTurn`]).
    pub ticket: u64,
    pub since: Millis,
    /// The counts that it wants of the seats of which it has fewer.
    pub counts: Vec<(LicenseId, u64)>,
    /// It loses its place like a seat with this lease.
    pub lease_seconds: u64,
}

/// The queue positions of a [`Waiter`] that takes each license as soon as it can.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeparateWait {
    pub instance: InstanceId,
    /// Sorted by license and count. A license has a further part for each time that its count was raised.
    pub parts: Vec<WaitPart>,
}

/// A count that a product waits for, with its position in the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitPart {
    pub license: LicenseId,
    pub count: u64,
    pub ticket: u64,
    pub since: Millis,
    /// Lower ones are served first. A wait from before data version 11 has turn 0, and so keeps its position.
    pub(crate) turn: u64,
    /// A hash of the user or host whose turn it takes.
    pub(crate) owner: u64,
}

impl WaitPart {
    pub(crate) const fn spot(&self) -> Spot {
        Spot { turn: self.turn, ticket: self.ticket }
    }
}

/// The turn of a [`Waiter`] that gets its seats together. The fields are those of [`WaitPart`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitTurn {
    pub instance: InstanceId,
    pub(crate) turn: u64,
    pub(crate) owner: u64,
}

/// The turn that the queue of a pool has reached. Without a record, it is 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueClock {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub(crate) turn: u64,
}

/// What the waits of a device or job mean for its later requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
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
