//! The work that central does without a request.

mod daily_backup;
mod deliver;
mod timer;

pub use daily_backup::*;
pub use deliver::*;
pub use timer::*;
