//! The seat history: who held which floating seats, and when. Finished holds are in the blocks of the demand log.

use crate::allocation::SeatRule;
use crate::basics::{InstanceId, LicenseId, Millis, VirtualAccountId, names};
use crate::products::Instance;
use crate::seats::Seat;
use crate::state::State;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

/// The time in which one product had the same seats of one license, for the same user, label and version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// Increases over the whole server in the order in which holds are recorded, also across a restore. 0 while it lasts.
    pub number: u64,
    /// It may be gone.
    pub instance: InstanceId,
    /// A text is empty if the server does not know it, or has erased it.
    pub user: SmolStr,
    pub host: SmolStr,
    pub label: SmolStr,
    pub count: u64,
    pub start: Millis,
    /// The present time while it lasts.
    pub end: Millis,
    /// From the first attempt to the start, in milliseconds.
    pub waited: u64,
    pub is_borrowed: bool,
    /// `None` while it lasts.
    pub ending: Option<HoldEnding>,
    /// The name of the job or product. Empty before data version 11.
    pub name: SmolStr,
    /// The type and version of the product. Both are empty before data version 12.
    pub product: SmolStr,
    pub version: SmolStr,
}

/// How a [`Hold`] ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HoldEnding {
    /// The product gave the seats back.
    Released,
    /// The product went on with another count, user, label, version or virtual account, or began or ceased to borrow.
    Changed,
    /// The product stopped renewing, or its borrowing period ended.
    Expired,
    /// The product gave idle seats back for a waiter.
    Reclaimed,
    /// An administrator freed the seats.
    Freed,
    /// The product was removed or replaced.
    Removed,
    /// The product was no longer entitled to the seats, as after the grace period.
    Withdrawn,
    /// The server lost data, and with it the holders.
    Lost,
}

names!(HoldEnding {
    Self::Released => "released",
    Self::Changed => "changed",
    Self::Expired => "expired",
    Self::Reclaimed => "reclaimed",
    Self::Freed => "freed",
    Self::Removed => "removed",
    Self::Withdrawn => "withdrawn",
    Self::Lost => "lost",
});

/// What only the start or the course of a running [`Hold`] can tell. Most holds need no such record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldNote {
    pub instance: InstanceId,
    pub license: LicenseId,
    pub start: Millis,
    pub waited: u64,
    /// When the product was last told to release its idle seats.
    pub reclaimed: Option<Millis>,
}

/// The newest [`Hold::number`]. Its hold may have been deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastHold {
    pub number: u64,
}

impl State {
    /// The pools that have a demand log, also those of deleted virtual accounts and licenses.
    pub fn logged_pools(&self) -> impl Iterator<Item = (VirtualAccountId, LicenseId)> {
        self.index.demands.blocks.keys().copied()
    }

    /// The finished holds of a pool, in the order of their numbers.
    pub fn finished_holds(&self, va: VirtualAccountId, license: LicenseId) -> impl DoubleEndedIterator<Item = &Hold> {
        self.pool_blocks(va, license).flat_map(|block| &block.holds)
    }

    /// The holds of a pool that have not ended, also those of removed products whose seats are not free yet. Each is
    /// made on request, because a list of all would take several times as much memory.
    pub fn running_holds(&self, va: VirtualAccountId, license: LicenseId) -> impl Iterator<Item = impl Fn() -> Hold> {
        let seats = self.floating_seats(va, license);
        seats.map(move |(holder, seat, is_borrowed)| move || self.hold(holder, seat, is_borrowed))
    }

    /// If a limit has removed finished holds of a pool: the time until which they are missing.
    #[must_use]
    pub fn holds_missing_until(&self, va: VirtualAccountId, license: LicenseId) -> Option<Millis> {
        self.demand_totals.row(&(va, license))?.holds_missing_until
    }

    /// A hold as it is now.
    pub(crate) fn hold(&self, holder: &Instance, seat: &Seat, is_borrowed: bool) -> Hold {
        let start = seat.counted_from();
        let note = self.hold_notes.row(&(holder.id, seat.license, start));
        Hold {
            number: 0,
            instance: holder.id,
            user: holder.name_for(SeatRule::Cap).into(),
            host: holder.host().map_or_else(|| holder.name().into(), SmolStr::from),
            label: holder.name_for(SeatRule::Reservation).into(),
            count: holder.count(seat.license),
            start,
            end: self.now(),
            waited: note.map_or(0, |note| note.waited),
            is_borrowed,
            ending: None,
            name: holder.name().into(),
            product: (*holder.product_type).into(),
            version: (*holder.software_version).into(),
        }
    }
}
