//! The settings that say what two data nodes without a witness do when one of them fails.

use license::Settings;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::time::Duration;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PairMode {
    /// The service needs both nodes.
    #[default]
    Strict,
    /// The active node continues without the standby.
    Continue,
    /// Either node continues without the other one, if it reaches this address.
    Tiebreaker(IpAddr),
}

impl PairMode {
    pub const SETTING: &str = "pair-mode";
    pub const TIEBREAKER_SETTING: &str = "tiebreaker";
    pub const NAMES: [&str; 3] = ["strict", "continue", "tiebreaker"];

    #[must_use]
    pub fn of(settings: &Settings) -> Self {
        let tiebreaker = settings.named.get(Self::TIEBREAKER_SETTING).and_then(|address| address.parse().ok());
        match (settings.named.get(Self::SETTING).map(String::as_str), tiebreaker) {
            // The nodes claim the virtual IP, so a tiebreaker has no effect without one.
            (Some("tiebreaker"), Some(address)) if !settings.vip.is_empty() => Self::Tiebreaker(address),
            (Some("continue" | "tiebreaker"), _) => Self::Continue,
            _ => Self::Strict,
        }
    }

    /// Stores the mode. Even `strict` is stored, so that the first deployment keeps a choice of the operator.
    pub fn store(self, settings: &mut Settings) {
        settings.named.insert(Self::SETTING.to_owned(), self.name().to_owned());
        match self.tiebreaker() {
            Some(address) => settings.named.insert(Self::TIEBREAKER_SETTING.to_owned(), address.to_string()),
            None => settings.named.remove(Self::TIEBREAKER_SETTING),
        };
    }

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Strict => Self::NAMES[0],
            Self::Continue => Self::NAMES[1],
            Self::Tiebreaker(_) => Self::NAMES[2],
        }
    }

    #[must_use]
    pub const fn tiebreaker(self) -> Option<IpAddr> {
        if let Self::Tiebreaker(address) = self { Some(address) } else { None }
    }
}

/// The condition under which a pair with this tiebreaker loses nothing, as a sentence.
#[must_use]
pub fn tiebreaker_assumption(address: IpAddr) -> String {
    let protocol = if address.is_ipv4() { "ARP" } else { "neighbor discovery" };
    format!(
        "Whenever both nodes reach {address}, they also reach each other with {protocol}, and it does not fail \
         together with either node. This is false for a VRRP or HSRP address and for a distributed gateway. For nodes \
         in two rooms, use a witness."
    )
}

/// A setting with a number of seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seconds {
    pub key: &'static str,
    pub default: &'static str,
}

impl Seconds {
    pub const FENCE_DELAY: Self = Self { key: "fence-delay-seconds", default: "5" };
    pub const FENCE_TURN: Self = Self { key: "fence-turn-seconds", default: "10" };
    pub const FENCE_TIMEOUT: Self = Self { key: "fence-timeout-seconds", default: "60" };
    pub const HOOK_TIMEOUT: Self = Self { key: "hook-timeout-seconds", default: "60" };

    #[must_use]
    pub fn of(self, settings: &Settings) -> Duration {
        let set = settings.named.get(self.key).and_then(|seconds| seconds.parse().ok());
        Duration::from_secs(set.or_else(|| self.default.parse().ok()).unwrap_or_default())
    }
}
