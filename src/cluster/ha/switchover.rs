//! The planned change of the active node, and the measurement of the interruption for clients.

use super::commands::internal;
use super::facts::{look, whole_ms};
use super::judge::{Facts, Member};
use super::member::LocalMember;
use super::probe::{connector, ready};
use net::{AdminError, Kind};
use operations::Progress;
use proto::admin::{Check, CheckResult, SwitchoverReport, SwitchoverRequest};
use raft::Pace;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

/// The new active node answers within a second. After this timeout, there is a problem.
const GAP_PATIENCE: Duration = Duration::from_secs(10);
/// The time between two checks of the virtual address, and so the precision of the measurement.
const GAP_STEP: Duration = Duration::from_millis(2);
/// The timeout of one check, because the address may accept connections without answering.
const PROBE_TIMEOUT: Duration = Duration::from_millis(250);
/// Nodes report every half second. So after this time, an old problem of a node that has just
/// come back is no longer shown.
const SETTLE: Duration = Duration::from_secs(2);

/// Switches over to `request.to`, or to the best other data node. `dry_run` only checks.
///
/// # Errors
/// When this node is not active, no node can take over, or the switchover failed.
pub async fn switchover(
    local: &LocalMember,
    request: &SwitchoverRequest,
    progress: &Progress,
) -> Result<Option<SwitchoverReport>, AdminError> {
    local.need_active()?;
    let wanted = Some(request.to.as_str()).filter(|name| !name.is_empty());
    let (facts, target) = settled(local, wanted).await?;
    checks(&facts, &target).into_iter().for_each(|check| progress.check(check));
    if request.dry_run {
        return Ok(None);
    }
    if let Some(why) = facts.unfit(&target) {
        return Err(AdminError::new(Kind::ClusterState, format!("{} cannot take over now", target.name))
            .because(format!("it {why}"))
            .hint("fix the problems that the checks show, then try again"));
    }
    progress.step(format!("Switching over to {}...", target.name));
    let began = Instant::now();
    let handed = local.replica.transfer_to(target.id, local.health.address_released()).await;
    let gap = handed.map_err(|e| {
        AdminError::new(Kind::ClusterState, format!("{} did not take over", target.name))
            .because(e.to_string())
            .command("ha status")
            .then(" shows the active node, and the state of that node")
    })?;
    let gap = match clients_gap(local, began).await? {
        Some(seen) => seen,
        None => gap,
    };
    let gap_ms = whole_ms(gap);
    Ok(Some(SwitchoverReport { from: local.identity.file.name.clone(), to: target.name, gap_ms }))
}

/// The data node `wanted`, or the best other one. A node that has just come back gets a moment to
/// report that it has no problem.
pub(super) async fn settled(local: &LocalMember, wanted: Option<&str>) -> Result<(Facts, Member), AdminError> {
    let deadline = Instant::now() + SETTLE;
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
            None => others.into_iter().min_by_key(|m| (facts.unfit(m).is_some(), m.behind, m.id)).ok_or_else(|| {
                AdminError::new(Kind::ClusterState, "there is no other data node")
                    .hint("add one")
                    .with("ha generate-keys")
            })?,
        };
        if facts.unfit(target).is_none() || Instant::now() >= deadline {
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
        let why = facts.unfit(target);
        let problem = why.as_ref().map(|why| format!("{name} {why}")).unwrap_or_default();
        checks.push(check("healthy", why.is_none(), format!("{name} reports no problem"), problem));
    }
    checks
}

/// The time from `began` until the virtual address is ready again. `None` without a virtual address.
async fn clients_gap(local: &LocalMember, began: Instant) -> Result<Option<Duration>, AdminError> {
    let state = local.state();
    let Some(vip) = state.settings().vip.first().and_then(|a| a.parse::<IpAddr>().ok()) else { return Ok(None) };
    let address = SocketAddr::new(vip, local.config.https.product.port());
    let connector = connector(&local.identity, &state).map_err(internal)?;
    while began.elapsed() < GAP_PATIENCE {
        if matches!(tokio::time::timeout(PROBE_TIMEOUT, ready(&connector, address, None)).await, Ok(Ok(true))) {
            return Ok(Some(began.elapsed()));
        }
        tokio::time::sleep(GAP_STEP).await;
    }
    Err(AdminError::new(Kind::ClusterState, "the new active node does not answer on the virtual address")
        .hint("check ")
        .command("ha status"))
}
