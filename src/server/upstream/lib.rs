//! The client of central. [`Upstream`] registers accounts and synchronizes them, and on the active node, [`SyncService`]
//! runs it. It exchanges only [`documents`], which have the same bytes over HTTPS and as files.

mod advice;
mod certify;
mod client;
mod deadlines;
mod later_changes;
mod link;
mod requests;
pub mod schedule;
mod scheduler;
mod vendor_root;

pub use client::{Asked, Locks, Synchronized, Upstream, UpstreamError};
pub use deadlines::Deadlines;
pub use later_changes::LaterChange;
pub use link::LinkError;
pub use scheduler::SyncService;
pub use vendor_root::VendorRoot;

/// Only for `tests/suites/parts`.
#[doc(hidden)]
pub mod internals {
    pub use crate::later_changes::Comparison;
}
