//! Describes a backup: what it contains, and from when.

use license::{Millis, State};
use serde::{Deserialize, Serialize};
use store::{LeaderId, LogId};

/// Follows the version in the manifest of a backup that is converted when it is read.
pub const OLDER: &str = "+37524fa";

/// The description in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The identity of the server. All nodes and all restored copies have the same one.
    pub server_uid: String,
    /// The node that wrote it.
    pub node: String,
    /// The program version that wrote it.
    pub version: String,
    /// When it was written, by the clock of that node.
    pub written: Millis,
    /// The state time of its newest change.
    pub as_of: Millis,
    /// The newest log entry in it.
    pub term: u64,
    pub leader: u64,
    pub index: u64,
    pub accounts: u64,
    pub instances: u64,
    /// Licenses in use, in all accounts together.
    pub in_use: u64,
    pub users: u64,
    /// `None`: it was taken on the active node, so it is complete.
    pub lag: Option<Lag>,
}

/// What may be missing in a backup from a standby.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lag {
    /// Log entries that the standby knew but had not applied.
    pub entries: u64,
    /// Milliseconds since the last contact with the active node. `None`: there was no active node.
    pub silence_ms: Option<u64>,
}

impl Manifest {
    /// Describes `state`, whose newest entry is `applied`.
    #[must_use]
    pub fn of(state: &State, applied: LogId, node: String, written: Millis, lag: Option<Lag>) -> Self {
        let virtual_accounts = state.accounts().flat_map(|account| state.virtual_accounts(account.id));
        Self {
            server_uid: state.meta().server_uid.clone(),
            node,
            version: env!("CARGO_PKG_VERSION").into(),
            written,
            as_of: state.now(),
            term: applied.leader_id.term,
            leader: applied.leader_id.node_id,
            index: applied.index,
            accounts: state.accounts().count() as u64,
            instances: state.instance_count(),
            in_use: virtual_accounts.flat_map(|va| state.pools(va.id)).map(|pool| pool.in_use).sum(),
            users: state.users().count() as u64,
            lag,
        }
    }

    /// That program had the same version number as release 0.1, so its commit is added.
    pub(super) fn of_older(head: &legacy::backup::Head) -> Result<Self, legacy::Error> {
        head.manifest().map(|manifest: Self| Self { version: format!("{}{OLDER}", manifest.version), ..manifest })
    }

    pub(super) fn leader(&self) -> LeaderId {
        LeaderId { term: self.term, node_id: self.leader }
    }
}
