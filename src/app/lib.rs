//! licraft: an on-premises license manager that stays up.
//!
//! This crate is the command line, the demo and the load generator. `docs/architecture.md` shows the other crates. It
//! exports their released items.

// These macros panic on a closed pipe. `cli::console` replaces them.
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod cli;
pub mod demo;
mod exports;
pub mod simulate;

pub use exports::{
    agent, backup, calls, central, config, grpc, ha, ledger, license, listing, machine, net, node, pages, pki, product,
    proto, raft, rest, store, telemetry, vip,
};
