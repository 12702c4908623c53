//! Learns the hosting cluster's new CA after a key rotation, because the old CA vouches for it for only 90 days.

use super::host::{open, problem};
use crate::hosting::{ClusterAccess, cluster_access, hosting_cluster, replace_cluster_ca};
use crate::shared::Shared;
use connectors::notice::Backoff;
use net::Problem;
use std::time::Duration;

/// Central trusts the key of a removed node for at most this long while it reaches the cluster.
const CHECK_EVERY: Duration = Duration::from_secs(3_600);

pub async fn follow_cluster_ca(shared: Shared) {
    let mut backoff = Backoff::default();
    loop {
        let Some(result) = shared.stop.run_until_cancelled(update(&shared)).await else { return };
        let pause = match result {
            Ok(()) => {
                backoff.succeeded();
                CHECK_EVERY
            }
            Err(problem) => {
                tracing::warn!(error = problem.detail, "the CA of the hosting cluster cannot be checked");
                backoff.failed(CHECK_EVERY)
            }
        };
        shared.stop.run_until_cancelled(tokio::time::sleep(pause)).await;
    }
}

async fn update(shared: &Shared) -> Result<(), Problem> {
    if shared.read(hosting_cluster).await?.is_none() {
        return Ok(());
    }
    let old = shared.read(cluster_access).await?;
    let cluster = open(&old).await.map_err(problem)?;
    let new = ClusterAccess { cluster_ca: cluster.current_ca().await.map_err(problem)?, ..old.clone() };
    if new.cluster_ca == old.cluster_ca {
        return Ok(());
    }
    // During a rotation, the nodes that central calls may not have their new certificates yet.
    open(&new).await.map_err(problem)?;
    let replace =
        move |snapshot: &_, change: &mut _| replace_cluster_ca(snapshot, &old.cluster_ca, new.cluster_ca, change);
    shared.change("central", replace).await
}
