//! The findings of a running part that must end or replace it. It cannot do this itself, so it reports them to the
//! node. A late finding of an earlier running part is ignored.

use super::control::Control;
use super::identity::NodeIdentity;
use license::Retirement;
use raft::Branch;
use std::sync::Arc;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};

/// A change that the node must make.
#[derive(Clone, Debug)]
pub enum Finding {
    /// This node was removed from the cluster.
    Retired(Retirement),
    /// Most nodes have a different state than this node after entry `index`.
    Outvoted { index: u64 },
    /// The member with this name is in a higher epoch, so this node gives way.
    Above(String, Branch),
    /// The fence command has made sure that the other node is off. This is its name.
    Fenced(String),
}

/// A finding, and the identity of the running part that has reported it.
pub type Found = (Arc<NodeIdentity>, Finding);

/// Reports the findings of one running part.
#[derive(Clone)]
pub struct Teller {
    identity: Arc<NodeIdentity>,
    to: UnboundedSender<Found>,
}

impl Teller {
    #[must_use]
    pub fn new(identity: Arc<NodeIdentity>, to: UnboundedSender<Found>) -> Self {
        Self { identity, to }
    }

    pub fn tell(&self, finding: Finding) {
        // When the process ends, the receiver is closed, and no change is needed.
        let _ = self.to.send((self.identity.clone(), finding));
    }
}

impl Control {
    /// Handles the findings of running parts, until the process ends.
    pub async fn follow(&self, mut found: UnboundedReceiver<Found>) {
        while let Some((identity, finding)) = found.recv().await {
            self.carry_out(&identity, finding).await;
        }
    }

    async fn carry_out(&self, identity: &Arc<NodeIdentity>, finding: Finding) {
        let _verb = self.verb.lock().await;
        // Each start loads a new identity. So the same pointer means the same running part.
        let Some(running) = self.current().filter(|running| Arc::ptr_eq(&running.identity, identity)) else { return };
        match finding {
            Finding::Retired(end) => {
                drop(running);
                if let Err(error) = self.retire(&end).await {
                    tracing::error!(%error, "this node is retired, but could not delete its keys");
                }
            }
            Finding::Outvoted { index } => {
                drop(running);
                self.halt(index).await;
            }
            Finding::Above(name, branch) => self.gone_beyond(running, &name, &branch).await,
            Finding::Fenced(peer) => self.alone_after_fencing(running, &peer).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::Shared;
    use calls::{ClusterControl, Initialize};
    use config::Config;
    use license::Millis;
    use machine::wall_clock;
    use tokio::sync::mpsc::unbounded_channel;

    fn config(dir: &std::path::Path) -> Config {
        let dir = dir.display();
        let text = format!(
            "name = \"one\"\ndata_dir = \"{dir}/data\"\nrole = \"data\"\naddress = \"127.93.0.1\"\n[raft]\nlisten = \"127.93.0.1:7441\"\n\
             [admin]\nsocket = \"{dir}/admin.sock\"\n[https]\nproduct = \"127.93.0.1:7443\"\ngui = \"127.93.0.1:7444\"\n\
             [vip]\ndriver = \"bind\"\n"
        );
        Config::parse(&text).unwrap()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_finding_of_an_earlier_running_part_does_not_end_the_present_one() {
        let dir = tempfile::tempdir().unwrap();
        let (findings, _found) = unbounded_channel();
        let control = Control::new(Shared::new(config(dir.path()), wall_clock(), None, findings));
        let (administrator, password_hash) = ("admin".to_owned(), "never signs in".to_owned());
        let first = Initialize { administrator, password_hash, must_change: true, node_name: None };
        control.initialize(first).await.unwrap();
        let before = control.current().unwrap().identity.clone();
        control.stop_running("for the test").await;
        control.start_running().await.unwrap();

        let end = Retirement { at: Millis(1), by: "ann".into() };
        control.carry_out(&before, Finding::Retired(end.clone())).await;
        let now = control.current().expect("the running part continues").identity.clone();
        control.carry_out(&now, Finding::Retired(end)).await;
        assert!(control.current().is_none(), "its own retirement ends it");
        control.shutdown().await;
    }
}
