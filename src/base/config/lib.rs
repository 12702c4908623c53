//! The TOML file of a node. It has what a machine must know before it can join the others. All other settings are
//! replicated, and the set-up decides on name and role. A normal host needs no file.

mod cluster;
mod environment;
mod file;
mod hosts;
#[cfg(test)]
mod tests;

pub use cluster::Cluster;
pub use hosts::{Network, host, is_host, split_port, with_port};

use serde::Deserialize;
use std::fmt;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};

/// The default ports.
pub const ADMIN_PORT: u16 = 7440;
pub const RAFT_PORT: u16 = 7441;
pub const PRODUCT_PORT: u16 = 443;
pub const GUI_PORT: u16 = 8443;
pub const METRICS_PORT: u16 = 9440;

/// The node file of a host. If it is missing, the one from the package is used.
pub const DEFAULT_FILE: &str = "/etc/licraft/node.toml";
const SHIPPED: &str = include_str!("../../../deploy/debian/node.toml");

/// The default path of the admin socket.
pub const DEFAULT_SOCKET: &str = "/run/licraft/admin.sock";
const DEFAULT_DATA_DIR: &str = "/var/lib/licraft";

/// The name that `licraft init` gives to a node, which is the first of its cluster.
pub const FIRST_NAME: &str = "primary-node";

/// Addresses for documentation (RFC 5737, RFC 3849), which are reached only through the default
/// route. Nothing is sent there.
const ELSEWHERE: [(IpAddr, IpAddr); 2] = [
    (IpAddr::V4(Ipv4Addr::UNSPECIFIED), IpAddr::V4(Ipv4Addr::new(203, 0, 113, 1))),
    (IpAddr::V6(Ipv6Addr::UNSPECIFIED), IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1))),
];

/// `sun_path` of unix(7) has 108 bytes, including its NUL.
const MAX_SOCKET_PATH_BYTES: usize = 107;
/// A node file is a page of text. A larger file is something else.
const MAX_FILE_BYTES: usize = 64 * 1024;
/// The longest DNS label (RFC 1035, 2.3.4), because a node name is used as one.
const MAX_NAME_BYTES: usize = 63;
/// IFNAMSIZ of Linux, without its NUL.
const MAX_INTERFACE_BYTES: usize = 15;

/// A checked node file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Unique in the cluster: `primary-node`, `secondary-node`, or the name of a witness. Before the set-up, the name
    /// that `licraft init` would give to this node.
    pub name: String,
    pub data_dir: PathBuf,
    pub role: NodeRole,
    said: Said,
    /// Where it listens for pages, products and administration.
    pub address: IpAddr,
    pub raft: Raft,
    pub admin: Admin,
    pub https: Https,
    pub vip: Vip,
    pub metrics: Metrics,
    /// A command that turns the peer off and ends with 0 when the peer is off. For two nodes without a witness.
    pub fence: Option<Fence>,
    /// `None`: an operator sets this node up.
    pub cluster: Option<Cluster>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NodeRole {
    Data,
    Witness,
}

impl fmt::Display for NodeRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Data => "a data node",
            Self::Witness => "a witness",
        })
    }
}

/// The values that a node file may leave out.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Said {
    name: Option<String>,
    role: Option<NodeRole>,
    host: Option<String>,
    advertise: Option<(String, Option<u16>)>,
    raft_host: Option<String>,
    proxy_from: Vec<Network>,
    wildcard_ports: Vec<u16>,
}

/// The node file has another name or role than the set-up.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the configuration file says that this is {file}, not {set_up}")]
pub struct Contradiction {
    file: String,
    set_up: String,
}

/// Connections between nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Raft {
    /// The cluster address. It may be on a private link.
    pub listen: SocketAddr,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Admin {
    pub socket: PathBuf,
    /// For remote administrators, and for calls that are passed on to the active node. Uses mutual TLS.
    pub listen: SocketAddr,
}

/// The ports for products and pages. They are open on the VIP and on the active node's own addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Https {
    pub product: SocketAddr,
    pub gui: SocketAddr,
    /// Serves revocation lists over plain HTTP, and nothing else. `None`: they are not served there.
    pub crl: Option<SocketAddr>,
}

/// How this node sets the virtual address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vip {
    pub driver: VipDriver,
    /// `None`: the interface from `licraft ha deploy --interface`, or the one that reaches the address.
    pub interface: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VipDriver {
    /// Adds the address to an interface; needs CAP_NET_ADMIN and CAP_NET_RAW.
    Netlink,
    /// Listens on an address that already exists (loopback, in the demo and in tests).
    Bind,
    /// Runs commands. The last argument of each is the address.
    Hook { add: Vec<String>, remove: Vec<String> },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Metrics {
    pub listen: SocketAddr,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fence {
    pub command: Vec<String>,
}

/// The errors in a file, each as one sentence.
#[derive(Debug, thiserror::Error)]
pub struct ConfigError {
    path: Option<PathBuf>,
    problems: Vec<String>,
}

impl ConfigError {
    /// The errors, one sentence each.
    #[must_use]
    pub fn problems(&self) -> &[String] {
        &self.problems
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(path) = &self.path {
            write!(f, "{} is not a valid configuration file: ", path.display())?;
        }
        write!(f, "{}", self.problems.join("; "))
    }
}

impl Config {
    /// The name in the file, if it has one.
    #[must_use]
    pub fn said_name(&self) -> Option<&str> {
        self.said.name.as_deref()
    }

    /// The name or the IP address at which others reach [`Self::address`].
    #[must_use]
    pub fn public_address(&self) -> String {
        self.said.host.clone().unwrap_or_else(|| self.address.to_string())
    }

    /// The host and the port at which products reach this node through a NAT.
    #[must_use]
    pub fn advertised(&self) -> Option<(&str, u16)> {
        self.said.advertise.as_ref().map(|(host, port)| (host.as_str(), port.unwrap_or(self.https.product.port())))
    }

    /// The same for Raft.
    #[must_use]
    pub fn cluster_host(&self) -> String {
        let own = self.raft.listen.ip();
        let usual = || if own == self.address { self.public_address() } else { own.to_string() };
        self.said.raft_host.clone().unwrap_or_else(usual)
    }

    /// [`Self::cluster_host`] with its port.
    #[must_use]
    pub fn cluster_address(&self) -> String {
        match self.cluster_host() {
            // This keeps the zone of a link-local address.
            host if host == self.raft.listen.ip().to_string() => self.raft.listen.to_string(),
            host => with_port(host, self.raft.listen.port()),
        }
    }

    /// The sources that may name the real client with the PROXY protocol.
    #[must_use]
    pub fn proxy_from(&self) -> &[Network] {
        &self.said.proxy_from
    }

    /// The ports of [`Https`] that listen on all addresses while the cluster has no virtual IP.
    #[must_use]
    pub fn wildcard_ports(&self) -> &[u16] {
        &self.said.wildcard_ports
    }

    /// This configuration, with the name and role that the set-up has given to this node.
    ///
    /// # Errors
    /// When the file has another name or role.
    pub fn set_up(&self, name: &str, role: NodeRole) -> Result<Self, Contradiction> {
        let contradiction = |file: &dyn fmt::Display, set_up: &dyn fmt::Display| {
            Err(Contradiction { file: file.to_string(), set_up: set_up.to_string() })
        };
        match &self.said {
            Said { role: Some(said), .. } if *said != role => contradiction(said, &role),
            Said { name: Some(said), .. } if said != name => contradiction(said, &name),
            _ => Ok(Self { name: name.to_owned(), role, ..self.clone() }),
        }
    }

    /// Reads and checks the file at `path`, with the environment over it. Only [`DEFAULT_FILE`] may be missing.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        Self::load_with_address(path, |_| None)
    }

    /// As [`Self::load`]. If the file has no `address`, `known` may find one in the data directory. It takes precedence
    /// over that of the default route.
    pub fn load_with_address(path: &Path, known: fn(&Path) -> Option<IpAddr>) -> Result<Self, ConfigError> {
        // A file that cannot be examined is not missing: it may name another data directory.
        if path == Path::new(DEFAULT_FILE) && matches!(path.try_exists(), Ok(false)) {
            return Self::with_variables(SHIPPED, environment::variables(), known);
        }
        let fail = |problem: String| ConfigError { path: Some(path.to_owned()), problems: vec![problem] };
        let text = input::file::text(path, MAX_FILE_BYTES).map_err(|e| fail(format!("it cannot be read: {e}")))?;
        Self::with_variables(&text, environment::variables(), known)
            .map_err(|e| ConfigError { path: Some(path.to_owned()), ..e })
    }

    /// Checks the text of a file.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        Self::with_variables(text, [], |_| None)
    }

    fn with_variables(
        text: &str,
        variables: impl IntoIterator<Item = (String, String)>,
        known: fn(&Path) -> Option<IpAddr>,
    ) -> Result<Self, ConfigError> {
        let file = environment::read(text, variables).map_err(|e| ConfigError { path: None, problems: vec![e] })?;
        let address = file.address.or_else(|| known(&file.data_dir()));
        let address = address.map_or_else(own_address, Ok).map_err(|error| {
            let why = format!("this host has no default route from which to detect its address ({error})");
            let what = format!(
                "write `address = \"10.0.0.5\"` into the configuration file ({DEFAULT_FILE} by default), with the address \
                 that the other nodes reach"
            );
            ConfigError { path: None, problems: vec![format!("{why}: {what}")] }
        })?;
        let (config, mut problems) = file.complete(address);
        config.check(&mut problems);
        if problems.is_empty() { Ok(config) } else { Err(ConfigError { path: None, problems }) }
    }

    fn check(&self, problems: &mut Vec<String>) {
        if !is_label(&self.name) {
            problems.push(format!(
                "`name` is `{}`: use 1 to {MAX_NAME_BYTES} lower-case letters, digits and hyphens, as in `primary-node`",
                self.name
            ));
        }
        if !self.data_dir.is_absolute() {
            problems.push(format!("`data_dir` is `{}`: give an absolute path", self.data_dir.display()));
        }
        if !self.admin.socket.is_absolute() {
            problems.push(format!("`admin.socket` is `{}`: give an absolute path", self.admin.socket.display()));
        }
        if self.admin.socket.as_os_str().len() > MAX_SOCKET_PATH_BYTES {
            problems.push(format!(
                "`admin.socket` has more than {MAX_SOCKET_PATH_BYTES} bytes, the limit for a Unix socket path"
            ));
        }
        for (key, ip) in [("address", self.address), ("raft.listen", self.raft.listen.ip())] {
            if ip.is_unspecified() || ip.is_multicast() {
                problems
                    .push(format!("`{key}` is {ip}: other nodes must reach it, so give an address of this machine"));
            }
        }
        if let Some(interface) = &self.vip.interface
            && (interface.is_empty() || interface.len() > MAX_INTERFACE_BYTES || interface.contains(['/', ' ']))
        {
            problems.push(format!("`vip.interface` is `{interface}`: this is not the name of a network interface"));
        }
        if self.fence.as_ref().is_some_and(|f| f.command.is_empty()) {
            problems.push("`fence.command` is empty: give the program and its arguments, or leave [fence] out".into());
        }
        if let Some(cluster) = &self.cluster {
            cluster.check(self, problems);
        }
        self.check_ports(problems);
    }

    fn check_ports(&self, problems: &mut Vec<String>) {
        let mut listeners = vec![("raft.listen", self.raft.listen), ("admin.listen", self.admin.listen)];
        if self.role == NodeRole::Data {
            listeners.extend([("https.product", self.https.product), ("https.gui", self.https.gui)]);
            listeners.extend(self.https.crl.map(|crl| ("https.crl", crl)));
        }
        listeners.push(("metrics.listen", self.metrics.listen));
        for (i, (key, address)) in listeners.iter().enumerate() {
            if address.port() == 0 {
                problems.push(format!("`{key}` has port 0: give a port from 1 to 65535"));
            }
            for (other, taken) in &listeners[..i] {
                if overlap(*address, *taken) {
                    problems.push(format!("`{key}` ({address}) and `{other}` ({taken}) overlap: use another port"));
                }
            }
        }
    }
}

/// Whether two listeners conflict: they have the same port, and one address includes the other.
fn overlap(a: SocketAddr, b: SocketAddr) -> bool {
    let covers = |x: IpAddr, y: IpAddr| match x {
        // A dual-stack socket on `::` also accepts IPv4.
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => true,
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => y.is_ipv4(),
        _ => x == y,
    };
    a.port() == b.port() && (covers(a.ip(), b.ip()) || covers(b.ip(), a.ip()))
}

/// The address of this host on the interface of its default route.
fn own_address() -> io::Result<IpAddr> {
    let found = ELSEWHERE.map(|(any, elsewhere)| {
        let socket = UdpSocket::bind((any, 0))?;
        // For a datagram socket, this only looks up the route.
        socket.connect((elsewhere, 9))?;
        Ok(socket.local_addr()?.ip())
    });
    let [v4, v6] = found;
    v4.or_else(|error| v6.map_err(|_: io::Error| error))
}

/// Whether this is a valid name for a node.
#[must_use]
pub fn is_label(name: &str) -> bool {
    (1..=MAX_NAME_BYTES).contains(&name.len())
        && name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
        && !name.starts_with('-')
        && !name.ends_with('-')
}
