//! The longest time without a successful request when the leader changes under load.

use super::{Clusters, Run, host_failure, sides};
use crate::system::{self, Cause, FAILOVER_CLIENTS, System};
use crate::turns::Figure;
use anyhow::Result;

const CAUSES: [(&str, Cause); 2] = [("process crash", Cause::Crash), ("`ha switchover`", Cause::Switchover)];

pub fn measure(run: &Run, clusters: &mut Clusters) -> Result<String> {
    // The time of an election is random, so it needs more rounds.
    let host_rounds = run.rounds(6);
    let host_failure = host_failure::measure(run, host_rounds)?;
    let rounds = run.rounds(3);
    let trials = |system: &mut System| {
        CAUSES.iter().map(|&(what, cause)| Ok(Figure::new(what, "ms", system::failover(system, cause)?))).collect()
    };
    let others = sides::compare(run, clusters, rounds, trials, None)?;
    Ok(format!(
        "### Failover\n\n\
         This is the longest interruption for {FAILOVER_CLIENTS} clients. Rounds: {host_rounds}.\n\n{host_failure}\n\
         In these cases, no lease has to expire. Rounds: {rounds}.\n\n{others}"
    ))
}
