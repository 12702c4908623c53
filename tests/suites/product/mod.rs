//! Tests the client side of products with a real router, real TLS and a state in memory: every error, lost answers,
//! replayed requests, and an agent over several restarts.

mod client;
pub mod server;

mod agent;
mod devices;
mod errors;
mod growth;
mod jobs;
mod license_files;
mod life;
mod listener;
mod load;
mod offline;
mod outages;
mod pools;
mod protocol;
mod proxy;
mod revoked;
mod runs;
mod safe_defaults;
mod seats;
mod status;
mod vectors;
