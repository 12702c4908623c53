//! What all ports share: how they accept connections, the limits for each source, and their errors.

mod connect;
mod error;
mod host_cache;
mod http;
mod keep_alive;
mod limiter;
mod listener;
mod places;
mod plain_http;
mod problem;
mod proxy;
mod repoll;
mod resolve;
mod retry_bind;
mod source;
mod unread;

pub use connect::{channel, socket_channel};
pub use error::{AdminError, EXIT_KEY, FIELD_KEY, KIND_KEY, Kind, Next, causes, with_readable_dates};
pub use host_cache::HostCache;
pub use http::{Closing, Limits, Peer, serve_plain, serve_tls};
pub use limiter::{Limiter, Quota};
pub use listener::{Aside, Listener, raise_file_limit};
pub use places::{Place, Working, recognise, waiting};
pub use problem::{PROBLEM_JSON, Problem, ProblemType};
pub use proxy::Port;
pub use resolve::{dial, dial_within, last_known, lookup_error, resolve, resolve_current, set_own_name};
pub use retry_bind::retry_bind;
