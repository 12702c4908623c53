//! Central's database: its records, consistent snapshots for reading, and atomic changes.

mod change;
mod database;
mod index;
mod reader;
mod records;
mod snapshot;

pub use change::*;
pub use database::*;
pub use index::*;
pub use reader::*;
pub use records::*;
pub use snapshot::*;
