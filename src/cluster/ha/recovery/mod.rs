//! The ways back from lost, diverged or duplicated data.

pub mod conversion;
pub mod digests;
pub mod local_copies;
pub mod promote;
pub mod restore;
pub mod twins;
