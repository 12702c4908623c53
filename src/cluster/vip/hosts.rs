//! The other hosts on the public link. If none of them answers, the link is dead, although it has a carrier.

use super::interface::find;
use super::probe::ask;
use super::rtnetlink::Rtnetlink;
use super::segment::{Frame, Segment};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The routers and the other IPv4 hosts that the kernel knows on the interface `wanted`, or on the one with the
/// address `own`. Routers come first.
///
/// # Errors
/// When the interface is missing, or the tables of the kernel cannot be read.
pub fn neighbours(wanted: Option<&str>, own: IpAddr) -> io::Result<Vec<Ipv4Addr>> {
    let link = find(&mut Rtnetlink::open()?, wanted, Some(own))?;
    let [routes, cache] = ["route", "arp"].map(|table| std::fs::read_to_string(format!("/proc/self/net/{table}")));
    Ok(listed(&link.name, &routes?, &cache?))
}

fn listed(interface: &str, routes: &str, cache: &str) -> Vec<Ipv4Addr> {
    let router = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [on, _, gateway, ..] if on == interface => Some(u32::from_str_radix(gateway, 16).ok()?.to_ne_bytes().into()),
        _ => None,
    };
    // An entry without a hardware address has never answered.
    let host = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [address, _, _, hardware, _, on] if on == interface && hardware != "00:00:00:00:00:00" => address.parse().ok(),
        _ => None,
    };
    let mut hosts: Vec<Ipv4Addr> = Vec::new();
    for host in routes.lines().filter_map(router).chain(cache.lines().filter_map(host)) {
        if !hosts.contains(&host) && !host.is_unspecified() {
            hosts.push(host);
        }
    }
    hosts
}

/// The routers of both IP versions, on the same interface as in [`neighbours`].
///
/// # Errors
/// When the interface is missing, or the tables of the kernel cannot be read.
pub fn routers(wanted: Option<&str>, own: IpAddr) -> io::Result<Vec<IpAddr>> {
    let link = find(&mut Rtnetlink::open()?, wanted, Some(own))?;
    let ipv4 = listed(&link.name, &std::fs::read_to_string("/proc/self/net/route")?, "");
    let routes = match std::fs::read_to_string("/proc/self/net/ipv6_route") {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        routes => routes?,
    };
    let router = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, _, _, _, next_hop, .., on] if on == link.name => u128::from_str_radix(next_hop, 16).ok(),
        _ => None,
    };
    let ipv6 = routes.lines().filter_map(router).filter(|bits| *bits != 0).map(Ipv6Addr::from);
    Ok(ipv4.into_iter().map(IpAddr::from).chain(ipv6.map(IpAddr::from)).collect())
}

/// Whether two hardware addresses belong to one gateway. The forwarders of a GLBP group differ only in the last byte.
#[must_use]
pub fn is_same_gateway(one: &str, other: &str) -> bool {
    const GLBP: &str = "00:07:b4:";
    let group = |hardware: &str| hardware.strip_prefix(GLBP)?.rsplit_once(':').map(|(group, _)| group.to_owned());
    one == other || group(one).is_some_and(|first| Some(first) == group(other))
}

/// True with a default route for IPv4, false without any router, and `None` with routes to only some networks.
///
/// # Errors
/// When the table of the kernel cannot be read.
pub fn is_routed() -> io::Result<Option<bool>> {
    const NONE: &str = "00000000";
    let mut routed = Some(false);
    for line in std::fs::read_to_string("/proc/self/net/route")?.lines().skip(1) {
        // Interface, destination, gateway.
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [_, NONE, ..] => return Ok(Some(true)),
            [_, _, NONE, ..] => {}
            _ => routed = None,
        }
    }
    Ok(routed)
}

/// Whether one of the first three `hosts` answers an ARP request, which no firewall filters. A host is asked only if
/// those before it are silent. Blocks for up to 600 ms.
///
/// # Errors
/// When the link cannot be used.
pub fn any_answers(wanted: Option<&str>, own: IpAddr, hosts: &[Ipv4Addr]) -> io::Result<bool> {
    let segment = Segment::open(wanted, own)?;
    let is_host =
        |frame: &Frame| matches!(frame, Frame::Owns { address: IpAddr::V4(host), .. } if hosts.contains(host));
    let request = |attempt| hosts.iter().cycle().nth(attempt).map_or(Ok(()), |host| segment.ask((*host).into()));
    Ok(ask(request, || Ok(segment.frames()?.into_iter().find(is_host)))?.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_forwarders_of_one_glbp_group_are_one_gateway() {
        assert!(is_same_gateway("00:07:b4:00:01:01", "00:07:b4:00:01:02"));
        assert!(!is_same_gateway("00:07:b4:00:01:01", "00:07:b4:00:02:01"));
        assert!(!is_same_gateway("02:00:00:00:01:01", "02:00:00:00:01:02"));
    }

    #[test]
    #[cfg(target_endian = "little")]
    fn routers_come_first_and_hosts_that_never_answered_are_left_out() {
        let routes = "Iface\tDestination\tGateway \tFlags\neth0\t00000000\t0100000A\t0003\n\
                      eth0\t0000000A\t00000000\t0001\neth1\t00000000\t0101000A\t0003\n";
        let cache = "IP address HW type Flags HW address Mask Device\n10.0.0.7 0x1 0x2 02:00:00:00:00:07 * eth0\n\
                     10.0.0.8 0x1 0x0 00:00:00:00:00:00 * eth0\n10.0.0.1 0x1 0x2 02:00:00:00:00:01 * eth0\n";
        assert_eq!(listed("eth0", routes, cache), [[10, 0, 0, 1], [10, 0, 0, 7]].map(Ipv4Addr::from));
    }
}
