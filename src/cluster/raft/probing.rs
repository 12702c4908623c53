//! The part of a report with which nodes probe each other from outside. `ha` makes and judges it.

use super::proto as pb;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};

/// Where a node can be probed, and what it has seen of the others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Probing {
    /// The product port at its own public address. `None` on a witness.
    pub product: Option<SocketAddr>,
    /// The product port at the preferred virtual address, while it holds it.
    pub virtual_address: Option<SocketAddr>,
    /// It is too busy to answer probes in time.
    pub busy: bool,
    /// Why the virtual address does not fit its network.
    pub misplaced: Option<String>,
    /// Hosts on its public link that are no nodes, while it does not reach another node there.
    pub neighbours: Vec<Ipv4Addr>,
    pub probes: Vec<Probe>,
    /// The signs of lost packets on its ways to the other nodes. See [`crate::Losses`].
    pub losses: BTreeMap<(u64, Target), u32>,
    /// The addresses in its node file, which may be DNS names.
    pub public_address: Option<String>,
    pub cluster_address: Option<String>,
    /// See [`license::Advertised`].
    pub advertised: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Probe {
    pub node: u64,
    pub target: Target,
    pub outcome: Outcome,
}

/// The meaning of a target in a node's probe of itself. Older versions ignore such probes.
impl Probe {
    /// Whether the health checks of a load balancer arrive.
    pub const OWN_HEALTH_CHECKS: Target = Target::Product;
    /// Only a disk that is too slow is reported.
    pub const OWN_DISK: Target = Target::Admin;
}

/// What is probed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    Product,
    VirtualAddress,
    /// The admin port at the public address. If it answers, the network works.
    Admin,
    /// The node itself asks its neighbours.
    Neighbours,
    /// The node itself has a default route, or no route at all beyond its subnets.
    Route,
    /// The cluster address. Only failures are reported.
    Raft,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Answers,
    /// It has failed lately, but not for long enough to count.
    Wavers,
    Fails(String),
}

/// So many neighbours are asked.
pub const MAX_NEIGHBOURS: usize = 3;

impl From<Target> for pb::Target {
    fn from(target: Target) -> Self {
        match target {
            Target::Product => Self::Product,
            Target::VirtualAddress => Self::VirtualAddress,
            Target::Admin => Self::Admin,
            Target::Neighbours => Self::Neighbours,
            Target::Route => Self::Route,
            Target::Raft => Self::Raft,
        }
    }
}

impl Target {
    const fn read(target: pb::Target) -> Option<Self> {
        Some(match target {
            pb::Target::Unspecified => return None,
            pb::Target::Product => Self::Product,
            pb::Target::VirtualAddress => Self::VirtualAddress,
            pb::Target::Admin => Self::Admin,
            pb::Target::Neighbours => Self::Neighbours,
            pb::Target::Route => Self::Route,
            pb::Target::Raft => Self::Raft,
        })
    }
}

impl From<Probing> for pb::Probing {
    fn from(probing: Probing) -> Self {
        let probe = |Probe { node, target, outcome }| pb::Probe {
            node,
            target: pb::Target::from(target).into(),
            wavers: outcome == Outcome::Wavers,
            failure: if let Outcome::Fails(why) = outcome { Some(why) } else { None },
        };
        let loss = |((node, target), count)| pb::Loss { node, target: pb::Target::from(target).into(), count };
        Self {
            losses: probing.losses.into_iter().map(loss).collect(),
            product: probing.product.map(|address| address.to_string()),
            virtual_address: probing.virtual_address.map(|address| address.to_string()),
            public_address: probing.public_address,
            cluster_address: probing.cluster_address,
            advertised: probing.advertised,
            busy: probing.busy,
            misplaced: probing.misplaced,
            neighbours: probing.neighbours.into_iter().map(u32::from).collect(),
            probes: probing.probes.into_iter().map(probe).collect(),
        }
    }
}

/// Leaves out what only a newer version knows.
impl From<pb::Probing> for Probing {
    fn from(probing: pb::Probing) -> Self {
        let probe = |probe: pb::Probe| {
            let target = Target::read(probe.target())?;
            let answers = if probe.wavers { Outcome::Wavers } else { Outcome::Answers };
            Some(Probe { node: probe.node, target, outcome: probe.failure.map_or(answers, Outcome::Fails) })
        };
        let loss = |loss: &pb::Loss| Some(((loss.node, Target::read(loss.target())?), loss.count));
        Self {
            losses: probing.losses.iter().filter_map(loss).collect(),
            product: probing.product.and_then(|address| address.parse().ok()),
            virtual_address: probing.virtual_address.and_then(|address| address.parse().ok()),
            public_address: probing.public_address,
            cluster_address: probing.cluster_address,
            advertised: probing.advertised,
            busy: probing.busy,
            misplaced: probing.misplaced,
            neighbours: probing.neighbours.into_iter().take(MAX_NEIGHBOURS).map(Ipv4Addr::from).collect(),
            probes: probing.probes.into_iter().filter_map(probe).collect(),
        }
    }
}
