//! What the tests and benchmarks of the whole binary share. `docs/testing.md` says how to write a test.

#![allow(clippy::unwrap_used)] // A test that panics has failed, as it should.
#![allow(clippy::new_without_default, reason = "a fixture is built on purpose, never by default")]

pub mod caller;
pub mod clock;
pub mod cluster;
pub mod demo;
pub mod disk;
pub mod driver;
pub mod invitation;
pub mod lab;
pub mod manual;
pub mod mount;
mod needs;
pub mod observer;
pub mod pages;
pub mod pins;
pub mod ports;
mod probe;
mod programs;
pub mod proxy;
pub mod response;
pub mod site;
pub mod tools;
pub mod totp;
pub mod wait;

pub use needs::{cannot_run, need_program, need_root};
pub use programs::{program, release, target};

/// Whether the full matrix is wanted: `tests/run --all`.
pub fn all() -> bool {
    std::env::var_os("LICRAFT_TEST_ALL").is_some()
}
