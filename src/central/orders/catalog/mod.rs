//! The licenses that the vendor sells, and their rules.

mod attributes;
mod counting;
mod licenses;
mod policy;
mod rules;

pub use attributes::{Attributes, attribute_warnings, requires_release_date, set_release_date_required};
pub use counting::Counting;
pub use licenses::{Catalog, bare};
pub use policy::{Grace, HOLD_DAYS, PolicyChange, attribute};
pub use rules::{Description, Licenses, Rule, rules_in_words};
pub(crate) use rules::{check_license, with_covers};
