//! The identity and the settings of a replica.

use super::branch::Split;
use super::config::Timings;
use super::peer::{Connect, Header, Leaving};
use super::probing::Probing;
use license::BatchAuth;
use machine::{Clock, wall_clock};
use machine::{Program, Resources};
use pki::tls::NodeTls;
use std::net::IpAddr;
use std::sync::Arc;
use store::NodeInfo;
use store::codec::Epoch;
use tokio::net::TcpListener;

#[derive(Clone)]
pub struct ReplicaOptions {
    pub node_id: u64,
    pub cluster_id: String,
    pub epoch: Epoch,
    /// The starts of this epoch and of the earlier ones.
    pub splits: Vec<Split>,
    /// Must be equal to the entry of this node in the membership. `witness` decides the role.
    pub info: NodeInfo,
    pub timings: Timings,
    /// The factor that [`super::Timing::change`] has saved last.
    pub stretch: u32,
    /// Adds a MAC to batches. `None` on a witness.
    pub auth: Option<Arc<dyn BatchAuth>>,
    pub clock: Clock,
    /// Whether this member has lost its store. While it learns the log again, old entries name it as a voter, although
    /// it no longer is one. So it takes part in no election until it knows the newest membership.
    pub rejoining: bool,
    /// The version that other nodes see.
    pub version: String,
    /// What else they see of the program.
    pub program: Arc<dyn Fn() -> Program + Send + Sync>,
    /// A problem that Raft and the store do not know. The other nodes receive it, so that they do
    /// not hand over to this node.
    pub trouble: Arc<dyn Fn() -> Option<String> + Send + Sync>,
    /// Whether this node will soon be offline. The other nodes then continue without it.
    pub leaving: Arc<dyn Fn() -> Leaving + Send + Sync>,
    /// The free resources of the machine. The other nodes show them on their pages.
    pub resources: Arc<dyn Fn() -> Option<Resources> + Send + Sync>,
    /// Where this node can be probed, and what it has seen of the others.
    pub probing: Arc<dyn Fn() -> Option<Probing> + Send + Sync>,
}

impl ReplicaOptions {
    /// Options with the machine's clock, default timing and this program's version.
    #[must_use]
    pub fn new(node_id: u64, cluster_id: String, epoch: Epoch, info: NodeInfo) -> Self {
        Self {
            node_id,
            cluster_id,
            epoch,
            splits: Vec::new(),
            info,
            timings: Timings::default(),
            stretch: 1,
            auth: None,
            clock: wall_clock(),
            rejoining: false,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            program: Arc::new(Program::default),
            trouble: Arc::new(|| None),
            leaving: Arc::new(Leaving::default),
            resources: Arc::new(|| None),
            probing: Arc::new(|| None),
        }
    }

    pub(super) fn header(&self) -> Header {
        Header {
            from: self.node_id,
            to: self.node_id,
            cluster: Arc::from(&*self.cluster_id),
            epoch: self.epoch,
            timings: self.timings,
        }
    }
}

/// How a replica connects to others.
pub enum Transport {
    /// gRPC over mTLS. `local` is the source address of outgoing connections.
    Grpc { listener: TcpListener, tls: NodeTls, local: Option<IpAddr> },
    /// Inside one process, for tests. The creator of `connect` also passes messages to [`crate::Replica::inbound`].
    InProcess { connect: Arc<dyn Connect> },
}

/// Why a replica does not start, or refuses a request.
#[derive(Debug, thiserror::Error)]
pub enum ReplicaError {
    #[error("the Raft timing is contradictory: {0}")]
    Config(#[from] openraft::ConfigError),
    #[error("Raft cannot start: {0}")]
    Start(String),
}
