//! In Kubernetes, the active node points the Service at itself. Readiness cannot choose the node: rolling updates and
//! disruption budgets count ready pods, so a standby must be ready too.

use calls::FailedAction;
use connectors::kubernetes::Service;
use ha::member::LocalMember;
use raft::Pace;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The active node repeats its claim, because the last one of its predecessor may arrive after its own.
const CLAIM: Duration = Duration::from_secs(2);
/// A standby tries without effect, so that a missing right shows before a failover needs it.
const REHEARSE: Duration = Duration::from_secs(5);
/// After this time, a node that the Service does not point at counts as unreachable.
const GIVE_UP: Duration = Duration::from_secs(3);
/// The same for a node that the Service still points at. A standby with the same problem must report it first, because a
/// hand-over to it would end the service.
const GIVE_UP_CLAIMED: Duration = Duration::from_secs(15);
/// A dry run may succeed where the update fails. This pause keeps two such nodes from handing over back and forth.
const QUARANTINE: Duration = Duration::from_secs(30);
/// A standby reports the end of a failure this late. The active node may not have tried again yet, and would hand over.
const RECOVER: Duration = Duration::from_secs(10);

/// The name under which this task reports its failed action.
pub(crate) const WATCHER: &str = "kubernetes";

pub async fn keep_service(member: Arc<LocalMember>) {
    let Some(service) = Service::of_this_pod() else { return };
    let mut failing = false;
    let mut changes = member.replica.changes(Pace::Normal);
    loop {
        let active = member.replica.serves();
        let other_role = async {
            while member.replica.serves() == active {
                changes.next().await;
            }
        };
        tokio::select! {
            () = other_role => {}
            () = claim(&member, &service, active, &mut failing) => {}
        }
    }
}

async fn claim(member: &LocalMember, service: &Service, active: bool, failing: &mut bool) {
    if *failing && !active {
        tokio::time::sleep(QUARANTINE).await;
    }
    let node = &member.config.name;
    let mut failing_since = None;
    let mut patience = GIVE_UP;
    loop {
        let error = service.point_at(node, member.config.address, !active).await.err();
        failing_since = error.as_ref().map(|_| failing_since.unwrap_or_else(|| ((member.clock)(), Instant::now())));
        if active && error.is_none() {
            patience = GIVE_UP_CLAIMED;
        }
        let failed = error.zip(failing_since).map(|(error, (at, _))| FailedAction {
            at,
            node: node.clone(),
            what: format!("point the Service {} at this node", service.name),
            why: format!("{error:#}"),
        });
        if member.failed.set(WATCHER, failed.iter().cloned().collect())
            && let Some(FailedAction { what, why, .. }) = &failed
        {
            tracing::error!(why, "cannot {what}; check the chart's Role, and that pods may reach the API server");
        }
        if *failing && !active && failed.is_none() {
            tokio::time::sleep(RECOVER).await;
        }
        *failing = failing_since.is_some_and(|(_, since)| *failing || since.elapsed() >= patience);
        let lasting = failed.as_ref().filter(|_| *failing);
        member
            .ingress
            .set_service_failure(lasting.map(|failed| format!("it cannot {}: {:.250}", failed.what, failed.why)));
        tokio::time::sleep(if active || failed.is_some() { CLAIM } else { REHEARSE }).await;
    }
}
