//! licraft: an on-premises license manager that stays up.
//!
//! Each part is a crate in its own folder; `docs/architecture.md` shows which crate uses which. `license` has the
//! rules, `store` keeps the data on disk, and `raft` replicates it. All other crates ask `raft` to commit a
//! [`license::Command`], and read the [`license::State`]. This crate puts them together: the node, the command line and
//! the demo.

pub mod cli;
pub mod demo;
mod metrics;
pub mod node;
mod service_manager;
pub mod simulate;

pub use {
    backup, calls, client as agent, config, grpc, ha, ledger, license, listing, machine, net, pages, pki, product,
    proto, raft, rest, store, vip,
};

/// The vendor's server, the documents, and the client that sends them.
pub mod central {
    pub use ::central::*;
    pub use documents::{self as document, RefusalReason, next_server_key};
    pub use upstream::*;
}

/// Logs and metrics.
pub mod telemetry {
    pub use ::telemetry::*;
    pub use ha::{news::tell as tell_news, readings::of_replica};
}
