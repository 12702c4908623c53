//! The requests of the CLI, the REST API and the web UI. This layer checks the rights of the caller, calls the
//! operation of a subject, and records the change.

mod announce;
mod answer;
mod condition;
mod customer;
mod dispatch;
mod envelope;
mod once;
mod operate;
mod request;
mod retention;
mod rights;
mod sales;
mod shop;

pub use answer::*;
pub use condition::*;
pub use customer::*;
pub use dispatch::*;
pub use envelope::*;
pub use once::*;
pub use operate::*;
pub use request::*;
pub use retention::*;
pub use rights::*;
pub use sales::*;
pub use shop::*;
