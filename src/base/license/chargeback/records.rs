//! Who pays for licenses without a lease, what they hold now, and what they have held.

use crate::allocation::SeatRule;
use crate::basics::{GroupId, InstanceId, LicenseId, Millis, VirtualAccountId};
use crate::products::Instance;
use crate::seats::NamedUser;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The name of all that have no sum of their own.
const OTHERS: SmolStr = SmolStr::new_inline("*");

/// Everything by which the chargeback tells products apart.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Payer {
    pub user: SmolStr,
    pub label: SmolStr,
    pub product: SmolStr,
    pub version: SmolStr,
    /// Whether a borrowed license is a floating seat depends on its policy, which can change at any time.
    pub(crate) is_borrowed: bool,
    pub(crate) groups: Vec<GroupId>,
}

impl Payer {
    pub(super) fn of(instance: &Instance, license: LicenseId) -> Self {
        Self {
            user: instance.user_key().into(),
            label: instance.name_for(SeatRule::Reservation).into(),
            product: (*instance.product_type).into(),
            version: (*instance.software_version).into(),
            is_borrowed: instance.seat(license).is_some(),
            groups: instance.groups().to_vec(),
        }
    }

    /// It has no product.
    pub(super) fn of_name(name: &NamedUser) -> Self {
        Self::of(&name.stand_in(), name.license)
    }

    fn has_names(&self) -> bool {
        self.user != OTHERS || self.label != OTHERS
    }

    /// The payer that stands in for this one in a full table. It lacks first the user and label, then everything.
    pub(super) fn stand_in(&self) -> Option<Arc<Self>> {
        if self.has_names() {
            return Some(Arc::new(Self { user: OTHERS, label: OTHERS, ..self.clone() }));
        }
        let others = Self { product: OTHERS, version: OTHERS, groups: Vec::new(), ..self.clone() };
        (others != *self).then(|| Arc::new(others))
    }

    /// The names of its groups, if it stands in for the members of any group.
    pub(super) fn unknown_groups(&self) -> Option<Vec<SmolStr>> {
        (!self.has_names() && self.product == OTHERS).then(|| vec![OTHERS])
    }

    /// This payer, or the first stand-in that has a row or room for one. `has_room` is told the limit of the table,
    /// which is twice as high for stand-ins.
    pub(super) fn fitted(self: &Arc<Self>, limit: usize, has_room: impl Fn(&Arc<Self>, usize) -> bool) -> Arc<Self> {
        let mut payer = self.clone();
        while !has_room(&payer, if payer.has_names() { limit } else { 2 * limit })
            && let Some(stand_in) = payer.stand_in()
        {
            payer = stand_in;
        }
        payer
    }

    /// Bytes with the order of the payers. No text has a control character.
    pub(crate) fn key_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        for text in [&self.user, &self.label, &self.product, &self.version] {
            bytes.extend_from_slice(text.as_bytes());
            bytes.push(0);
        }
        bytes.push(self.is_borrowed.into());
        bytes.extend(self.groups.iter().flat_map(|group| group.0.to_be_bytes()));
        bytes
    }
}

/// How many licenses of a pool the products of one payer hold now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningCharge {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub payer: Arc<Payer>,
    /// See [`crate::State::group_names`]. They outlast their groups.
    pub groups: Vec<SmolStr>,
    pub count: u64,
    /// The last change of the count. The time before it is in a [`DailyCharge`].
    pub since: Millis,
}

/// What one payer had of a pool on a day on which its count changed, and on the quiet days before it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DailyCharge {
    /// Since the Unix epoch (UTC).
    pub day: u64,
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub payer: Arc<Payer>,
    pub groups: Vec<SmolStr>,
    /// Licenses times their milliseconds on this day.
    pub held: u64,
    /// Each entry is a first day, and a count that was held from its start to the start of `day`.
    pub whole_days: Vec<(u64, u64)>,
}

impl DailyCharge {
    pub(crate) fn add(&mut self, other: &Self) {
        self.held = self.held.saturating_add(other.held);
        for &(first, count) in &other.whole_days {
            match self.whole_days.iter_mut().find(|(own, _)| *own == first) {
                Some((_, sum)) => *sum = sum.saturating_add(count),
                None => self.whole_days.push((first, count)),
            }
        }
    }

    /// Licenses times their milliseconds on these days.
    pub(super) fn held_on(&self, days: &RangeInclusive<u64>) -> u64 {
        let end = self.day.min(days.end().saturating_add(1));
        let earlier = self.whole_days.iter().map(|&(first, count)| {
            let length = end.saturating_sub(first.max(*days.start())) * Millis::DAY;
            length.saturating_mul(count)
        });
        earlier.fold(if days.contains(&self.day) { self.held } else { 0 }, u64::saturating_add)
    }
}

/// The start of the charges on a server that had products before data version 12.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChargingStart {
    /// When the last of these products was taken in.
    pub(crate) at: Millis,
    /// The first and the last instance that are still to be taken in.
    pub(crate) pending: Option<(InstanceId, InstanceId)>,
}
