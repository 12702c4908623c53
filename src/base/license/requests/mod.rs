//! The requests of products.

mod apply;

pub(crate) use apply::check_borrower;
pub(crate) use apply::usage::{Admission, Counts};
