//! Waiting for seats. It is not stored: a product that starts again has no place.

use crate::exchange::Round;
use crate::record::Record;
use crate::renewal::Waiting;
use crate::{AgentError, Core, LicenseCount, Next};
use crate::{Claim, Now};
use serde::{Deserialize, Serialize};

/// After failures, a waiter tries as often as a holder that renews at this interval. A place lasts at least 30 s.
const PACE: u64 = 10_000;
/// The pause before the next signed request, if an answer had no key.
const WITHOUT_KEY: u64 = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Queue {
    /// `None` before the first answer.
    pub place: Option<u64>,
    /// Uptimes.
    pub until: u64,
    pub look_at: u64,
}

impl Record {
    /// The interval that limits the pauses after failures.
    pub(super) fn pace(&self) -> Option<u64> {
        self.renew_every().into_iter().chain(self.queue.map(|_| PACE)).min()
    }

    /// The next request tells the server.
    pub(super) fn stop_waiting(&mut self) {
        self.in_doubt |= self.queue.take().is_some();
        self.claims.own.waits_until = None;
    }

    /// Sets whether the next request waits, and until which uptime.
    pub(super) fn set_queue(&mut self, until: Option<u64>, now: Now) {
        let place = self.queue.and_then(|queue| queue.place);
        self.queue = until.map(|until| Queue { place, until, look_at: now.uptime });
        // A repeat would get the outcome of the other kind of request.
        self.pending.take_if(|pending| until.is_some() || pending.waits && !pending.wanted.must_be_settled());
    }

    pub(super) fn update_queue_limit(&mut self, now: Now) {
        let until = self.waits_until(now).unwrap_or(0);
        if let Some(queue) = &mut self.queue {
            queue.until = until;
        }
    }
}

impl Core {
    pub(super) fn queue(&mut self, licenses: Vec<LicenseCount>, limit_ms: u64) -> Result<Next, AgentError> {
        self.record.registration()?;
        let total = self.record.claim(licenses, self.now);
        self.record.claims.own.waits_until = Some(self.now.uptime.saturating_add(limit_ms));
        let job = self.request_total(total, None)?;
        Ok(Next::Attempt(Round::new(self, job)))
    }

    /// Whether a wait goes on. Unlike [`crate::Status::place`], this is also true while no server has answered yet.
    #[must_use]
    pub const fn is_waiting(&self) -> bool {
        self.record.claims.own.waits_until.is_some()
    }

    /// Ends a wait with the next [`crate::Call::Maintain`]. From then on, the product wants only `kept`.
    #[doc(hidden)]
    pub fn cancel_wait(&mut self, kept: Vec<LicenseCount>) {
        if !self.is_waiting() {
            return;
        }
        let kept = self.not_inherited(&kept, self.now);
        self.record.claims.own = Claim::requested(&kept);
        self.record.update_queue_limit(self.now);
        if !self.record.claims.is_shared {
            (self.record.wanted, self.schedule.unasked) = (Some(kept), true);
        }
    }

    /// Takes the place in a signed answer.
    pub(super) fn placed(&mut self, place: Option<u64>) {
        self.record.in_doubt |= place.is_some() && self.record.queue.is_none();
        match place {
            Some(place) => {
                self.waits(Waiting { place, pause_ms: if self.renewals.is_some() { 0 } else { WITHOUT_KEY } })
            }
            None if self.record.queue.take().is_some() => self.record.claims.own.waits_until = None,
            None => {}
        }
    }

    pub(super) fn waits(&mut self, Waiting { place, pause_ms }: Waiting) {
        if let Some(queue) = &mut self.record.queue {
            (queue.place, queue.look_at) = (Some(place), self.now.uptime.saturating_add(pause_ms));
        }
    }
}
