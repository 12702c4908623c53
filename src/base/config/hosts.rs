//! Host names, addresses and networks as text.

use super::is_label;
use ipnet::IpNet;
use std::fmt::Display;
use std::net::{IpAddr, Ipv6Addr};
use std::str::FromStr;

/// RFC 1035, 2.3.4, without the dot at the end.
const MAX_HOST_BYTES: usize = 253;

/// Whether this is an IP address, or a DNS name in lower case.
#[must_use]
pub fn is_host(text: &str) -> bool {
    // A resolver would read `10.0.5` as an address.
    let ends_in_number = text.rsplit('.').next().is_some_and(|last| last.bytes().all(|b| b.is_ascii_digit()));
    text.parse::<IpAddr>().is_ok() || text.len() <= MAX_HOST_BYTES && text.split('.').all(is_label) && !ends_in_number
}

/// A host as someone typed it, in the one spelling that nodes compare.
#[must_use]
pub fn host(typed: &str) -> Option<String> {
    let name = || typed.strip_suffix('.').unwrap_or(typed).to_ascii_lowercase();
    Some(typed.parse::<IpAddr>().map_or_else(|_| name(), |ip| ip.to_string())).filter(|host| is_host(host))
}

/// The parts of `HOST:PORT`. An IPv6 address loses its brackets.
#[must_use]
pub fn split_port(text: &str) -> Option<(&str, u16)> {
    let (host, port) = text.rsplit_once(':')?;
    let bracketed = host.strip_circumfix('[', ']');
    Some((bracketed.or(Some(host).filter(|host| !host.contains(':')))?, port.parse().ok()?))
}

/// The opposite of [`split_port`].
#[must_use]
pub fn with_port(host: impl Display, port: u16) -> String {
    let host = host.to_string();
    if host.parse::<Ipv6Addr>().is_ok() { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// A subnet, or one address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network(IpNet);

impl Network {
    #[must_use]
    pub fn contains(self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }
}

impl FromStr for Network {
    type Err = std::net::AddrParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)).map(Self)
    }
}
