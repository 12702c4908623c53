//! Central's database: its records, consistent snapshots for reading, and atomic changes.

mod change;
mod database;
mod details;
mod former_names;
mod hosting;
mod index;
mod reader;
mod records;
mod snapshot;
mod touched;

pub use change::*;
pub use database::*;
pub use details::*;
pub use former_names::*;
pub use hosting::*;
pub use index::*;
pub use reader::*;
pub use records::*;
pub use snapshot::*;
pub use touched::*;
