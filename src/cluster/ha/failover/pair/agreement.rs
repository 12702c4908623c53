//! How the nodes of a pair agree on a mode and its times. Each one applies the settings at another moment, and only one
//! may have lost the tiebreaker.

use super::view::View;
use operations::PairMode;
use std::time::{Duration, Instant};

/// What a node offers to follow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Terms {
    pub mode: PairMode,
    /// How much longer the waits are, with a tiebreaker and a slower `failover-timing`.
    pub patience: Duration,
}

impl Terms {
    /// While the tiebreaker is down for either node, both fall back to [`PairMode::Continue`].
    pub fn wanted(view: &View, misses_tiebreaker: bool) -> Self {
        let peer_misses_it = view.peer_pair().is_some_and(|pair| pair.misses_tiebreaker);
        let mode = match view.setting {
            _ if matches!(view.peer_report, Some((_, None))) => PairMode::Strict,
            PairMode::Tiebreaker(_) if misses_tiebreaker || peer_misses_it => PairMode::Continue,
            setting => setting,
        };
        Self { mode, patience: if mode.tiebreaker().is_some() { view.patience } else { Duration::ZERO } }
    }
}

/// This node's offer, and whether the peer has reported the same one since.
///
/// The nodes can never have agreed on different terms, because each would have made its offer before the other one. So
/// an agreement holds until this node changes its offer, even if the peer restarts.
#[derive(Clone, Debug)]
pub(super) struct Agreement {
    pub offer: Terms,
    pub offered: Instant,
    is_agreed: bool,
}

impl Agreement {
    pub fn new(now: Instant) -> Self {
        Self { offer: Terms::default(), offered: now, is_agreed: false }
    }

    pub fn mode(&self) -> Option<PairMode> {
        self.is_agreed.then_some(self.offer.mode)
    }

    /// Without an agreement, the peer may use the shortest times.
    pub const fn patience(&self) -> Duration {
        if self.is_agreed { self.offer.patience } else { Duration::ZERO }
    }

    pub fn make_offer(&mut self, terms: Terms, now: Instant) {
        if terms != self.offer {
            *self = Self { offer: terms, offered: now, is_agreed: false };
        }
    }

    pub fn read_report(&mut self, view: &View) {
        self.is_agreed |= match &view.peer_report {
            None => false,
            Some((_, None)) => self.offer.mode == PairMode::Strict,
            Some((asked, Some(report))) => report.pair.as_ref().is_some_and(|pair| {
                let patience = Duration::from_millis(pair.patience_ms);
                *asked > self.offered && Terms { mode: pair.mode, patience } == self.offer
            }),
        };
    }
}
