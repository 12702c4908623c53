//! The limits of the charges.

/// The running charges with their own user and label: about 40 MB. As many more keep only their product and groups.
pub(crate) const MAX_RUNNING_CHARGES: usize = 100_000;
/// The payers of a pool and day that keep their user and label, if the sum includes whole days. Otherwise, one
/// rollout of a new version would move months of hours to `*`. Shorter sums have [`crate::SEAT_USERS_PER_DAY`].
pub(crate) const LASTING_USERS_PER_DAY: usize = 10_000;
/// All daily charges: about 150 MB. The oldest make room.
pub(crate) const MAX_DAILY_CHARGES: usize = 500_000;
