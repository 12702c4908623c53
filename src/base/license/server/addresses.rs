//! The hosts at which products find this server, and the products that do not know enough of them.
//!
//! Each response tells a product the current hosts. So the time of its last contact says what it knows, and the state
//! keeps only one record for each change of the hosts. An agent that cannot learn has a record of its own, with the
//! hosts at which it has been seen.

use super::{Member, Settings};
use crate::basics::{InstanceId, Millis};
use crate::products::Instance;
use crate::state::State;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::Ipv6Addr;

/// The port that an address does not name.
const HTTPS_PORT: u16 = 443;
/// So many instances are named, so that an administrator can start with them.
const EXAMPLES: usize = 3;

/// The hosts that responses have named from a certain time on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct HostPeriod {
    pub since: Millis,
    pub hosts: Vec<String>,
}

/// The hosts at which an instance has been seen whose agent learns none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct UsedHosts {
    pub instance: InstanceId,
    pub hosts: Vec<String>,
}

/// Instances that have the same problem with their addresses.
#[derive(Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Affected {
    pub count: u64,
    pub hosts: BTreeSet<String>,
    pub examples: Vec<InstanceId>,
    pub has_jobs: bool,
}

/// The instances that do not know enough of the current hosts.
#[derive(Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Stranded {
    /// They know only one of several data nodes.
    pub after_failover: Affected,
    /// They know no current host.
    pub now: Affected,
}

impl Stranded {
    /// The source of the alert about [`Self::after_failover`].
    pub const NODE_ADDRESS: &str = "node address";
    /// The source of the alert about [`Self::now`].
    pub const FORMER_ADDRESS: &str = "former address";
}

/// When a product reaches the active node with the hosts that it knows.
enum Reach<'a> {
    Always,
    /// While this node is active.
    Only(&'a String),
    Never,
}

impl Affected {
    fn add(&mut self, instance: &Instance, hosts: &[String]) {
        self.count += 1;
        self.has_jobs |= instance.ephemeral;
        for host in hosts {
            if !self.hosts.contains(host) {
                self.hosts.insert(host.clone());
            }
        }
        if self.examples.len() < EXAMPLES {
            self.examples.push(instance.id);
        }
    }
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
    fn data_nodes(&self) -> impl Iterator<Item = &Member> {
        self.members().filter(|member| !member.is_retired() && !member.witness)
    }

    /// The hosts that lead to whichever node is active. A host common name counts unless it is the address of a node.
    fn hosts_of_cluster(&self) -> Vec<String> {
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

    /// Counts the instances that cannot reach this server, or could not after a failover.
    #[must_use]
    pub fn stranded(&self) -> Stranded {
        let shared = self.hosts_of_cluster();
        let nodes: Vec<&String> = self.data_nodes().map(|node| &node.public_address).collect();
        let reach = |known: &[String]| {
            let mut known_nodes = nodes.iter().copied().filter(|node| known.contains(node));
            match (known_nodes.next(), known_nodes.next()) {
                _ if known.iter().any(|host| shared.contains(host)) => Reach::Always,
                (None, _) => Reach::Never,
                (Some(node), None) if nodes.len() > 1 => Reach::Only(node),
                (Some(_), _) => Reach::Always,
            }
        };
        let mut stranded = Stranded::default();
        let mut judge = |instance: &Instance, known: &[String]| match reach(known) {
            Reach::Always => {}
            Reach::Only(node) => stranded.after_failover.add(instance, std::slice::from_ref(node)),
            Reach::Never => stranded.now.add(instance, known),
        };
        for used in self.used_hosts.rows() {
            if let Some(instance) = self.instance(used.instance) {
                judge(instance, &used.hosts);
            }
        }
        let periods: Vec<&HostPeriod> = self.host_periods.rows().collect();
        // Most servers have only periods that do no harm, and can skip all instances.
        if periods.iter().all(|period| matches!(reach(&period.hosts), Reach::Always)) {
            return stranded;
        }
        for instance in self.instances(None) {
            // A seat's renewals teach the hosts without a command, and an offline product needs none.
            let is_exempt =
                instance.ephemeral || instance.leased().next().is_some() || instance.away_until > self.now();
            if is_exempt || self.used_hosts.contains_key(&instance.id) {
                continue;
            }
            let begun = periods.partition_point(|period| period.since <= instance.last_contact);
            judge(instance, &periods[begun.saturating_sub(1)].hosts);
        }
        stranded
    }
}
