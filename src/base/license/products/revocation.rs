//! ID certificates that were revoked before their end, and the list of them (RFC 5280, section 5).

use super::{REVOCATION_LIST_LIFE, REVOCATION_LIST_PERIOD};
use crate::basics::{AccountId, Millis};
use crate::state::State;
use serde::{Deserialize, Serialize};

/// The reason (RFC 5280, section 5.3.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RevocationReason {
    /// The product has a new certificate.
    Superseded,
    /// The product deregistered, or did not connect for too long.
    CessationOfOperation,
    /// An administrator removed the product.
    PrivilegeWithdrawn,
}

/// The stored facts of a revoked certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revocation {
    #[serde(with = "serde_bytes")]
    pub serial: [u8; 16],
    /// The account whose CA issued it.
    pub account: AccountId,
    pub at: Millis,
    pub reason: RevocationReason,
}

/// Revoked certificates that end on the same day. Each record of an image has at most [`crate::REVOKED_BLOCK`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokedBlock {
    /// The day on which they end, since the epoch.
    pub day: u64,
    /// The number within the day, starting with 0.
    pub block: u64,
    pub revoked: Vec<Revocation>,
}

/// The current list, which is the same for all accounts. Together with the blocks, every node makes the same bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevocationList {
    /// 0 before the first list. Increases by one with each (RFC 5280, section 5.2.3), and by far more at a restore.
    pub number: u64,
    pub issued: Millis,
    /// When the previous list was issued. It was the last list with the certificates that ended before.
    pub before: Millis,
}

impl RevocationList {
    /// Whether a new list is due at `now`.
    #[must_use]
    pub fn due(self, now: Millis) -> bool {
        self.number == 0 || now >= self.issued.plus(REVOCATION_LIST_PERIOD)
    }

    /// The latest time for a new list.
    #[must_use]
    pub fn next_update(self) -> Millis {
        self.issued.plus(REVOCATION_LIST_LIFE)
    }

    /// Whether certificates that end on `day` are no longer listed.
    pub(crate) fn over(self, day: u64) -> bool {
        (day + 1) * Millis::DAY <= self.before.0
    }
}

impl State {
    /// The current revocation list.
    #[must_use]
    pub const fn revocation_list(&self) -> RevocationList {
        *self.revocation_list.get()
    }

    /// The revoked certificates of an account on the current list, sorted by their end. Certificates that were revoked
    /// in the same millisecond as the list are on the next one, so that the content never changes.
    pub fn revoked(&self, account: AccountId) -> impl Iterator<Item = &Revocation> + Send + '_ {
        let list = self.revocation_list();
        let blocks = self.revoked.values().filter(move |block| !list.over(block.day));
        let all = blocks.flat_map(|block| &block.revoked);
        all.filter(move |revoked| revoked.account == account && revoked.at < list.issued)
    }
}
