//! Ids and units. All ids come from counters in [`crate::Meta`] and are never used again.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

macro_rules! id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

id!(
    /// A local account: the part of this server for one customer. It is bound to one virtual account at central.
    AccountId
);
id!(
    /// A local virtual account: a part of a local account with its own pools, tokens and instances.
    VirtualAccountId
);
id!(
    /// A license that this server knows, identified by its entitlement tag.
    LicenseId
);
id!(
    /// A vendor whose central this server trusts.
    VendorId
);
id!(
    /// A registration token.
    TokenId
);
id!(
    /// A group of users, hosts and subnets.
    GroupId
);
id!(
    /// A product instance: one registered device or program.
    InstanceId
);
id!(
    /// The number of an event in the event log, starting with 1.
    EventSeq
);

/// Milliseconds since the Unix epoch, from the stamps of the leader. They never go back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Millis(pub u64);

impl From<Millis> for u64 {
    fn from(time: Millis) -> Self {
        time.0
    }
}

impl Millis {
    /// One minute, hour and day in milliseconds.
    pub const MINUTE: u64 = 60_000;
    pub const HOUR: u64 = 60 * Self::MINUTE;
    pub const DAY: u64 = 24 * Self::HOUR;

    /// This time plus `ms` milliseconds. It stops at the highest value.
    #[must_use]
    pub const fn plus(self, ms: u64) -> Self {
        Self(self.0.saturating_add(ms))
    }

    /// The day in UTC, as `2030-12-31`.
    #[must_use]
    pub fn day(self) -> String {
        let since_epoch = jiff::SignedDuration::from_secs((self.0 / 1_000).cast_signed());
        jiff::civil::date(1970, 1, 1).saturating_add(since_epoch).to_string()
    }

    /// The last day of something that ends at this time.
    #[must_use]
    pub fn last_day(self) -> String {
        Self(self.0.saturating_sub(1)).day()
    }
}

/// A SHA-256 hash: of a key, a token or a document.
pub type Digest32 = [u8; 32];

/// The place of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// The whole server.
    Server,
    Account(AccountId),
    VirtualAccount(VirtualAccountId),
}

/// A license in a virtual account.
pub(crate) type PoolKey = (VirtualAccountId, LicenseId);
