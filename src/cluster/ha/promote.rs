//! Continues without a quorum, because an operator says that the other nodes are lost. Also ends a conflict between two
//! nodes that were both promoted.

use super::control::{Control, internal, wait_serving};
use super::epoch::{self, Change, Conflict, How};
use super::facts::look;
use super::judge::Stakes;
use super::running::Running;
use super::set_aside::{free_name, store_bytes};
use calls::Progress;
use license::RESTORED_IDS;
use machine::rfc3339;
use net::{AdminError, Kind};
use proto::admin::cluster_client::ClusterClient;
use proto::admin::{PromotionStakes, ResolveRequest};
use raft::Branch;
use std::path::Path;
use std::sync::Arc;

impl Control {
    /// The risks of promoting this node.
    ///
    /// # Errors
    /// When a promotion is not needed or not possible.
    pub(super) fn stakes(running: &Running) -> Result<PromotionStakes, AdminError> {
        if let Some(conflict) = running.conflict.borrow().as_ref() {
            return Err(in_conflict(&running.identity.file.name, conflict));
        }
        let Stakes { others, lacks } = look(&running.replica).stakes()?;
        let newest = rfc3339(running.ledger().state().now());
        let lacks = lacks.map(|why| format!("licenses granted after {newest} may be unknown here: {why}"));
        Ok(PromotionStakes { others, lacks: lacks.unwrap_or_default(), next: String::new() })
    }

    /// Promotes this node for the reason `why`. If it may lack data, `accept_data_loss` is needed.
    pub(super) async fn promote_here(
        &self,
        running: Arc<Running>,
        accept_data_loss: bool,
        why: String,
        progress: &Progress,
    ) -> Result<PromotionStakes, AdminError> {
        let stakes = Self::stakes(&running)?;
        if !stakes.lacks.is_empty() && !accept_data_loss {
            return Err(AdminError::new(Kind::ClusterState, "this node may not have all licenses that were granted")
                .because(stakes.lacks)
                .hint(
                    "start the other nodes, or promote a node with newer data; if they are lost, repeat the command \
                     with --accept-data-loss",
                ));
        }
        room_for_copy(self.data_dir())?;
        let skip_ids = if stakes.lacks.is_empty() { 0 } else { RESTORED_IDS };
        let counter = running.identity.file.epoch_counter;
        self.go_to(running, counter, How::Alone, skip_ids, why, progress).await?;
        Ok(stakes)
    }

    /// Stops the running part, changes to a new epoch after `counter`, starts again, and waits until this node serves.
    /// The others may have assigned `skip_ids` ids.
    async fn go_to(
        &self,
        running: Arc<Running>,
        counter: u64,
        how: How,
        skip_ids: u64,
        why: String,
        progress: &Progress,
    ) -> Result<(), AdminError> {
        let now = (self.shared.clock)();
        let aside = free_name(self.data_dir(), now);
        let splits = epoch::splits(self.data_dir()).map_err(internal)?;
        let change = Change { at: now, skip_ids, splits, ..Change::after(counter, how, aside, why) };
        drop(running);
        if change.how == How::Alone {
            progress.step(format!("Setting a copy of the data aside as {}...", change.aside));
        }
        self.stop_running("this node goes to another epoch of the cluster").await;
        let decided = change.begin(self.data_dir());
        let started = self.start_running().await;
        decided.map_err(internal)?;
        started.map_err(internal)?;
        progress.step(format!("Serving in epoch {}...", change.epoch_counter));
        wait_serving(self.need_running()?).await
    }

    /// Gives way to a node of a higher epoch.
    pub(super) async fn gone_beyond(&self, running: Arc<Running>, name: &str, other: &Branch) {
        if let Err(error) = self.give_way(running, name, other).await {
            tracing::error!(error = format!("{error:#}"), "this node could not start the new epoch");
        }
    }

    async fn give_way(&self, running: Arc<Running>, name: &str, other: &Branch) -> anyhow::Result<()> {
        let counter = other.epoch.counter;
        if epoch::was_in(self.data_dir(), &running.identity.file, other.epoch)? {
            running.stranded.send_replace(Some(name.to_owned()));
            return Ok(());
        }
        tracing::warn!(node = name, epoch = counter, "another node was promoted; the data here is set aside");
        drop(running);
        self.stop_running(&format!("{name} was promoted; this node sets its data aside and rejoins")).await;
        let aside = free_name(self.data_dir(), (self.shared.clock)());
        Change::to(other, aside, format!("another node was promoted: {name}, to epoch {counter}"))
            .begin(self.data_dir())?;
        self.start_running().await
    }

    /// Ends a conflict. The node `keep` continues, and the other one gives way to it.
    pub(super) async fn resolve_for(
        &self,
        running: Arc<Running>,
        keep: &str,
        progress: &Progress,
    ) -> Result<(), AdminError> {
        let me = running.identity.file.name.clone();
        let conflict = running.conflict.borrow().clone();
        let Some(conflict) = conflict else {
            return Err(AdminError::new(Kind::State, "there is no conflict to resolve")
                .because("this node knows no other node that was promoted separately")
                .hint("check `licraft ha status` on each node"));
        };
        if look(&running.replica).this().is_some_and(|this| this.witness) {
            return Err(AdminError::new(Kind::State, "a witness has no licenses, so it cannot resolve a conflict")
                .hint("run this command on a data node"));
        }
        if keep == me {
            let why = format!("the data of {me} was kept, not that of {}", conflict.name);
            let counter = running.identity.file.epoch_counter.max(conflict.counter);
            // This is twice the number that the other node has skipped if it was promoted.
            return self.go_to(running, counter, How::Kept, 2 * RESTORED_IDS, why, progress).await;
        }
        if keep != conflict.name {
            return Err(AdminError::new(Kind::NotFound, format!("{keep} is not one of the two"))
                .because(format!("the conflict is between {me} and {}", conflict.name)));
        }
        progress.step(format!("Asking {keep} to continue..."));
        let channel = self.admin_of(&running, keep).ok_or_else(|| {
            AdminError::new(Kind::Unreachable, format!("the address of {keep} is not known here"))
                .hint(format!("run this command on {keep}"))
        })?;
        drop(running);
        let refused = |status: tonic::Status| {
            AdminError::new(Kind::Unreachable, format!("{keep} did not complete the command"))
                .because(status.message())
                .hint(format!("run this command on {keep}"))
        };
        let request = ResolveRequest { keep: keep.to_owned() };
        let asked = ClusterClient::new(channel).resolve(calls::on_behalf(request, "resolve")).await;
        let mut steps = asked.map_err(refused)?.into_inner();
        while let Some(step) = steps.message().await.map_err(refused)? {
            progress.step(step.text);
        }
        Ok(())
    }
}

/// A conflict must be resolved before other commands.
pub(super) fn in_conflict(me: &str, conflict: &Conflict) -> AdminError {
    AdminError::new(Kind::State, format!("{me} and {} were promoted separately", conflict.name))
        .hint("choose whose data to keep with `licraft ha resolve --keep NODE`")
}

fn room_for_copy(data_dir: &Path) -> Result<(), AdminError> {
    let needed = store_bytes(data_dir).map_err(internal)?;
    let fs = rustix::fs::statvfs(data_dir).map_err(internal)?;
    let free = fs.f_bavail.saturating_mul(fs.f_frsize);
    // Require twice the space, so that the node can continue afterwards.
    match free / 2 >= needed {
        true => Ok(()),
        false => Err(AdminError::new(Kind::State, "there is not enough disk space for a copy of the data")
            .because(format!("the copy needs {needed} bytes, and {free} are free in {}", data_dir.display()))
            .hint("free some disk space, or delete old copies with `licraft ha set-aside delete NAME`")),
    }
}
