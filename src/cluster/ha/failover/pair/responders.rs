//! Tells the tiebreaker from another machine with its address.

use std::collections::VecDeque;
use std::net::IpAddr;

/// A gateway that balances its load answers with up to four hardware addresses.
const MAX_KNOWN: usize = 8;
/// In this many rounds, the tiebreaker is asked twice. If two nodes take turns, each would learn only one of two addresses.
const LEARNING_ROUNDS: u32 = 8;

/// The hardware addresses that answer for one tiebreaker.
///
/// A node that is moved to another VLAN can find the tiebreaker's address there too. So a hardware address counts
/// only after the peer has answered in the same round, which shows that both nodes are still on one link.
pub(super) struct Responders {
    pub tiebreaker: IpAddr,
    known: VecDeque<String>,
    /// An unknown hardware address that has answered in this round.
    candidate: Option<String>,
    has_changed: bool,
    rounds: u32,
}

impl Responders {
    pub const fn new(tiebreaker: IpAddr) -> Self {
        Self { tiebreaker, known: VecDeque::new(), candidate: None, has_changed: false, rounds: 0 }
    }

    /// Whether no hardware address counts yet.
    pub fn is_unknown(&self) -> bool {
        self.known.is_empty()
    }

    /// Records a reply, and returns whether it counts.
    pub fn accept(&mut self, hardware: String) -> bool {
        if !self.known.iter().any(|known| vip::is_same_gateway(known, &hardware)) {
            self.candidate = Some(hardware);
            self.has_changed |= !self.is_unknown();
            return false;
        }
        true
    }

    /// Starts a round, and returns whether the peer must be asked too, because the hardware address changes.
    pub fn start_round(&mut self) -> bool {
        self.candidate = None;
        self.rounds = if self.is_unknown() { 0 } else { self.rounds.saturating_add(1) };
        self.has_changed
    }

    /// How often to ask the tiebreaker in this round.
    pub fn requests(&self) -> u32 {
        if (1..=LEARNING_ROUNDS).contains(&self.rounds) { 2 } else { 1 }
    }

    /// Records that the peer has answered in this round, and returns whether that makes a reply count.
    pub fn confirm(&mut self) -> bool {
        let Some(hardware) = self.candidate.take() else { return false };
        self.known.push_front(hardware);
        self.known.truncate(MAX_KNOWN);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_hardware_counts_only_after_the_peer_has_answered_in_the_same_round() {
        let mut responders = Responders::new([10, 0, 0, 1].into());
        assert!(!responders.start_round() && !responders.accept("stranger".into()));
        assert!(!responders.start_round() && !responders.accept("router".into()) && responders.confirm());
        assert!(responders.accept("router".into()) && !responders.start_round());
        assert!(!responders.accept("stranger".into()));
        assert!(responders.start_round() && !responders.confirm());
        assert!(!responders.accept("replacement".into()) && responders.confirm());
        let accepted = ["router", "replacement", "stranger"].map(|hardware| responders.accept(hardware.into()));
        assert_eq!(accepted, [true, true, false]);
    }
}
