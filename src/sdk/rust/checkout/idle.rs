//! The idleness of a checkout, and its way back to seats that were reclaimed or freed.

use super::{Checkout, Holder};
use crate::now;
use agent::{AgentError, Call, Core, LicenseCount};
use std::time::{Duration, Instant};

/// How often a caller looks for the result of the thread's request.
const POLL: Duration = Duration::from_millis(20);
/// How long the other checkouts of a directory may take to give up a freed seat. They need two rounds of a second.
const OTHERS_GIVE_UP_WITHIN: Duration = Duration::from_secs(5);

/// The request for reclaimed seats. The thread of the checkout makes it, so that a caller can poll and cancel.
#[derive(Default)]
pub(super) enum Comeback {
    #[default]
    None,
    Running,
    Failed(AgentError),
}

fn is_freed(error: &AgentError) -> bool {
    error.code() == "seat-freed"
}

impl Checkout {
    /// Reports that the product does no licensed work until the next [`Checkout::ensure`]. After the administrator's idle
    /// timeout, its seats go to those who wait for them. Repeated calls keep the time of the first one.
    pub fn idle(&self) {
        self.client().with_core(|core| core.begin_idleness(now()));
    }

    /// Ends the idleness, and requests reclaimed seats. Returns false if that takes longer than `timeout`.
    pub(super) fn wake(&self, timeout: Duration) -> Result<bool, AgentError> {
        let begun = Instant::now();
        // From here on, no further seat is given up.
        self.client().with_core(Core::end_idleness);
        while !self.has_ended() && self.holder.is_coming_back()? {
            // The comeback has a limit of its own.
            *self.lost_since.lock() = None;
            let Some(left) = timeout.checked_sub(begun.elapsed()) else { return Ok(false) };
            std::thread::sleep(left.min(POLL));
        }
        Ok(true)
    }
}

impl Holder {
    fn reclaimed(&self) -> Vec<LicenseCount> {
        self.client.inner.lock().core.reclaimed().into()
    }

    /// Whether missing seats must wait for the next [`Checkout::ensure`].
    pub(super) fn is_resting(&self) -> bool {
        let core = &self.client.inner.lock().core;
        core.is_idle() || !core.reclaimed().is_empty()
    }

    pub(super) fn has_freed_seats(&self) -> bool {
        !self.client.inner.lock().core.freed_seats().is_empty()
    }

    /// Gets the licenses for a product that shows that it works, by a new checkout or by [`Checkout::ensure`]. Only
    /// such a product may have a freed seat again, and the server denies that seat until it has been released.
    pub(super) fn acquire_for_work(&self) -> Result<(), AgentError> {
        let begun = Instant::now();
        let result = self.acquire_in_time(self.wait);
        if !result.as_ref().is_err_and(is_freed) {
            return result;
        }
        let status = self.client.status();
        let mut held = self.request();
        held.retain(|wanted| status.count(&wanted.tag) >= wanted.count);
        self.client.call(Call::Request(held))?;
        let released = Instant::now();
        while self.denial().as_ref().is_some_and(is_freed) && released.elapsed() < OTHERS_GIVE_UP_WITHIN {
            self.client.interrupt.sleep(POLL)?;
        }
        self.acquire_in_time(self.wait.saturating_sub(begun.elapsed()))
    }

    /// Starts the request if it is needed, or returns its failure.
    fn is_coming_back(&self) -> Result<bool, AgentError> {
        let mut comeback = self.comeback.lock();
        match std::mem::take(&mut *comeback) {
            Comeback::Failed(error) => return Err(error),
            Comeback::None if self.reclaimed().is_empty() => return Ok(false),
            Comeback::None => self.client.interrupt.wake(),
            Comeback::Running => {}
        }
        *comeback = Comeback::Running;
        Ok(true)
    }

    /// The thread's part.
    pub(super) fn come_back_if_asked(&self) {
        if !matches!(*self.comeback.lock(), Comeback::Running) {
            return;
        }
        let reclaimed = self.reclaimed();
        let result = self.acquire_for_work();
        if result.is_err() {
            // The agent would otherwise retry, and take seats that nobody uses.
            self.client.with_core(|core| reclaimed.into_iter().for_each(|seats| core.surrender(seats, now())));
        }
        *self.comeback.lock() = result.map_or_else(Comeback::Failed, |()| Comeback::None);
    }
}
