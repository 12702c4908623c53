//! The requests of the CLI, the REST API and the web UI. This layer checks the rights of the caller, calls the
//! operation of a subject, and records the change.

mod answer;
mod condition;
mod connecting;
mod customer;
mod dispatch;
mod envelope;
mod once;
mod operate;
mod plan;
mod reply;
mod request;
mod retention;
mod sales;
mod shop;

pub use answer::*;
pub use condition::*;
pub use connecting::*;
pub use customer::*;
pub use dispatch::*;
pub use envelope::*;
pub use once::*;
pub use operate::*;
pub use plan::*;
pub use reply::*;
pub use request::*;
pub use retention::*;
pub use sales::*;
pub use shop::*;
