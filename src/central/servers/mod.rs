//! The customers' servers: registration, synchronization, and what they report.

mod admission;
mod certificates;
mod checks;
mod codes;
mod delivery;
mod freed;
mod list;
mod manage;
mod meters;
mod offline;
mod permit;
mod reconnect;
mod register;
mod restore;
mod synchronize;
mod tls_issuer;
mod unmet;

pub use admission::*;
pub use certificates::*;
pub use checks::*;
pub use codes::*;
pub use delivery::*;
pub use freed::*;
pub use list::*;
pub use manage::*;
pub use meters::*;
pub use offline::*;
pub use permit::*;
pub use reconnect::*;
pub use register::*;
pub use restore::*;
pub use synchronize::*;
pub use tls_issuer::*;
pub use unmet::*;
