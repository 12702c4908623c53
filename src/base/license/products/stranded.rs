//! The products that do not know enough of this server's addresses.

use super::Instance;
use crate::basics::{InstanceId, Millis};
use crate::server::{AddressNote, HostPeriod, JobHosts, Settings};
use crate::state::State;
use std::collections::BTreeSet;

/// So many instances are named, so that an administrator can start with them.
const EXAMPLES: usize = 3;

/// Where the host common name leads. Only a node can find that out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum NameTarget {
    /// A shared host, or the public address of a node.
    Host(String),
    /// An address that no node has, such as that of a NAT gateway.
    Elsewhere,
    #[default]
    Unknown,
}

/// Products that have the same problem with their addresses.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Affected {
    pub count: u64,
    pub hosts: BTreeSet<String>,
    pub examples: Vec<InstanceId>,
}

/// The products that do not know enough of the current hosts.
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
    /// The source of the alert about [`State::unadvertised_nodes`].
    pub const OUTSIDE_ADDRESS: &str = "advertised address";
}

/// A product instance, or the jobs of one user on one host.
#[derive(Clone, Copy, Debug)]
pub enum StrandedParty<'a> {
    Instance(&'a Instance),
    Jobs(&'a JobHosts),
}

#[derive(Clone, Copy, Debug)]
pub struct StrandedProduct<'a> {
    pub id: InstanceId,
    pub party: StrandedParty<'a>,
    /// The hosts on which it depends.
    pub hosts: &'a [String],
    /// Otherwise, it still reaches one of the nodes.
    pub is_cut_off: bool,
}

impl StrandedProduct<'_> {
    #[must_use]
    pub const fn last_contact(&self) -> Millis {
        match self.party {
            StrandedParty::Instance(instance) => instance.last_contact,
            StrandedParty::Jobs(jobs) => jobs.seen,
        }
    }
}

/// When a product reaches the active node with the hosts that it knows.
#[derive(Clone, Copy)]
enum Reach<'a> {
    Always,
    /// While the node at this host is active.
    Only(&'a String),
    Never,
}

/// Why a product is believed to know some hosts.
#[derive(Clone, Copy, PartialEq)]
enum Evidence {
    /// A response has named them, wherever the product is.
    Told,
    /// The product uses them, or its operator has chosen them.
    Used,
}

impl Affected {
    fn add(&mut self, product: StrandedProduct<'_>) {
        self.count += 1;
        for host in product.hosts {
            if !self.hosts.contains(host) {
                self.hosts.insert(host.clone());
            }
        }
        if self.examples.len() < EXAMPLES {
            self.examples.push(product.id);
        }
    }
}

impl State {
    /// Counts the products that cannot reach this server, or could not after a failover.
    #[must_use]
    pub fn stranded(&self, name: &NameTarget) -> Stranded {
        let mut stranded = Stranded::default();
        self.each_stranded(name, |product| match product.is_cut_off {
            true => stranded.now.add(product),
            false => stranded.after_failover.add(product),
        });
        stranded
    }

    /// Passes on each of these products.
    pub fn each_stranded<'a>(&'a self, name: &NameTarget, mut each: impl FnMut(StrandedProduct<'a>)) {
        let mut judge = |id, party, known: &'a [String], reach| match reach {
            Reach::Always => {}
            Reach::Only(host) => {
                each(StrandedProduct { id, party, hosts: std::slice::from_ref(host), is_cut_off: false })
            }
            Reach::Never => each(StrandedProduct { id, party, hosts: known, is_cut_off: true }),
        };
        for (id, jobs) in self.job_hosts() {
            judge(id, StrandedParty::Jobs(jobs), &jobs.hosts, self.reach(&jobs.hosts, Evidence::Used, name));
        }
        for used in self.used_hosts.rows() {
            if let Some(instance) = self.instance(used.instance).filter(|instance| !self.is_dismissed(instance)) {
                let reach = self.reach(&used.hosts, Evidence::Used, name);
                judge(instance.id, StrandedParty::Instance(instance), &used.hosts, reach);
            }
        }
        let judged = |period: &'a HostPeriod| (period, self.reach(&period.hosts, Evidence::Told, name));
        let periods = Vec::from_iter(self.host_periods.rows().map(judged));
        // Most servers have only periods that do no harm, and can skip all instances.
        if periods.iter().all(|(_, reach)| matches!(reach, Reach::Always)) {
            return;
        }
        for instance in self.instances(None).filter(|instance| self.knows_what_it_was_told(instance)) {
            let begun = periods.partition_point(|(period, _)| period.since <= instance.last_contact);
            let (period, reach) = periods[begun.saturating_sub(1)];
            judge(instance.id, StrandedParty::Instance(instance), &period.hosts, reach);
        }
    }

    /// Whether its last contact says which hosts it has, and it needs them.
    fn knows_what_it_was_told(&self, instance: &Instance) -> bool {
        // A seat's renewals teach the hosts without a command, and a product that borrows by file needs none.
        let borrows_by_file =
            instance.away_until > self.now() && self.address_note(instance.id) != Some(&AddressNote::BorrowsOnline);
        let is_exempt = instance.ephemeral || instance.leased().next().is_some() || borrows_by_file;
        !is_exempt && !self.used_hosts.contains_key(&instance.id) && !self.is_dismissed(instance)
    }

    fn is_dismissed(&self, instance: &Instance) -> bool {
        self.address_note(instance.id) == Some(&AddressNote::Dismissed { last_contact: instance.last_contact })
    }

    fn reach<'a>(&self, known: &'a [String], evidence: Evidence, name: &NameTarget) -> Reach<'a> {
        let shared = self.settings.shared_hosts();
        let nodes = self.data_nodes().count();
        let common_name = known.iter().find(|host| **host == self.settings.host_common_name);
        let by_name = |target: &String| match name {
            NameTarget::Host(host) if host == target => common_name,
            NameTarget::Host(_) | NameTarget::Elsewhere | NameTarget::Unknown => None,
        };
        let find = |target: &String| known.iter().find(|host| *host == target).or_else(|| by_name(target));
        if shared.iter().any(|host| find(host).is_some()) {
            return Reach::Always;
        }
        let mut first = None;
        let mut certain = 0;
        for node in self.data_nodes() {
            let advertised = self.advertised(node.node_id);
            let outside = advertised.and_then(find);
            let inside = find(&node.public_address);
            first = first.or(outside).or(inside);
            // Behind NAT, a product that was told the inside address may be unable to use it.
            let is_inside_enough = advertised.is_none() || evidence == Evidence::Used;
            certain += usize::from(outside.is_some() || inside.is_some() && is_inside_enough);
        }
        // A name that may lead anywhere counts for one node at most.
        let uncertain = if matches!(name, NameTarget::Host(_)) { None } else { common_name };
        match first.or(uncertain) {
            None => Reach::Never,
            Some(host) if nodes > 1 && certain < 2 => Reach::Only(host),
            Some(_) => Reach::Always,
        }
    }

    /// The names of the data nodes that advertise no address, although products come from the other side of a NAT.
    #[must_use]
    pub fn unadvertised_nodes(&self, name: &NameTarget) -> Vec<&str> {
        let has_nat = *name == NameTarget::Elsewhere || self.advertised_addresses().next().is_some();
        if !has_nat || !self.has_only_node_addresses() {
            return Vec::new();
        }
        self.data_nodes().filter(|node| self.advertised(node.node_id).is_none()).map(|node| &*node.name).collect()
    }

    /// How records name the `HOST` or `HOST:PORT` of a URL. Only the ports of advertised addresses tell nodes apart.
    #[must_use]
    pub fn host_in_records(&self, address: &str) -> String {
        let address = address.strip_suffix(":443").unwrap_or(address).to_ascii_lowercase();
        if self.advertised_addresses().any(|advertised| *advertised == address) {
            return address;
        }
        let host = Settings::host_of(&address);
        let common_name = &self.settings.host_common_name;
        if host.eq_ignore_ascii_case(common_name) { common_name.clone() } else { host.to_owned() }
    }
}
