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
    backup, calls, central, client as agent, config, grpc, ha, license, listing, machine, net, pages, pki, product,
    proto, raft, rest, store, telemetry, vip,
};
