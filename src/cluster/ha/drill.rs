//! Drills: a switchover to another node and back, and a test of the fence command. Both check
//! that everything is as before.

use super::control::{Control, not_active, wait_serving};
use super::facts::{is_fresh, look, whole_ms};
use super::leave::STEP_ASIDE;
use super::running::Running;
use super::{fence, switchover};
use calls::Progress;
use license::{Command, DRILL_PASSED, NewEvent, Severity, UPKEEP};
use net::{AdminError, Kind};
use proto::admin::cluster_client::ClusterClient;
use proto::admin::switchover_reply::Reply;
use proto::admin::{DrillReport, FenceDrillReport, SwitchoverReport, SwitchoverRequest};
use raft::{CAUGHT_UP_WITHIN, PeerStatus};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// One report is enough to notice that a node is off, but a power switch may need some seconds.
const OFF: Duration = Duration::from_secs(10);
/// How long a machine may take to start again.
const BACK: Duration = Duration::from_mins(10);

impl Control {
    /// Switches over to the best other data node and back. If the way back fails, the other node stays active.
    pub(super) async fn rehearse(
        &self,
        running: &Arc<Running>,
        progress: &Progress,
    ) -> Result<DrillReport, AdminError> {
        if running.replica.guard().serving_until().is_none() {
            return Err(not_active(running));
        }
        let name = &running.identity.file.name;
        if running.ledger().state().unconfirmed_move(name).is_some() {
            return Err(AdminError::new(Kind::ClusterState, "the other node could not switch back")
                .because(format!("{name} has moved, and the alert about it is not acknowledged"))
                .hint("acknowledge it, then repeat the drill"));
        }
        let there = switchover::switchover(&self.shared, running, &SwitchoverRequest::default(), progress).await?;
        let there = there.ok_or_else(|| AdminError::new(Kind::Internal, "the switchover gave no report"))?;
        progress.step(format!("{} is active; clients waited {} ms.", there.to, there.gap_ms));
        let back = self.back(running, progress).await.map_err(|error| {
            let what = format!("{} took over, but did not switch back", there.to);
            AdminError::new(Kind::ClusterState, what)
                .because(error.to_string())
                .hint("licenses are served; check `licraft ha status`, then use `licraft ha switchover`")
        })?;
        wait_serving(running.clone()).await?;
        progress.step(format!("{} is active again; clients waited {} ms.", back.to, back.gap_ms));
        let digests = self.equal_digests().await?;
        let message = format!(
            "The drill passed: {} ms without service on the way to {}, {} ms on the way back.",
            there.gap_ms, there.to, back.gap_ms
        );
        let event =
            NewEvent { severity: Severity::Informational, account: None, kind: DRILL_PASSED.to_owned(), message };
        running.ledger().propose(0, UPKEEP, Command::NoteEvent { event }).await?;
        Ok(DrillReport { other: there.to, there_ms: there.gap_ms, back_ms: back.gap_ms, digests })
    }

    async fn back(&self, running: &Arc<Running>, progress: &Progress) -> Result<SwitchoverReport, AdminError> {
        let refused = |status: tonic::Status| AdminError::new(Kind::ClusterState, status.message().to_owned());
        let channel = self.active_node(running).ok_or_else(|| not_active(running))?;
        let request = SwitchoverRequest { to: running.identity.file.name.clone(), dry_run: false };
        let asked = ClusterClient::new(channel).switchover(calls::on_behalf(request, "drill")).await;
        let mut replies = asked.map_err(refused)?.into_inner();
        let mut report = None;
        while let Some(reply) = replies.message().await.map_err(refused)? {
            match reply.reply {
                Some(Reply::Step(step)) => progress.step(step.text),
                Some(Reply::Report(done)) => report = Some(done),
                Some(Reply::Check(_)) | None => {}
            }
        }
        report.ok_or_else(|| AdminError::new(Kind::Internal, "the switchover gave no report"))
    }

    /// Removes the vote of the other node, runs the fence command, checks that the other node is off, and waits until
    /// it is back. This node serves the whole time.
    pub(super) async fn rehearse_fencing(&self, progress: &Progress) -> Result<FenceDrillReport, AdminError> {
        let (other, began) = self.fence_other(progress).await?;
        let off = began.elapsed();
        progress.step(format!("{other} is off; licenses are served without it. Waiting until it is back..."));
        let is_back =
            |peer: &PeerStatus| peer.voter && is_fresh(peer) && peer.behind.is_some_and(|n| n <= CAUGHT_UP_WITHIN);
        if !self.until(BACK, is_back).await {
            let what = format!("{other} was fenced, but is not back after {} minutes", BACK.as_secs() / 60);
            return Err(
                AdminError::new(Kind::ClusterState, what).hint("start it; it then gets its vote back automatically")
            );
        }
        let back = began.elapsed();
        progress.step(format!("{other} is back and votes again."));
        let digests = self.equal_digests().await?;
        Ok(FenceDrillReport { fenced: other, off_ms: whole_ms(off), back_ms: whole_ms(back), digests })
    }

    async fn fence_other(&self, progress: &Progress) -> Result<(String, Instant), AdminError> {
        let running = self.need_running()?;
        let Some(fence) = &self.shared.config.fence else {
            return Err(AdminError::new(Kind::State, "this node has no fence command")
                .hint("set one in the node file: [fence] command = [\"/path/of/program\"], and restart the node"));
        };
        if running.replica.guard().serving_until().is_none() {
            return Err(not_active(&running));
        }
        let (facts, other) = switchover::settled(&running, None).await?;
        if facts.others().count() != 1 || !facts.votes(other.id) {
            return Err(AdminError::new(
                Kind::ClusterState,
                "a fence command is only used with exactly two data nodes that both vote",
            )
            .because("with a third voter, the cluster needs no fence command")
            .hint("run `licraft ha drill` without --fence"));
        }
        let info = running.replica.membership().members().remove(&other.id).unwrap_or_default();
        progress.step(format!("Removing the vote of {}, so that the cluster works without it...", other.name));
        // When it is back, it receives its vote again.
        let _excuse = running.excused.excuse(other.id);
        drop(running);
        let voteless = |running: &Running| (!look(&running.replica).votes(other.id)).then_some(());
        self.watch_for(STEP_ASIDE, voteless).await.ok_or_else(|| {
            AdminError::new(Kind::ClusterState, format!("the vote of {} could not be removed", other.name))
                .hint("licenses are served; check `licraft ha status`")
        })?;
        progress.step(format!("Running {}...", fence.command.join(" ")));
        let began = Instant::now();
        let fenced = async {
            fence::run(fence, &info).await.map_err(|e| format!("{e:#}"))?;
            match self.until(OFF, |peer| !is_fresh(peer)).await {
                true => Ok(()),
                false => Err(format!("the command ended with success, but {} still answers", other.name)),
            }
        };
        fenced.await.map_err(|why: String| {
            AdminError::new(Kind::ClusterState, format!("{} was not fenced", other.name)).because(why).hint(
                "licenses are served, and it gets its vote back automatically; correct the command, then repeat the \
                 drill",
            )
        })?;
        Ok((other.name, began))
    }

    /// Waits until the other data node fulfils a condition. False if this takes longer than `patience`.
    async fn until(&self, patience: Duration, is: impl Fn(&PeerStatus) -> bool) -> bool {
        let look = |running: &Running| running.replica.status().peers.iter().any(&is).then_some(());
        self.watch_for(patience, look).await.is_some()
    }

    /// How many replicas have the same digest of the state.
    ///
    /// # Errors
    /// When one has a different digest.
    async fn equal_digests(&self) -> Result<u64, AdminError> {
        let all: Vec<String> = self.collect_all_digests().await?.into_iter().filter_map(|d| d.digest).collect();
        if all.windows(2).any(|pair| pair[0] != pair[1]) {
            return Err(AdminError::new(Kind::Internal, "the data of the nodes differs")
                .hint("run `licraft doctor`, and do not switch over until it is fixed"));
        }
        Ok(all.len() as u64)
    }
}
