//! Planned changes of the leader.

use super::Replica;
use std::future::Future;
use std::time::Duration;
use tokio::time::Instant;

/// How long a hand-over waits for commands in progress before it removes the address.
pub const DRAIN_TIMEOUT: Duration = Duration::from_millis(200);
/// A transfer that fails, and the election after it, end within this many leases.
const TRANSFER_LEASES: u32 = 4;

/// Why leadership was not handed over. This node serves again if it had not offered its leadership yet, or wins the
/// next election.
#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    #[error("this node is not the active one")]
    NotActive,
    #[error("node {0} cannot take over: {1}")]
    Unfit(u64, String),
    #[error("node {0} did not take over in time")]
    NotTaken(u64),
    #[error("another switchover is in progress")]
    UnderWay,
    #[error("{0}")]
    Raft(String),
}

impl Replica {
    /// Hands over to `node_id`. It stops accepting commands, waits up to [`DRAIN_TIMEOUT`] for those in progress, and
    /// waits for `remove_address`. Then it transfers leadership and waits until the other node leads. Returns how long
    /// no node has served, as measured here.
    ///
    /// # Errors
    /// See [`TransferError`]. The caller sets the address again when [`crate::LeaseGuard::serving_until`] allows it.
    pub async fn transfer_to<F>(&self, node_id: u64, remove_address: F) -> Result<Duration, TransferError>
    where
        F: Future<Output = ()> + Send,
    {
        if !self.serves() {
            return Err(TransferError::NotActive);
        }
        let _turn = self.handing_over.try_lock().map_err(|_| TransferError::UnderWay)?;
        self.fit_to_lead(node_id)?;
        self.proposer.flush();
        self.guard.drain(true);
        self.proposer.confirmations.dismiss();
        let result = self.hand_over(node_id, remove_address).await;
        self.guard.drain(false);
        result
    }

    /// Checks that the node can take over. Otherwise the cluster would have no leader until the next election.
    fn fit_to_lead(&self, node_id: u64) -> Result<(), TransferError> {
        let status = self.status();
        let unfit = |why: &str| Err(TransferError::Unfit(node_id, why.to_owned()));
        let Some(peer) = status.peers.iter().find(|p| p.node_id == node_id) else {
            return unfit("it is not another member");
        };
        match (peer.voter, peer.info.witness, peer.last_contact, peer.behind) {
            (false, ..) => unfit("it is not a voter"),
            (_, true, ..) => unfit("a witness never serves"),
            (_, _, None, _) => unfit("there is no contact with it"),
            (_, _, Some(age), _) if age > self.timing().lease() => unfit("there is no contact with it"),
            (_, _, _, None) => unfit("it has acknowledged nothing yet"),
            (_, _, _, Some(behind)) if behind > super::config::CAUGHT_UP_WITHIN * 10 => unfit("it is catching up"),
            _ => Ok(()),
        }
    }

    async fn hand_over<F>(&self, node_id: u64, remove_address: F) -> Result<Duration, TransferError>
    where
        F: Future<Output = ()> + Send,
    {
        let lease = self.timing().lease();
        let started = Instant::now();
        let is_busy = || self.proposer.pending() > 0 || self.proposer.confirmations.has_callers();
        while is_busy() && started.elapsed() < DRAIN_TIMEOUT {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        remove_address.await;
        let mut metrics = self.core.metrics();
        let term = metrics.borrow().current_term;
        self.core.transfer_to(node_id).await.map_err(TransferError::Raft)?;
        self.guard.give_up_term(term);
        // If the successor does not take over, openraft starts an election here. So any voter may lead next.
        let elected =
            metrics.wait_for(|m| m.current_term > term && m.current_leader.is_some() || m.running_state.is_err());
        match tokio::time::timeout(lease * TRANSFER_LEASES, elected).await {
            Ok(Ok(m)) if m.running_state.is_ok() && m.current_leader == Some(node_id) => Ok(started.elapsed()),
            Ok(Ok(m)) if m.running_state.is_ok() => Err(TransferError::NotTaken(node_id)),
            Ok(_) => Err(TransferError::Raft("Raft has stopped".to_owned())),
            Err(_) => Err(TransferError::NotTaken(node_id)),
        }
    }
}
