//! Drills: a switchover to another node and back, and a test of the fence command. Both check
//! that everything is as before.

use super::fence;
use super::switchover::{self, Switched};
use crate::member::LocalMember;
use crate::member::audit::note_operation;
use crate::membership::leave::STEP_ASIDE;
use crate::observation::facts::{is_fresh, look, whole_ms};
use crate::recovery::digests;
use license::{Command, EventValues, Severity, Text};
use net::{AdminError, Kind};
use operations::{Progress, Seconds};
use proto::admin::{DrillReport, FenceDrillReport, SwitchoverRequest};
use raft::{CAUGHT_UP_WITHIN, PeerStatus};
use std::time::{Duration, Instant};

/// One report is enough to notice that a node is off, but a power switch may need some seconds.
const OFF: Duration = Duration::from_secs(10);
/// How long a machine may take to start again.
const BACK: Duration = Duration::from_mins(10);
/// How long a product waits for a machine that has died, which a drill does not show.
const HANGING_REQUEST_SECONDS: u64 = 10;
/// Marks a step that the CLI shows in every output format.
pub const WARNING: &str = "WARNING: ";

/// Switches over to the best other data node and back. If the way back fails, the other node stays active.
pub async fn switch_and_return(local: &LocalMember, progress: &Progress) -> Result<DrillReport, AdminError> {
    local.need_active()?;
    let name = &local.identity.file.name;
    if local.state().unconfirmed_move(name).is_some() {
        return Err(AdminError::new(Kind::ClusterState, "the other node could not switch back")
            .because(format!("{name} has moved, and the alert about it is not acknowledged"))
            .hint("acknowledge it, then repeat the drill"));
    }
    note_operation(local, progress, "a drill").await;
    // Before the drill, which may cost those seats.
    let shortest_lease = local.state().seat_holders().map(|(_, seconds)| seconds).min();
    let there = switchover::switch(local, &SwitchoverRequest::default(), progress).await?;
    let Switched { report: there, is_verified } =
        there.ok_or_else(|| AdminError::new(Kind::Internal, "the switchover gave no report"))?;
    progress.step(format!("{} is active; clients waited {} ms.", there.to, there.gap_ms));
    let back = switchover::ask_back(local, String::new(), progress).await.map_err(|error| {
        let what = format!("{} took over, but did not switch back", there.to);
        AdminError::new(Kind::ClusterState, what)
            .because(error.to_string())
            .hint("licenses are served; check ")
            .command("ha status")
            .then(", then use ")
            .command("ha switchover")
    })?;
    local.until_active().await?;
    progress.step(format!("{} is active again; clients waited {} ms.", back.to, back.gap_ms));
    // Nothing but a request from outside shows that the commands of a hook have any effect.
    if !is_verified && !local.hook_time().is_zero() && !local.state().settings().vip.is_empty() {
        return Err(AdminError::new(Kind::ClusterState, "the drill has not passed: the virtual IP may not have moved")
            .because(format!("the commands of the hook succeeded, but no other node has reached {} there", there.to))
            .hint("licenses are served; add a witness, which can check this, or ")
            .run("ha switchover")
            .then(" and request /readyz from the products' network"));
    }
    let digests = equal_digests(local).await?;
    let warning = shortest_lease.and_then(|seconds| lease_warning(there.gap_ms.max(back.gap_ms), seconds));
    let passed =
        EventValues::DrillPassed { node: Text::new(&there.to), gap_ms: there.gap_ms, return_gap_ms: back.gap_ms };
    note_passed(local, progress, passed).await?;
    if let Some(warning) = warning {
        progress.step(format!("{WARNING}{warning}"));
        crate::commands::record_event(
            &*local.ledger(),
            Severity::Minor,
            EventValues::ActionFailed { diagnosis: Text::new(warning) },
        )
        .await;
    }
    Ok(DrillReport { other: there.to, there_ms: there.gap_ms, back_ms: back.gap_ms, digests })
}

async fn note_passed(local: &LocalMember, progress: &Progress, values: EventValues) -> Result<(), AdminError> {
    let command = values.command(Severity::Informational);
    local.ledger().propose(0, progress.actor(), command).await?;
    Ok(())
}

/// A product renews after a third of its lease and retries within a sixth, so it survives a gap of half a lease.
fn lease_warning(gap_ms: u64, lease_seconds: u64) -> Option<String> {
    let needed = 2 * (gap_ms.div_ceil(1_000) + HANGING_REQUEST_SECONDS);
    (2 * gap_ms >= lease_seconds * 1_000).then(|| {
        format!(
            "Seats with a lease of {lease_seconds} s are in use, and a gap of {gap_ms} ms can end their jobs. Shorten \
             the health checks of the load balancer, or ask the vendor for a lease of at least {needed} s."
        )
    })
}

/// Removes the vote of the other node, runs the fence command, checks that the other node is off, and waits until
/// it is back. This node serves the whole time.
pub async fn fence_and_wait(local: &LocalMember, progress: &Progress) -> Result<FenceDrillReport, AdminError> {
    let (other, began) = fence_other(local, progress).await?;
    let off = began.elapsed();
    progress.step(format!("{other} is off; licenses are served without it. Waiting until it is back..."));
    lengthen_turn(local, off + fence::MARGIN, progress).await?;
    let is_back =
        |peer: &PeerStatus| peer.voter && is_fresh(peer) && peer.behind.is_some_and(|n| n <= CAUGHT_UP_WITHIN);
    if !until(local, BACK, is_back).await {
        let what = format!("{other} was fenced, but is not back after {} minutes", BACK.as_secs() / 60);
        return Err(
            AdminError::new(Kind::ClusterState, what).hint("start it; it then gets its vote back automatically")
        );
    }
    let back = began.elapsed();
    progress.step(format!("{other} is back and votes again."));
    let digests = equal_digests(local).await?;
    note_passed(local, progress, EventValues::FenceDrillPassed { node: Text::new(&other), duration_ms: whole_ms(off) })
        .await?;
    Ok(FenceDrillReport { fenced: other, off_ms: whole_ms(off), back_ms: whole_ms(back), digests })
}

/// Makes the standby wait until the active node's command has had its effect.
async fn lengthen_turn(local: &LocalMember, needed: Duration, progress: &Progress) -> Result<(), AdminError> {
    let mut settings = local.state().settings().clone();
    if needed <= Seconds::FENCE_TURN.of(&settings) {
        return Ok(());
    }
    let (key, seconds) = (Seconds::FENCE_TURN.key, needed.as_secs() + 1);
    progress.step(format!("Setting `{key}` to {seconds}, so that the nodes cannot turn each other off..."));
    settings.named.insert(key.to_owned(), seconds.to_string());
    crate::commands::commit(&*local.ledger(), progress.actor(), Command::SetSettings { settings }).await.map(drop)
}

async fn fence_other(local: &LocalMember, progress: &Progress) -> Result<(String, Instant), AdminError> {
    let Some(fence) = &local.config.fence else {
        return Err(AdminError::new(Kind::State, "this node has no fence command").hint(
            "set one in the configuration file: [fence] command = [\"/path/of/program\"], and restart the node",
        ));
    };
    local.need_active()?;
    let (facts, other) = switchover::settled(local, None).await?;
    if facts.others().count() != 1 || !facts.votes(other.id) {
        return Err(AdminError::new(
            Kind::ClusterState,
            "a fence command is only used with exactly two data nodes that both vote",
        )
        .because("with a third voter, the cluster needs no fence command")
        .run("ha drill")
        .then(" without --fence"));
    }
    note_operation(local, progress, &format!("a drill that fences {}", other.name)).await;
    let info = local.replica.membership().members().remove(&other.id).unwrap_or_default();
    progress.step(format!("Removing the vote of {}, so that the cluster works without it...", other.name));
    // When it is back, it receives its vote again.
    let _excuse = local.excused.excuse(other.id);
    local.replica.announce_change();
    let voteless = || (!look(&local.replica).votes(other.id)).then_some(());
    local.wait_for(STEP_ASIDE, voteless).await.ok_or_else(|| {
        AdminError::new(Kind::ClusterState, format!("the vote of {} could not be removed", other.name))
            .hint("licenses are served; check ")
            .command("ha status")
    })?;
    progress.step(format!("Running {}...", fence::program(fence)));
    let began = Instant::now();
    let fenced = async {
        fence::run(fence, &info, Seconds::FENCE_TIMEOUT.of(local.state().settings()))
            .await
            .map_err(|e| format!("{e:#}"))?;
        match until(local, OFF, |peer| !is_fresh(peer)).await {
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
async fn until(local: &LocalMember, patience: Duration, is: impl Fn(&PeerStatus) -> bool) -> bool {
    let look = || local.replica.status().peers.iter().any(&is).then_some(());
    local.wait_for(patience, look).await.is_some()
}

/// How many replicas have the same digest of the state.
///
/// # Errors
/// When one has a different digest.
async fn equal_digests(local: &LocalMember) -> Result<u64, AdminError> {
    let all: Vec<String> =
        digests::collect(&local.replica, &local.store).await?.into_iter().filter_map(|d| d.digest).collect();
    if all.array_windows().any(|[a, b]| a != b) {
        return Err(AdminError::new(Kind::Internal, "the data of the nodes differs")
            .run("doctor")
            .then(", and do not switch over until it is fixed"));
    }
    if all.len() < 2 {
        return Err(AdminError::new(Kind::ClusterState, "the drill has not passed: no data was compared")
            .because("no other node has reported its data in time")
            .hint("licenses are served; ")
            .run("doctor"));
    }
    Ok(all.len() as u64)
}
