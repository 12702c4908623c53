//! Members that leave: temporarily when they stop, or permanently when they are removed.
//!
//! No command changes the voters itself. A node reports that it leaves, or the records say that it is removed. The
//! leader then makes the cluster continue without it (see `keeper`), and the command only waits for this.

use super::control::{Control, commit, not_active};
use super::facts::look;
use super::finding::{Finding, Teller};
use super::judge::{Facts, Member};
use super::promote::in_conflict;
use super::running::Running;
use calls::Progress;
use license::Command;
use net::{AdminError, Kind};
use raft::{Leaving, PeerStatus, Replica};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

const LOOK: Duration = Duration::from_millis(20);
/// Nodes report every half second. So after this time, an old problem of a node that has just
/// come back is no longer shown.
const SETTLE: Duration = Duration::from_secs(2);
/// How long the others may take to continue without a node. This needs a hand-over and two changes of the voters, and
/// each takes up to a second on a busy machine.
pub(super) const STEP_ASIDE: Duration = Duration::from_secs(10);
/// The timeout for the change of the voters after a removal.
const REMOVED: Duration = Duration::from_secs(15);
/// A connected member learns of its removal within this time.
const LEARNS: Duration = Duration::from_millis(500);
/// How often a node checks whether it was removed.
const RETIRED_LOOK: Duration = Duration::from_millis(250);

impl Control {
    /// Checks the running part until `look` returns a value. `None` after `patience`, or if nothing runs any more. It
    /// holds nothing between two checks, so that other commands can run.
    pub(super) async fn watch_for<T>(&self, patience: Duration, look: impl Fn(&Running) -> Option<T>) -> Option<T> {
        let until = Instant::now() + patience;
        loop {
            if let Some(found) = look(&*self.current()?) {
                return Some(found);
            }
            if Instant::now() > until {
                return None;
            }
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Makes the others continue without this node, and waits for it.
    ///
    /// # Errors
    /// When no node could serve then. This node stays.
    pub(super) async fn step_aside(&self, how: Leaving, progress: &Progress) -> Result<(), AdminError> {
        let facts = look(&self.need_running()?.replica);
        if facts.active.is_none() {
            return Ok(());
        }
        let free =
            self.watch_for(SETTLE, |running| look(&running.replica).needed(facts.me).is_none().then_some(())).await;
        if free.is_none() {
            let why = self.current().and_then(|running| look(&running.replica).needed(facts.me));
            return Err(needed(why.unwrap_or_default()));
        }
        if let Some(successor) = facts.successor().filter(|_| facts.active == Some(facts.me)) {
            progress.step(format!("Switching over to {}...", successor.name));
        }
        self.shared.leaving.send_replace(how);
        let gone = self.watch_for(STEP_ASIDE, |running| goes_on_without(&look(&running.replica)).then_some(())).await;
        if gone.is_none() && self.current().is_some() {
            self.shared.leaving.send_replace(Leaving::Stays);
            return Err(needed(format!(
                "the other nodes did not continue without it within {} s",
                STEP_ASIDE.as_secs()
            )));
        }
        Ok(())
    }

    /// Removes the member with this name permanently. It is retired, and its id is never used again.
    ///
    /// # Errors
    /// When this node is not active or is itself the one to remove, there is no such member, or no quorum agrees.
    pub(super) async fn remove_member(&self, name: &str, actor: &str, progress: &Progress) -> Result<(), AdminError> {
        let facts = self.active_facts()?;
        let member = facts.members.iter().find(|m| !m.retired && m.name == name).ok_or_else(|| {
            AdminError::new(Kind::NotFound, format!("there is no member called {name}"))
                .hint("`licraft ha status` shows the nodes")
        })?;
        if member.id == facts.me {
            return Err(AdminError::new(Kind::State, format!("{name} is the active node")).hint(
                "first switch over with `licraft ha switchover`, or end the cluster with `licraft ha teardown`",
            ));
        }
        progress.step(format!("Retiring {name}..."));
        commit(&*self.shared.ledger, actor, Command::RetireMember { node_id: member.id }).await?;
        self.voteless(&[member], progress).await?;
        self.settle_keys().await;
        Ok(())
    }

    /// Ends the cluster. This node is active and continues alone.
    ///
    /// # Errors
    /// As [`Self::remove_member`].
    pub(super) async fn end_cluster(&self, actor: &str, progress: &Progress) -> Result<(), AdminError> {
        let facts = self.active_facts()?;
        let others: Vec<&Member> = facts.others().collect();
        others.iter().for_each(|member| progress.step(format!("Retiring {}...", member.name)));
        progress.step("Removing the virtual address...");
        commit(&*self.shared.ledger, actor, Command::EndCluster { node_id: facts.me }).await?;
        self.voteless(&others, progress).await?;
        self.settle_keys().await;
        Ok(())
    }

    fn active_facts(&self) -> Result<Facts, AdminError> {
        let running = self.need_running()?;
        // The other node would lose its keys, and with them the data that only it has.
        if let Some(conflict) = running.conflict.borrow().as_ref() {
            return Err(in_conflict(&running.identity.file.name, conflict));
        }
        let facts = look(&running.replica);
        if facts.active == Some(facts.me) { Ok(facts) } else { Err(not_active(&running)) }
    }

    /// Waits until removed members have lost their votes.
    async fn voteless(&self, removed: &[&Member], progress: &Progress) -> Result<(), AdminError> {
        let recorded = self.current().and_then(|running| running.store.applied().borrow().map(|id| id.index));
        let done = |running: &Running| {
            let facts = look(&running.replica);
            removed.iter().all(|member| !facts.votes(member.id)).then_some(())
        };
        self.watch_for(REMOVED, done).await.ok_or_else(|| {
            AdminError::new(Kind::ClusterState, "the removal is recorded, but not complete yet")
                .because("the other nodes have not confirmed the change")
                .hint("it completes automatically when they do; check `licraft ha status`")
        })?;
        for member in removed {
            let knows = |peer: &PeerStatus| peer.node_id == member.id && peer.matched.map(|m| m.index) >= recorded;
            let heard = |running: &Running| running.replica.status().peers.iter().any(knows).then_some(());
            if self.watch_for(LEARNS, heard).await.is_none() {
                progress.step(format!("{} does not answer. It learns of its removal when it comes back.", member.name));
            }
        }
        Ok(())
    }
}

fn needed(why: String) -> AdminError {
    AdminError::new(Kind::ClusterState, "no node can take over from this node")
        .because(why)
        .hint("start the other node first, or use --force to stop the service")
}

/// Whether another node serves, and will continue when this one is offline.
fn goes_on_without(facts: &Facts) -> bool {
    let mut rest = facts.able();
    rest.remove(&facts.me);
    facts.active.is_some_and(|active| active != facts.me) && facts.quorum(&rest)
}

/// Reports once that this node was removed. Either its records say so and its vote is no longer needed, or another node
/// reports it, because this node was offline when it was removed.
pub(super) async fn watch_retirement(replica: Arc<Replica>, teller: Teller, stop: CancellationToken) {
    while !stop.is_cancelled() {
        let (facts, state) = (look(&replica), replica.ledger().state());
        let recorded = state.member(facts.me).and_then(|m| m.retired.clone()).filter(|_| !facts.votes(facts.me));
        let told = || replica.removal().map(|r| license::Retirement { at: r.at, by: r.by });
        if let Some(end) = recorded.or_else(told) {
            tracing::warn!(by = end.by, "this node has been removed from the cluster");
            teller.tell(Finding::Retired(end));
            return;
        }
        tokio::select! {
            () = tokio::time::sleep(RETIRED_LOOK) => {}
            () = stop.cancelled() => {}
        }
    }
}
