//! The instances that do not know enough of this server's addresses.

use super::Instance;
use crate::basics::InstanceId;
use crate::server::HostPeriod;
use crate::state::State;
use std::collections::BTreeSet;

/// So many instances are named, so that an administrator can start with them.
const EXAMPLES: usize = 3;

/// Instances that have the same problem with their addresses.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Affected {
    pub count: u64,
    pub hosts: BTreeSet<String>,
    pub examples: Vec<InstanceId>,
    pub has_jobs: bool,
}

/// The instances that do not know enough of the current hosts.
#[derive(Debug, Default, PartialEq, Eq)]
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

impl State {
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
