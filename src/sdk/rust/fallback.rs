//! The company's proxy, for a server on the internet that the direct way does not reach.
//!
//! It never comes first: it usually leads only to the internet, and most license servers are in the local network.

use crate::proxy::{self, variable};
use crate::transport::Address;
use parking_lot::Mutex;
use std::net::{IpAddr, SocketAddr};

/// Names with these endings exist only in local networks (RFC 6761, 6762 and 8375, and common use).
const PRIVATE_DOMAINS: [&str; 10] =
    ["corp", "home", "home.arpa", "internal", "intranet", "lan", "local", "localdomain", "localhost", "private"];

/// Returns the proxy that a platform has configured for a URL.
pub type ProxyLookup = Box<dyn Fn(&str) -> Option<String> + Send>;

static PLATFORM: Mutex<Option<ProxyLookup>> = Mutex::new(None);

/// Sets who is asked if `HTTPS_PROXY` is not set. It applies to the whole process, as the variable does.
pub fn set_proxy_lookup(lookup: Option<ProxyLookup>) {
    *PLATFORM.lock() = lookup;
}

pub(super) enum Fallback {
    None,
    /// A proxy is set, and this says why the agent does not use it.
    Unusable(&'static str),
    Proxy(Address),
}

impl Fallback {
    /// Other programs share these variables, so a value that the agent cannot read is no error.
    pub fn find(host: &str, url: &str, is_public: bool) -> Self {
        let exceptions = either_case("no_proxy");
        if exceptions.split([',', ' ']).flat_map(without_port).any(|exception| exception.covers(host)) {
            return Self::None;
        }
        let mut text = either_case("https_proxy");
        if text.is_empty() && is_public {
            text = PLATFORM.lock().as_ref().and_then(|look_up| look_up(url)).unwrap_or_default();
        }
        if text.is_empty() {
            return Self::None;
        }
        if !is_public {
            return Self::Unusable("HTTPS_PROXY is not used for a private address, but LICRAFT_PROXY would be");
        }
        let text = if text.contains("://") { text } else { format!("http://{text}") };
        let unusable = "the system's proxy is not of the form http://HOST:PORT, so set LICRAFT_PROXY";
        proxy::parse(&text).map_or(Self::Unusable(unusable), Self::Proxy)
    }
}

/// As in curl, the lower case comes first.
fn either_case(name: &str) -> String {
    let lower = variable(name);
    if lower.is_empty() { variable(&name.to_ascii_uppercase()) } else { lower }
}

/// An entry with a port exempts the whole host.
fn without_port(entry: &str) -> Option<proxy::Exception> {
    proxy::exception(entry).ok().or_else(|| proxy::exception(entry.rsplit_once(':')?.0).ok())
}

/// Whether a host is on the internet. Behind a proxy, a public name often has no `addresses`.
pub(super) fn is_public(host: &str, addresses: &[SocketAddr]) -> bool {
    if !addresses.is_empty() {
        return addresses.iter().all(|address| is_public_address(address.ip().to_canonical()));
    }
    let name = host.trim_end_matches('.').to_ascii_lowercase();
    name.contains('.') && PRIVATE_DOMAINS.iter().all(|domain| !name.ends_with(&format!(".{domain}")))
}

fn is_public_address(address: IpAddr) -> bool {
    let is_private = match address {
        IpAddr::V4(address) => {
            // RFC 6598, which VPNs use.
            let is_shared = matches!(address.octets(), [100, 64..128, ..]);
            address.is_private() || address.is_link_local() || is_shared
        }
        IpAddr::V6(address) => address.is_unique_local() || address.is_unicast_link_local(),
    };
    !is_private && !address.is_loopback() && !address.is_unspecified()
}
