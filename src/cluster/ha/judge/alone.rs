//! Decides whether this node may be promoted without the others, by an operator or after a successful fence command.

use super::facts::{Facts, Member};
use super::self_report::Holder;
use net::{AdminError, Kind};
use raft::Target;

/// The risks of promoting this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stakes {
    /// The members that must be off, and stay off until they join again.
    pub others: Vec<String>,
    /// Why this node may not know all licenses that the others have granted. `None` if it knows all.
    pub lacks: Option<String>,
}

impl Facts {
    /// The risks of promoting this node.
    ///
    /// # Errors
    /// When a promotion is not needed or not possible.
    pub fn stakes(&self) -> Result<Stakes, AdminError> {
        let this = self.this().filter(|this| this.replicates || this.witness);
        let Some(this) = this else {
            return Err(AdminError::new(Kind::State, "this node has no data of the cluster yet")
                .hint("promote a node that has data, or provision this node again"));
        };
        if this.witness {
            return Err(AdminError::new(Kind::State, "a witness cannot be promoted: it serves no licenses")
                .hint("promote a data node"));
        }
        if this.retired {
            return Err(AdminError::new(Kind::State, "this node has been removed from the cluster")
                .because("the other nodes continued without it, so its data is old")
                .hint("provision this node again"));
        }
        if self.has_quorum() && self.ran_last().is_empty() {
            let why = match self.active_member() {
                Some(active) => format!("{} serves licenses", active.name),
                None => "the voters choose the active node automatically".to_owned(),
            };
            return Err(AdminError::new(Kind::State, "a quorum answers, so there is nothing to promote")
                .because(why)
                .hint("check ")
                .command("ha status")
                .then("; to change the active node, ")
                .run("ha switchover"));
        }
        if !this.is_able() {
            return Err(AdminError::new(Kind::State, "this node cannot store changes, so it cannot be promoted")
                .because(format!("it {}", self.unfit(this).unwrap_or_default()))
                .hint("follow the advice of ")
                .command("ha status")
                .then(", or promote another data node"));
        }
        if let Some(holder) = self.other_holder() {
            return Err(AdminError::new(
                Kind::ClusterState,
                "the address of the products is in use, so this node cannot be promoted",
            )
            .because(format!("{holder}, and both would hold it"))
            .hint(
                "check that the nodes reach each other at their cluster addresses; to replace that host, turn it \
                     off first",
            ));
        }
        Ok(Stakes { others: self.others().map(|m| m.name.clone()).collect(), lacks: self.lacks(this) })
    }

    /// The host that has the products' address, although this node knows no active node.
    pub(crate) fn other_holder(&self) -> Option<Holder> {
        if self.active.is_some() {
            return None;
        }
        // A restored backup and its original settle who serves between themselves.
        self.this()?.report()?.holder.filter(|holder| !holder.is_other_cluster)
    }

    /// The offline data nodes without which no election can succeed, although a majority seems to answer. The voters
    /// have then changed while this node was off: a node with the newer log refuses its vote, and cannot win itself.
    #[must_use]
    pub fn ran_last(&self) -> Vec<&Member> {
        let offline: Vec<&Member> = self.others().filter(|m| !m.witness && !m.here).collect();
        let misses_all = |peer: &Member| {
            let unknown_leader = peer.leader.filter(|id| self.member(*id).is_none());
            offline.iter().map(|m| m.id).chain(unknown_leader).all(|id| peer.failure(id, Target::Raft).is_some())
        };
        let deadlocked = self.active.is_none() && self.left_behind && self.others().filter(|m| m.here).all(misses_all);
        if deadlocked { offline } else { Vec::new() }
    }

    /// A running data node with more data than this one, which would lose less in a promotion.
    #[must_use]
    pub fn better_candidate(&self) -> Option<&Member> {
        let behind = self.this()?.behind;
        self.others().filter(|m| m.is_able() && !m.witness && m.behind < behind).min_by_key(|m| m.behind)
    }

    /// Checks that this node may start again as a separate server.
    ///
    /// # Errors
    /// When the others serve, or would serve. Then there would be two servers.
    pub fn may_begin_anew(&self) -> Result<(), AdminError> {
        if self.active.is_none() || self.needed(self.me).is_some() {
            return Ok(());
        }
        let name = self.this().map_or("NODE", |this| &this.name);
        Err(AdminError::new(Kind::ClusterState, "this node is a member of a running cluster")
            .because("the other nodes would continue with their data, and there would be two servers")
            .hint(format!(
                "to restore the whole cluster, run `licraft ha teardown` on the active node and restore the backup \
                 there; to make this node a separate server, first run `licraft ha remove {name}` on another node"
            )))
    }

    /// Why this node may lack data that the others have. `None` if it has all. Two voters can only agree together, so
    /// each of them has all acknowledged data, unless the other one has been promoted or has continued alone.
    fn lacks(&self, this: &Member) -> Option<String> {
        let others: Vec<&Member> = self.others().collect();
        // The other node can fail just while it loses its vote. It can still commit nothing without this one.
        let is_needed = self.voters.iter().all(|voters| voters.contains(&this.id));
        let why = match others.as_slice() {
            _ if self.learning => "this node has set its data aside and has not copied all data yet".to_owned(),
            _ if this.differs => "the data of this node differed from that of the other nodes".to_owned(),
            _ if !self.votes(this.id) => {
                "this node had no vote, so the other nodes could make changes without it".to_owned()
            }
            [other] if self.votes(other.id) && !other.witness && is_needed => match other.seen {
                true => return this.pair()?.lacks,
                false => format!(
                    "this node has had no contact with {} since it started; that node may have been promoted in the \
                     meantime",
                    other.name
                ),
            },
            _ => "the other nodes could make changes without this node".to_owned(),
        };
        Some(why)
    }

    /// The other one of two nodes, if it is silent or its disk hangs, and this one could be promoted without losing data.
    #[must_use]
    pub fn lost(&self) -> Option<&Member> {
        self.stakes().ok().filter(|stakes| stakes.lacks.is_none())?;
        self.others().find(|other| !other.here || other.stuck)
    }

    /// Whether this node may turn off the lost one.
    #[must_use]
    pub fn may_fence(&self) -> bool {
        self.lost().is_some() && self.fence_obstacle().is_none()
    }

    /// Why this node must not turn off the lost one. A problem of its own could be the reason for the lost contact.
    #[must_use]
    pub fn fence_obstacle(&self) -> Option<String> {
        let this = self.this()?;
        let stops = || this.leaves().then(|| "it is stopping".to_owned());
        this.trouble.clone().or_else(stops).or_else(|| this.pair()?.obstacle)
    }
}
