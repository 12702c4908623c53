//! The suites that run whole clusters, with root, a browser or other toolchains.

#![allow(clippy::unwrap_used)] // A test that panics has failed, as it should.

mod agents;
mod attacks;
mod browser;
mod company;
mod containers;
mod faults;
mod monitoring;
mod network;
mod package;
mod stories;
