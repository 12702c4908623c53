//! The work that central does without a request.

mod daily_backup;
mod deliver;
mod host;
mod hosted_sales;
mod hosting_ca;
mod timer;

pub use daily_backup::*;
pub use deliver::*;
pub use host::*;
pub use hosted_sales::*;
pub use hosting_ca::*;
pub use timer::*;
