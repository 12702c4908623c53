//! The licenses that the vendor sells, and their rules.

mod licenses;
mod policy;
mod rules;

pub use licenses::*;
pub use policy::*;
pub use rules::*;
