//! The planned change of the active node.

use super::arrival::{Arrival, Way};
use super::probation;
use crate::judge::{Facts, Member, Problem};
use crate::member::LocalMember;
use crate::member::audit::note_operation;
use crate::observation::facts::{look, whole_ms};
use crate::probing::probe::FIRST_PROBE;
use anyhow::Context;
use net::{AdminError, Kind};
use operations::Progress;
use proto::admin::cluster_client::ClusterClient;
use proto::admin::switchover_reply::Reply;
use proto::admin::{Check, CheckResult, NoteGapRequest, SwitchoverReport, SwitchoverRequest};
use raft::{Pace, TransferError};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Nodes report every half second. So after this time, an old problem of a node that has just
/// come back is no longer shown.
const SETTLE: Duration = Duration::from_secs(2);
/// The timeout for each step of recording the time without service.
const RECORD: Duration = Duration::from_secs(2);
/// So many characters of the reason for an undo are kept, because each report contains them.
const MOST_REASON: usize = 250;

/// A switchover that has been made.
pub(super) struct Switched {
    pub report: SwitchoverReport,
    /// Whether another node has reached the new active node the way that products come.
    pub is_verified: bool,
}

/// Switches over to `request.to`, or to the best other data node. `dry_run` only checks.
///
/// # Errors
/// When this node is not active, no node can take over, or the switchover failed.
pub async fn switchover(
    local: &LocalMember,
    request: &SwitchoverRequest,
    progress: &Progress,
) -> Result<Option<SwitchoverReport>, AdminError> {
    Ok(switch(local, request, progress).await?.map(|switched| switched.report))
}

pub(super) async fn switch(
    local: &LocalMember,
    request: &SwitchoverRequest,
    progress: &Progress,
) -> Result<Option<Switched>, AdminError> {
    local.need_active()?;
    let wanted = Some(request.to.as_str()).filter(|name| !name.is_empty());
    let (facts, target) = settled(local, wanted).await?;
    checks(&facts, &target).into_iter().for_each(|check| progress.check(check));
    if request.dry_run {
        return Ok(None);
    }
    if let Some(why) = facts.objection(&target) {
        return Err(AdminError::new(Kind::ClusterState, format!("{} cannot take over now", target.name))
            .because(format!("it {why}"))
            .hint("fix the problems that the checks show, then try again"));
    }
    let is_undo = !request.undo_because.is_empty();
    let way = if is_undo { None } else { Way::find(local, &facts, &target, progress).await };
    progress.step(format!("Switching over to {}...", target.name));
    note_operation(local, progress, &format!("a switchover to {}", target.name)).await;
    let began = Instant::now();
    let handed = local.replica.transfer_to(target.id, local.health.address_released(local.hook_time())).await;
    let gap = handed.map_err(|error| {
        // The messages of Raft name a node by its ID.
        let why = match error {
            TransferError::Unfit(_, why) => why,
            TransferError::NotTaken(_) => "it did not take over in time".to_owned(),
            other => other.to_string(),
        };
        AdminError::new(Kind::ClusterState, format!("{} did not take over", target.name))
            .because(why)
            .command("ha status")
            .then(" shows the active node, and the state of that node")
    })?;
    if is_undo {
        probation::record(local, Some(format!("{:.MOST_REASON$}", request.undo_because))).await;
    }
    let (gap, is_verified) = match &way {
        None => (gap, false),
        Some(way) => match way.follow(local, target.id, began).await? {
            Arrival::After(measured) => (measured, true),
            Arrival::Seen => (gap, true),
            Arrival::Unknown => (gap, false),
            Arrival::Failed => return Err(go_back(local, &target.name, way, progress).await),
        },
    };
    let gap_ms = whole_ms(gap);
    if let Err(error) = record_gap(local, &target.name, gap_ms).await {
        tracing::warn!(%error, "the history keeps the time without service that the new active node has estimated");
    }
    let report = SwitchoverReport { from: local.identity.file.name.clone(), to: target.name, gap_ms };
    Ok(Some(Switched { report, is_verified }))
}

/// Puts the measured time into the history, so that the command and the pages show the same.
async fn record_gap(local: &LocalMember, active: &str, gap_ms: u64) -> anyhow::Result<()> {
    let term = local.replica.raft_metrics().borrow().current_term;
    let recorded = || local.state().role_changes().any(|change| change.term == term).then_some(());
    local.wait_for(RECORD, recorded).await.context("the switchover is not in the history yet")?;
    let mut client = ClusterClient::new(local.admin_of(active).context("the active node has no address")?);
    let request = operations::on_behalf(NoteGapRequest { term, gap_ms }, license::UPKEEP);
    timeout(RECORD, client.note_gap(request)).await??;
    Ok(())
}

/// Takes the service back from a node that does not answer products. Returns the error of the switchover.
async fn go_back(local: &LocalMember, other: &str, way: &Way, progress: &Progress) -> AdminError {
    let name = &local.identity.file.name;
    let (silent, check) = way.failure(other);
    progress.step(format!("{silent}. Switching back to {name}..."));
    // The other node may have noticed it first.
    let asked = if local.replica.serves() { Ok(()) } else { ask_back(local, silent.clone(), progress).await.map(drop) };
    let error = |what: String| AdminError::new(Kind::ClusterState, what);
    match asked {
        Err(failed) if !local.replica.serves() => error(format!("{other} does not serve, and did not switch back"))
            .because(format!("{silent}; {failed}"))
            .run(format!("ha switchover --to {name}"))
            .then(format!(" on {other}")),
        _ => error(format!("{other} did not serve, so {name} is active again"))
            .because(silent)
            .hint(format!("check {check} and the firewall of {other}")),
    }
}

/// Asks the active node to switch over to this one. See [`SwitchoverRequest::undo_because`].
pub(crate) async fn ask_back(
    local: &LocalMember,
    undo_because: String,
    progress: &Progress,
) -> Result<SwitchoverReport, AdminError> {
    let refused = |status: tonic::Status| AdminError::new(Kind::ClusterState, status.message().to_owned());
    let channel = local.active_node().ok_or_else(|| local.not_active())?;
    let request = SwitchoverRequest { to: local.identity.file.name.clone(), dry_run: false, undo_because };
    let asked = ClusterClient::new(channel).switchover(operations::on_behalf(request, progress.actor())).await;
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

/// The data node `wanted`, or the best other one. A node that has just come back gets a moment to
/// report that it has no problem.
pub(crate) async fn settled(local: &LocalMember, wanted: Option<&str>) -> Result<(Facts, Member), AdminError> {
    let began = Instant::now();
    let mut changes = local.replica.changes(Pace::Prompt);
    loop {
        let facts = look(&local.replica);
        let others: Vec<&Member> = facts.others().filter(|m| !m.witness).collect();
        let target = match wanted {
            Some(name) => others.into_iter().find(|m| m.name == name).ok_or_else(|| {
                AdminError::new(Kind::NotFound, format!("there is no other data node called {name}"))
                    .command("ha status")
                    .then(" shows the nodes")
            })?,
            None => others
                .into_iter()
                .min_by_key(|m| (facts.objection(m).is_some(), !facts.is_well(m), m.behind, m.id))
                .ok_or_else(|| {
                    AdminError::new(Kind::ClusterState, "there is no other data node").hint("add one").with("ha invite")
                })?,
        };
        let deadline = began + if facts.problems(target).contains(&Problem::Unchecked) { FIRST_PROBE } else { SETTLE };
        if facts.objection(target).is_none() || Instant::now() >= deadline {
            let target = target.clone();
            return Ok((facts, target));
        }
        changes.next_or(Some(deadline)).await;
    }
}

/// The checks of the target.
fn checks(facts: &Facts, target: &Member) -> Vec<Check> {
    let name = &target.name;
    let check = |what: &str, ok: bool, good: String, bad: String| Check {
        name: what.to_owned(),
        result: if ok { CheckResult::Passed } else { CheckResult::Failed }.into(),
        detail: if ok { good } else { bad },
    };
    let contact =
        check("contact", target.here, format!("{name} answers"), format!("{name} does not answer; check it first"));
    if !target.here {
        return vec![contact];
    }
    let (votes, in_sync) = (facts.votes(target.id), !target.lags());
    let behind = format!("{name} is {} entries behind", target.behind);
    let mut checks = vec![
        contact,
        check("voter", votes, format!("{name} votes"), format!("{name} has no vote yet; wait until it has one")),
        check("in sync", in_sync, behind, format!("{name} {}", target.lag())),
    ];
    // Otherwise, the other checks have already given the reason.
    if votes && in_sync {
        let why = facts.objection(target);
        let problem = why.as_ref().map(|why| format!("{name} {why}")).unwrap_or_default();
        checks.push(check("healthy", why.is_none(), format!("{name} reports no problem"), problem));
    }
    checks.extend(facts.failed_takeover(target).map(|why| Check {
        name: "last takeover".to_owned(),
        result: CheckResult::Warning.into(),
        detail: format!("it has failed: {why}"),
    }));
    checks
}
