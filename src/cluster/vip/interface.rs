//! Finds the interface for the virtual address, and checks that it can be used. The driver and `ha deploy` need this.

use super::arp::{self, Mac};
use super::probe;
use super::rtnetlink::{Assigned, Link, Rtnetlink};
use super::segment::{Frame, Segment};
use super::subnet::Subnet;
use std::io;
use std::net::IpAddr;

/// The capabilities for the driver `netlink` and for ports below 1024, with their numbers (capabilities(7)).
const CAPABILITIES: [(u32, &str); 3] = [(10, "CAP_NET_BIND_SERVICE"), (12, "CAP_NET_ADMIN"), (13, "CAP_NET_RAW")];

/// The result of the check of an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Usable {
    /// The interface for the address.
    pub interface: String,
    /// The hardware address of another host that already answers for it.
    pub taken_by: Option<String>,
}

/// Checks whether this host can use `address`, on the interface `wanted` or on the one with this node's `own`
/// address. Also asks the link which host has the address, unless it is `ours` (already used by the cluster).
/// This blocks for up to 600 ms.
///
/// # Errors
/// When the interface is missing or down, no host may have this address there, or capabilities are missing.
pub fn usable(wanted: Option<&str>, own: IpAddr, address: IpAddr, ours: bool) -> io::Result<Usable> {
    let mut kernel = Rtnetlink::open()?;
    let link = find(&mut kernel, wanted, Some(own))?;
    is_up(&link).map_err(|e| io::Error::other(format!("{e}; bring it up, or set another as `vip.interface`")))?;
    let all = kernel.addresses()?;
    in_a_subnet(&link, &all, address)?;
    if !ours && all.iter().any(|a| a.address == address) {
        return Err(io::Error::other(format!("{address} is an address of this host already; choose a free one")));
    }
    let missing = missing_capabilities()?;
    if !missing.is_empty() {
        let what = format!("this process lacks {}", missing.join(" and "));
        return Err(io::Error::other(format!("{what}; start it as root, or with these capabilities")));
    }
    if ours {
        return Ok(Usable { interface: link.name, taken_by: None });
    }
    let taken_by = probe::holder(&link, address)?.map(arp::text);
    Ok(Usable { interface: link.name, taken_by })
}

/// The hardware address of the other host with `address`. The interface is the same as in [`usable`]. This blocks for
/// up to 600 ms.
///
/// # Errors
/// When the interface cannot be used, or no other host answers for the address there.
pub fn find_host(wanted: Option<&str>, own: IpAddr, address: IpAddr) -> io::Result<String> {
    let segment = Segment::open(wanted, own)?;
    let interface = &segment.link.name;
    let all = Rtnetlink::open()?.addresses()?;
    if all.iter().any(|assigned| assigned.address == address) {
        return Err(io::Error::other(format!("{address} is an address of this host")));
    }
    let is_link_local = matches!(address, IpAddr::V6(address) if address.is_unicast_link_local());
    if !is_link_local && let Some(why) = outside(interface, &subnets(&segment.link, &all), address) {
        return Err(io::Error::other(why));
    }
    let reply = |frame| match frame {
        Frame::Owns { address: owned, hardware, is_reply: true } if owned == address => Some(hardware),
        _ => None,
    };
    let found = probe::ask(|_| segment.ask(address), || Ok(segment.frames()?.into_iter().find_map(reply)))?;
    found.ok_or_else(|| io::Error::other(format!("no host answers for {address} on {interface}")))
}

/// The hardware address of another host that has the virtual IP `address`. The interface is the same as in [`usable`].
/// This blocks for up to 200 ms for each of the `probes`.
///
/// # Errors
/// When the interface cannot be used.
pub fn find_holder(wanted: Option<&str>, own: IpAddr, address: IpAddr, probes: usize) -> io::Result<Option<String>> {
    let segment = Segment::open(wanted, own)?;
    let holder = |frame| match frame {
        Frame::Owns { address: owned, hardware, .. } if owned == address => Some(hardware),
        _ => None,
    };
    probe::ask_times(probes, |_| segment.probe(address), || Ok(segment.frames()?.into_iter().find_map(holder)))
}

/// Why products would not find `address` on this host. The interface is the same as in [`usable`].
///
/// # Errors
/// When the interface is missing.
pub fn misplaced(wanted: Option<&str>, own: IpAddr, address: IpAddr) -> io::Result<Option<String>> {
    let mut kernel = Rtnetlink::open()?;
    let link = find(&mut kernel, wanted, Some(own))?;
    Ok(outside(&link.name, &subnets(&link, &kernel.addresses()?), address))
}

fn subnets(link: &Link, all: &[Assigned]) -> Vec<Subnet> {
    let mut subnets: Vec<Subnet> = all.iter().filter(|a| a.index == link.index).filter_map(Subnet::of).collect();
    subnets.dedup();
    subnets
}

fn outside(interface: &str, subnets: &[Subnet], address: IpAddr) -> Option<String> {
    let known: Vec<String> = subnets.iter().map(ToString::to_string).collect();
    let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
    let inside = subnets.iter().any(|subnet| subnet.contains(address));
    (!inside).then(|| format!("{address} is in no subnet of {interface}: it has {known}"))
}

/// # Errors
/// When `address` is in none of the subnets, or is reserved there.
fn in_a_subnet(link: &Link, all: &[Assigned], address: IpAddr) -> io::Result<()> {
    let (interface, subnets) = (&link.name, subnets(link, all));
    if let Some(what) = outside(interface, &subnets, address) {
        return Err(io::Error::other(format!("{what}; choose an address that is, or set `vip.interface`")));
    }
    match subnets.iter().find_map(|subnet| Some((subnet, subnet.reserved(address)?))) {
        Some((subnet, what)) => {
            Err(io::Error::other(format!("{address} is {what} of {subnet} on {interface}; choose another one")))
        }
        None => Ok(()),
    }
}

/// The interface with the name `wanted`, or the one with the address `own`.
pub(super) fn find(kernel: &mut Rtnetlink, wanted: Option<&str>, own: Option<IpAddr>) -> io::Result<Link> {
    let links = kernel.links()?;
    let names: Vec<&str> = links.iter().map(|link| link.name.as_str()).collect();
    let names = names.join(", ");
    if let Some(name) = wanted {
        let found = links.into_iter().find(|link| link.name == name);
        let set = "set `vip.interface` in the configuration file to one of these";
        return found
            .ok_or_else(|| io::Error::other(format!("there is no interface {name} here, only {names}; {set}")));
    }
    let index = kernel.addresses()?.into_iter().find(|a| Some(a.address) == own).map(|a| a.index);
    links.into_iter().find(|link| Some(link.index) == index).ok_or_else(|| {
        let own = own.map_or_else(String::new, |own| format!(" {own}"));
        io::Error::other(format!(
            "no interface here has this node's address{own}; set `vip.interface` in the configuration file to one \
             of {names}"
        ))
    })
}

/// # Errors
/// When the link is turned off or has no carrier.
pub(super) fn is_up(link: &Link) -> io::Result<()> {
    if link.up { Ok(()) } else { Err(io::Error::other(format!("interface {} is down", link.name))) }
}

/// # Errors
/// When the link is not Ethernet.
pub(super) fn mac(link: &Link) -> io::Result<Mac> {
    Mac::try_from(link.hardware.as_slice()).map_err(|_| {
        io::Error::other(format!(
            "{} is not an Ethernet interface; set `vip.interface` in the configuration file",
            link.name
        ))
    })
}

fn missing_capabilities() -> io::Result<Vec<&'static str>> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let line = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
    let effective = line.and_then(|hex| u64::from_str_radix(hex.trim(), 16).ok()).unwrap_or(0);
    Ok(CAPABILITIES.iter().filter(|(number, _)| effective & (1 << number) == 0).map(|(_, name)| *name).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_for_a_missing_interface_lists_the_existing_ones() {
        let error =
            usable(Some("nosuch0"), [127, 0, 0, 1].into(), [127, 0, 0, 12].into(), false).unwrap_err().to_string();
        assert!(error.contains("no interface nosuch0 here, only") && error.contains("lo"), "{error}");
    }

    #[test]
    fn an_address_of_this_host_is_refused() {
        let error = usable(Some("lo"), [127, 0, 0, 1].into(), [127, 0, 0, 1].into(), false).unwrap_err().to_string();
        assert!(error.contains("an address of this host already"), "{error}");
    }
}
