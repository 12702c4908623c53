//! The names in the URL of the products, which a load balancer or DNS leads to the active node.

use crate::judge::MAX_NAMES;
use config::{PRODUCT_PORT, split_port, with_port};
use net::{AdminError, Kind};
use std::net::IpAddr;

/// The names in their stored spelling, which is that of a URL.
///
/// # Errors
/// When one is not `HOST` or `HOST:PORT`, or there are too many.
pub fn parse(typed: &[String]) -> Result<Vec<String>, AdminError> {
    let mut names = Vec::new();
    for text in typed {
        let name = spelled(text.trim()).ok_or_else(|| {
            AdminError::new(Kind::Invalid, format!("`{text}` is not a valid host name for products"))
                .at("names")
                .hint("give HOST or HOST:PORT, as in licenses.example.com, without https:// and without a path")
        })?;
        if !names.contains(&name) {
            names.push(name);
        }
        if names.len() > MAX_NAMES {
            return Err(
                AdminError::new(Kind::Invalid, format!("a server can have at most {MAX_NAMES} names")).at("names")
            );
        }
    }
    Ok(names)
}

fn spelled(text: &str) -> Option<String> {
    let bare = text.strip_circumfix('[', ']').unwrap_or(text);
    let (host, port) = split_port(text).unwrap_or((bare, PRODUCT_PORT));
    let host = config::host(host)?;
    let nowhere = port == 0 || host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified() || ip.is_multicast());
    let name = with_port(host, port);
    (!nowhere).then(|| name.strip_suffix(&format!(":{PRODUCT_PORT}")).unwrap_or(&name).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use license::Settings;

    #[test]
    fn names_are_spelled_as_in_a_url() {
        for (typed, name, host) in [
            ("LM.example.com.:443", "lm.example.com", "lm.example.com"),
            ("lm:8443", "lm:8443", "lm"),
            ("192.0.2.1", "192.0.2.1", "192.0.2.1"),
            ("2001:DB8::443", "[2001:db8::443]", "2001:db8::443"),
            ("[2001:db8::1]:9443", "[2001:db8::1]:9443", "2001:db8::1"),
        ] {
            assert_eq!(parse(&[typed.into(), name.into()]).unwrap(), [name]);
            assert_eq!(Settings::host_of(name), host);
        }
        for typed in
            ["", "https://lm", "lm/path", "lm:0", "lm:65536", "lm:", "*.example.com", "a,b", "0.0.0.0", "10.0.5"]
        {
            assert_eq!(parse(&[typed.into()]).unwrap_err().kind, Kind::Invalid, "{typed}");
        }
        parse(&(0..=MAX_NAMES).map(|n| format!("lm{n}")).collect::<Vec<_>>()).unwrap_err();
    }
}
