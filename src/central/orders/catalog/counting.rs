//! What needs its own license, as a vendor chooses it.

use license::CountedBy;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// What needs its own license. `run` needs a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum Counting {
    Run,
    Instance,
    Device,
    User,
}

impl Counting {
    pub const ALL: [Self; 4] = [Self::Run, Self::Instance, Self::Device, Self::User];

    /// The same word as [`license::Policy::counting`] has.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        if self == Self::Run { "run" } else { self.counted_by().as_str() }
    }

    /// The value of [`license::Policy::counted_by`]. A server of release 0.7.0 could not read another one.
    pub(crate) const fn counted_by(self) -> CountedBy {
        match self {
            Self::Run | Self::Instance => CountedBy::Instance,
            Self::Device => CountedBy::Device,
            Self::User => CountedBy::User,
        }
    }
}

impl fmt::Display for Counting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl std::str::FromStr for Counting {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let known = Self::ALL.into_iter().find(|counting| counting.as_str() == text);
        known.ok_or("a license is counted by run, instance, device or user")
    }
}
