//! licraft: an on-premises license manager that stays up.
//!
//! This crate is the command line, the demo and the load generator. `docs/architecture.md` shows the other crates.

// These macros panic on a closed pipe. `cli::console` replaces them.
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod cli;
pub mod demo;
pub mod simulate;
