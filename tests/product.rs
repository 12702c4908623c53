//! Tests the client side of products with a real router, real TLS and a state in memory: every error, lost answers,
//! replayed requests, and an agent over several restarts.

#![allow(clippy::unwrap_used)] // A test that panics has failed, as it should.

#[path = "product/client.rs"]
mod client;
#[path = "support/proxy.rs"]
mod forward;
#[path = "product/server.rs"]
mod server;

#[path = "product/agent.rs"]
mod agent;
#[path = "product/errors.rs"]
mod errors;
#[path = "product/growth.rs"]
mod growth;
#[path = "product/life.rs"]
mod life;
#[path = "product/listener.rs"]
mod listener;
#[path = "product/load.rs"]
mod load;
#[path = "product/offline.rs"]
mod offline;
#[path = "product/protocol.rs"]
mod protocol;
#[path = "product/proxy.rs"]
mod proxy;
#[path = "product/revoked.rs"]
mod revoked;
#[path = "product/seats.rs"]
mod seats;
#[path = "product/vectors.rs"]
mod vectors;
