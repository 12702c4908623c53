//! Decides what two data nodes without a witness can promise.

use super::facts::{Facts, Member};
use super::self_report::{PairReport, SelfReport};
use operations::PairMode;

impl Member {
    /// `None` for a witness, an older version, and a member that does not answer.
    pub(crate) fn report(&self) -> Option<SelfReport> {
        SelfReport::of(self.probing.as_ref()?)
    }

    pub(crate) fn pair(&self) -> Option<PairReport> {
        self.report()?.pair
    }
}

impl Facts {
    /// The other node, if the cluster is two data nodes without a witness.
    #[must_use]
    pub fn peer(&self) -> Option<&Member> {
        // A node that has only joined, or that was removed and has lost its vote, takes no part.
        let takes_part = |member: &&Member| member.replicates && (!member.retired || self.votes(member.id));
        let members: Vec<&Member> = self.members.iter().filter(takes_part).collect();
        let [one, other] = members[..] else { return None };
        let peer = if one.id == self.me { other } else { one };
        let is_pair = members.iter().all(|member| !member.witness && !member.retired);
        (is_pair && members.iter().any(|member| member.id == self.me)).then_some(peer)
    }

    /// The reports of both nodes, while they are in contact and both vote.
    fn pair_reports(&self) -> Option<[PairReport; 2]> {
        let (this, peer) = (self.this()?, self.peer()?);
        if !peer.here || !self.votes(this.id) || !self.votes(peer.id) {
            return None;
        }
        Some([this.pair()?, peer.pair()?])
    }

    /// Whether the nodes have yet to tell each other that they would follow their mode.
    pub(super) fn pair_is_pending(&self) -> bool {
        let Some((this, peer)) = self.this().zip(self.peer()) else { return false };
        let exchange_reports = this.report().is_some() && peer.report().is_some() && self.active.is_some();
        let both_vote = self.votes(this.id) && self.votes(peer.id);
        let is_ready = |member: &Member| member.pair().is_some_and(|pair| pair.is_ready);
        exchange_reports && both_vote && !(is_ready(this) && is_ready(peer))
    }

    /// Whether this node would continue if `member` failed right after it has got its vote.
    pub(super) fn could_lose(&self, member: &Member) -> bool {
        let is_peer = self.peer().is_some_and(|peer| peer.id == member.id);
        let report = self.this().and_then(Member::report);
        !is_peer || report.is_none_or(|report| report.pair.is_some_and(|pair| pair.is_ready))
    }

    /// For how many seconds the contact with a standby that was lost must be steady before it votes again.
    pub(super) fn probation(&self, member: &Member) -> Option<u64> {
        let active = self.active_member().filter(|active| active.id != member.id && !self.votes(member.id))?;
        active.report()?.probation_seconds
    }

    /// Whether either node would continue without the other one, by means of the tiebreaker.
    pub(super) fn tiebreaker_decides(&self) -> bool {
        let decides = |pair: PairReport| pair.is_ready && matches!(pair.mode, PairMode::Tiebreaker(_));
        self.pair_reports().is_some_and(|reports| reports.into_iter().all(decides))
    }

    /// Whether either node would turn the other one off, and then continue.
    pub(crate) fn fencing_decides(&self) -> bool {
        self.pair_reports().is_some_and(|reports| reports.iter().all(|pair| pair.is_ready && pair.peer_has_fence))
    }

    /// The nodes of a pair that get no answer from the tiebreaker.
    #[must_use]
    pub fn missing_tiebreaker(&self) -> Vec<&Member> {
        let misses = |member: &&Member| member.here && member.pair().is_some_and(|pair| pair.misses_tiebreaker);
        self.members.iter().filter(misses).collect()
    }

    /// Whether the active node makes changes that no other node must store.
    #[must_use]
    pub fn has_one_copy(&self) -> bool {
        let is_sole_voter = |active: u64| self.voters.iter().all(|voters| voters.iter().eq([&active]));
        let stores =
            |member: &Member| member.is_able() && member.slow_disk().is_none() && self.probation(member).is_none();
        let is_missed = self.members.iter().any(|member| member.replicates && !member.retired && !stores(member));
        self.active.is_some_and(is_sole_voter) && is_missed
    }
}
