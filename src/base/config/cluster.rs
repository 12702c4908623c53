//! `[cluster]`: what nodes need to form a cluster without an operator.

use super::file::list;
use super::{Config, NodeRole, host, split_port, with_port};
use serde::{Deserialize, Deserializer};
use std::net::IpAddr;
use std::path::PathBuf;

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Cluster {
    /// The public addresses of all nodes. Only the first may found the cluster.
    #[serde(deserialize_with = "peers")]
    pub peers: Vec<String>,
    /// As `ha deploy --name`.
    #[serde(rename = "name", deserialize_with = "names")]
    pub names: Vec<String>,
    #[serde(deserialize_with = "addresses")]
    pub vip: Vec<IpAddr>,
    pub secret_file: Option<PathBuf>,
    pub password_file: Option<PathBuf>,
    /// As `ha deploy --tiebreaker`.
    pub tiebreaker: Option<IpAddr>,
}

impl Cluster {
    pub(super) fn check(&self, config: &Config, problems: &mut Vec<String>) {
        let own = config.public_address();
        let (founds, several) = (self.peers.first() == Some(&own), self.peers.len() > 1);
        let unlisted =
            format!("`cluster.peers` does not list this node, {own}: add it, or set `host` to its name there");
        let in_family = |v6| self.vip.iter().filter(|address| address.is_ipv6() == v6).count();
        let rules = [
            (!self.peers.contains(&own), unlisted.as_str()),
            (
                self.peers.iter().enumerate().any(|(i, peer)| self.peers[..i].contains(peer)),
                "`cluster.peers` lists a node twice",
            ),
            (
                founds && config.role == NodeRole::Witness,
                "the first node in `cluster.peers` creates the cluster, so it cannot be a witness: list a data node \
                 first",
            ),
            (
                several && self.secret_file.is_none(),
                "`cluster.secret_file` is missing: give all nodes the same file, generated with `openssl rand -hex 32`",
            ),
            (!several && !self.vip.is_empty(), "`cluster.vip` needs at least two nodes in `cluster.peers`"),
            (self.tiebreaker.is_some() && self.vip.is_empty(), "`cluster.tiebreaker` needs `cluster.vip`"),
            (in_family(false).max(in_family(true)) > 1, "`cluster.vip` has at most one IPv4 and one IPv6 address"),
            (
                self.secret_file.iter().chain(&self.password_file).any(|file| !file.is_absolute()),
                "`cluster.secret_file` and `cluster.password_file` need absolute paths",
            ),
        ];
        problems.extend(rules.into_iter().filter(|(broken, _)| *broken).map(|(_, problem)| problem.to_owned()));
    }
}

fn peers<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    list(deserializer, "a host name or an IP address without a port; all nodes use the same admin port", host)
}

fn names<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    let with_its_port = |text: &str| split_port(text).and_then(|(name, port)| Some(with_port(host(name)?, port)));
    list(deserializer, "a host name, as in \"licenses.example.com\"", |text| host(text).or_else(|| with_its_port(text)))
}

fn addresses<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<IpAddr>, D::Error> {
    list(deserializer, "an IP address, as in \"10.0.0.12\"", |text| text.parse().ok())
}
