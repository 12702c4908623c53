//! The longest time without a successful request when the leader changes under load.

use super::{Clusters, Run, host_failure, sides};
use crate::system::{self, Cause, FAILOVER_CLIENTS, RETRY_AFTER, System};
use crate::turns::Figure;
use anyhow::Result;
use licraft::raft::Timings;

const CAUSES: [(&str, Cause); 2] =
    [("`kill -9` of the node, but not its supervisor", Cause::Crash), ("`ha switchover`", Cause::Switchover)];

pub fn measure(run: &Run, clusters: &mut Clusters) -> Result<String> {
    // The time of an election is random, so it needs more rounds.
    let host_rounds = run.rounds(20);
    let host_failure = host_failure::measure(run, host_rounds)?;
    let rounds = run.rounds(5);
    let trials = |system: &mut System| {
        CAUSES.iter().map(|&(what, cause)| Ok(Figure::new(what, "ms", system::failover(system, cause)?))).collect()
    };
    let others = sides::compare(run, clusters, rounds, trials, None)?;
    let (heartbeat_ms, election_min_ms) = crate::etcd::Cluster::timing_ms();
    let lease_ms = Timings::default().lease().as_millis();
    let retry_ms = RETRY_AFTER.as_millis();
    Ok(format!(
        "### Failover\n\n\
         The longest time without a successful request from {FAILOVER_CLIENTS} clients. For a host failure, each node \
         has its own network\nnamespace, and the clients repeat a request after {retry_ms} ms. \
         licraft first waits for the leader's lease of {lease_ms} ms to expire.\n\
         etcd is set to licraft's heartbeat interval of {heartbeat_ms} ms and its shortest \
         election timeout of {election_min_ms} ms. Rounds: {host_rounds}.\n\n{host_failure}\n\
         In these cases, no lease has to expire. Rounds: {rounds}.\n\n{others}"
    ))
}
