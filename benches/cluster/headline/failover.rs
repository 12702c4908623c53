//! The longest time without a successful request when the leader changes under load.

use super::{Clusters, Run, sides};
use crate::system::{self, Cause, FAILOVER_CLIENTS};
use crate::turns::Figure;
use anyhow::Result;
use licraft::raft::Timings;

const HOST_FAILURE: &str = "`kill -9` of all of the leader's processes";
const CAUSES: [(&str, Cause); 3] = [
    (HOST_FAILURE, Cause::HostFailure),
    ("`kill -9` of the node, but not its supervisor", Cause::Crash),
    ("`ha switchover`", Cause::Switchover),
];

pub fn measure(run: &Run, clusters: &mut Clusters) -> Result<String> {
    let rounds = run.rounds(5);
    let gap = |what, ms| Figure::new(what, "ms", ms);
    let table = sides::compare(
        run,
        clusters,
        rounds,
        |system| CAUSES.iter().map(|&(what, cause)| Ok(gap(what, system::failover(system, cause)?))).collect(),
        |etcd| run.runtime.block_on(etcd.failover()).map(|ms| vec![gap(HOST_FAILURE, ms)]),
    )?;
    let timings = Timings::default();
    let (heartbeat_ms, election_min_ms) = crate::etcd::Cluster::timing_ms();
    let lease_ms = timings.lease().as_millis();
    Ok(format!(
        "### Failover\n\n\
         The longest time without a successful request from {FAILOVER_CLIENTS} clients. The first row stands for a host failure.\n\
         etcd is set to licraft's heartbeat interval of {heartbeat_ms} ms and its shortest \
         election timeout of {election_min_ms} ms.\n\
         After a host failure, licraft first waits for the leader's lease of {lease_ms} ms to expire. Rounds: {rounds}.\n\n{table}"
    ))
}
