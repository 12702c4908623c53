//! Seats, claims, and the daily sums of their use.

use super::limits::MAX_PRODUCTS_PER_SUM;
use crate::allocation::SeatRule;
use crate::basics::{AUTHORIZATION_LIFE, GroupId, InstanceId, LicenseId, Millis, VirtualAccountId};
use crate::products::Instance;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

/// A license that a product holds with a lease, or has borrowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seat {
    pub license: LicenseId,
    pub since: Millis,
    /// The longest since the seat was taken, because the product may not have learned of a shorter one.
    pub lease_seconds: u64,
    /// The product had this license without a lease, and has not shown yet that it knows of one.
    pub unconfirmed: bool,
    /// It is borrowed until then, and has no lease.
    pub until: Option<Millis>,
    /// Its time before this is in a [`SeatUse`].
    pub summed: Millis,
}

impl Seat {
    /// The start of the hold, which is in no stored sum yet.
    pub(crate) fn counted_from(&self) -> Millis {
        self.since.max(self.summed)
    }

    /// The longest time, in seconds, for which a silent product may think that it has the seat.
    pub(crate) const fn believed(&self) -> u64 {
        if self.unconfirmed { AUTHORIZATION_LIFE / 1_000 } else { self.lease_seconds }
    }

    /// After how many milliseconds of silence a seat is freed. The margin is for a product whose clock is slow.
    #[must_use]
    pub const fn patience(lease_seconds: u64) -> u64 {
        lease_seconds * 1_100 + 1_000
    }
}

/// The place of a product among the holders of a license. See `claims.rs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub license: LicenseId,
    pub count: u64,
    /// The lowest use of the pool at a contact since it took `count`. So all up to a rank hold at most that many.
    pub rank: u64,
    /// Its last answer has told it to stop then. `None` for a seat.
    pub until: Option<Millis>,
}

/// A borrowed or limited license of an instance that was removed. The product may still use it, so it stays in use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unreturned {
    pub until: Millis,
    pub instance: InstanceId,
    pub license: LicenseId,
    /// The removed instance, with only this license.
    pub product: Instance,
    /// It is not borrowed, so an administrator can free it.
    pub held_back: bool,
}

impl Instance {
    #[must_use]
    pub fn seat(&self, license: LicenseId) -> Option<&Seat> {
        self.seats.iter().find(|seat| seat.license == license)
    }

    pub(crate) fn claim(&self, license: LicenseId) -> Option<&Claim> {
        self.claims.iter().find(|claim| claim.license == license)
    }

    pub(crate) fn first_claim_end(&self) -> Option<Millis> {
        self.claims.iter().filter_map(|claim| claim.until).min()
    }

    /// Whether it has this license as a seat that it must renew.
    pub(crate) fn leases(&self, license: LicenseId) -> bool {
        self.leased().any(|seat| seat.license == license)
    }

    /// The seats that it must renew.
    pub fn leased(&self) -> impl Iterator<Item = &Seat> {
        self.seats.iter().filter(|seat| seat.until.is_none())
    }

    /// The dates on which its borrowed licenses end.
    pub fn borrowed(&self) -> impl Iterator<Item = Millis> {
        self.seats.iter().filter_map(|seat| seat.until)
    }

    /// The last of these dates, if all its licenses are borrowed.
    pub(crate) fn offline_until(&self) -> Option<Millis> {
        self.borrowed().max().filter(|_| self.borrowed().count() == self.usage.len())
    }

    pub(crate) fn groups(&self) -> &[GroupId] {
        self.holder.as_deref().map_or(&[], |holder| holder.groups.as_slice())
    }

    /// Whether both have the same product type and version.
    pub(crate) fn is_same_product(&self, other: &Self) -> bool {
        self.product_type == other.product_type && self.software_version == other.software_version
    }

    pub(crate) fn no_use(&self, license: LicenseId, day: u64) -> SeatUse {
        let names = (self.user_key().to_owned(), self.name_for(SeatRule::Reservation).to_owned());
        SeatUse { day, va: self.va, license, names, ..SeatUse::default() }
    }

    /// The use of a seat in `period` that is in no stored sum yet.
    #[must_use]
    pub fn unsummed(&self, seat: &Seat, period: std::ops::Range<Millis>) -> SeatUse {
        let from = seat.counted_from().max(period.start).0;
        let held = period.end.0.saturating_sub(from).saturating_mul(self.count(seat.license));
        SeatUse { held, ..self.no_use(seat.license, from / Millis::DAY) }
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
    /// The parts of `held`, sorted. Time from before data version 12 is in none of them.
    pub by_product: Vec<ProductUse>,
}

/// The part of a [`SeatUse`] that one version of a product has held.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProductUse {
    pub product: SmolStr,
    pub version: SmolStr,
    pub held: u64,
}

impl SeatUse {
    pub fn add(&mut self, other: &Self) {
        self.held = self.held.saturating_add(other.held);
        self.waits += other.waits;
        self.given_up += other.given_up;
        self.waited = self.waited.saturating_add(other.waited);
        self.longest_wait = self.longest_wait.max(other.longest_wait);
        other.by_product.iter().for_each(|part| self.add_product(part.clone()));
    }

    fn add_product(&mut self, mut more: ProductUse) {
        let parts = &mut self.by_product;
        let find = |parts: &[ProductUse], more: &ProductUse| {
            parts.binary_search_by(|part| (&part.product, &part.version).cmp(&(&more.product, &more.version)))
        };
        if parts.len() >= MAX_PRODUCTS_PER_SUM && find(parts, &more).is_err() {
            more = ProductUse { product: "*".into(), version: "*".into(), held: more.held };
        }
        match find(parts, &more) {
            Ok(index) => parts[index].held = parts[index].held.saturating_add(more.held),
            Err(index) => {
                // Most sums have one product.
                parts.reserve_exact(1);
                parts.insert(index, more);
            }
        }
    }
}

/// A holder of seats that has not renewed them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Silent {
    pub instance: InstanceId,
    /// Its newest request. After a later one, it keeps its seats.
    pub number: u64,
    pub for_ms: u64,
}
