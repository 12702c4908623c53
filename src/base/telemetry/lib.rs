//! Logs and metrics.

mod logs;
mod metrics;
mod news;
mod ports;
mod readings;

pub use logs::{LogFormat, init as init_logs, recent as recent_logs};
pub use metrics::{AnswerLabels, Metrics};
pub use news::tell as tell_news;
pub use ports::observed;
pub use readings::{Labels, Readings, flag, of_licenses, of_machine, of_replica};
