//! The setting that says how long a node may be silent before another one takes over.

use license::Settings;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailoverTiming(usize);

impl FailoverTiming {
    pub const SETTING: &str = "failover-timing";
    /// From the default to the slowest.
    pub const NAMES: [&str; 3] = ["fast", "moderate", "slow"];
    const FACTORS: [u32; 3] = [1, 4, 10];

    #[must_use]
    pub fn of(settings: &Settings) -> Self {
        let set = settings.named.get(Self::SETTING);
        Self(set.and_then(|set| Self::NAMES.iter().position(|name| name == set)).unwrap_or_default())
    }

    #[must_use]
    pub const fn name(self) -> &'static str {
        Self::NAMES[self.0]
    }

    /// By how much it stretches the lease and the timeouts of Raft.
    #[must_use]
    pub const fn factor(self) -> u32 {
        Self::FACTORS[self.0]
    }

    #[must_use]
    pub fn slower(self) -> Option<Self> {
        Some(self.0 + 1).filter(|next| *next < Self::NAMES.len()).map(Self)
    }
}
