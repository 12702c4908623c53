//! The limits and periods of registration tokens.

/// Tokens of one virtual account. A new one can replace one that is no longer valid.
pub const MAX_TOKENS_PER_VIRTUAL_ACCOUNT: usize = 1_000;
/// The rejected products that a token remembers. No more are recorded within [`crate::basics::DENIAL_MEMORY`], so a
/// leaked token cannot flood the event log.
pub(crate) const MAX_TOKEN_REJECTIONS: usize = 10;
/// Uses of a token. This is more than the registrations of a hundred busy years.
pub const MAX_TOKEN_USES: u64 = 1 << 40;
/// How many days a registration token is valid by default, and the allowed range.
pub const TOKEN_DAYS: u64 = 30;
pub const MIN_TOKEN_DAYS: u64 = 1;
pub const MAX_TOKEN_DAYS: u64 = 365;
/// How many products can register with a token by default.
pub const TOKEN_USES: u64 = 1_000;
/// All [`crate::RunHost`]s. Containers each invent a host name. The runs on further machines need a valid token.
pub const MAX_RUN_HOSTS: usize = 500_000;
