//! The subnets of an interface, and their reserved addresses.

use super::rtnetlink::Assigned;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// From the first to the last address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Subnet {
    first: IpAddr,
    last: IpAddr,
    prefix: u8,
}

impl Subnet {
    /// The subnet of an address on an interface. `None` for a /32 or /128, which has no neighbours, and for the
    /// link-local subnet, which every interface has.
    pub fn of(assigned: &Assigned) -> Option<Self> {
        let prefix = assigned.prefix;
        let (first, last) = match assigned.address {
            IpAddr::V4(address) if prefix < 32 => {
                let (bits, hosts) = (u32::from(address), u32::MAX >> prefix);
                (Ipv4Addr::from(bits & !hosts).into(), Ipv4Addr::from(bits | hosts).into())
            }
            IpAddr::V6(address) if prefix < 128 && !address.is_unicast_link_local() => {
                let (bits, hosts) = (u128::from(address), u128::MAX >> prefix);
                (Ipv6Addr::from(bits & !hosts).into(), Ipv6Addr::from(bits | hosts).into())
            }
            _ => return None,
        };
        Some(Self { first, last, prefix })
    }

    pub fn contains(&self, address: IpAddr) -> bool {
        (self.first..=self.last).contains(&address)
    }

    /// Why no host may have this address here. `None` if it is not reserved.
    pub fn reserved(&self, address: IpAddr) -> Option<&'static str> {
        match address {
            // Point-to-point links have no reserved addresses (RFC 3021, RFC 6164).
            IpAddr::V4(_) if self.prefix == 31 => None,
            IpAddr::V6(_) if self.prefix == 127 => None,
            IpAddr::V4(_) if address == self.first => Some("the network address"),
            IpAddr::V4(_) if address == self.last => Some("the broadcast address"),
            // This is the address of all routers in the subnet (RFC 4291, section 2.6.1).
            IpAddr::V6(_) if address == self.first => Some("the routers' anycast address"),
            _ => None,
        }
    }
}

impl fmt::Display for Subnet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.first, self.prefix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subnet(address: &str, prefix: u8) -> Option<Subnet> {
        Subnet::of(&Assigned { index: 1, address: address.parse().unwrap(), prefix })
    }

    #[test]
    fn an_address_belongs_to_a_subnet_by_its_prefix() {
        let within = |net: Subnet, address: &str| net.contains(address.parse().unwrap());
        let lan = subnet("10.0.0.5", 24).unwrap();
        assert_eq!(lan.to_string(), "10.0.0.0/24");
        assert!(within(lan, "10.0.0.12") && !within(lan, "10.0.1.12") && !within(lan, "fd00::12"));
        let wide = subnet("fd00::5", 64).unwrap();
        assert_eq!(wide.to_string(), "fd00::/64");
        assert!(within(wide, "fd00::12") && !within(wide, "fd01::12") && !within(wide, "10.0.0.12"));
        assert!(within(subnet("10.0.0.5", 0).unwrap(), "192.0.2.1"));
        assert!(within(subnet("fd00::5", 0).unwrap(), "2001:db8::1"));
        for (address, prefix) in [("10.0.0.5", 32), ("fd00::5", 128), ("fe80::5", 64)] {
            assert_eq!(subnet(address, prefix), None);
        }
    }

    #[test]
    fn first_and_last_addresses_are_reserved() {
        for (address, prefix, asked, what) in [
            ("10.0.1.5", 23, "10.0.0.0", Some("the network address")),
            ("10.0.1.5", 23, "10.0.1.255", Some("the broadcast address")),
            ("10.0.1.5", 23, "10.0.0.255", None),
            ("10.0.1.5", 23, "10.0.1.0", None),
            ("10.0.0.5", 31, "10.0.0.4", None),
            ("fd00::5", 64, "fd00::", Some("the routers' anycast address")),
            ("fd00::5", 64, "fd00::ffff:ffff:ffff:ffff", None),
            ("fd00::5", 127, "fd00::4", None),
        ] {
            let net = subnet(address, prefix).unwrap();
            assert_eq!(net.reserved(asked.parse().unwrap()), what, "{asked} in {net}");
        }
    }
}
