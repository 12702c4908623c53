//! Raises the version of the data (`State::data_version`) when all members support a newer one.

use super::Ledger;
use super::peers::{PeerView, Peers};
use super::proposer::{Proposer, ProposerLedger};
use license::{Command, DATA_VERSION, UPKEEP};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const LOOK: Duration = Duration::from_secs(1);

/// Raises the version while the node `me` is active. `others` returns the members that replicate.
pub(super) async fn raise(
    proposer: Arc<Proposer>,
    peers: Arc<Peers>,
    me: u64,
    others: impl Fn() -> Vec<u64>,
    stop: CancellationToken,
) {
    let ledger = ProposerLedger(proposer.clone());
    while stop.run_until_cancelled(tokio::time::sleep(LOOK)).await.is_some() {
        let state = ledger.state();
        if state.data_version() >= DATA_VERSION || !proposer.is_active() {
            continue;
        }
        let mut members: BTreeSet<u64> = others().into_iter().collect();
        members.extend(state.members().filter(|member| !member.is_retired()).map(|member| member.node_id));
        members.remove(&me);
        let Some(version) = known_to_all(&peers, &members).filter(|version| *version > state.data_version()) else {
            continue;
        };
        if let Err(error) = ledger.propose(0, UPKEEP, Command::UseDataVersion { version }).await {
            tracing::warn!(%error, version, "the version of the data was not raised; this node tries again");
        }
    }
}

/// The newest version that this node and all `members` support. `None` while one of them does not answer.
fn known_to_all(peers: &Peers, members: &BTreeSet<u64>) -> Option<u64> {
    let views = peers.views();
    let known = members.iter().map(|id| views.get(id).and_then(PeerView::fresh).map(|report| report.data_version));
    known.chain([Some(DATA_VERSION)]).min().flatten()
}
