//! Changes of the active node, planned or not.

pub mod drill;
pub mod fence;
pub mod gray;
mod last_service;
pub mod switchover;
pub mod takeover;
