//! The crate `proto`. Unit tests would compile its generated code a second time.

mod json;
mod natural;
mod rows;
