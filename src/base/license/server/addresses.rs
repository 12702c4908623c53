//! The hosts at which products find this server.
//!
//! Each response tells a product the current hosts. So the time of its last contact says what it knows, and the state
//! keeps only one record for each change of the hosts. An agent that cannot learn has a record of its own, with the
//! hosts at which it has been seen. Jobs store nothing, so the addresses in their settings are recorded.

use super::{Member, Settings};
use crate::basics::{InstanceId, Millis, TokenId};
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

/// What else is known about the addresses of a product.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AddressNote {
    /// It outlasts the first job, whose ID it has.
    Jobs(JobHosts),
    /// It has borrowed over the network, so it will look for this server again.
    BorrowsOnline,
    /// An administrator has said that it is gone. Another contact ends this.
    Dismissed { last_contact: Millis },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredAddressNote {
    pub instance: InstanceId,
    pub note: AddressNote,
}

/// Jobs with the same origin are taken to have the same connection string.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct JobOrigin {
    pub token: TokenId,
    /// Both can be empty.
    pub host: String,
    pub user: String,
}

/// The hosts that the last job of an origin knew.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobHosts {
    pub origin: JobOrigin,
    pub hosts: Vec<String>,
    pub seen: Millis,
}

/// Where products reach a data node from the other side of a NAT.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Advertised {
    pub node_id: u64,
    /// `HOST` or `HOST:PORT`, as in a URL.
    pub address: String,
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
    pub fn data_nodes(&self) -> impl Iterator<Item = &Member> {
        self.members().filter(|member| !member.is_retired() && !member.witness)
    }

    /// Whether this is a cluster in which no address leads to whichever node is active.
    #[must_use]
    pub fn has_only_node_addresses(&self) -> bool {
        self.settings.shared_hosts().is_empty() && self.data_nodes().count() > 1
    }

    /// See [`Advertised`].
    #[must_use]
    pub fn advertised(&self, node_id: u64) -> Option<&String> {
        self.advertised.row(&node_id).map(|advertised| &advertised.address)
    }

    pub fn advertised_addresses(&self) -> impl Iterator<Item = &String> {
        self.data_nodes().filter_map(|node| self.advertised(node.node_id))
    }

    /// The shared hosts, and a host common name that is not the address of a node.
    pub(crate) fn hosts_of_cluster(&self) -> Vec<String> {
        let common_name = &self.settings.host_common_name;
        let mut hosts = self.settings.shared_hosts();
        let is_of_node = self.members().any(|member| member.public_address == *common_name)
            || self.advertised_addresses().any(|address| Settings::host_of(address) == common_name);
        if !common_name.is_empty() && !is_of_node && !hosts.contains(common_name) {
            hosts.insert(0, common_name.clone());
        }
        hosts
    }

    /// The hosts for products. Behind a load balancer, they cannot reach the nodes, and must not learn their addresses.
    /// An advertised address keeps its port.
    #[must_use]
    pub fn product_hosts(&self) -> Vec<String> {
        let names = self.settings.names();
        if !names.is_empty() {
            return names.iter().map(|name| Settings::host_of(name).to_owned()).collect();
        }
        let mut hosts = self.hosts_of_cluster();
        for host in self.advertised_addresses().chain(self.data_nodes().map(|node| &node.public_address)) {
            if !hosts.contains(host) {
                hosts.push(host.clone());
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
        let address = |host: String| match self.advertised_addresses().any(|address| *address == host) {
            true => host,
            false => Settings::address_of(&host, port),
        };
        self.product_hosts().into_iter().map(address).collect()
    }

    /// The hosts that responses named at `time`.
    #[must_use]
    pub fn hosts_told_at(&self, time: Millis) -> &[String] {
        let begun = self.host_periods.rows().take_while(|period| period.since <= time).last();
        begun.or_else(|| self.host_periods.rows().next()).map_or(&[], |period| &period.hosts)
    }

    /// The hosts that products were told at some time after `since`, but that this server no longer has.
    #[must_use]
    pub fn former_hosts(&self, since: Millis) -> BTreeSet<String> {
        let ends = self.host_periods.keys().skip(1);
        let recent = self.host_periods.rows().zip(ends).filter(|(_, end)| **end > since);
        let mut hosts: BTreeSet<String> = recent.flat_map(|(period, _)| period.hosts.clone()).collect();
        let mut current = self.hosts_of_cluster();
        current.extend(self.advertised_addresses().cloned());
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

    #[must_use]
    pub fn address_note(&self, instance: InstanceId) -> Option<&AddressNote> {
        self.address_notes.row(&instance).map(|stored| &stored.note)
    }

    /// The origins of recent jobs, each with its ID.
    pub fn job_hosts(&self) -> impl Iterator<Item = (InstanceId, &JobHosts)> {
        self.address_notes.rows().filter_map(|stored| match &stored.note {
            AddressNote::Jobs(jobs) => Some((stored.instance, jobs)),
            AddressNote::BorrowsOnline | AddressNote::Dismissed { .. } => None,
        })
    }
}
