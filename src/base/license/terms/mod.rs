//! Licenses and their terms.

mod apply;
mod placement;
mod policy;
mod versions;

pub use placement::{next_change, quantity_at};
pub(crate) use placement::{normal, place_renewals, share, share_by_dates};
pub use policy::{Copies, CountedBy, Meter, OverUse, Period, Policy};
pub use versions::Versions;
