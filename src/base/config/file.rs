//! The node file as it is written, and the defaults for missing values.

use super::{
    ADMIN_PORT, Admin, Cluster, Config, DEFAULT_DATA_DIR, DEFAULT_SOCKET, FIRST_NAME, Fence, GUI_PORT, Https,
    METRICS_PORT, Metrics, Network, NodeRole, PRODUCT_PORT, RAFT_PORT, Raft, Said, Vip, VipDriver,
};
use serde::{Deserialize, Deserializer, de};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

/// For an unknown key, the error suggests a known key that is at least this similar (Jaro-Winkler, 0 to 1).
const SIMILAR: f64 = 0.7;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct File {
    name: Option<String>,
    data_dir: Option<PathBuf>,
    role: Option<NodeRole>,
    #[serde(default, deserialize_with = "ip")]
    pub(super) address: Option<IpAddr>,
    #[serde(default, deserialize_with = "host")]
    host: Option<String>,
    #[serde(default, deserialize_with = "advertise")]
    advertise: Option<(String, Option<u16>)>,
    #[serde(default)]
    raft: RaftFile,
    #[serde(default)]
    admin: AdminFile,
    #[serde(default)]
    https: HttpsFile,
    #[serde(default)]
    vip: VipFile,
    #[serde(default)]
    metrics: MetricsFile,
    fence: Option<FenceFile>,
    #[serde(default)]
    cluster: Cluster,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RaftFile {
    #[serde(deserialize_with = "host")]
    host: Option<String>,
    #[serde(deserialize_with = "listen")]
    listen: Option<SocketAddr>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct AdminFile {
    socket: Option<PathBuf>,
    #[serde(deserialize_with = "listen")]
    listen: Option<SocketAddr>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct HttpsFile {
    #[serde(deserialize_with = "listen")]
    product: Option<SocketAddr>,
    #[serde(deserialize_with = "listen")]
    gui: Option<SocketAddr>,
    #[serde(deserialize_with = "listen")]
    crl: Option<SocketAddr>,
    #[serde(deserialize_with = "networks")]
    proxy_from: Vec<Network>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum DriverName {
    #[default]
    Netlink,
    Bind,
    Hook,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct VipFile {
    driver: DriverName,
    interface: Option<String>,
    add_command: Option<Vec<String>>,
    remove_command: Option<Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct MetricsFile {
    #[serde(deserialize_with = "listen")]
    listen: Option<SocketAddr>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct FenceFile {
    command: Vec<String>,
}

impl File {
    pub(super) fn data_dir(&self) -> PathBuf {
        self.data_dir.clone().unwrap_or_else(|| DEFAULT_DATA_DIR.into())
    }

    /// Fills in the defaults.
    pub(super) fn complete(self, address: IpAddr) -> (Config, Vec<String>) {
        let mut problems = Vec::new();
        let data_dir = self.data_dir();
        let vip = self.vip.complete(&mut problems);
        let everywhere = |port| SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), port);
        let config = Config {
            raft: Raft { listen: self.raft.listen.unwrap_or(SocketAddr::new(address, RAFT_PORT)) },
            admin: Admin {
                socket: self.admin.socket.unwrap_or_else(|| DEFAULT_SOCKET.into()),
                listen: self.admin.listen.unwrap_or(SocketAddr::new(address, ADMIN_PORT)),
            },
            https: Https {
                product: self.https.product.unwrap_or(everywhere(PRODUCT_PORT)),
                gui: self.https.gui.unwrap_or(everywhere(GUI_PORT)),
                crl: self.https.crl,
            },
            metrics: Metrics {
                listen: self.metrics.listen.unwrap_or(SocketAddr::new(Ipv4Addr::LOCALHOST.into(), METRICS_PORT)),
            },
            name: self.name.clone().unwrap_or_else(|| FIRST_NAME.into()),
            data_dir,
            role: self.role.unwrap_or(NodeRole::Data),
            said: Said {
                name: self.name,
                role: self.role,
                host: self.host,
                advertise: self.advertise,
                raft_host: self.raft.host,
                wildcard_ports: self.https.wildcard_ports(address),
                proxy_from: self.https.proxy_from,
            },
            address,
            vip,
            fence: self.fence.map(|f| Fence { command: f.command }),
            cluster: Some(self.cluster).filter(|cluster| *cluster != Cluster::default()),
        };
        (config, problems)
    }
}

impl HttpsFile {
    /// A default never widens a node that was limited to loopback, or to the address in `product`.
    fn wildcard_ports(&self, address: IpAddr) -> Vec<u16> {
        let is_wildcard = |listen: SocketAddr| listen.ip().is_unspecified();
        let by_default = !address.is_loopback() && self.product.is_none_or(is_wildcard);
        let port = |listen: Option<SocketAddr>, default: Option<u16>| match listen {
            Some(listen) => is_wildcard(listen).then_some(listen.port()),
            None => default.filter(|_| by_default),
        };
        let ports = [port(self.product, Some(PRODUCT_PORT)), port(self.gui, Some(GUI_PORT)), port(self.crl, None)];
        ports.into_iter().flatten().collect()
    }
}

impl VipFile {
    fn complete(self, problems: &mut Vec<String>) -> Vip {
        let commands = [("add_command", &self.add_command), ("remove_command", &self.remove_command)];
        for (key, command) in commands {
            let given = command.as_ref().is_some_and(|c| !c.is_empty());
            match self.driver {
                DriverName::Hook if !given => {
                    problems.push(format!(
                        "`vip.driver` is \"hook\", which needs `vip.{key}`: a program and its arguments"
                    ));
                }
                DriverName::Netlink | DriverName::Bind if command.is_some() => {
                    problems.push(format!("`vip.{key}` is used only with `vip.driver` \"hook\": leave it out"));
                }
                _ => {}
            }
        }
        let driver = match self.driver {
            DriverName::Netlink => VipDriver::Netlink,
            DriverName::Bind => VipDriver::Bind,
            DriverName::Hook => VipDriver::Hook {
                add: self.add_command.unwrap_or_default(),
                remove: self.remove_command.unwrap_or_default(),
            },
        };
        Vip { driver, interface: self.interface }
    }
}

fn ip<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<IpAddr>, D::Error> {
    let text = String::deserialize(deserializer)?;
    text.parse().map(Some).map_err(|_| {
        de::Error::custom(format!(
            "`{text}` is not an IP address; give one without a port, as in \"10.0.0.5\"; a name goes in `host`"
        ))
    })
}

fn listen<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<SocketAddr>, D::Error> {
    let text = String::deserialize(deserializer)?;
    let address = text.parse().map_err(|_| {
        de::Error::custom(format!(
            "`{text}` is not an address with a port; write \"10.0.0.5:{ADMIN_PORT}\" or \"[::]:{GUI_PORT}\""
        ))
    })?;
    Ok(Some(address))
}

fn advertise<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<(String, Option<u16>)>, D::Error> {
    let text = String::deserialize(deserializer)?;
    let bare = text.strip_circumfix('[', ']').unwrap_or(&text);
    let (host, port) = super::split_port(&text).map_or((bare, None), |(host, port)| (host, Some(port)));
    let is_nowhere = |host: &str| host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified() || ip.is_multicast());
    let host = super::host(host).filter(|host| port != Some(0) && !is_nowhere(host));
    let wrong = || de::Error::custom(format!("`{text}` is not HOST or HOST:PORT, as in \"203.0.113.5:9443\""));
    Ok(Some((host.ok_or_else(wrong)?, port)))
}

fn host<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    let text = String::deserialize(deserializer)?;
    let wrong = || de::Error::custom(format!("`{text}` is not a host name without a port, as in \"a.example.com\""));
    super::host(&text).map(Some).ok_or_else(wrong)
}

fn networks<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Network>, D::Error> {
    list(deserializer, "an IP address or a subnet, as in \"10.0.0.0/24\"", |text| text.parse().ok())
}

/// A list, or one text with commas. Each item must be `what`.
pub(super) fn list<'de, D: Deserializer<'de>, T>(
    deserializer: D,
    what: &str,
    read: impl Fn(&str) -> Option<T>,
) -> Result<Vec<T>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "expected a quoted string or a list of strings")]
    enum Items {
        One(String),
        Many(Vec<String>),
    }
    let text = match Items::deserialize(deserializer)? {
        Items::One(text) => text,
        Items::Many(items) => items.join(","),
    };
    let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
    items.map(|item| read(item).ok_or_else(|| de::Error::custom(format!("`{item}` is not {what}")))).collect()
}

/// Describes where an error is. For an unknown key, it suggests the most similar known one.
pub(super) fn describe_syntax(text: &str, error: &toml::de::Error) -> String {
    let place = error.span().map_or_else(String::new, |span| {
        let line = text[..span.start.min(text.len())].matches('\n').count() + 1;
        let before_comment = text.lines().nth(line - 1).and_then(|content| content.split('#').next());
        match before_comment.and_then(input::typed::lookalike) {
            Some(character) => format!("line {line} has {character}, so retype it: "),
            None => format!("line {line}: "),
        }
    });
    // The wording of serde: unknown field `x`, expected one of `a`, `b`
    let message = error.message().trim();
    let Some(rest) = message.strip_prefix("unknown field `") else { return format!("{place}{message}") };
    let mut quoted = rest.split('`').step_by(2);
    let unknown = quoted.next().unwrap_or_default();
    let known: Vec<&str> = quoted.filter(|k| !k.is_empty()).collect();
    let nearest = known
        .iter()
        .map(|k| (strsim::jaro_winkler(unknown, k), *k))
        .filter(|(score, _)| *score >= SIMILAR)
        .max_by(|a, b| a.0.total_cmp(&b.0));
    match nearest {
        Some((_, key)) => format!("{place}`{unknown}` is not a known key; did you mean `{key}`?"),
        None => format!("{place}`{unknown}` is not a known key; valid keys here are {}", known.join(", ")),
    }
}
