//! The requests that sell, and how single orders and `entitle` carry them out.

mod apply;
mod beside;
mod booking;
mod conversions;
mod entitle;
mod renew;
mod replay;
mod request;
mod single;
mod start;

pub use apply::Booked;
pub use booking::{Booking, BookingOptions, OrderAction};
pub use request::{
    AddOrder, CancelOrder, ChangeOrder, FindOrders, NewLine, RenewOrder, RenewalRules, SetLicense, SetPolicy,
    tag_and_quantity,
};
pub(crate) use single::check_line;
pub use single::{check_purchase, check_term};
