//! The planned change of the active node, and the measurement of the interruption for clients.

use crate::commands::internal;
use crate::judge::{Facts, Member, Reach};
use crate::member::LocalMember;
use crate::member::audit::note_operation;
use crate::observation::facts::{look, whole_ms};
use crate::probing::name_check;
use crate::probing::probe::{FIRST_PROBE, connector, ready, ready_by_name, time_to_move};
use anyhow::Context;
use config::{PRODUCT_PORT, split_port};
use futures::stream::{FuturesUnordered, StreamExt};
use license::Settings;
use net::{AdminError, Kind};
use operations::Progress;
use proto::admin::cluster_client::ClusterClient;
use proto::admin::switchover_reply::Reply;
use proto::admin::{Check, CheckResult, NoteGapRequest, SwitchoverReport, SwitchoverRequest};
use raft::{Outcome, Pace, Target, TransferError};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// The new active node answers within a second. After this timeout, there is a problem.
const GAP_PATIENCE: Duration = Duration::from_secs(5);
/// The time between two checks of the virtual address, and so the precision of the measurement.
const GAP_STEP: Duration = Duration::from_millis(2);
/// How long a load balancer may need to follow. Those of clouds check every 5 to 10 s, and want two answers.
const BALANCER_PATIENCE: Duration = Duration::from_secs(30);
/// [`GAP_STEP`] for a load balancer, which may log each connection.
const BALANCER_STEP: Duration = Duration::from_millis(20);
/// The wait before a check is started beside one without a response. It doubles, so that a slow link is not flooded.
const FIRST_STAGGER: Duration = Duration::from_millis(10);
const LONGEST_STAGGER: Duration = Duration::from_millis(250);
/// Nodes report every half second. So after this time, an old problem of a node that has just
/// come back is no longer shown.
const SETTLE: Duration = Duration::from_secs(2);
/// The timeout for each step of recording the time without service.
const RECORD: Duration = Duration::from_secs(2);

/// The way of products to the active node.
enum Way {
    Address(SocketAddr),
    Balancer(String),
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
    let balancer = balancer(local, progress).await;
    progress.step(format!("Switching over to {}...", target.name));
    note_operation(local, progress, &format!("a switchover to {}", target.name)).await;
    let began = Instant::now();
    let handed = local.replica.transfer_to(target.id, local.health.address_released()).await;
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
    let address = virtual_address(local).filter(|_| can_check(local, &facts, &target));
    let gap = match address.map(Way::Address).or(balancer) {
        None => gap,
        Some(way) => match clients_gap(local, &way, began).await? {
            Some(seen) => seen,
            // Only this node does not get through.
            None if !local.replica.serves() && answers_at_the_address(&look(&local.replica), target.id) => gap,
            None => return Err(go_back(local, &target.name, &way, progress).await),
        },
    };
    let gap_ms = whole_ms(gap);
    if let Err(error) = record_gap(local, &target.name, gap_ms).await {
        tracing::warn!(%error, "the history keeps the time without service that the new active node has estimated");
    }
    Ok(Some(SwitchoverReport { from: local.identity.file.name.clone(), to: target.name, gap_ms }))
}

/// Puts the measured time into the history, so that the command and the pages show the same.
async fn record_gap(local: &LocalMember, active: &str, gap_ms: u64) -> anyhow::Result<()> {
    let term = local.replica.raft_metrics().borrow().current_term;
    if local.state().knows(&license::Command::NoteGap { term, gap_ms }).is_err() {
        // A node has an older version, so the history keeps the estimate of the active node.
        return Ok(());
    }
    let recorded = || local.state().role_changes().any(|change| change.term == term).then_some(());
    local.wait_for(RECORD, recorded).await.context("the switchover is not in the history yet")?;
    let mut client = ClusterClient::new(local.admin_of(active).context("the active node has no address")?);
    let request = operations::on_behalf(NoteGapRequest { term, gap_ms }, license::UPKEEP);
    timeout(RECORD, client.note_gap(request)).await??;
    Ok(())
}

/// False if a firewall between the nodes hides the virtual address anyway. Then silence after the switchover means
/// nothing. A node that has just become active has no probes of its address yet, but has itself probed the former holder.
fn can_check(local: &LocalMember, facts: &Facts, target: &Member) -> bool {
    let seen_before = *local.health.saw_virtual_address.lock() || target.probing.is_none();
    answers_at_the_address(facts, facts.me) || seen_before && !matches!(facts.reach(target), Reach::Unknown(_))
}

fn answers_at_the_address(facts: &Facts, holder: u64) -> bool {
    let seen = facts.member(holder).and_then(|holder| facts.seen(holder, Target::VirtualAddress));
    matches!(seen, Some(Outcome::Answers | Outcome::Wavers))
}

/// Takes the service back from a node that does not answer products. Returns the error of the switchover.
async fn go_back(local: &LocalMember, other: &str, way: &Way, progress: &Progress) -> AdminError {
    let name = &local.identity.file.name;
    let (silent, check) = match way {
        Way::Address(address) => {
            (format!("{} port {} did not answer", address.ip(), address.port()), "the public network")
        }
        Way::Balancer(name) => {
            (format!("{name} did not lead to {other} within {BALANCER_PATIENCE:?}"), "the load balancer,")
        }
    };
    progress.step(format!("{silent}. Switching back to {name}..."));
    // The other node may have noticed it first.
    let asked = if local.replica.serves() { Ok(()) } else { ask_back(local, progress).await.map(drop) };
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

/// Asks the active node to switch over to this one.
pub(crate) async fn ask_back(local: &LocalMember, progress: &Progress) -> Result<SwitchoverReport, AdminError> {
    let refused = |status: tonic::Status| AdminError::new(Kind::ClusterState, status.message().to_owned());
    let channel = local.active_node().ok_or_else(|| local.not_active())?;
    let request = SwitchoverRequest { to: local.identity.file.name.clone(), dry_run: false };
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
            None => {
                others.into_iter().min_by_key(|m| (facts.objection(m).is_some(), m.behind, m.id)).ok_or_else(|| {
                    AdminError::new(Kind::ClusterState, "there is no other data node")
                        .hint("add one")
                        .with("ha generate-keys")
                })?
            }
        };
        let deadline = began + if facts.reach(target) == Reach::Pending { FIRST_PROBE } else { SETTLE };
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
    checks
}

fn virtual_address(local: &LocalMember) -> Option<SocketAddr> {
    let vip: IpAddr = local.state().settings().vip.first()?.parse().ok()?;
    Some(SocketAddr::new(vip, local.config.https.product.port()))
}

/// The first name of a cluster without a virtual address, if it leads from here through a load balancer to this node.
/// Otherwise silence after the switchover means nothing.
async fn balancer(local: &LocalMember, progress: &Progress) -> Option<Way> {
    let state = local.state();
    let name = state.settings().names().into_iter().next().filter(|_| state.settings().vip.is_empty())?;
    let why = match name_check::verify(&local.identity, &state, &name).await {
        Ok(()) if leads_here(local, &name) => format!("DNS leads {name} to this node, and must follow"),
        Ok(()) => return Some(Way::Balancer(name)),
        Err(why) => why.to_string(),
    };
    progress.step(format!("Products may wait longer than this node can measure: {why}."));
    None
}

/// Whether DNS leads `name` straight to this node, without a load balancer.
fn leads_here(local: &LocalMember, name: &str) -> bool {
    let own = net::last_known(&local.config.public_address());
    let same_port = split_port(name).map_or(PRODUCT_PORT, |(_, port)| port) == local.config.https.product.port();
    same_port
        && net::last_known(Settings::host_of(name)).iter().any(|ip| *ip == local.config.address || own.contains(ip))
}

/// The time from `began` until another node serves by this `way`. `None` if none does.
async fn clients_gap(local: &LocalMember, way: &Way, began: Instant) -> Result<Option<Duration>, AdminError> {
    let connector = connector(&local.identity, &local.state()).map_err(internal)?;
    let (longest, step) = match way {
        Way::Address(_) => (GAP_PATIENCE + time_to_move(&local.config), GAP_STEP),
        Way::Balancer(_) => (BALANCER_PATIENCE, BALANCER_STEP),
    };
    let check = async || {
        let response = match way {
            Way::Address(address) => timeout(GAP_PATIENCE / 2, ready(&connector, *address, None)).await,
            Way::Balancer(name) => timeout(GAP_PATIENCE / 2, ready_by_name(&connector, name)).await,
        };
        matches!(response, Ok(Ok(true)))
    };
    // A check that begins while the address moves may never get a response, so the next one does not wait for it.
    let mut checks = FuturesUnordered::new();
    let mut stagger = FIRST_STAGGER;
    while began.elapsed() < longest && !local.replica.serves() {
        checks.push(check());
        match timeout(stagger, checks.next()).await {
            Ok(Some(true)) if !local.replica.serves() => return Ok(Some(began.elapsed())),
            Ok(_) => tokio::time::sleep(step).await,
            Err(_) => stagger = (stagger * 2).min(LONGEST_STAGGER),
        }
    }
    Ok(None)
}
