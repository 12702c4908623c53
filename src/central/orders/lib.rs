//! The order book: what a customer has bought, and what they may therefore use on each day.
//!
//! # The problem
//!
//! A billing system thinks in states: "this subscription has 15 seats, and is paid until December 31". A license server
//! needs a timeline. It must know how many seats there were last month and will be next month, and whether products get
//! a grace period when seats end. The states also arrive late, twice or not at all.
//!
//! So a [`Book`] stores the timeline itself, as orders with lines. An [`OrderLine`] is one term of one license. A line
//! and its renewals form an *item*, and the terms of an item never overlap. Everything else is computed from the lines.
//!
//! # An example
//!
//! On January 1, a customer subscribes to 10 seats for a year. Central adds an order with one line:
//!
//! ```text
//! ord_1   Jan 1 |------------------- 10 -------------------| Dec 31    expires
//! ```
//!
//! On April 1, the billing system reports 15 seats. The state is compared with the lines, and the only difference is the
//! quantity from today on. The line is **resized**, and its past stays as it was:
//!
//! ```text
//! ord_1   Jan 1 |--- 10 ---|-------------- 15 -------------| Dec 31    expires
//! ```
//!
//! On January 1, the billing system starts the next year. These days are not ordered yet, so a renewal is **added**:
//!
//! ```text
//! ord_1   Jan 1 |--- 10 ---|-------------- 15 -------------| Dec 31    expires
//! ord_2                                              Jan 1 |--- 15 ---| Dec 31    expires
//! ```
//!
//! An hour later the payment fails, and the billing system reports the old paid day again. The renewal is **cut**:
//!
//! ```text
//! ord_1   Jan 1 |--- 10 ---|-------------- 15 -------------| Dec 31    expires
//! ord_2                                                                withdrawn
//! ```
//!
//! The [`End`] of the renewal is `Withdrawn`, not `Cancelled`, because nobody has chosen to leave. The customer is only
//! late, so products keep 15 seats for the grace period of the first year. After a refund, the renewal would be
//! `Cancelled`, and products would stop at once.
//!
//! Each step compared the state with the lines, and not with the previous state. A repeated state therefore finds no
//! difference, and the next state makes up for a lost one.
//!
//! # The layers
//!
//! - `line` has one term, and `line/edit.rs` every way to change it: extend, cut, resize, pause and replace.
//! - `book` owns the orders. It lends no line mutably, so the rest of the crate can only add a line or apply an edit.
//!   [`Book::check`] states the invariants, and a debug build asserts them after each edit.
//! - `holdings` computes terms, policies and grace periods from the lines.
//! - `subscription` turns each request into the state that it wants for an item, and `subscription/decide.rs` chooses
//!   the edits that lead there. `sell` has the requests, and starts subscriptions.
//! - `files` divides a subscription between its license files and the customer's server.
//! - `show` makes the responses.
//!
//! This crate does no I/O and reads no clock. A refused request can leave its book half changed, so the caller works on
//! a copy, and stores it only after success.

#![deny(clippy::disallowed_types, clippy::disallowed_methods, clippy::disallowed_macros, clippy::float_arithmetic)]
#![deny(unsafe_code)]

mod day;
mod fingerprint;
mod length;
pub mod moment;
pub mod refusal;

mod catalog;

mod line;
mod order;

mod book;
mod check;

mod holdings;

mod files;
mod sell;
mod subscription;

mod show;

mod former;

pub use book::{Book, Context, LineId, Owner};
pub use catalog::{
    Attributes, Catalog, Counting, Description, Grace, HOLD_DAYS, Licenses, PolicyChange, Rule, attribute,
    attribute_warnings, bare, requires_release_date, rules_in_words, set_release_date_required,
};
pub use day::Day;
pub use files::{
    FileAction, FileChange, FileItem, FileLicense, FileProposal, FileRow, FileState, IssueFile, LicenseFile,
    ReplaceFile,
};
pub use fingerprint::fingerprint;
pub use holdings::{ROOM, Span, Unrenewed, to_json};
pub use length::Length;
pub use line::{End, Expiry, OrderLine, TermKind};
pub use order::{OrderEvent, OrderRecord};
pub use sell::{
    AddOrder, Booked, Booking, BookingOptions, CancelOrder, ChangeOrder, FindOrders, NewLine, OrderAction, RenewOrder,
    RenewalRules, SetLicense, SetPolicy, Shown, check_perpetual, check_purchase, check_term, tag_and_quantity,
};
pub use show::{
    Changes, Effect, Happening, Holding, LineRow, LineStatus, OrderReply, OrderRow, QuantityFrom, Quote, Subscription,
    SubscriptionRow,
};
pub use subscription::{
    BillingPeriod, CancelSubscription, ChangeSubscription, PaidUntil, RenewSubscription, SubscriptionAction,
    SubscriptionEvent, SubscriptionItem, SubscriptionState, SubscriptionStatus,
};
