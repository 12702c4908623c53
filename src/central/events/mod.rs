//! What has happened: numbered events, their webhooks, and the audit log.

mod audit;
mod feed;
mod webhooks;

pub use audit::*;
pub use feed::*;
pub use webhooks::*;
