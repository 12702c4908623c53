//! The server as a whole.

mod apply;
mod records;

pub(crate) use apply::clock::is_about_clock;
pub use records::{Marks, Member, Meta, RequestRecord, Retirement, RoleChange, Settings};
