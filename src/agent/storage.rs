//! What the core does when its state cannot be saved.
//!
//! A change that the product asks for is saved first, or taken back. All else goes on from memory: to the server, a
//! product that starts again without those changes looks like a restored backup.

use crate::message::LicenseCount;
use crate::record::Record;
use crate::renewal::SeatKey;
use crate::{AgentError, Call, Core, Next, Now, Waits};

#[derive(Default)]
pub(super) struct Storage {
    /// Why the last write has failed.
    pub failure: Option<String>,
    /// The uptime at which [`Call::Maintain`] tries again, and tells the product.
    pub retry_at: u64,
    /// Until the change of a call is saved.
    pub undo: Option<Box<Undo>>,
    /// The call in progress succeeds without the disk.
    pub optional: bool,
}

pub(super) struct Undo {
    record: Record,
    renewals: Option<(SeatKey, u64)>,
    unasked: bool,
}

impl Record {
    /// Whether something has ended since the time was last saved.
    pub(super) fn has_passed_an_end(&self, now: Now) -> bool {
        let Some(last) = &self.authorization else { return false };
        let of_licenses =
            self.grants(now).flat_map(|grant| [grant.valid_until, grant.enforce_from, grant.license.borrowed_until]);
        let mut ends = of_licenses.chain([Some(last.expires), last.enforce_from, last.limit]).flatten();
        ends.any(|end| self.time.last() < end && end <= self.time.estimate(now))
    }
}

impl Core {
    pub(super) fn begin_change(&mut self) {
        self.storage.undo = (!self.simulated).then(|| {
            Undo { record: self.record.clone(), renewals: self.renewals.clone(), unasked: self.schedule.unasked }.into()
        });
    }

    pub(super) fn not_saved(&mut self, why: String, next: Next) -> Next {
        self.storage.failure = Some(why.clone());
        match (self.storage.undo.take(), next) {
            (Some(undo), _) => {
                (self.record, self.renewals, self.schedule.unasked) = (undo.record, undo.renewals, undo.unasked);
                Next::Done(Err(AgentError::State(why)))
            }
            (None, Next::Done(Ok(()))) if !self.storage.optional => Next::Done(Err(AgentError::State(why))),
            (None, next) => next,
        }
    }
}

/// For `licraft-client`, which keeps the state in a folder.
#[doc(hidden)]
impl Core {
    /// Takes the result of a write.
    pub fn stored(&mut self, result: Result<(), String>) {
        self.record.renamed &= result.is_err();
        self.storage.failure = result.err();
    }

    /// Whether the state must be saved now, so that a clock that is set back cannot undo an end that the product sees.
    pub fn note_ends(&mut self, now: Now) -> bool {
        let passed = !matches!(self.waits, Waits::Saved(_)) && self.record.has_passed_an_end(now);
        if passed {
            self.record.time.tick(now);
        }
        passed
    }

    /// Whether `call` requests what the product wants already.
    #[must_use]
    pub fn wants(&self, call: &Call) -> bool {
        let Call::Request(asked) = call else { return false };
        let within = |some: &[LicenseCount], all: &[LicenseCount]| some.iter().all(|l| l.count == 0 || all.contains(l));
        let wanted = self.record.wanted();
        self.record.registration.is_some() && !self.record.renamed && within(asked, &wanted) && within(&wanted, asked)
    }
}
