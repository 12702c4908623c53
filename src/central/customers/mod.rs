//! Customers and their virtual accounts, with the views that combine their orders and servers.

mod accounts;
mod details;
mod external;
mod list;
mod moves;
mod renewals;
mod search;

pub use accounts::*;
pub use details::*;
pub use external::*;
pub use list::*;
pub use moves::*;
pub use renewals::*;
pub use search::*;
