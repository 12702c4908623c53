//! Lets the hosting cluster synchronize each account that has changed: at once, and again until it has the change.

use super::host::{in_words, open};
use crate::hosting::{Cluster, cluster_access, pending_deliveries, recipient, record_delivery};
use crate::shared::Shared;
use connectors::notice::Backoff;
use futures::future::join_all;
use net::{AdminError, Problem};
use std::cmp::Reverse;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// How often the job looks for a pause that has ended. A commit wakes it at once.
const LOOK: Duration = Duration::from_millis(500);
/// A cluster that works again gets its changes within this time.
const LONGEST_PAUSE: Duration = Duration::from_secs(15);
/// A change of the catalog can reach every account. A sale then waits only for this many.
const AT_ONCE: usize = 4;

/// The pause of each virtual account whose last attempt has failed, and its end.
type Pauses = HashMap<u64, (Backoff, Instant)>;

pub async fn deliver_to_cluster(shared: Shared) {
    let mut pauses = Pauses::new();
    let work = async {
        loop {
            let has_worked = deliver_some(&shared, &mut pauses).await.unwrap_or_else(|problem| {
                tracing::error!(error = problem.detail, "changes cannot be delivered to the hosting cluster");
                false
            });
            if !has_worked {
                _ = timeout(LOOK, shared.service.committed.notified()).await;
            }
        }
    };
    shared.stop.run_until_cancelled(work).await;
}

/// Returns whether an attempt was due.
async fn deliver_some(shared: &Shared, pauses: &mut Pauses) -> Result<bool, Problem> {
    let mut pending = shared.read(pending_deliveries).await?;
    pauses.retain(|id, _| pending.iter().any(|one| one.virtual_account_id == *id));
    pending.retain(|one| pauses.get(&one.virtual_account_id).is_none_or(|(_, end)| *end <= Instant::now()));
    if pending.is_empty() {
        return Ok(false);
    }
    // First attempts come first, so that an account that keeps failing delays no other.
    pending.sort_by_key(|one| (pauses.get(&one.virtual_account_id).map(|(_, end)| *end), Reverse(one.since)));
    let cluster = open(&shared.read(cluster_access).await?).await;
    // If no node answers, that is the result for all.
    pending.truncate(if cluster.is_ok() { AT_ONCE } else { usize::MAX });
    let attempts = pending.iter().map(|one| attempt(shared, cluster.as_ref(), one.virtual_account_id));
    for (one, is_delivered) in pending.iter().zip(join_all(attempts).await) {
        if is_delivered? {
            pauses.remove(&one.virtual_account_id);
            continue;
        }
        let (backoff, end) = pauses.entry(one.virtual_account_id).or_insert((Backoff::default(), Instant::now()));
        *end = Instant::now() + backoff.failed(LONGEST_PAUSE);
    }
    Ok(true)
}

/// Returns whether the cluster is up to date.
async fn attempt(shared: &Shared, cluster: Result<&Cluster, &AdminError>, id: u64) -> Result<bool, Problem> {
    let failure = match (shared.read(move |snapshot| recipient(snapshot, id)).await?, cluster) {
        (None, _) => None,
        (Some(account), Ok(cluster)) => cluster.synchronize(&account.name).await.err().as_ref().map(in_words),
        (Some(_), Err(error)) => Some(in_words(error)),
    };
    shared.change("", move |snapshot, change| record_delivery(snapshot, id, failure, change)).await
}
