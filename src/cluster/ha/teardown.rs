//! Ends a node's part in its cluster. The active node ends the whole cluster, and another node asks to be removed.

use super::control::{Control, not_active};
use super::running::{Running, active_name, member_channel};
use calls::Progress;
use ledger::Ledger;
use net::{AdminError, Kind};
use proto::admin::LeaveRequest;
use proto::admin::cluster_client::ClusterClient;
use std::time::{Duration, Instant};
use tonic::transport::Channel;

/// A removed node learns of it within a second, and then retires.
const RETIRES: Duration = Duration::from_secs(20);
const LOOK: Duration = Duration::from_millis(50);

impl Control {
    /// The connection to the admin service of the active node, if it is another one.
    #[must_use]
    pub fn active_node(&self, running: &Running) -> Option<Channel> {
        let name = active_name(&running.replica)?;
        // Use the records to find out which nodes are witnesses. A witness could change the membership, and secrets
        // that administrators type must go only to data nodes.
        let witness = self.shared.ledger.state().members().any(|m| m.name == name && m.witness && !m.is_retired());
        if witness { None } else { self.admin_of(running, &name) }
    }

    /// The connection to the admin service of the member with this name.
    pub(super) fn admin_of(&self, running: &Running, name: &str) -> Option<Channel> {
        member_channel(&self.shared.config, &running.replica, &running.node_tls, name)
    }

    pub(super) async fn tear_down(&self, actor: &str, progress: &Progress) -> Result<(), AdminError> {
        let channel = {
            let running = self.need_running()?;
            if running.replica.guard().serving_until().is_some() {
                drop(running);
                return self.end_cluster(actor, progress).await;
            }
            self.active_node(&running).ok_or_else(|| {
                not_active(&running).hint(
                    "start the other nodes first; if they are lost, run `licraft ha promote` and then `licraft ha \
                     teardown`",
                )
            })?
        };
        progress.step("Asking the active node to continue without this node...");
        let asked = ClusterClient::new(channel).leave(calls::on_behalf(LeaveRequest {}, actor)).await;
        asked.map_err(|status| {
            AdminError::new(Kind::ClusterState, "the active node did not remove this node").because(status.message())
        })?;
        progress.step("Removing the keys of the cluster...");
        let until = Instant::now() + RETIRES;
        while !self.retired_file().exists() || self.current().is_some() {
            if Instant::now() > until {
                return Err(AdminError::new(Kind::ClusterState, "this node was removed, but has not been told yet")
                    .hint("it retires automatically as soon as another node contacts it"));
            }
            tokio::time::sleep(LOOK).await;
        }
        // The command that retires this node holds this lock until all keys are deleted.
        drop(self.verb.lock().await);
        Ok(())
    }
}
