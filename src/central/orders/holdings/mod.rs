//! What follows from the lines of a book: the terms and the policy of each license, and its grace periods.

mod exceptions;
mod expiry;
mod grace;
mod licenses;
mod limits;
mod policy;
mod span;

pub use expiry::Unrenewed;
pub(crate) use grace::{LONGEST_MONTH, losses_of_item};
pub(crate) use licenses::join_layers;
pub use limits::{ROOM, to_json};
pub(crate) use policy::policy_at;
pub use span::Span;
