//! Orders are the truth about what a customer has. The terms in lists, documents and proofs are computed from them.

mod book;
mod booking;
mod catalog_changes;
mod changes;
mod conversions;
mod entitle;
mod exceptions;
mod expiry;
mod find;
mod length;
mod line;
mod line_rules;
mod migrate;
mod quote;
mod renew;
mod request;
mod sell;
mod size;

pub use book::*;
pub use booking::*;
pub use catalog_changes::*;
pub use changes::*;
pub use conversions::*;
pub use entitle::*;
pub use expiry::*;
pub use find::*;
pub use length::*;
pub use line::*;
pub use line_rules::*;
pub use migrate::*;
pub use quote::*;
pub use request::*;
pub use sell::*;
pub use size::*;
