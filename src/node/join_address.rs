//! The address of the cluster that a new node joins.

use config::{ADMIN_PORT, Config, GUI_PORT, PRODUCT_PORT, split_port, with_port};
use net::{AdminError, Kind};
use std::net::SocketAddr;

/// Turns a host, `HOST:PORT` or a URL into the `HOST:PORT` of an admin port.
pub fn parse(typed: &str, config: &Config) -> Result<String, AdminError> {
    let text = typed.trim();
    let address = match text.split_once("://") {
        Some((scheme, rest)) if ["https", "http"].contains(&&*scheme.to_ascii_lowercase()) => of_url(rest, config),
        Some(_) => None,
        None => of_authority(text),
    };
    address.ok_or_else(|| {
        AdminError::new(Kind::Invalid, format!("`{typed}` is not a valid join address"))
            .hint(format!("enter HOST or HOST:PORT, as in `10.0.0.5:{ADMIN_PORT}`; "))
            .command("ha invite")
            .then(" prints the address")
    })
}

/// `rest` follows the scheme. A URL usually comes from the browser or from a product, and their ports accept no joins.
fn of_url(rest: &str, config: &Config) -> Option<String> {
    let authority = rest.split(['/', '?', '#']).next()?;
    let web_ports = [PRODUCT_PORT, GUI_PORT, config.https.product.port(), config.https.gui.port()];
    match split_port(authority) {
        Some((host, port)) if web_ports.contains(&port) => of_authority(host),
        _ => of_authority(authority),
    }
}

fn of_authority(text: &str) -> Option<String> {
    if let Some((host, _)) = split_port(text) {
        // A resolver knows more names than `config::host` allows, such as those of containers with an underscore.
        let is_plausible = !host.is_empty() && !host.contains(|c: char| c.is_whitespace() || "/@".contains(c));
        return is_plausible.then(|| text.to_owned());
    }
    let bracketed = text.strip_circumfix('[', ']');
    Some(with_port(config::host(bracketed.unwrap_or(text))?, ADMIN_PORT))
}

/// Refuses an `address` that leads to this node. Its admin port is open during a join, but does not respond.
pub async fn need_other_node(address: &str, config: &Config) -> Result<(), AdminError> {
    let targets = match (address.parse::<SocketAddr>(), split_port(address)) {
        (Ok(target), _) => vec![target],
        (Err(_), Some((name, port))) => {
            let found = net::resolve(name).await.map_err(unresolved)?;
            found.into_iter().map(|ip| SocketAddr::new(ip, port)).collect()
        }
        (Err(_), None) => Vec::new(),
    };
    let Some(own) = targets.into_iter().find(|target| is_own(*target, config)) else { return Ok(()) };
    Err(AdminError::new(Kind::Invalid, "this node cannot join itself; nothing was changed")
        .because(format!("{} is an address of this node", own.ip()))
        .hint(
            "use the active node's address. If both nodes have this one, as behind NAT, set `address` in each \
             configuration file to an address that the other node reaches, restart both nodes, and ",
        )
        .run("ha invite")
        .then(" again"))
}

fn is_own(target: SocketAddr, config: &Config) -> bool {
    let listen = config.admin.listen;
    if target.port() != listen.port() {
        return false;
    }
    let ip = target.ip().to_canonical();
    if !listen.ip().is_unspecified() {
        return ip == listen.ip();
    }
    // An error means that there is no route, which the join then reports.
    ip == config.address || ip.is_loopback() || matches!(vip::is_local(ip), Ok(true))
}

fn unresolved(error: std::io::Error) -> AdminError {
    AdminError::new(Kind::Unreachable, "this node could not join the cluster; nothing was changed")
        .because(error.to_string())
        .hint("correct the name, or use the active node's IP address")
}
