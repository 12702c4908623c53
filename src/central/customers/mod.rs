//! Customers and their virtual accounts, with the views that combine their orders and servers.

mod accounts;
mod details;
mod former_names;
mod list;
mod renewals;
mod search;

pub use accounts::*;
pub use details::*;
pub use former_names::*;
pub use list::*;
pub use renewals::*;
pub use search::*;
