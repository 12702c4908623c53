//! The hosts at which products find this server.
//!
//! Each response tells a product the current hosts. So the time of its last contact says what it knows, and the state
//! keeps only one record for each change of the hosts. An agent that cannot learn has a record of its own, with the
//! hosts at which it has been seen.

use super::{Member, Settings};
use crate::basics::{InstanceId, Millis};
use crate::state::State;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::Ipv6Addr;

/// The port that an address does not name.
const HTTPS_PORT: u16 = 443;

/// The hosts that responses have named from a certain time on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostPeriod {
    pub since: Millis,
    pub hosts: Vec<String>,
}

/// The hosts at which an instance has been seen whose agent learns none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsedHosts {
    pub instance: InstanceId,
    pub hosts: Vec<String>,
}

impl Settings {
    /// `HOST` or `HOST:PORT`, as in a URL.
    #[must_use]
    pub fn address_of(host: &str, port: u16) -> String {
        let host = if host.parse::<Ipv6Addr>().is_ok() { format!("[{host}]") } else { host.to_owned() };
        if port == HTTPS_PORT { host } else { format!("{host}:{port}") }
    }
}

impl State {
    pub(crate) fn data_nodes(&self) -> impl Iterator<Item = &Member> {
        self.members().filter(|member| !member.is_retired() && !member.witness)
    }

    /// The hosts that lead to whichever node is active. A host common name counts unless it is the address of a node.
    pub(crate) fn hosts_of_cluster(&self) -> Vec<String> {
        let common_name = &self.settings.host_common_name;
        let mut hosts = self.settings.shared_hosts();
        let is_of_node = self.members().any(|member| member.public_address == *common_name);
        if !common_name.is_empty() && !is_of_node && !hosts.contains(common_name) {
            hosts.insert(0, common_name.clone());
        }
        hosts
    }

    /// The hosts for products. Behind a load balancer, they cannot reach the nodes, and must not learn their addresses.
    #[must_use]
    pub fn product_hosts(&self) -> Vec<String> {
        let names = self.settings.names();
        if !names.is_empty() {
            return names.iter().map(|name| Settings::host_of(name).to_owned()).collect();
        }
        let mut hosts = self.hosts_of_cluster();
        for node in self.data_nodes() {
            if !hosts.contains(&node.public_address) {
                hosts.push(node.public_address.clone());
            }
        }
        hosts
    }

    /// The same as in a URL. `port` is the product port of the nodes; a name has that of its load balancer.
    #[must_use]
    pub fn product_addresses(&self, port: u16) -> Vec<String> {
        let names = self.settings.names();
        if !names.is_empty() {
            return names;
        }
        self.product_hosts().iter().map(|host| Settings::address_of(host, port)).collect()
    }

    /// The hosts that products were told at some time after `since`, but that this server no longer has.
    #[must_use]
    pub fn former_hosts(&self, since: Millis) -> BTreeSet<String> {
        let ends = self.host_periods.keys().skip(1);
        let recent = self.host_periods.rows().zip(ends).filter(|(_, end)| **end > since);
        let mut hosts: BTreeSet<String> = recent.flat_map(|(period, _)| period.hosts.clone()).collect();
        let current = self.hosts_of_cluster();
        hosts.retain(|host| !current.contains(host) && self.data_nodes().all(|node| node.public_address != *host));
        hosts
    }

    /// When a node last joined or left, or the server last began anew. A node that runs from an old disk image has an
    /// earlier time than its cluster, so products can tell the two apart.
    #[must_use]
    pub fn generation(&self) -> Millis {
        let changed = |member: &Member| member.retired.as_ref().map_or(member.joined, |end| end.at);
        self.members().map(changed).fold(self.meta.incarnation_since, Millis::max)
    }

    /// See [`UsedHosts`]. Empty for an instance that learns.
    #[must_use]
    pub fn used_hosts(&self, instance: InstanceId) -> &[String] {
        self.used_hosts.row(&instance).map_or(&[], |used| &used.hosts)
    }

    /// The instances that have [`Self::used_hosts`]. Some may have been removed since.
    pub fn instances_with_used_hosts(&self) -> impl Iterator<Item = InstanceId> + '_ {
        self.used_hosts.keys().copied()
    }
}
