//! What a data node has concluded about itself, for the other nodes and for its own judge.

use operations::PairMode;
use raft::{Outcome, Probe, Probing, Target};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Stands for the self-report where a probe has a node id. Released nodes send and read it there, and those
/// without self-reports ignore such a probe.
const SUBJECT: u64 = u64::MAX / 2;

/// A data node's conclusions. Nodes of older versions send none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SelfReport {
    /// Whether it turns its peer off before it continues alone.
    pub has_fence: bool,
    /// Whether it has a fence command that it does not use while the tiebreaker decides.
    pub has_spare_fence: bool,
    /// True until the driver has removed the virtual IP.
    pub holds_vip: bool,
    /// Why its last takeover has failed.
    pub failed_takeover: Option<String>,
    /// How often it has handed over automatically since the cluster was last calm.
    pub hand_overs: u32,
    /// The round-trip time in milliseconds to each node that is too far away for an election.
    pub distant: BTreeMap<u64, u64>,
    /// `None` unless the cluster is a pair.
    pub pair: Option<PairReport>,
    /// For how long its lost peer must be in steady contact before it votes again.
    pub probation_seconds: Option<u64>,
    /// Another host at the products' address. A node looks for one only while it sees no active node.
    pub holder: Option<Holder>,
}

/// A host that answers at the address of the products.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Holder {
    /// The virtual IP, the name behind a load balancer, or else the node's own address.
    pub address: String,
    /// `None` unless it has answered on the link.
    pub hardware: Option<String>,
    /// Whether it serves licenses as a node of this cluster. False also if a firewall hides that.
    pub serves: bool,
    /// Whether it belongs to another cluster, such as a restored backup.
    pub is_other_cluster: bool,
}

impl std::fmt::Display for Holder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let who = if self.serves { "node" } else { "host" };
        let hardware = self.hardware.as_ref().map_or_else(String::new, |hardware| format!(" ({hardware})"));
        let verb = if self.serves { "serves licenses at" } else { "holds the address" };
        write!(f, "another {who}{hardware} {verb} {}", self.address)
    }
}

/// What one node of a pair promises the other one, and what it may do without it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PairReport {
    /// The mode that it follows once its peer reports the same one.
    pub mode: PairMode,
    /// How much longer the waits of that mode are.
    pub patience_ms: u64,
    pub standing: Standing,
    /// Whether it would follow the mode if its peer failed now.
    pub is_ready: bool,
    pub misses_tiebreaker: bool,
    /// Why its peer may have made changes without it.
    pub lacks: Option<String>,
    /// Whether it is too early to tell that.
    pub is_unsettled: bool,
    /// Why it must neither fence its peer nor continue alone.
    pub obstacle: Option<String>,
    pub peer_has_fence: bool,
    /// Whether the lost peer says at its product port that it may run its fence command.
    pub peer_may_fence: bool,
    /// How often the tiebreaker, or else a router, has lately missed a request of this node and answered a later one.
    pub lost_requests: u32,
    /// Whether that shows that its link is bad, and the peer's is not.
    pub has_worse_link: bool,
}

/// Whether a node can make changes without its peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    /// It cannot, and it will claim the virtual IP in its peer's sight before that changes.
    Together,
    /// It may soon.
    #[default]
    Claiming,
    Alone,
}

impl SelfReport {
    #[must_use]
    pub fn of(probing: &Probing) -> Option<Self> {
        let probe = probing.probes.iter().find(|probe| probe.node == SUBJECT)?;
        let Outcome::Fails(json) = &probe.outcome else { return None };
        // A report that only a newer version can read must not look like that of an older version.
        Some(serde_json::from_str(json).unwrap_or_default())
    }

    #[must_use]
    pub fn to_probe(&self) -> Probe {
        // This never fails, because the report has only plain fields.
        let json = serde_json::to_string(self).unwrap_or_default();
        Probe { node: SUBJECT, target: Target::Product, outcome: Outcome::Fails(json) }
    }
}
