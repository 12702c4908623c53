//! licraft: an on-premises license manager that stays up.
//!
//! This crate is the command line, the demo and the load generator. `docs/architecture.md` shows the other crates. They
//! are exported here under the names of release 0.1.

pub mod cli;
pub mod demo;
pub mod simulate;

pub use {
    backup, calls, client as agent, config, grpc, ledger, license, listing, machine, net, node, pages, pki, product,
    proto, raft, rest, store, vip,
};

/// The vendor's server, the documents, and the client that sends them.
pub mod central {
    pub use ::central::*;
    pub use documents::{self as document, RefusalReason};
    pub use upstream::*;

    /// [`documents::next_server_key`], with the error type of release 0.1.
    ///
    /// # Errors
    /// When the old key cannot be decrypted, or the new one cannot be created.
    pub fn next_server_key(
        own: &license::ServerKey,
        sealer: &pki::seal::Sealer,
        sealing_key: license::SealingKeyId,
    ) -> Result<license::ServerKey, UpstreamError> {
        Ok(documents::next_server_key(own, sealer, sealing_key)?)
    }
}

/// How the cluster stays up, and the supervisor of a node.
pub mod ha {
    pub use ::ha::*;
    pub use node::{leftover, ports, supervisor, switch};
}

/// Logs and metrics.
pub mod telemetry {
    pub use ::telemetry::*;
    pub use node::{of_replica, tell_news};
}
