//! The ways back from lost, diverged or duplicated data.

pub mod digests;
pub mod legacy_folder;
pub mod local_copies;
pub mod promote;
pub mod restore;
pub mod twins;
