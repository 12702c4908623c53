//! The longest time without a successful request when the leader is killed under load.

use super::{Clusters, Run, sides};
use crate::system::{self, FAILOVER_CLIENTS};
use crate::turns::Figure;
use anyhow::Result;
use licraft::raft::Timings;

pub fn measure(run: &Run, clusters: &mut Clusters) -> Result<String> {
    let rounds = run.rounds(5);
    let gap = |ms| vec![Figure::new("longest gap", "ms", ms)];
    let table = sides::compare(
        run,
        clusters,
        rounds,
        |system| system::failover(system, false).map(gap),
        |etcd| run.runtime.block_on(etcd.failover()).map(gap),
    )?;
    let timings = Timings::default();
    let (heartbeat_ms, election_min_ms) = crate::etcd::Cluster::timing_ms();
    let lease_ms = timings.lease().as_millis();
    Ok(format!(
        "### Failover\n\n\
         The longest time without a successful request from {FAILOVER_CLIENTS} clients after `kill -9` of the leader. \
         licraft's supervisor is killed\n\
         too, as in a host failure. etcd is set to licraft's heartbeat interval of {heartbeat_ms} ms and its shortest \
         election timeout of {election_min_ms} ms.\n\
         licraft first waits for the leader's lease of {lease_ms} ms to expire. Rounds: {rounds}.\n\n{table}"
    ))
}
