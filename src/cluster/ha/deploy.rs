//! `ha deploy`: runs all checks and sets the virtual address. This deploys the cluster: every node that has joined, now
//! or later, becomes a full member automatically (see `keeper`). This command only waits for it.

use super::commands::commit;
use super::facts::look;
use super::judge::{self, Reach};
use super::member::LocalMember;
use super::preflight::preflight;
use license::{Command, Member, Settings};
use net::{AdminError, Kind};
use operations::{Deploy, Progress};
use raft::Pace;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// A new node copies 100,000 instances within seconds. This timeout is for slow links.
const CATCH_UP: Duration = Duration::from_secs(600);
/// Do not wait for a node that has not answered for this long.
const SILENT: Duration = Duration::from_secs(20);
/// The timeout until the address answers after it was set.
const RAISE: Duration = Duration::from_secs(10);

/// Even a probe that fails has its result after this time.
pub(super) const FIRST_PROBE: Duration = Duration::from_secs(4);

/// Forms the cluster.
///
/// # Errors
/// When a check fails, before any change, or when a node does not catch up.
pub async fn deploy(local: &LocalMember, request: Deploy, progress: &Progress) -> Result<(), AdminError> {
    local.need_active()?;
    let request = with_address(local, request)?;
    let common_name = settings(local, &request).host_common_name;
    let families = |v6| request.vip.iter().any(|vip| vip.is_ipv6() == v6);
    if families(false) && families(true) && common_name.parse::<IpAddr>().is_ok() {
        return Err(AdminError::new(
            Kind::Invalid,
            "with an IPv4 and an IPv6 virtual address, products need a host name",
        )
        .because(format!("the host common name would be {common_name}"))
        .hint("first set the name in the URL of the products: ")
        .command("cert set-common-name licenses.example.com"));
    }
    let joined = joined(local);
    let failed = preflight(local, &request, &joined, progress).await;
    if failed > 0 {
        return Err(AdminError::new(Kind::ClusterState, format!("{failed} checks failed, so nothing was changed"))
            .hint("fix these problems, then ")
            .run("ha deploy")
            .then(" again"));
    }
    if request.dry_run {
        return Ok(());
    }
    progress.step("Setting the virtual address...");
    let trying = local.health.trying_address.lock().await;
    let before = local.state().settings().clone();
    let settings = settings(local, &request);
    commit(&*local.ledger(), "deploy", Command::SetSettings { settings }).await?;
    let mut holding = local.health.holding.subscribe();
    if !matches!(tokio::time::timeout(RAISE, holding.wait_for(|h| h.held == request.vip)).await, Ok(Ok(_))) {
        let why = local.health.holding.borrow().trouble.clone().unwrap_or_default();
        commit(&*local.ledger(), "deploy", Command::SetSettings { settings: before }).await?;
        // Problems with this address end when it is removed.
        let _ = tokio::time::timeout(RAISE, holding.wait_for(|h| h.trouble.is_none())).await;
        return Err(AdminError::new(Kind::ClusterState, "the virtual address could not be set")
            .because(why)
            .hint("nothing was changed; fix the cause, then repeat the command"));
    }
    drop(trying);
    taken_in(local, &joined, progress).await
}

/// Waits until the nodes that have joined have all data and their votes.
async fn taken_in(local: &LocalMember, joined: &[Member], progress: &Progress) -> Result<(), AdminError> {
    joined.iter().for_each(|member| progress.step(format!("Copying to {}...", member.name)));
    let mut heard = Instant::now();
    let until = heard + CATCH_UP;
    let mut changes = local.replica.changes(Pace::Prompt);
    loop {
        let facts = look(&local.replica);
        let is_in = |m: &judge::Member| m.replicates && m.here && !m.lags() && facts.votes_as_wanted(m.id);
        let ids = |m: &&judge::Member| joined.iter().any(|joined| joined.node_id == m.id);
        let waiting: Vec<&judge::Member> = facts.members.iter().filter(ids).filter(|m| !is_in(m)).collect();
        if waiting.is_empty() {
            let checked = || {
                let facts = look(&local.replica);
                facts.members.iter().all(|m| facts.reach(m) != Reach::Pending).then_some(())
            };
            // So that the status after this command has the first probes.
            local.wait_for(FIRST_PROBE, checked).await;
            return Ok(());
        }
        if waiting.iter().any(|m| m.here) {
            heard = Instant::now();
        }
        if heard.elapsed() > SILENT || Instant::now() > until {
            let names: Vec<&str> = waiting.iter().map(|m| m.name.as_str()).collect();
            return Err(AdminError::new(
                Kind::ClusterState,
                format!("{} is not a full member yet", names.join(" and ")),
            )
            .because(facts.unfit(waiting[0]).unwrap_or_else(|| "it has not caught up".to_owned()))
            .hint("it joins automatically when it answers and has all data; check its log and ")
            .command("ha status"));
        }
        changes.next().await;
    }
}

/// If the request has no address, adds the present one of the cluster.
fn with_address(local: &LocalMember, mut request: Deploy) -> Result<Deploy, AdminError> {
    if request.vip.is_empty() {
        request.vip = local.state().settings().vip.iter().filter_map(|address| address.parse().ok()).collect();
    }
    if request.vip.is_empty() {
        return Err(AdminError::new(Kind::Invalid, "this cluster has no virtual address yet")
            .because("products need an address that moves with the active node")
            .hint("choose a free address in the subnet of the nodes: ")
            .command("ha deploy --vip 10.0.0.12"));
    }
    Ok(request)
}

/// The settings with the new virtual address. The host common name changes with it, if it was the node's own address or
/// a virtual address that is no longer used.
fn settings(local: &LocalMember, request: &Deploy) -> Settings {
    let mut settings = local.state().settings().clone();
    let vip = request.vip.iter().map(ToString::to_string).collect();
    let before = std::mem::replace(&mut settings.vip, vip);
    let name = &mut settings.host_common_name;
    let given_up = before.contains(name) && !settings.vip.contains(name);
    if name.is_empty() || *name == local.config.address.to_string() || given_up {
        name.clone_from(&settings.vip[0]);
    }
    settings
}

/// The members that have joined but do not vote yet, in the order of their ids.
fn joined(local: &LocalMember) -> Vec<Member> {
    let voters = local.replica.membership().voters();
    let state = local.state();
    state.members().filter(|m| !m.is_retired() && !voters.contains(&m.node_id)).cloned().collect()
}
