//! What the tests and benchmarks share. `docs/testing.md` says how to write a test.

#![allow(clippy::unwrap_used)] // A test that panics has failed, as it should.
#![allow(clippy::new_without_default, reason = "a fixture is built on purpose, never by default")]

pub mod auditor;
pub mod clock;
pub mod json_files;
mod needs;
pub mod ports;
mod programs;
pub mod rig;
pub mod steps;
pub mod tools;
pub mod wait;

#[cfg(feature = "system")]
pub mod caller;
#[cfg(feature = "system")]
pub mod cluster;
#[cfg(feature = "system")]
pub mod demo;
#[cfg(feature = "system")]
pub mod disk;
#[cfg(feature = "system")]
pub mod driver;
#[cfg(feature = "system")]
pub mod lab;
#[cfg(feature = "system")]
pub mod manual;
#[cfg(feature = "system")]
pub mod mount;
#[cfg(feature = "system")]
pub mod observer;
#[cfg(feature = "system")]
pub mod pages;
#[cfg(feature = "system")]
pub mod pins;
#[cfg(feature = "system")]
pub mod proxy;
#[cfg(feature = "system")]
pub mod response;
#[cfg(feature = "system")]
pub mod site;
#[cfg(feature = "system")]
pub mod totp;

pub use needs::{cannot_run, need_program, need_root};
pub use programs::{program, release, target};

/// Whether the full matrix is wanted: `tests/run --all`.
pub fn all() -> bool {
    std::env::var_os("LICRAFT_TEST_ALL").is_some()
}
