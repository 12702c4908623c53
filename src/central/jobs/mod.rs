//! The work that central does without a request.

mod daily_backup;
mod deliver;
mod host;
mod hosted_sales;
mod timer;

pub use daily_backup::*;
pub use deliver::*;
pub use host::*;
pub use hosted_sales::*;
pub use timer::*;
