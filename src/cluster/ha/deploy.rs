//! `ha deploy`: runs all checks and sets the virtual address. This deploys the cluster: every node that has joined, now
//! or later, becomes a full member automatically (see `keeper`). This command only waits for it.

use super::control::{commit, not_active};
use super::facts::look;
use super::judge;
use super::preflight::preflight;
use super::running::Running;
use super::shared::Shared;
use calls::{Deploy, Progress};
use ledger::Ledger;
use license::{Command, Member, Settings};
use net::{AdminError, Kind};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::NodeInfo;

/// A new node copies 100,000 instances within seconds. This timeout is for slow links.
const CATCH_UP: Duration = Duration::from_secs(600);
/// Do not wait for a node that has not answered for this long.
const SILENT: Duration = Duration::from_secs(20);
const LOOK: Duration = Duration::from_millis(50);
/// The timeout until the address answers after it was set.
const RAISE: Duration = Duration::from_secs(10);

/// Forms the cluster.
///
/// # Errors
/// When a check fails, before any change, or when a node does not catch up.
pub async fn deploy(
    shared: &Arc<Shared>,
    running: &Arc<Running>,
    request: Deploy,
    progress: &Progress,
) -> Result<(), AdminError> {
    if running.replica.guard().serving_until().is_none() {
        return Err(not_active(running));
    }
    let request = with_address(shared, request)?;
    let common_name = settings(shared, &request).host_common_name;
    let families = |v6| request.vip.iter().any(|vip| vip.is_ipv6() == v6);
    if families(false) && families(true) && common_name.parse::<IpAddr>().is_ok() {
        return Err(AdminError::new(
            Kind::Invalid,
            "with an IPv4 and an IPv6 virtual address, products need a host name",
        )
        .because(format!("the host common name would be {common_name}"))
        .hint("first set the name in the URL of the products: `licraft cert set-common-name licenses.example.com`"));
    }
    let joined = joined(shared, running);
    let failed = preflight(shared, running, &request, &joined, progress).await;
    if failed > 0 {
        return Err(AdminError::new(Kind::ClusterState, format!("{failed} checks failed, so nothing was changed"))
            .hint("fix these problems, then run `licraft ha deploy` again"));
    }
    if request.dry_run {
        return Ok(());
    }
    progress.step("Setting the virtual address...");
    let trying = shared.trying_address.lock().await;
    let before = shared.ledger.state().settings().clone();
    let settings = settings(shared, &request);
    commit(&*running.ledger(), "deploy", Command::SetSettings { settings }).await?;
    let mut holding = running.holding.clone();
    if !matches!(tokio::time::timeout(RAISE, holding.wait_for(|h| h.held == request.vip)).await, Ok(Ok(_))) {
        let why = running.holding.borrow().trouble.clone().unwrap_or_default();
        commit(&*running.ledger(), "deploy", Command::SetSettings { settings: before }).await?;
        // Problems with this address end when it is removed.
        let _ = tokio::time::timeout(RAISE, holding.wait_for(|h| h.trouble.is_none())).await;
        return Err(AdminError::new(Kind::ClusterState, "the virtual address could not be set")
            .because(why)
            .hint("nothing was changed; fix the cause, then repeat the command"));
    }
    drop(trying);
    taken_in(running, &joined, progress).await
}

/// Waits until the nodes that have joined have all data and their votes.
async fn taken_in(running: &Running, joined: &[Member], progress: &Progress) -> Result<(), AdminError> {
    joined.iter().for_each(|member| progress.step(format!("Copying to {}...", member.name)));
    let (mut heard, until) = (Instant::now(), Instant::now() + CATCH_UP);
    loop {
        let facts = look(&running.replica);
        let is_in = |m: &judge::Member| m.replicates && m.here && !m.lags() && facts.votes_as_wanted(m.id);
        let ids = |m: &&judge::Member| joined.iter().any(|joined| joined.node_id == m.id);
        let waiting: Vec<&judge::Member> = facts.members.iter().filter(ids).filter(|m| !is_in(m)).collect();
        if waiting.is_empty() {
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
            .hint("it joins automatically when it answers and has all data; check its log and `licraft ha status`"));
        }
        tokio::time::sleep(LOOK).await;
    }
}

/// If the request has no address, adds the present one of the cluster.
fn with_address(shared: &Shared, mut request: Deploy) -> Result<Deploy, AdminError> {
    if request.vip.is_empty() {
        request.vip = shared.ledger.state().settings().vip.iter().filter_map(|address| address.parse().ok()).collect();
    }
    if request.vip.is_empty() {
        return Err(AdminError::new(Kind::Invalid, "this cluster has no virtual address yet")
            .because("products need an address that moves with the active node")
            .hint("choose a free address in the subnet of the nodes: `licraft ha deploy --vip 10.0.0.12`"));
    }
    Ok(request)
}

/// The settings with the new virtual address. The host common name changes with it, if it was the node's own address or
/// a virtual address that is no longer used.
fn settings(shared: &Shared, request: &Deploy) -> Settings {
    let mut settings = shared.ledger.state().settings().clone();
    let vip = request.vip.iter().map(ToString::to_string).collect();
    let before = std::mem::replace(&mut settings.vip, vip);
    let name = &mut settings.host_common_name;
    let given_up = before.contains(name) && !settings.vip.contains(name);
    if name.is_empty() || *name == shared.config.address.to_string() || given_up {
        name.clone_from(&settings.vip[0]);
    }
    settings
}

/// The members that have joined but do not vote yet, in the order of their ids.
fn joined(shared: &Shared, running: &Running) -> Vec<Member> {
    let voters = running.replica.membership().voters();
    let state = shared.ledger.state();
    state.members().filter(|m| !m.is_retired() && !voters.contains(&m.node_id)).cloned().collect()
}

/// The entry of a member in the Raft membership.
pub(super) fn node_info(member: &Member) -> NodeInfo {
    NodeInfo {
        name: member.name.clone(),
        public_address: member.public_address.clone(),
        cluster_address: member.cluster_address.clone(),
        witness: member.witness,
    }
}
