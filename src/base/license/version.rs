//! Two versions of the program in one cluster. No node uses anything new before all nodes support it.
//!
//! The rules know two data versions: the last release's and their own. They ask [`State::is_upgraded`] before they do
//! anything that the last release would not, including its texts of refusals and of the audit log. So both versions have
//! equal replicas, and a cluster can roll back until its upgrade is finished. Older data comes in through
//! [`crate::former`].
//!
//! All changes of one release share one version, which stays open until the release (`docs/extending.md`).

use crate::state::State;

/// The data version of the last release. A node runs with no older data, but converts it first.
pub const OLDEST_DATA_VERSION: u64 = 11;

/// The newest version of the data that this program supports.
pub const DATA_VERSION: u64 = OLDEST_DATA_VERSION + if cfg!(feature = "next") { 2 } else { 1 };

impl State {
    /// The version of the data that all nodes support.
    #[must_use]
    pub fn data_version(&self) -> u64 {
        self.meta().data_version.max(1)
    }

    /// Whether the upgrade from the last release is finished.
    #[must_use]
    pub fn is_upgraded(&self) -> bool {
        self.data_version() > OLDEST_DATA_VERSION
    }
}
