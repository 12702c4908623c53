//! Sets a node up as `[cluster]` in its node file says, with the operations that an operator would use.

use super::lifecycle::Node;
use super::own_ports::open_ports;
use super::set_up;
use anyhow::{Context, Result, anyhow, bail, ensure};
use calls::{Deploy, Initialize, Progress, Told};
use config::{Cluster, Config, with_port};
use futures::future::join_all;
use ha::identity;
use ha::identity::{join_key, set_aside};
use ha::joining::discovery::{ACTOR, Discovery, Standing, join_secret, resolve};
use ha::joining::formation::{self, Step};
use ha::member::LocalMember;
use ha::membership::deploy;
use ha::observation::facts::is_deployed;
use ha::recovery::twins::DISCARDED;
use license::MIN_PASSWORD_BYTES;
use net::AdminError;
use pki::passwords::Passwords;
use proto::admin::{CheckResult, ProvisionRequest};
use std::sync::Arc;
use std::time::Duration;

/// The time between two looks.
const AGAIN: Duration = Duration::from_secs(1);
/// An attempt that fails can leave a record or set-aside data, so the pause after it doubles up to this.
const LONGEST_PAUSE: Duration = Duration::from_mins(5);
const ADMINISTRATOR: &str = "admin";

pub fn discovery(node: &Arc<Node>) -> Option<Arc<Discovery>> {
    let node = node.clone();
    Discovery::new(node.config(), move || standing(&node))
}

fn standing(node: &Node) -> Standing {
    let Ok(_changing) = node.changing.try_lock() else { return Standing::Unavailable };
    match node.member() {
        Some(member) => Standing::Member(member),
        None if identity::exists(node.data_dir()) => Standing::Unavailable,
        None => Standing::Empty,
    }
}

/// Until this node is in a deployed cluster, the log and the status say what it waits for.
pub async fn run(node: Arc<Node>, discovery: Arc<Discovery>) {
    let mut failures = 0;
    loop {
        let (before, mut members) = (failures, node.members());
        let result = match standing(&node) {
            Standing::Empty => get_data(&node, &discovery, &mut failures).await,
            Standing::Member(member) if is_done(&member, &discovery.cluster) => {
                drop(member);
                *node.set_up_waits.lock() = None;
                // A restore makes this node a single server again.
                members.changed().await.map_err(Into::into)
            }
            Standing::Member(member) if member.replica.serves() => {
                member.ended.run_until_cancelled(complete(&member, &discovery, &mut failures)).await.unwrap_or(Ok(()))
            }
            Standing::Member(_) | Standing::Unavailable => Ok(()),
        };
        let why = result.err().map(|error| format!("The unattended setup is waiting: {error:#}."));
        let told = std::mem::replace(&mut *node.set_up_waits.lock(), why.clone());
        if let Some(why) = why.filter(|why| told.as_ref() != Some(why)) {
            tracing::warn!("{why}");
        }
        let factor = if failures > before { 2u32.saturating_pow(before) } else { 1 };
        tokio::time::sleep((AGAIN * factor).min(LONGEST_PAUSE)).await;
    }
}

/// A cluster that an operator has ended stays so.
fn is_done(member: &LocalMember, cluster: &Cluster) -> bool {
    let state = member.state();
    let ended = || {
        let mut others = state.members().filter(|other| other.node_id != member.identity.file.node_id).peekable();
        others.peek().is_some() && others.all(|other| other.retired.as_ref().is_some_and(|end| end.by != ACTOR))
    };
    is_deployed(state.settings()) || cluster.names.is_empty() && cluster.peers.len() == 1 || ended()
}

async fn get_data(node: &Node, discovery: &Discovery, failures: &mut u32) -> Result<()> {
    let (own, config) = (discovery.own(), node.config());
    let greet = |peer: String| async move { discovery.greet(&peer, false).await.map_err(|error| format!("{error:#}")) };
    let step = match own.peers.len() {
        1 => Step::Found,
        _ => formation::step(&own, &join_all(own.peers.clone().into_iter().map(greet)).await),
    };
    let done = match step {
        Step::Wait(why) => bail!(why),
        Step::Found if !set_aside::of_kind(node.data_dir(), set_aside::Kind::Discarded)?.is_empty() => {
            bail!("{}, so this node founds no new cluster; add that server to `cluster.peers`", DISCARDED)
        }
        Step::Found => {
            let (administrator, password_hash) = (ADMINISTRATOR.into(), first_password(&discovery.cluster).await?);
            let request = Initialize { administrator, password_hash, must_change: false, node_name: None };
            set_up::initialize(node, request).await.map(drop)
        }
        Step::Join(active) => {
            // Before the cluster retires anyone for this node.
            drop(open_ports(node, &config).map_err(in_words)?);
            join_key::discard(node.data_dir())?;
            let code = discovery.greet(&active, true).await?.code;
            let join = with_port(&active, config.admin.listen.port());
            let request = ProvisionRequest { join, code, witness: own.witness, ..Default::default() };
            set_up::provision(node, request, &Progress::channel().0).await
        }
    };
    *failures += u32::from(done.is_err());
    done.map_err(in_words)
}

/// Deploys the cluster when all peers have joined.
async fn complete(member: &LocalMember, discovery: &Discovery, failures: &mut u32) -> Result<()> {
    let (Cluster { peers, names, vip, tiebreaker, .. }, state) = (&discovery.cluster, member.state());
    let joined = |peer: &String| state.members().any(|m| !m.is_retired() && m.public_address == *peer);
    if let Some(peer) = peers.iter().find(|peer| !joined(peer)) {
        let theirs = discovery.greet(peer, false).await?.cluster_id;
        let ours = theirs.is_empty() || theirs == member.identity.file.cluster_id;
        ensure!(ours, formation::two_clusters("this node", peer));
        bail!("{peer} has not joined yet; `licraft ha status` there says why");
    }
    let (progress, mut told) = Progress::channel();
    let request =
        Deploy { vip: vip.clone(), names: names.clone(), interface: None, tiebreaker: *tiebreaker, dry_run: false };
    let Err(error) = deploy::deploy(member, request, &progress.by(ACTOR)).await else {
        return Ok(());
    };
    let mut failed = Vec::new();
    while let Ok(line) = told.try_recv() {
        if let Told::Check(check) = line
            && check.result() == CheckResult::Failed
        {
            failed.push(format!("{}: {}", check.name, check.detail));
        }
    }
    ensure!(failed.is_empty(), failed.join(". "));
    *failures += 1;
    Err(in_words(error))
}

/// The hash of it.
async fn first_password(cluster: &Cluster) -> Result<String> {
    let file =
        cluster.password_file.as_deref().context("`cluster.password_file` is missing in the configuration file")?;
    let password = input::file::secret(file)
        .with_context(|| format!("`cluster.password_file` {} cannot be read", file.display()))?;
    Passwords::default().hash(ADMINISTRATOR, password, MIN_PASSWORD_BYTES).await.context("`cluster.password_file`")
}

/// Without the hint, which speaks of a command that nobody has typed.
fn in_words(AdminError { message, why, .. }: AdminError) -> anyhow::Error {
    if why.is_empty() { anyhow!(message) } else { anyhow!("{message}: {why}") }
}

/// What would make the set-up of this node, or of a replacement, wait. It calls no peer.
///
/// # Errors
/// When no runtime can start.
pub fn problems(config: &Config) -> Result<Vec<String>> {
    let Some(cluster) = &config.cluster else { return Ok(Vec::new()) };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut found = Vec::new();
    if cluster.peers.len() > 1 {
        found.extend(join_secret(cluster).err());
        found.extend(cluster.peers.iter().filter_map(|peer| runtime.block_on(resolve(peer, 0)).err()));
    }
    if cluster.peers.first() == Some(&config.public_address()) && !identity::exists(&config.data_dir) {
        found.extend(runtime.block_on(first_password(cluster)).err());
    }
    Ok(found.iter().map(|error| format!("{error:#}")).collect())
}
