//! The server for products: the HTTPS handlers for the open protocol in `proto/product.md`.
//!
//! A signed answer comes only from a command that was committed after the request arrived. Data that is only read from
//! the state decides which key must verify a request and which limits apply, but never what is granted. Seats are
//! renewed without a command, after a quorum has confirmed that this node leads. A job beyond the limit of its token is
//! refused in the same way.

mod addresses;
mod answer;
mod binding;
mod code;
mod context;
mod copies;
mod crl;
mod devices;
mod files;
mod first_request;
mod handler;
mod idle;
mod in_flight;
mod job_limit;
mod keyring;
mod leases;
mod pools;
mod queue;
mod registration;
mod rejections;
mod reports;
mod request;
mod runs;
mod service;
mod sightings;
mod stranded;

pub use addresses::Listener;
pub use code::Code;
pub use context::{Endpoint, ProductContext, Serving, ServingGuard};
pub use crl::crl_path;
pub use files::{AnswerFile, Files};
pub use handler::{Routers, out_of_service, router, routers};
pub use keyring::INSTANCE_URI;
pub use leases::Leases;
pub use pools::SHOW_HOLDERS;
pub use stranded::name_target;

/// How far a product's clock may differ, in milliseconds. With a larger difference, dates in certificates
/// and answers have no meaning.
pub const MAX_CLOCK_SKEW_MS: u64 = license::Millis::HOUR;

/// The validity of an ID certificate in days.
pub const ID_CERTIFICATE_DAYS: u64 = 365;

/// The hash by which a registration token is found: SHA-256 of its text.
#[must_use]
pub fn token_hash(token: &str) -> license::Digest32 {
    pki::sha256(token.as_bytes())
}

/// Only for `tests/suites/parts`.
#[doc(hidden)]
pub mod internals {
    pub use crate::queue::{FRONT, Pace};
    pub use crate::request::{Numbered, numbered, payload};
}
