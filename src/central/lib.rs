//! Central, the vendor's service; the signed documents between central and on-prem servers; and the
//! on-prem side, which sends them.
//!
//! Central is a [`Service`] with a [`Store`] and [`Keys`]; [`serve`] opens its HTTPS port. The on-prem side is
//! [`Upstream`], and on the active node, [`SyncService`] runs it. Both exchange only [`document`]s, which have the same
//! bytes over HTTPS and as files.

pub mod admin;
mod admission;
mod certify;
mod change;
mod client;
pub mod document;
mod keys;
mod link;
mod pages;
mod records;
mod refusal;
mod registration;
mod requests;
mod rest;
pub mod schedule;
mod scheduler;
pub mod serve;
mod service;
mod shared;
mod store;
mod upgrade;
mod vendor_root;

pub use certify::next_server_key;
pub use client::{Asked, Synchronized, Upstream, UpstreamError};
pub use keys::Keys;
pub use link::LinkError;
pub use refusal::{CentralError, Refusal, RefusalReason};
pub use scheduler::SyncService;
pub use service::Service;
pub use store::{Batch, Store, StoreError};
pub use vendor_root::VendorRoot;
