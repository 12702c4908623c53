//! Seats.

mod apply;

pub(crate) use apply::borrow::{AWAITED, borrowed_days};
pub(crate) use apply::still_held;
