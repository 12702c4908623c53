//! Who waits for seats, and the sums of waiting and holding.

use crate::basics::{AccountId, InstanceId, LicenseId, Millis, VirtualAccountId};
use crate::pools::SeatRule;
use crate::products::{Instance, Seat, Udi};
use serde::{Deserialize, Serialize};

/// A product in the queue. See `../queue.rs`.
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

/// What the waits of a device or job mean for its later requests. See `../apply/past_waits.rs`.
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

/// What one user and label had of a floating license on one day. Times are milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeatUse {
    /// Since the Unix epoch (UTC).
    pub day: u64,
    pub va: VirtualAccountId,
    pub license: LicenseId,
    /// The user and the label. Both are `*` for all beyond [`crate::SEAT_USERS_PER_DAY`].
    pub names: (String, String),
    /// Seats times their time.
    pub held: u64,
    /// The waits that ended on this day, and those of them that ended without the seats.
    pub waits: u64,
    pub given_up: u64,
    pub waited: u64,
    pub longest_wait: u64,
}

impl SeatUse {
    pub fn add(&mut self, other: &Self) {
        self.held = self.held.saturating_add(other.held);
        self.waits += other.waits;
        self.given_up += other.given_up;
        self.waited = self.waited.saturating_add(other.waited);
        self.longest_wait = self.longest_wait.max(other.longest_wait);
    }
}

impl Instance {
    pub(crate) fn no_use(&self, license: LicenseId, day: u64) -> SeatUse {
        let names = (self.user_key().to_owned(), self.name_for(SeatRule::Reservation).to_owned());
        SeatUse { day, va: self.va, license, names, ..SeatUse::default() }
    }

    /// The use of a seat in `period` that is in no stored sum yet.
    #[must_use]
    pub fn unsummed(&self, seat: &Seat, period: std::ops::Range<Millis>) -> SeatUse {
        let from = seat.since.max(seat.summed).max(period.start).0;
        let held = period.end.0.saturating_sub(from).saturating_mul(self.count(seat.license));
        SeatUse { held, ..self.no_use(seat.license, from / Millis::DAY) }
    }
}
