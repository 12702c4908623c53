//! The interface of the drivers, which add the addresses to this host.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

/// Something that an operator should know. It becomes an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    /// Something else had removed an address from this host. It was added again.
    PutBack(IpAddr),
    /// Another machine answers for an address that this node holds.
    Stranger { address: IpAddr, hardware: String },
    /// An address was on this host, although this node does not serve. It was removed.
    Stray(IpAddr),
}

/// Adds the addresses to this host and removes them. Only one thread uses it, and no call may block for long.
pub trait Driver: Send + 'static {
    /// Adds `addresses`. Stops and removes all of them if `serving` returns false in the meantime.
    ///
    /// # Errors
    /// When this host cannot add them.
    fn raise(&mut self, addresses: &[IpAddr], serving: &dyn Fn() -> bool) -> io::Result<()>;

    /// Keeps `addresses` for another lifetime. Called only after a quorum has acknowledged again that this node leads.
    ///
    /// # Errors
    /// When they cannot be kept, for example because the interface is down.
    fn renew(&mut self, addresses: &[IpAddr]) -> io::Result<()>;

    /// Removes `addresses`. It is no error if one does not exist.
    ///
    /// # Errors
    /// When an address may still be on this host.
    fn lower(&mut self, addresses: &[IpAddr]) -> io::Result<()>;

    /// Announces to the neighbours on the link that `addresses` are here now.
    ///
    /// # Errors
    /// When nothing could be sent. After [`io::ErrorKind::WouldBlock`], it is called again soon.
    fn announce(&mut self, addresses: &[IpAddr]) -> io::Result<()>;

    /// Checks whether this host could hold addresses now.
    ///
    /// # Errors
    /// With the reason why not.
    fn check(&mut self) -> io::Result<()>;

    /// Removes those of `addresses` that are on this host, although this node must not have them now.
    ///
    /// # Errors
    /// When an address may still be on this host.
    fn sweep(&mut self, addresses: &[IpAddr]) -> io::Result<()>;

    /// The wait after the addresses could not be added.
    fn pause(&self) -> Duration {
        Duration::from_millis(20)
    }

    /// The findings since the last call.
    fn findings(&mut self) -> Vec<Finding>;
}
