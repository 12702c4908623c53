//! Connections for administration, over a Unix socket or mutual TLS: the client and the server side, and the guard for
//! all calls.

mod connect;
mod guard;
mod listen;
mod serve;

pub use connect::{channel, socket_channel};
pub use guard::MAY_BE_OLD_KEY;
pub use listen::{Aside, GROUP, Identify, Incoming, SocketFile, TlsSource, tls, unix};
pub use serve::serve;
