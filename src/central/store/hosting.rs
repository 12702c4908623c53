//! The records of hosting: the vendor's own cluster, and the changes that it has not received yet.

use super::{Binding, key};
use documents::Digest;
use license::{Millis, Sealed};
use serde::{Deserialize, Serialize};

/// The cluster on which the vendor hosts customers, with central's admin identity for it.
#[derive(Clone, Serialize, Deserialize)]
pub struct HostingCluster {
    pub endpoints: Vec<String>,
    /// The certificates of the cluster CA, as PEM.
    pub cluster_ca: String,
    pub identity: Sealed,
    pub identity_starts: Millis,
    pub identity_ends: Millis,
    /// The ID under which the cluster synchronizes. Its admin API does not tell it, so it is `None` until the cluster
    /// has an account.
    pub server: Option<String>,
}

impl HostingCluster {
    pub const KEY: &str = "hosting-cluster";
    pub const CONTEXT: &str = "admin identity for the hosting cluster";

    pub fn hosts(&self, binding: &Binding) -> bool {
        self.server.as_ref() == Some(&binding.server)
    }
}

/// A hosted virtual account has changed since the cluster's last synchronization.
#[derive(Clone, Serialize, Deserialize)]
pub struct PendingDelivery {
    pub virtual_account_id: u64,
    pub since: Millis,
    /// The last response before the change. Central sends it again if the cluster repeats its request.
    pub outdated: Digest,
    /// Why the last attempt has failed.
    pub failure: Option<String>,
}

impl PendingDelivery {
    pub const TABLE: &str = "pending-delivery";

    pub fn key(virtual_account_id: u64) -> String {
        key(&[Self::TABLE, &virtual_account_id.to_string()])
    }
}

/// The token of a hosted virtual account.
#[derive(Clone, Serialize, Deserialize)]
pub struct HostedConnection {
    pub binding: Binding,
    pub token_id: u64,
    /// Only from a cluster before release 0.7.0, which shows the string only when it creates the token.
    pub connection: Option<Sealed>,
    pub variable: String,
}

impl HostedConnection {
    pub const TABLE: &str = "hosted-connection";
    pub const CONTEXT: &str = "connection string of a hosted customer";

    pub fn key(virtual_account_id: u64) -> String {
        key(&[Self::TABLE, &virtual_account_id.to_string()])
    }
}
