//! The suites that need only this program, except for a few tests; see `.config/nextest.toml`.

#![allow(clippy::unwrap_used)] // A test that panics has failed, as it should.

mod central;
mod cli;
mod compatibility;
mod demo;
mod docs;
mod fuzz;
mod inputs;
mod legacy;
mod listing;
mod messages;
mod pages;
mod parts;
mod product;
mod raft_grpc;
mod replicas;
mod rest;
mod store;
mod tiers;
mod versions;
mod years;
