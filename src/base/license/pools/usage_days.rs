//! The quantity and usage of pools for each day.

use super::{MAX_USAGE_DAYS, Pool};
use crate::basics::{LicenseId, VirtualAccountId};
use serde::{Deserialize, Serialize};

/// A day of a pool, in UTC by the state time. If the day is not over, it has the values up to now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageDay {
    /// Days since the Unix epoch.
    pub day: u64,
    /// At the end of the day.
    pub purchased: u64,
    pub in_use: u64,
    /// The quantity that was borrowed (positive) or lent (negative) at the end of the day.
    pub substitution: i64,
    /// The highest usage on this day.
    pub peak: u64,
    /// The lowest balance on this day.
    pub lowest: i64,
}

/// The counts at the end of a day, with which the next one starts.
type Counts = (u64, u64, i64);

impl UsageDay {
    /// At the end of the day.
    #[must_use]
    pub const fn balance(&self) -> i64 {
        self.covered() - self.in_use as i64
    }

    // Counts are at most MAX_COUNT (2^40), so these casts are exact.
    const fn covered(&self) -> i64 {
        self.purchased as i64 + self.substitution
    }

    /// A day on which the pool did not change.
    pub(crate) const fn of(pool: &Pool, day: u64) -> Self {
        let Pool { purchased, in_use, substitution, .. } = *pool;
        Self { day, purchased, in_use, substitution, peak: in_use, lowest: pool.balance() }
    }

    /// A later day without changes.
    #[must_use]
    pub const fn quiet(&self, day: u64) -> Self {
        Self { day, peak: self.in_use, lowest: self.balance(), ..*self }
    }

    pub(crate) const fn counts(&self) -> Counts {
        (self.purchased, self.in_use, self.substitution)
    }

    /// Combines this day with a later part of the same day.
    fn and(&self, later: &Self) -> Self {
        Self { peak: self.peak.max(later.peak), lowest: self.lowest.min(later.lowest), ..*later }
    }

    /// Adds this day to the days of the same pool. The last one may be the same day.
    pub(crate) fn append_to(self, days: &mut Vec<Self>) {
        match days.last_mut() {
            Some(last) if last.day == self.day => *last = last.and(&self),
            _ => days.push(self),
        }
    }

    /// The differences to the day after `before` if nothing had changed. Most of them are zero.
    const fn differences(&self, before: &Self) -> [i64; 6] {
        let least_peak = if before.in_use > self.in_use { before.in_use } else { self.in_use };
        [
            self.day.wrapping_sub(before.day).wrapping_sub(1).cast_signed(),
            self.purchased.wrapping_sub(before.purchased).cast_signed(),
            self.in_use.wrapping_sub(before.in_use).cast_signed(),
            self.substitution.wrapping_sub(before.substitution),
            self.peak.wrapping_sub(least_peak).cast_signed(),
            self.lowest.wrapping_sub(self.covered().wrapping_sub_unsigned(self.peak)),
        ]
    }

    /// The reverse of `differences`.
    fn from_differences(before: &Self, [day, purchased, in_use, substitution, peak, lowest]: [i64; 6]) -> Self {
        let mut this = Self {
            day: before.day.wrapping_add(1).wrapping_add_signed(day),
            purchased: before.purchased.wrapping_add_signed(purchased),
            in_use: before.in_use.wrapping_add_signed(in_use),
            substitution: before.substitution.wrapping_add(substitution),
            ..Self::default()
        };
        this.peak = before.in_use.max(this.in_use).wrapping_add_signed(peak);
        this.lowest = this.covered().wrapping_sub_unsigned(this.peak).wrapping_add(lowest);
        this
    }
}

impl Pool {
    /// Records the current counts for this day. Returns the last recorded day if it is over.
    pub(crate) fn note_usage(&mut self, day: u64) -> Option<UsageDay> {
        let now = UsageDay::of(self, day);
        let last = self.last_day.unwrap_or_default();
        if last.counts() == now.counts() {
            return None;
        }
        if self.last_day.is_some() && last.day == day {
            self.last_day = Some(last.and(&now));
            return None;
        }
        // A day starts with the counts of the previous one, unless there were none.
        let begun = if last.counts() == Counts::default() { now } else { last.quiet(day).and(&now) };
        self.last_day.replace(begun)
    }
}

/// The use that has left a pool on one day, because an administrator removed or transferred products.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Departure {
    /// Days since the Unix epoch.
    pub day: u64,
    pub count: u64,
}

/// The finished days on which the pool changed, oldest first. At most [`MAX_USAGE_DAYS`].
///
/// There can be 100,000 pools, so a day needs only about three bytes: a bit for each number that is not as expected
/// after the previous day, then the differences in base 128, with the sign in the lowest bit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageHistory {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    packed: Box<[u8]>,
    /// Oldest first, and at most [`MAX_USAGE_DAYS`]. Empty for floating seats, and before data version 12.
    pub(super) departures: Vec<Departure>,
}

impl UsageHistory {
    pub fn new(va: VirtualAccountId, license: LicenseId) -> Self {
        Self { va, license, packed: Box::default(), departures: Vec::new() }
    }

    pub fn days(&self) -> impl Iterator<Item = UsageDay> + '_ {
        let mut bytes = self.packed.iter().copied();
        let mut before = UsageDay::default();
        std::iter::from_fn(move || {
            let given = bytes.next()?;
            let mut differences = [0; 6];
            for (n, difference) in differences.iter_mut().enumerate() {
                if given & (1 << n) != 0 {
                    *difference = unpack(&mut bytes)?;
                }
            }
            before = UsageDay::from_differences(&before, differences);
            Some(before)
        })
    }

    /// Adds a day, or new values for the last one. A new day replaces the oldest one if there are too many.
    pub fn add(&mut self, day: UsageDay) {
        let mut days: Vec<UsageDay> = self.days().collect();
        day.append_to(&mut days);
        self.store(days);
    }

    pub(super) fn note_departure(&mut self, day: u64, count: u64) {
        match self.departures.last_mut() {
            Some(last) if last.day == day => last.count += count,
            _ => self.departures.push(Departure { day, count }),
        }
        if self.departures.len() > MAX_USAGE_DAYS {
            self.departures.remove(0);
        }
    }

    /// Removes the days after `today`. If the pool was removed on one of them, it counts as removed today.
    pub(crate) fn end_on(&mut self, today: u64, is_removed: bool) {
        let mut days: Vec<UsageDay> = self.days().collect();
        let later = days.split_off(days.partition_point(|day| day.day <= today));
        if is_removed && let Some(last) = later.last() {
            last.quiet(today).append_to(&mut days);
        }
        for departure in &mut self.departures {
            departure.day = departure.day.min(today);
        }
        self.store(days);
    }

    fn store(&mut self, mut days: Vec<UsageDay>) {
        let too_many = days.len().saturating_sub(MAX_USAGE_DAYS);
        let (mut packed, mut before) = (Vec::new(), UsageDay::default());
        for day in days.drain(too_many..) {
            let differences = day.differences(&before);
            let given = differences.iter().enumerate().filter(|(_, d)| **d != 0);
            packed.push(given.clone().map(|(n, _)| 1 << n).sum());
            given.for_each(|(_, difference)| pack(*difference, &mut packed));
            before = day;
        }
        self.packed = packed.into();
    }
}

pub fn pack(number: i64, into: &mut Vec<u8>) {
    let mut left = (number << 1 ^ number >> 63).cast_unsigned();
    while left >= 0x80 {
        into.push(left as u8 | 0x80);
        left >>= 7;
    }
    into.push(left as u8);
}

/// `None` if the bytes end too early.
pub fn unpack(bytes: &mut impl Iterator<Item = u8>) -> Option<i64> {
    let mut number = 0_u64;
    for shift in (0..64).step_by(7) {
        let byte = bytes.next()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            break;
        }
    }
    Some((number >> 1).cast_signed() ^ -(number & 1).cast_signed())
}
