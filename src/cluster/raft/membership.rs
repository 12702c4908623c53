//! Changes the members of the cluster, one change at a time.

use super::core::{Core, Members};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use store::{LogId, NodeInfo};
use tokio::time::Instant;

/// The timeout for one committed change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a change was not made.
#[derive(Debug, thiserror::Error)]
pub enum MembershipError {
    #[error("this node does not lead the cluster; ask the active node")]
    NotLeader,
    #[error("node {0} is not a member of the cluster")]
    Unknown(u64),
    #[error("node id {0} was given before; ids are never used twice")]
    UsedId(u64),
    #[error("node {node_id} did not catch up within {waited:?}; check its status, then try again")]
    NotCaughtUp { node_id: u64, waited: Duration },
    #[error("removing node {0} would leave no voter")]
    LastVoter(u64),
    #[error("the change was not committed within {CHANGE_TIMEOUT:?}; it may still be made: check the status")]
    NotConfirmed,
    #[error("{0}")]
    Raft(String),
}

/// All changes of the members go through this type.
pub struct Membership {
    core: Arc<dyn Core>,
    me: u64,
    /// Held during a change. Raft allows only one at a time, and each change needs the result of the one before.
    turn: tokio::sync::Mutex<()>,
    /// The highest member id that this process has seen. Ids increase and are never used again.
    joined: AtomicU64,
}

impl Membership {
    pub(super) fn new(core: Arc<dyn Core>, me: u64) -> Self {
        Self { core, me, turn: tokio::sync::Mutex::new(()), joined: AtomicU64::new(0) }
    }

    /// Forms a cluster with only this new node. Does nothing if this was done before.
    ///
    /// # Errors
    /// When the log belongs to another cluster, or Raft has stopped.
    pub async fn initialize(&self, info: NodeInfo) -> Result<(), MembershipError> {
        let _turn = self.turn.lock().await;
        if self.members().contains_key(&self.me) {
            return Ok(());
        }
        self.core.initialize(BTreeMap::from([(self.me, info)])).await.map_err(MembershipError::Raft)
    }

    /// All members, voters and learners, in the newest membership that is known here.
    #[must_use]
    pub fn members(&self) -> BTreeMap<u64, NodeInfo> {
        let metrics = self.core.metrics();
        let metrics = metrics.borrow();
        metrics.membership_config.nodes().map(|(id, info)| (*id, info.clone())).collect()
    }

    /// The voters in the newest membership that is known here.
    #[must_use]
    pub fn voters(&self) -> BTreeSet<u64> {
        self.core.metrics().borrow().membership_config.voter_ids().collect()
    }

    /// The sets of voters that must agree. There are two while the membership changes.
    #[must_use]
    pub fn voter_sets(&self) -> Vec<BTreeSet<u64>> {
        self.core.metrics().borrow().membership_config.get_joint_config().clone()
    }

    /// As [`Self::voter_sets`], but a change ends only when its last entry is committed. Until then, the next leader
    /// may still need both sets.
    #[must_use]
    pub fn voter_sets_for_failover(&self) -> Vec<BTreeSet<u64>> {
        let metrics = self.core.metrics();
        let metrics = metrics.borrow();
        let committed = metrics.committed_membership_config.get_joint_config();
        if committed.len() > 1 { committed } else { metrics.membership_config.get_joint_config() }.clone()
    }

    /// Adds `node_id` as a learner, waits until it has caught up, and makes it a voter. `progress` receives the number
    /// of its entries and of all entries.
    ///
    /// # Errors
    /// See [`MembershipError`]. After `NotCaughtUp`, the node stays a learner, and a new call continues from there.
    pub async fn add_voter(
        &self,
        node_id: u64,
        info: NodeInfo,
        patience: Duration,
        progress: impl Fn(u64, u64) + Send,
    ) -> Result<(), MembershipError> {
        let _turn = self.turn.lock().await;
        self.settle().await?;
        self.learner(node_id, info).await?;
        self.caught_up(node_id, patience, progress).await?;
        self.change(Members::AddVoterIds(BTreeSet::from([node_id])), true).await?;
        tracing::info!(node_id, "is a voter now");
        Ok(())
    }

    /// Adds `node_id` as learner, without waiting for it.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn add_learner(&self, node_id: u64, info: NodeInfo) -> Result<(), MembershipError> {
        let _turn = self.turn.lock().await;
        self.settle().await?;
        self.learner(node_id, info).await
    }

    /// Makes these members the voters. The others stay learners. A member must have caught up
    /// before it becomes a voter.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn set_voters(&self, voters: BTreeSet<u64>) -> Result<(), MembershipError> {
        let _turn = self.turn.lock().await;
        self.settle().await?;
        match voters.iter().find(|id| !self.members().contains_key(id)) {
            Some(unknown) => Err(MembershipError::Unknown(*unknown)),
            None => self.change(Members::ReplaceAllVoters(voters), true).await,
        }
    }

    /// See [`super::Replica::continue_alone`]. It does not wait for its turn: a change in progress needs the lost voter.
    pub(super) async fn become_sole_voter(&self) -> Result<(), MembershipError> {
        match tokio::time::timeout(CHANGE_TIMEOUT, self.core.shrink_to(self.me)).await {
            Ok(shrunk) => shrunk.map_err(MembershipError::Raft),
            Err(_) => Err(MembershipError::NotConfirmed),
        }
    }

    /// Whether no entry can be committed without `node`, by the newest membership and by the committed one.
    #[must_use]
    pub fn needs(&self, node: u64) -> bool {
        let metrics = self.core.metrics();
        let metrics = metrics.borrow();
        let memberships = [&metrics.membership_config, &metrics.committed_membership_config];
        let mut sets = memberships.into_iter().flat_map(|membership| membership.get_joint_config());
        sets.all(|voters| voters.contains(&node) && voters.len() <= 2)
    }

    /// The index of the newest membership that is known here.
    #[must_use]
    pub fn index(&self) -> u64 {
        self.core.metrics().borrow().membership_config.log_id().map_or(0, |id| id.index)
    }

    /// Completes a change that another leader has started.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn finish_change(&self) -> Result<(), MembershipError> {
        let _turn = self.turn.lock().await;
        self.settle().await
    }

    /// Removes `node_id` from the cluster. Its id is never used again. Does nothing if the node is not a member.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn remove(&self, node_id: u64) -> Result<(), MembershipError> {
        let _turn = self.turn.lock().await;
        self.settle().await?;
        if !self.members().contains_key(&node_id) {
            return Ok(());
        }
        self.not_last(node_id)?;
        self.joined.fetch_max(node_id, Ordering::AcqRel);
        if self.voters().contains(&node_id) {
            return self.change(Members::RemoveVoters(BTreeSet::from([node_id])), false).await;
        }
        self.change(Members::RemoveNodes(BTreeSet::from([node_id])), false).await
    }

    /// Stores the new addresses of a member. Raft then connects to the new cluster address.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn update(&self, node_id: u64, info: NodeInfo) -> Result<(), MembershipError> {
        let _turn = self.turn.lock().await;
        self.settle().await?;
        if !self.members().contains_key(&node_id) {
            return Err(MembershipError::Unknown(node_id));
        }
        self.change(Members::SetNodes(BTreeMap::from([(node_id, info)])), true).await
    }

    fn not_last(&self, node_id: u64) -> Result<(), MembershipError> {
        if self.voters() == BTreeSet::from([node_id]) { Err(MembershipError::LastVoter(node_id)) } else { Ok(()) }
    }

    /// Waits until the newest membership is committed, and completes a change that another leader has started. A
    /// change that would take the vote of this leader is undone.
    async fn settle(&self) -> Result<(), MembershipError> {
        let mut metrics = self.core.metrics();
        let settled = metrics.wait_for(|m| {
            m.current_leader != Some(self.me) || m.membership_config.log_id() == m.committed_membership_config.log_id()
        });
        let sets = match tokio::time::timeout(CHANGE_TIMEOUT, settled).await {
            Ok(Ok(m)) if m.current_leader == Some(self.me) => m.membership_config.get_joint_config().clone(),
            Ok(_) => return Err(MembershipError::NotLeader),
            Err(_) => return Err(MembershipError::NotConfirmed),
        };
        let [before, after] = sets.as_slice() else { return Ok(()) };
        let voters = if after.contains(&self.me) { after } else { before };
        self.change(Members::ReplaceAllVoters(voters.clone()), true).await
    }

    async fn learner(&self, node_id: u64, info: NodeInfo) -> Result<(), MembershipError> {
        match self.members().get(&node_id) {
            Some(known) if *known == info => return Ok(()),
            Some(_) => return Err(MembershipError::UsedId(node_id)),
            None => {}
        }
        // Ids increase. A lower id was used before, by a node that has left.
        let newest = self.members().keys().next_back().copied().unwrap_or(0);
        if node_id <= self.joined.fetch_max(newest, Ordering::AcqRel).max(newest) {
            return Err(MembershipError::UsedId(node_id));
        }
        self.joined.fetch_max(node_id, Ordering::AcqRel);
        self.change(Members::AddNodes(BTreeMap::from([(node_id, info)])), true).await
    }

    async fn caught_up(
        &self,
        node_id: u64,
        patience: Duration,
        progress: impl Fn(u64, u64) + Send,
    ) -> Result<(), MembershipError> {
        let started = Instant::now();
        let metrics = self.core.metrics();
        // The end of the log when the node had nearly caught up. In a short log, "nearly" could mean
        // that it has almost nothing.
        let mut goal = None;
        while started.elapsed() < patience {
            let (has, all) = {
                let m = metrics.borrow();
                let Some(replication) = &m.replication else { return Err(MembershipError::NotLeader) };
                let matched: Option<LogId> = replication.get(&node_id).copied().flatten();
                (matched.map_or(0, |id| id.index), m.last_log_index.unwrap_or(0))
            };
            progress(has, all);
            if goal.is_some_and(|goal| has >= goal) {
                return Ok(());
            }
            if has > 0 && all.saturating_sub(has) <= super::config::CAUGHT_UP_WITHIN {
                goal.get_or_insert(all);
            }
            // Check often, but not after each of thousands of changes a second.
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Err(MembershipError::NotCaughtUp { node_id, waited: patience })
    }

    async fn change(&self, members: Members, retain: bool) -> Result<(), MembershipError> {
        match tokio::time::timeout(CHANGE_TIMEOUT, self.core.change(members, retain)).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(why)) => Err(MembershipError::Raft(why)),
            Err(_) => Err(MembershipError::NotConfirmed),
        }
    }
}
