//! Single parts of the crate. Unit tests would compile the whole crate a second time.

mod audit;
mod certificates;
mod demands;
mod eraser;
mod inputs;
mod restore;
mod revocation;
mod rights;
mod sums;
mod usage_days;
