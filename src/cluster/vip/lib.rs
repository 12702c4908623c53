//! The virtual address. Only the leader that serves holds it, and removes it before its lease ends.
//!
//! [`hold()`] runs on its own thread, so that nothing else in the process can delay the removal. At every check it
//! compares the wanted state (does this node serve?) with the real state (are the addresses on this host, and are the
//! listeners open?). So the next check repairs a missed change. A [`Driver`] adds the addresses to the host: `netlink`
//! adds them to an interface for one second at a time, `bind` uses existing ones (loopback), and `hook` runs commands.

mod arp;
mod bind;
mod budget;
mod command;
mod driver;
mod duplicate;
mod hold;
mod hook;
mod hosts;
mod interface;
mod link;
mod neighbour;
mod netlink;
mod park;
mod probe;
mod rtnetlink;
mod segment;
mod subnet;

pub use bind::Bind;
pub use budget::{MAX_ARP_PER_SECOND, packets_beside_watch};
pub use command::run_command;
pub use driver::{Driver, Finding};
pub use hold::{Holder, MARGIN, hold};
pub use hook::{Hook, HookControl};
pub use hosts::{any_answers, is_routed, is_same_gateway, neighbours, routers};
pub use interface::{Usable, find_holder, find_host, misplaced, usable};
pub use link::{is_down, is_local};
pub use netlink::Netlink;
pub use segment::{Frame, Segment};

use socket2::Socket;
use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::time::Instant;
use tokio_util::sync::CancellationToken;

/// Whether this node may hold the address, and until when.
pub trait Guard: Send + Sync + 'static {
    /// The end of the lease under which this node serves. `None` when it does not serve.
    fn serving_until(&self) -> Option<Instant>;

    /// Completes when the node starts or stops serving after this call. With `None`, the holder polls.
    fn next_change(&self) -> Option<Pin<Box<dyn Future<Output = ()>>>> {
        None
    }
}

/// Opens the listeners on the address.
pub trait Stage: Send + Sync + 'static {
    /// Opens all listeners on `addresses`, or none. They close when `until` is cancelled. Returns duplicates of those
    /// that products use, so that the holder can shut them down even if the tasks that serve them are stuck.
    ///
    /// # Errors
    /// When an address cannot be used, for example because its former holder still uses it.
    fn open(&self, addresses: &[IpAddr], until: CancellationToken) -> io::Result<Vec<Socket>>;
}

/// The state of the holder, for status, metrics and events.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Holding {
    /// The addresses that are open on this host.
    pub held: Vec<IpAddr>,
    /// The problem: why the addresses are not held although they should be, or why this host could not hold them.
    pub trouble: Option<String>,
}
