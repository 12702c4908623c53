//! The request for a vote.

use openraft::raft::VoteRequest;
use serde::{Deserialize, Serialize};
use std::fmt;
use store::{LogId, TypeConfig, Vote};

/// A candidate's request for a vote. For a transfer, openraft names the leader that has asked for the election. Nodes
/// send only a flag, so the receiver works out which leader that was.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ballot {
    pub vote: Vote,
    pub last_log_id: Option<LogId>,
    /// Whether a leader has asked for this election.
    #[serde(default)]
    pub leadership_transfer: bool,
}

impl Ballot {
    #[must_use]
    pub const fn new(vote: Vote, last_log_id: Option<LogId>) -> Self {
        Self { vote, last_log_id, leadership_transfer: false }
    }

    /// The request for a voter whose own vote is `own`.
    ///
    /// A transfer overrides the voter's lease only if it comes from the leader that has this lease. The successor of
    /// that leader has its entries, and stands for the next term. A delayed transfer from an earlier leader does not.
    pub(super) fn for_voter(self, own: Vote) -> VoteRequest<TypeConfig> {
        let is_next_term = self.vote.leader_id.term.checked_sub(1) == Some(own.leader_id.term);
        let has_entries = self.last_log_id.is_some_and(|last| last.leader_id == own.leader_id);
        let is_authorized = self.leadership_transfer && own.committed && is_next_term && has_entries;
        VoteRequest {
            vote: self.vote,
            last_log_id: self.last_log_id,
            leadership_transfer_from: is_authorized.then_some(own),
        }
    }
}

impl From<VoteRequest<TypeConfig>> for Ballot {
    fn from(VoteRequest { vote, last_log_id, leadership_transfer_from }: VoteRequest<TypeConfig>) -> Self {
        Self { vote, last_log_id, leadership_transfer: leadership_transfer_from.is_some() }
    }
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let last = self.last_log_id.map_or_else(|| "None".to_owned(), |id| id.to_string());
        write!(f, "{{vote:{}, last_log:{last}, leadership_transfer:{}}}", self.vote, self.leadership_transfer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use store::LeaderId;

    #[test]
    fn only_a_transfer_from_the_present_leader_overrides_its_lease() {
        let last_log_id = Some(LogId { leader_id: LeaderId { term: 4, node_id: 1 }, index: 9 });
        let transfer = Ballot { vote: Vote::new(5, 2), last_log_id, leadership_transfer: true };
        let overrides = |ballot: &Ballot, own| ballot.clone().for_voter(own).leadership_transfer_from == Some(own);
        assert!(overrides(&transfer, Vote::new_committed(4, 1)));
        assert!(!overrides(&transfer, Vote::new_committed(4, 3)), "another leader of the same term");
        assert!(!overrides(&transfer, Vote::new_committed(5, 1)), "the same node, elected again");
        assert!(!overrides(&Ballot { vote: Vote::new(6, 2), ..transfer.clone() }, Vote::new_committed(4, 1)));
        assert!(!overrides(&Ballot::new(transfer.vote, last_log_id), Vote::new_committed(4, 1)));
    }
}
