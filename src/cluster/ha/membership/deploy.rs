//! `ha deploy`: runs all checks and sets the virtual address or the names, if any. This deploys the cluster: every node
//! that has joined, now or later, becomes a full member automatically (see `keeper`). This command only waits for it.

use super::preflight::preflight;
use super::tiebreaker;
use crate::addresses::names;
use crate::commands::commit;
use crate::judge::{self, Problem};
use crate::member::LocalMember;
use crate::observation::facts::{is_deployed, look};
use crate::probing::probe::FIRST_PROBE;
use license::{Command, Member, Settings};
use net::{AdminError, Kind};
use operations::{Deploy, PairMode, Progress, tiebreaker_assumption};
use proto::admin::CheckResult;
use raft::Pace;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// A new node copies 100,000 instances within seconds. This timeout is for slow links.
const CATCH_UP: Duration = Duration::from_secs(600);
/// Do not wait for a node that has not answered for this long.
const SILENT: Duration = Duration::from_secs(20);
/// The timeout until the address answers after it was set.
const RAISE: Duration = Duration::from_secs(10);

/// Forms the cluster.
///
/// # Errors
/// When a check fails, before any change, or when a node does not catch up.
pub async fn deploy(local: &LocalMember, request: Deploy, progress: &Progress) -> Result<(), AdminError> {
    local.need_active()?;
    let request = with_address(local, request)?;
    let planned = settings(local, &request);
    let mode = PairMode::of(&planned);
    let common_name = planned.host_common_name;
    let families = |v6| request.vip.iter().any(|vip| vip.is_ipv6() == v6);
    if families(false) && families(true) && common_name.parse::<IpAddr>().is_ok() {
        return Err(AdminError::new(Kind::Invalid, "with an IPv4 and an IPv6 virtual IP, products need a host name")
            .because(format!("the host common name would be {common_name}"))
            .hint("first set the name in the URL of the products: ")
            .command("cert set-common-name licenses.example.com"));
    }
    let joined = joined(local);
    let mut failed = preflight(local, &request, mode, &joined, progress).await;
    if let Some(address) = request.tiebreaker.or(mode.tiebreaker()) {
        let mut check = tiebreaker::check_for(local, address, &request.vip).await;
        match check.result() {
            // A tiebreaker that is down must not prevent a repair.
            CheckResult::Failed if request.tiebreaker.is_none() => check.set_result(CheckResult::Warning),
            result => failed += usize::from(result == CheckResult::Failed),
        }
        let has_passed = check.result() == CheckResult::Passed;
        progress.check(check);
        if has_passed {
            progress.step(format!("Assumption: {}", tiebreaker_assumption(address)));
        }
    }
    if failed > 0 {
        return Err(AdminError::new(
            Kind::ClusterState,
            format!("{failed} of the checks failed, so nothing was changed"),
        )
        .hint("fix these problems, then ")
        .run("ha deploy")
        .then(" again"));
    }
    if request.dry_run {
        return Ok(());
    }
    if !request.vip.is_empty() {
        progress.step("Setting the virtual IP...");
    } else if !request.names.is_empty() {
        progress.step("Setting the name...");
    }
    let trying = local.health.trying_address.lock().await;
    let before = local.state().settings().clone();
    let settings = settings(local, &request);
    let patience = RAISE + 2 * local.hook_time();
    commit(&*local.ledger(), "deploy", Command::SetSettings { settings }).await?;
    let mut holding = local.health.holding.subscribe();
    let moved = async {
        let outcome = holding.wait_for(|h| h.held == request.vip || h.trouble.is_some()).await.map(drop);
        // The driver tries again after an error.
        let retried = tokio::time::timeout(RAISE, holding.wait_for(|h| h.held == request.vip)).await;
        outcome.is_ok() && matches!(retried, Ok(Ok(_)))
    };
    if !matches!(tokio::time::timeout(patience, moved).await, Ok(true)) {
        let why = local.health.holding.borrow().trouble.clone().unwrap_or_default();
        commit(&*local.ledger(), "deploy", Command::SetSettings { settings: before }).await?;
        // Problems with this address end when it is removed.
        let _ = tokio::time::timeout(RAISE, holding.wait_for(|h| h.trouble.is_none())).await;
        let what = if request.vip.is_empty() { "removed" } else { "set" };
        return Err(AdminError::new(Kind::ClusterState, format!("the virtual IP could not be {what}"))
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
                facts.members.iter().all(|m| !facts.problems(m).contains(&Problem::Unchecked)).then_some(())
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

/// Checks the names. If the request has neither an address nor a name, adds the present ones of the cluster.
fn with_address(local: &LocalMember, mut request: Deploy) -> Result<Deploy, AdminError> {
    let state = local.state();
    request.names = names::parse(&request.names)?;
    if !request.vip.is_empty() || !request.names.is_empty() {
        return Ok(request);
    }
    let vip = state.settings().vip.iter().filter_map(|address| address.parse().ok()).collect();
    Ok(Deploy { vip, names: state.settings().names(), ..request })
}

/// The settings after `request`. The first of new names becomes the host common name. Otherwise that changes only if it
/// was a node's own address, or an IP address that is given up: a DNS name can be led to the virtual address.
fn settings(local: &LocalMember, request: &Deploy) -> Settings {
    let state = local.state();
    let (before, name) = (state.settings(), &state.settings().host_common_name);
    let mut settings = Settings { vip: request.vip.iter().map(ToString::to_string).collect(), ..before.clone() };
    match request.names.as_slice() {
        [] => settings.named.remove(Settings::NAMES),
        names => settings.named.insert(Settings::NAMES.to_owned(), names.join(",")),
    };
    if request.vip.is_empty() && request.names.is_empty() {
        settings.named.insert(Settings::DIRECT.to_owned(), "on".to_owned());
    } else {
        settings.named.remove(Settings::DIRECT);
    }
    // After a switchover, the name may be the address of another node.
    let is_of_node = state.members().any(|member| member.public_address == *name);
    let own =
        is_of_node || [String::new(), local.config.address.to_string(), local.config.public_address()].contains(name);
    let given_up = name.parse::<IpAddr>().is_ok()
        && before.shared_hosts().contains(name)
        && !settings.shared_hosts().contains(name);
    let first_name = request.names.first().map(|name| Settings::host_of(name).to_owned());
    let renamed = first_name.is_some() && request.names != before.names();
    if let Some(first) = first_name.or(settings.vip.first().cloned()).filter(|_| own || given_up || renamed) {
        settings.host_common_name = first;
    }
    match request.tiebreaker {
        Some(address) => PairMode::Tiebreaker(address).store(&mut settings),
        // A cluster that an older version has deployed stays strict.
        None if !is_deployed(before) && !before.named.contains_key(PairMode::SETTING) => {
            PairMode::Continue.store(&mut settings)
        }
        None => {}
    }
    settings
}

/// The members that have joined but do not vote yet, in the order of their ids.
fn joined(local: &LocalMember) -> Vec<Member> {
    let voters = local.replica.membership().voters();
    let state = local.state();
    state.members().filter(|m| !m.is_retired() && !voters.contains(&m.node_id)).cloned().collect()
}
