//! The requests of the CLI, the REST API and the web UI. This layer checks the rights of the caller, calls the
//! operation of a subject, and records the change.

mod access;
mod answer;
mod condition;
mod customer;
mod customer_names;
mod dispatch;
mod json;
mod once;
mod plan;
mod plans;
mod reply;
mod request;
mod retention;

pub use access::{Access, denial};
pub use answer::{answer_at, answer_for};
pub use condition::{Record, entity_tag, if_match};
pub use customer::CustomerKey;
pub use dispatch::{catch_up, current_snapshot};
pub use once::{IdempotencyKey, KeptReply, once};
pub use plan::Plan;
pub use reply::Reply;
pub use request::Request;
pub use retention::tidy_if_due;
