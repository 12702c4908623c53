//! The way to the replicated state for all that runs on a node: commit a command, and read the state. `raft` implements
//! it, so nothing else has to know about replication.

mod memory;

pub use memory::{Fault, MemoryLedger, Observer};

use license::{Command, Outcome, Request, RequestId, State, UPKEEP};
use net::{AdminError, Kind};
use std::sync::Arc;

/// Accepts commands and returns the state. It is a replicated node, or a state in memory for tests.
#[async_trait::async_trait]
pub trait Ledger: Send + Sync + 'static {
    /// Replicates `request` together with others. Returns when it is on disk on a quorum and applied here.
    async fn submit(&self, request: Request) -> Result<Outcome, ProposeError>;

    /// Submits a command of this node, which it may repeat with the same `request_id`. 0 means that a second
    /// execution changes nothing.
    async fn propose(&self, request_id: u128, actor: &str, command: Command) -> Result<Outcome, ProposeError> {
        self.submit(Request { id: RequestId::own(request_id), actor: actor.to_owned(), command }).await
    }

    /// Returns when a quorum has confirmed, after this call, that this node leads. The state then has all earlier changes.
    async fn confirm(&self) -> Result<(), ProposeError> {
        self.propose(0, UPKEEP, Command::PassTime).await.map(drop)
    }

    /// The newest applied state. The call is cheap, and the state does not change.
    fn state(&self) -> Arc<State>;
}

/// Why a command was not carried out, or possibly not.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ProposeError {
    /// This node does not serve. The command was not proposed.
    #[error("this node is not active{}", active.as_ref().map(|a| format!("; {a} is")).unwrap_or_default())]
    NotActive {
        /// The name of the active node, if it is known.
        active: Option<String>,
    },
    /// Too many commands wait. This one was not proposed.
    #[error("too many requests are waiting; try again in {retry_after_ms} ms")]
    Busy { retry_after_ms: u64 },
    /// The command may have been carried out. Repeat it with the same request id or number.
    #[error("the outcome is unknown: {why}; repeat the same request")]
    Unknown { why: String },
    /// The store has failed, the clock is wrong, or the node stops. The command was not proposed, and
    /// this node accepts no others.
    #[error("this node accepts no changes: {why}")]
    Stopped { why: String },
}

impl From<ProposeError> for AdminError {
    fn from(error: ProposeError) -> Self {
        let message = error.to_string();
        match error {
            ProposeError::NotActive { .. } => AdminError::new(Kind::NotActive, message)
                .hint("repeat the command; if the problem continues, check ")
                .command("ha status"),
            ProposeError::Busy { .. } => AdminError::new(Kind::Busy, message).hint("repeat the command in a moment"),
            ProposeError::Unknown { .. } => AdminError::new(Kind::Unknown, message)
                .hint("check if the change was made before you repeat the command"),
            ProposeError::Stopped { .. } => AdminError::new(Kind::NotRunning, message)
                .hint("check ")
                .command("ha status")
                .then(" and the log of the node"),
        }
    }
}
