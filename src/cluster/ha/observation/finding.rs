//! The findings of the tasks of a member that must end or replace it. They cannot do this, so they report to the
//! node. A late finding of an earlier member is ignored.

use crate::identity::NodeIdentity;
use license::Retirement;
use raft::Branch;
use std::sync::Arc;
use tokio::sync::mpsc::UnboundedSender;

/// A change that the node must make.
#[derive(Clone, Debug)]
pub enum Finding {
    /// This node was removed from the cluster.
    Retired(Retirement),
    /// Most nodes have a different state than this node after entry `index`.
    Outvoted { index: u64 },
    /// The member with this name is in a higher epoch, so this node gives way.
    Above(String, Branch),
    /// The other node of a pair cannot serve: the fence command has turned it off, or this node has claimed the virtual IP.
    /// This is its name.
    Fenced(String),
}

/// A finding, and the identity of the member that has reported it.
pub type Found = (Arc<NodeIdentity>, Finding);

/// Reports the findings of one member.
#[derive(Clone)]
pub struct Reporter {
    identity: Arc<NodeIdentity>,
    to: UnboundedSender<Found>,
}

impl Reporter {
    #[must_use]
    pub fn new(identity: Arc<NodeIdentity>, to: UnboundedSender<Found>) -> Self {
        Self { identity, to }
    }

    pub fn report(&self, finding: Finding) {
        // When the process ends, the receiver is closed, and no change is needed.
        let _ = self.to.send((self.identity.clone(), finding));
    }
}
