//! When the requests were sent that the other nodes have really answered.
//!
//! openraft matches the responses of a stream to its requests by log id. So one response also counts for later requests
//! without entries, which the peer may never have received. After a pause, that would revive an expired lease.

use super::peer::Appended;
use openraft::raft::StreamAppendError;
use parking_lot::RwLock;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

/// For each node, the sending time of the newest request for which it has accepted this node as its leader.
#[derive(Default)]
pub(super) struct Acknowledgements(RwLock<BTreeMap<u64, Instant>>);

impl Acknowledgements {
    pub fn record(&self, node: u64, sent: Instant, response: &Appended) {
        if !matches!(response, Err(StreamAppendError::HigherVote(_))) {
            self.0.write().entry(node).and_modify(|known| *known = sent.max(*known)).or_insert(sent);
        }
    }

    pub fn of(&self, node: u64) -> Option<Instant> {
        self.0.read().get(&node).copied()
    }

    /// The newest time up to `limit` that a majority of `voters` has acknowledged. The leader agrees with itself.
    pub fn of_quorum(&self, voters: &BTreeSet<u64>, leader: u64, limit: Instant) -> Option<Instant> {
        let known = self.0.read();
        let times =
            || voters.iter().filter_map(|id| Some(if *id == leader { limit } else { limit.min(*known.get(id)?) }));
        times().filter(|at| 2 * times().filter(|other| other >= at).count() > voters.len()).max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn only_the_responses_of_a_majority_count() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let known = Acknowledgements::default();
        let quorum = |voters: &[u64]| known.of_quorum(&voters.iter().copied().collect(), 1, at(9));
        assert_eq!([quorum(&[1]), quorum(&[1, 2, 3])], [Some(at(9)), None]);
        for (node, seconds) in [(2, 2), (2, 1), (3, 3)] {
            known.record(node, at(seconds), &Ok(None));
        }
        known.record(2, at(8), &Err(StreamAppendError::HigherVote(store::Vote::new_committed(2, 2))));
        assert_eq!([quorum(&[1, 2]), quorum(&[2, 3]), quorum(&[1, 2, 3])], [2, 2, 3].map(|n| Some(at(n))));
    }
}
