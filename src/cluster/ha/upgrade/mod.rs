//! The change of a cluster to another program. Nodes restart one by one, and the data keeps its version, so they can go
//! back. The upgrade is finished when that version rises: by a command, or after a period.

pub mod purge;
pub mod restart;

use crate::commands::commit;
use crate::member::LocalMember;
use crate::observation::facts::look;
use crate::recovery::local_copies::save_before_upgrade;
use license::{Command, DATA_VERSION, Millis, UPKEEP};
use machine::Program;
use net::{AdminError, Kind};
use operations::{ClusterStatus, Upgrade, operation_event};
use raft::{Pace, Replica};
use std::sync::Arc;
use std::time::Duration;

/// The wait after an attempt to finish has failed. Each one may write a copy of the data.
const AGAIN: Duration = Duration::from_secs(60);

/// What a member reports now. One that does not answer knows no version.
#[derive(Clone, Debug, Default)]
struct Reported {
    name: String,
    data_version: u64,
    program: Program,
}

impl Reported {
    /// The newest version of the data that it reads, now and after its next start.
    fn reads(&self) -> u64 {
        self.program.installed.as_ref().map_or(self.data_version, |next| next.data_version.min(self.data_version))
    }
}

fn reported(replica: &Replica) -> Vec<Reported> {
    let (facts, reports) = (look(replica), replica.peer_reports());
    let members = facts.members.iter().filter(|member| !member.retired || facts.votes(member.id));
    let reported = members.map(|member| {
        let (data_version, program) = match reports.iter().find(|report| report.node_id == member.id) {
            _ if member.id == facts.me => (DATA_VERSION, (replica.options().program)()),
            Some(report) => (report.data_version, report.program.clone()),
            None => Default::default(),
        };
        Reported { name: member.name.clone(), data_version, program }
    });
    reported.collect()
}

/// The upgrade of data with this version, if there is one. `period` counts from the last node that was upgraded.
fn judge(data_version: u64, period: Option<u64>, nodes: &[Reported]) -> Option<Upgrade> {
    let new_data_version = nodes.iter().map(|node| node.data_version).filter(|known| *known > data_version).min()?;
    let behind = nodes.iter().filter(|node| node.reads() < new_data_version);
    let waits_for: Vec<String> = behind.map(|node| node.name.clone()).collect();
    let upgraded: Option<Vec<Millis>> = nodes.iter().map(|node| node.program.upgraded).collect();
    let last = upgraded.and_then(|times| times.into_iter().max()).filter(|_| waits_for.is_empty());
    let finishes = last.zip(period).map(|(last, period)| Millis(last.0.saturating_add(period)));
    Some(Upgrade { data_version, new_data_version, waits_for, finishes })
}

fn unfinished(replica: &Replica) -> Option<Upgrade> {
    let state = replica.ledger().state();
    // A node that still copies the log has the data of an earlier day.
    state.member(replica.options().node_id).filter(|_| !replica.learning())?;
    judge(state.data_version(), Upgrade::period(state.settings()), &reported(replica))
}

/// Adds the programs of the nodes and the upgrade to the status.
pub fn describe(replica: &Replica, status: &mut ClusterStatus) {
    for Reported { name, program, data_version } in reported(replica) {
        if let Some(node) = status.nodes.iter_mut().find(|node| node.name == name) {
            (node.commit, node.installed) = (program.commit, program.installed);
            // A report ends before the last contact does. A version without a program would look like release 0.1.
            if data_version == 0 {
                node.version.clear();
            }
        }
    }
    status.upgrade = unfinished(replica);
}

/// `ha upgrade --finish`.
///
/// # Errors
/// When this node is not active or cannot save a copy, or another one could not read the data afterwards.
pub async fn finish(local: &Arc<LocalMember>, dry_run: bool, actor: &str) -> Result<(), AdminError> {
    local.need_active()?;
    let Some(upgrade) = unfinished(&local.replica) else { return Ok(()) };
    if !upgrade.waits_for.is_empty() {
        return Err(AdminError::new(Kind::ClusterState, "the upgrade cannot be finished yet")
            .because(format!(
                "these nodes do not answer, or have an older binary running or installed: {}",
                upgrade.waits_for.join(", ")
            ))
            .hint("install the new binary on all nodes, and ")
            .run("ha upgrade")
            .then("; remove a node that is lost")
            .with("ha remove"));
    }
    if dry_run {
        return Ok(());
    }
    raise_version(local, &upgrade, actor).await?;
    let ledger = local.ledger();
    let event = operation_event(actor, "the end of the upgrade");
    commit(&*ledger, actor, event).await
}

/// This closes the way back, so it saves a copy first.
async fn raise_version(local: &Arc<LocalMember>, upgrade: &Upgrade, actor: &str) -> Result<(), AdminError> {
    save_before_upgrade(local).await?;
    commit(&*local.ledger(), actor, Command::UseDataVersion { version: upgrade.new_data_version }).await
}

/// Finishes the upgrade when its period is over, while this node is active.
pub async fn finish_when_due(local: &Arc<LocalMember>) {
    let replica = &*local.replica;
    let ledger = replica.ledger();
    let mut changes = replica.changes(Pace::Slow);
    while ledger.state().data_version() < DATA_VERSION {
        let now = ledger.state().meta().confirmed();
        if replica.serves()
            && let Some(due) = unfinished(replica).filter(|upgrade| upgrade.finishes.is_some_and(|at| at <= now))
            && let Err(error) = raise_version(local, &due, UPKEEP).await
        {
            tracing::warn!(%error, why = error.why, "the upgrade was not finished; this node tries again");
            tokio::time::sleep(AGAIN).await;
        }
        changes.next().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use machine::Installed;

    fn node(name: &str, runs: u64, installed: u64, upgraded: u64) -> Reported {
        let installed = Some(Installed { data_version: installed, ..Installed::default() });
        let program = Program { commit: None, installed, upgraded: Some(Millis(upgraded)) };
        Reported { name: name.into(), data_version: runs, program }
    }

    #[test]
    fn the_period_counts_from_the_last_node_and_only_while_all_can_read_the_new_data() {
        let with = |other| judge(2, Some(100), &[node("a", 4, 4, 10), other]).unwrap();
        assert_eq!(with(node("b", 4, 4, 30)).finishes, Some(Millis(130)));
        assert_eq!(with(node("b", 5, 5, 30)).new_data_version, 4);
        let silent = Reported { name: "b".into(), ..Reported::default() };
        for other in [silent, node("b", 2, 4, 30), node("b", 4, 2, 30)] {
            let upgrade = with(other);
            assert_eq!((upgrade.waits_for, upgrade.finishes), (vec!["b".to_owned()], None));
        }
        assert_eq!(judge(4, Some(100), &[node("a", 4, 5, 10)]), None);
    }
}
