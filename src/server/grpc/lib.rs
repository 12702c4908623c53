//! Connections for administration, over a Unix socket or mutual TLS: their listeners, and the guard for all calls.

mod guard;
mod listen;
mod serve;

pub use guard::MAY_BE_OLD_KEY;
pub use listen::{GROUP, Identify, Incoming, SocketFile, TlsSource, tls, unix};
pub use net::{Aside, channel, socket_channel};
pub use serve::serve;
