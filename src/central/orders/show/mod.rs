//! Orders, subscriptions and holdings as responses show them.

mod changes;
mod holdings;
mod quote;
mod rows;
mod subscription;

pub use changes::{Changes, Happening};
pub use holdings::{Holding, OrderReply};
pub use quote::{Effect, Quote};
pub use rows::{LineRow, LineStatus, OrderRow, QuantityFrom};
pub use subscription::{Subscription, SubscriptionRow};
