//! Driver `netlink`. It adds the addresses to an interface for one second at a time. So the kernel removes them if this
//! process no longer confirms that it leads.

use super::budget::Urgency;
use super::driver::{Driver, Finding};
use super::interface;
use super::rtnetlink::{Assigned, Rtnetlink};
use super::segment::{Frame, Segment};
use std::io;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// The lifetime of an address in seconds. The kernel accepts only whole seconds.
pub(super) const LIFETIME: u32 = 1;
/// A full announcement has three ARP packets. Repeats within this time have one, and can wait for the budget.
const REINFORCE_EVERY: Duration = Duration::from_millis(900);

/// Adds addresses to an interface with rtnetlink, and announces them with ARP and neighbour advertisements. Needs
/// CAP_NET_ADMIN and CAP_NET_RAW.
pub struct Netlink {
    /// From the node file. `None`: the interface with this node's own address.
    interface: Option<String>,
    /// This node's own addresses, which are never removed.
    own: Vec<IpAddr>,
    kernel: Rtnetlink,
    bound: Option<Segment>,
    held: Vec<IpAddr>,
    /// When an announcement was last urgent.
    urged: Option<Instant>,
    reinforced: Option<Instant>,
    findings: Vec<Finding>,
}

impl Netlink {
    /// Adds addresses to `interface`, or to the one with the first address of `own`. Addresses
    /// in `own` are never changed.
    ///
    /// # Errors
    /// When the kernel cannot be reached.
    pub fn new(interface: Option<String>, own: Vec<IpAddr>) -> io::Result<Self> {
        let kernel = Rtnetlink::open()?;
        Ok(Self {
            interface,
            own,
            kernel,
            bound: None,
            held: Vec::new(),
            urged: None,
            reinforced: None,
            findings: Vec::new(),
        })
    }

    /// The present interface. An error if it does not exist or is down.
    fn bound(&mut self) -> io::Result<&Segment> {
        let own = self.own.first().copied();
        let link = interface::find(&mut self.kernel, self.interface.as_deref(), own)?;
        interface::is_up(&link)?;
        match self.bound.take() {
            Some(bound) if bound.link == link => Ok(self.bound.insert(bound)),
            // The interface is another card, or has a new name.
            _ => Ok(self.bound.insert(Segment::on(link)?)),
        }
    }

    fn remove(&mut self, addresses: &[IpAddr]) -> io::Result<Vec<IpAddr>> {
        let all = self.kernel.addresses()?;
        let here = |a: &Assigned| addresses.contains(&a.address) && !self.own.contains(&a.address);
        let gone: Vec<Assigned> = all.into_iter().filter(here).collect();
        for assigned in &gone {
            self.kernel.remove(*assigned).map_err(|e| change(e, "removed", assigned.address))?;
        }
        Ok(gone.iter().map(|assigned| assigned.address).collect())
    }

    fn put(&mut self, address: IpAddr) -> io::Result<()> {
        let index = self.bound()?.link.index;
        self.kernel.put(index, address, LIFETIME).map_err(|e| change(e, "added", address))
    }
}

fn change(error: io::Error, what: &str, address: IpAddr) -> io::Error {
    match error.kind() {
        io::ErrorKind::PermissionDenied => {
            io::Error::other(format!("CAP_NET_ADMIN is missing, so {address} cannot be {what}"))
        }
        kind => io::Error::new(kind, format!("{address} cannot be {what}: {error}")),
    }
}

impl Driver for Netlink {
    fn raise(&mut self, addresses: &[IpAddr], _: &dyn Fn() -> bool) -> io::Result<()> {
        self.held = addresses.to_vec();
        (self.urged, self.reinforced) = (None, None);
        let raised = addresses.iter().try_for_each(|address| self.put(*address));
        if raised.is_err() {
            self.lower(addresses)?;
        }
        raised
    }

    fn renew(&mut self, addresses: &[IpAddr]) -> io::Result<()> {
        let on = self.kernel.addresses()?;
        let index = self.bound()?.link.index;
        for address in addresses {
            if !on.iter().any(|a| a.address == *address && a.index == index) {
                self.findings.push(Finding::PutBack(*address));
            }
            self.put(*address)?;
        }
        Ok(())
    }

    fn lower(&mut self, addresses: &[IpAddr]) -> io::Result<()> {
        self.held.clear();
        self.remove(addresses).map(drop)
    }

    fn announce(&mut self, addresses: &[IpAddr]) -> io::Result<()> {
        let [is_urgent, is_due] =
            [self.urged, self.reinforced].map(|last| last.is_none_or(|at| at.elapsed() >= REINFORCE_EVERY));
        let urgency = if is_urgent { Urgency::Urgent } else { Urgency::Routine };
        let segment = self.bound()?;
        addresses.iter().try_for_each(|address| segment.announce(*address, urgency))?;
        if is_urgent {
            self.urged = Some(Instant::now());
        }
        if !is_due {
            return Ok(());
        }
        // The answers to the probes become findings.
        let segment = self.bound()?;
        let sent: Vec<bool> = addresses.iter().map(|address| segment.reinforce(*address)).collect::<io::Result<_>>()?;
        if sent.into_iter().all(|was_sent| was_sent) {
            self.reinforced = Some(Instant::now());
        }
        Ok(())
    }

    fn check(&mut self) -> io::Result<()> {
        self.bound().map(drop)
    }

    fn sweep(&mut self, addresses: &[IpAddr]) -> io::Result<()> {
        let strays = self.remove(addresses)?;
        self.findings.extend(strays.into_iter().map(Finding::Stray));
        Ok(())
    }

    fn findings(&mut self) -> Vec<Finding> {
        match self.bound.as_ref().map(Segment::frames) {
            Some(Ok(frames)) => {
                for frame in frames {
                    if let Frame::Owns { address, hardware, .. } = frame
                        && self.held.contains(&address)
                    {
                        self.findings.push(Finding::Stranger { address, hardware });
                    }
                }
            }
            // The interface has disappeared. The next check reports it.
            Some(Err(_)) => self.bound = None,
            None => {}
        }
        std::mem::take(&mut self.findings)
    }
}
