//! Customers and their virtual accounts, with the views that combine their orders and servers.

mod accounts;
mod details;
mod list;
mod renewals;
mod search;

pub use accounts::*;
pub use details::*;
pub use list::*;
pub use renewals::*;
pub use search::*;
