//! An operator who does only what `ha status` advises, and knows only which machines are lost.

use crate::history;
use crate::node::Node;
use crate::world::{World, field};
use anyhow::{Context, Result, ensure};
use proto::admin::doctor_client::DoctorClient;
use proto::admin::{Advice, CheckResult, ClusterState, ClusterStatus, PeerCause, Remedy};
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;
use tokio::time::sleep;

const RECOVERY_LIMIT: Duration = Duration::from_secs(120);
/// Advice counts once it has stood for this many checks, a second apart. People do not type faster.
const CHECKS: usize = 3;

type Statuses<'a> = [(&'a Node, ClusterStatus)];

pub struct Operator<'a> {
    world: &'a World,
    recent_advice: VecDeque<Vec<Advice>>,
}

impl<'a> Operator<'a> {
    pub fn new(world: &'a World) -> Self {
        Self { world, recent_advice: VecDeque::new() }
    }

    /// Works without the nodes that are down.
    pub async fn restore_service(&mut self) -> Result<()> {
        let world = self.world;
        let step = async || {
            let serves = world.serves().await;
            if !serves {
                self.follow_advice(&world.statuses().await).await?;
            }
            Ok(serves)
        };
        world.eventually("the advice restores the service", RECOVERY_LIMIT, step).await
    }

    /// All machines must run. At the end, it checks the data of all nodes.
    pub async fn restore_cluster(&mut self) -> Result<()> {
        let world = self.world;
        let size = world.nodes.len();
        let step = async || {
            let statuses = world.statuses().await;
            let is_normal =
                |status: &ClusterStatus| status.cluster() == ClusterState::Normal && status.nodes.len() == size;
            if statuses.iter().filter(|(_, status)| is_normal(status)).count() < size {
                return self.follow_advice(&statuses).await.map(|()| false);
            }
            Ok(world.serves().await && check_data(world).await?)
        };
        world.eventually("the cluster is normal", RECOVERY_LIMIT, step).await?;
        world.nodes.iter().for_each(|node| node.discarded.set(false));
        world.history.forbid_split_brain();
        Ok(())
    }

    async fn follow_advice(&mut self, statuses: &Statuses<'_>) -> Result<()> {
        let current: Vec<Advice> = statuses.iter().flat_map(|(_, status)| status.advice.clone()).collect();
        self.recent_advice.push_front(current.clone());
        self.recent_advice.truncate(CHECKS);
        let is_lost = |name: &String| {
            let advises = |action| {
                current
                    .iter()
                    .any(|advice| advice.node == *name && advice.action() == action && advice.only_if_lost.is_empty())
            };
            let has_just_joined = statuses.iter().any(|(node, status)| {
                node.name == name && status.advice.first().is_some_and(|advice| advice.action() == Remedy::Wait)
            });
            let needs_set_up = advises(Remedy::Provision) && !has_just_joined;
            needs_set_up || self.world.node(name).is_ok_and(Node::is_down)
        };
        let applies = |advice: &&Advice| {
            let stands = self.recent_advice.iter().filter(|earlier| earlier.contains(advice)).count() == CHECKS;
            let can_act = advice.action() == Remedy::Provision || !is_lost(&advice.node);
            // A machine that runs with other data is lost to its former cluster.
            let is_gone = |name: &String| {
                let has_other_data = self.world.node(name).is_ok_and(|node| node.discarded.get());
                is_lost(name) || has_other_data && advice.action() == Remedy::Provision
            };
            stands && can_act && advice.only_if_lost.iter().all(is_gone)
        };
        for advice in self.world.shuffled(current.iter().filter(applies)) {
            if self.follow(advice).await.context("an advised command was refused")? {
                self.recent_advice.clear();
                break;
            }
        }
        Ok(())
    }

    /// Returns whether there was something to do.
    async fn follow(&mut self, advice: &Advice) -> Result<bool> {
        let world = self.world;
        let node = world.node(&advice.node)?;
        let command = match advice.action() {
            Remedy::Provision => {
                let is_member = |status: &ClusterStatus| status.nodes.iter().any(|member| member.name == node.name);
                let Some((active, _)) = world.active().await.filter(|(_, status)| !is_member(status)) else {
                    return Ok(false);
                };
                return provision(node, active).await.map(|()| true);
            }
            Remedy::Deploy => world.access.deploy_command(),
            Remedy::SetAddress if advice.command.is_empty() => {
                let errors = node.status().await.map(|status| status.peer_errors).unwrap_or_default();
                let Some(error) = errors.iter().find(|error| error.cause() == PeerCause::OtherNode) else {
                    return Ok(false);
                };
                format!("ha set-address {} {}", error.node, world.node(&error.node)?.private_ip())
            }
            _ if advice.command.is_empty() => return Ok(false),
            // Unless a split-brain was provoked, only the node that serves has writes that count.
            Remedy::Resolve if world.history.generation().is_some() && !keeps_served_data(world, advice).await => {
                return Ok(false);
            }
            _ => format!("{} --yes", advice.command.join(" ")),
        };
        if command.contains("--accept-data-loss") {
            world.history.accept_data_loss(unavoidably_kept(world, node, advice).await);
        }
        if advice.action() == Remedy::Remove {
            world.node(advice.command.last().context("no node to remove")?)?.discarded.set(true);
        }
        if world.chance(0.15) {
            let interruption = async {
                sleep(world.millis(2, 200)).await;
                drop(node.power_off());
            };
            tokio::join!(node.attempt(&command), interruption);
        } else {
            node.run(&command).await?;
        }
        Ok(true)
    }
}

/// The acknowledged writes that a promotion of `promoted` must keep: those that were on all disks when the cluster was
/// last normal, and those of each data node that is not lost.
async fn unavoidably_kept(world: &World, promoted: &Node, advice: &Advice) -> BTreeSet<String> {
    let mut available = if promoted.discarded.get() { BTreeSet::new() } else { world.history.on_all_disks() };
    let is_lost = |node: &Node| node.discarded.get() || advice.only_if_lost.iter().any(|name| name == node.name);
    for node in world.data_nodes().filter(|node| !is_lost(node)) {
        available.extend(history::stored_on(node).await);
    }
    &available & &world.history.durable()
}

/// True also for a choice between a restored backup and its original, which names no node.
async fn keeps_served_data(world: &World, advice: &Advice) -> bool {
    match advice.command.last().and_then(|name| world.node(name).ok()) {
        Some(kept) => world.is_ready(&kept.public_ip()).await,
        None => true,
    }
}

/// The active node fails for some seconds, and the operator makes the cluster normal again.
pub async fn fail_over(world: &World) -> Result<()> {
    sleep(world.millis(10, 5_000)).await;
    let active = world.need_active().await?;
    let outage = if world.chance(0.5) { active.crash() } else { active.power_off() };
    sleep(world.millis(3_000, 8_000)).await;
    drop(outage);
    Operator::new(world).restore_cluster().await
}

pub async fn provision(node: &Node, active: &Node) -> Result<()> {
    let invitation = active.run("ha invite -o json").await?;
    let verb = if node.is_witness() { "join --witness" } else { "join" };
    let address = field(&invitation, "joinAddress")?;
    let code = field(&invitation, "code")?;
    node.run(&format!("ha {verb} --replace --yes {address} --code {code}")).await.map(drop)
}

/// Recounts the totals, compares the digests of all replicas, and looks for lost writes. Returns whether it could.
async fn check_data(world: &World) -> Result<bool> {
    let Some((active, _)) = world.active().await else { return Ok(false) };
    let compared = world.history.durable();
    let Ok(report) = DoctorClient::new(active.admin.clone()).check(()).await else { return Ok(false) };
    for check in report.into_inner().checks {
        ensure!(check.result() != CheckResult::Failed, "doctor: {}: {}", check.name, check.detail);
    }
    active.discarded.set(false);
    world.history.note_on_all_disks(compared);
    world.history.read(active).await
}
