//! Single parts of central. Unit tests would compile the whole crate a second time.

mod database;
mod expiry;
mod public_host;
mod records;
mod sessions;
