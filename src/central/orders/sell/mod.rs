//! The requests that sell, and how they reach a subscription.

mod add;
mod apply;
mod booking;
mod conversions;
mod entitle;
mod replay;
mod request;
mod start;

pub(crate) use add::check_line;
pub use add::{check_perpetual, check_purchase, check_term};
pub use apply::Booked;
pub use booking::{Booking, BookingOptions, OrderAction, Shown};
pub use request::{
    AddOrder, CancelOrder, ChangeOrder, FindOrders, NewLine, RenewOrder, RenewalRules, SetLicense, SetPolicy,
    tag_and_quantity,
};
