//! Waiting for seats. It is not stored: a product that starts again has no place.

use crate::exchange::Round;
use crate::record::Record;
use crate::renewal::Waiting;
use crate::{AgentError, Core, LicenseCount, Next};

/// After failures, a waiter tries as often as a holder that renews at this interval. A place lasts at least 30 s.
const PACE: u64 = 10_000;
/// The pause before the next signed request, if an answer had no key.
const WITHOUT_KEY: u64 = 1_000;

#[derive(Clone, Copy, Debug)]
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
    }
}

impl Core {
    pub(super) fn queue(&mut self, licenses: Vec<LicenseCount>, limit_ms: u64) -> Result<Next, AgentError> {
        // A repeat would get the outcome of a request that did not wait.
        self.record.pending = None;
        let (job, look_at) = (self.authorize(licenses, None)?, self.now.uptime);
        self.record.queue = Some(Queue { place: None, until: look_at.saturating_add(limit_ms), look_at });
        Ok(Next::Attempt(Round::new(self, job)))
    }

    /// Ends a wait with the next [`crate::Call::Maintain`]. From then on, the product wants only `kept`.
    #[doc(hidden)]
    pub fn cancel_wait(&mut self, kept: Vec<LicenseCount>) {
        if let Some(queue) = &mut self.record.queue {
            (queue.until, self.record.wanted, self.schedule.unasked) = (0, Some(kept), true);
        }
    }

    /// Takes the place in a signed answer.
    pub(super) fn placed(&mut self, place: Option<u64>) {
        self.record.in_doubt |= place.is_some() && self.record.queue.is_none();
        match place {
            Some(place) => {
                self.waits(Waiting { place, pause_ms: if self.renewals.is_some() { 0 } else { WITHOUT_KEY } })
            }
            None => self.record.queue = None,
        }
    }

    pub(super) fn waits(&mut self, Waiting { place, pause_ms }: Waiting) {
        if let Some(queue) = &mut self.record.queue {
            (queue.place, queue.look_at) = (Some(place), self.now.uptime.saturating_add(pause_ms));
        }
    }
}
