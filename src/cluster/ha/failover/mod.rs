//! Changes of the active node, planned or not.

mod arrival;
mod brake;
pub mod depose;
pub mod drill;
pub mod fence;
pub mod gray;
pub mod hook;
mod last_service;
pub mod lookout;
mod pair;
mod probation;
mod signs;
pub mod switchover;
pub mod takeover;
