//! What is due when, and the pauses after failures.

use crate::exchange::{Job, Round};
use crate::record::Wanted;
use crate::time::{DAY, HOUR, MINUTE};
use crate::{AgentError, Call, Core, Next, Now};
use crypto::random;

/// An ID certificate is renewed this long after its start.
const RENEW_ID_AFTER: u64 = 180 * DAY;
/// The shortest and the longest pause between rounds.
const FIRST_PAUSE: u64 = 5_000;
const LAST_PAUSE: u64 = 15 * MINUTE;
/// A product without a battery for its clock must remember how long it has used what it has borrowed.
const SAVE_TIME_EVERY: u64 = 10 * MINUTE;
/// The same for a license with an end. Most products have one for years, so this spares their flash memory.
const SAVE_TIME_OF_TERM_EVERY: u64 = HOUR;
/// After a failed write.
const SAVE_AGAIN_EVERY: u64 = MINUTE;
/// A license that has ended may be renewed at any time, and a server may get the proof that it lacks.
const ASK_FOR_ENDED_EVERY: u64 = HOUR;

/// Exponential backoff with jitter: each pause is random, between half and all of a value that doubles.
#[derive(Debug)]
pub struct Retry {
    now: u64,
    last: u64,
}

impl Retry {
    #[must_use]
    pub const fn new(first: u64, last: u64) -> Self {
        Self { now: first, last }
    }

    pub fn next(&mut self, at_least: u64) -> u64 {
        let half = self.now / 2;
        self.now = (self.now * 2).min(self.last);
        at_least.max(half + u64::from_le_bytes(random::bytes()) % (half + 1))
    }
}

pub(super) struct Schedule {
    retry: Retry,
    /// No round starts before this age.
    paused_until: u64,
    /// The product has not asked for its licenses since its start.
    pub unasked: bool,
    /// A server that sends an old certificate must not cause a flood.
    pub id_renewed: u64,
    /// Random, so that not all products connect at once.
    spread: u64,
    /// The error of the last round, if no server has answered it.
    pub outage: Option<AgentError>,
}

impl Schedule {
    pub(super) fn new() -> Self {
        Self {
            retry: Retry::new(FIRST_PAUSE, LAST_PAUSE),
            paused_until: 0,
            unasked: true,
            id_renewed: 0,
            outage: None,
            spread: u64::from_le_bytes(random::bytes()),
        }
    }
}

enum Duty {
    Call(Call),
    Repeat,
    SaveTime,
    StopWaiting,
    Correct(Vec<crate::LicenseCount>),
}

impl Core {
    /// The milliseconds until [`Call::Maintain`] has something to do; at most 15 minutes.
    #[must_use]
    pub fn due_in(&self, now: Now) -> u64 {
        self.duty(now).map_or(LAST_PAUSE, |(wait, _)| wait.min(LAST_PAUSE))
    }

    /// As after a start: ends the pause after a failure, and asks for what the product lacks.
    pub fn resume(&mut self) {
        self.schedule = Schedule::new();
        self.record.resume_claim();
    }

    /// When to renew the authorization.
    fn next_contact(&self, now: Now) -> Option<u64> {
        let (record, last) = (&self.record, self.record.authorization.as_ref()?);
        // A date that had passed when the answer came must not cause a flood.
        let contacted = record.last_contact.unwrap_or_default();
        let end = record.next_end(contacted, now).unwrap_or(u64::MAX);
        let borrowed = last.licenses.iter().filter_map(|one| one.borrowed_until).filter(|end| *end > last.authorized);
        let room =
            (last.next_contact.saturating_sub(last.authorized) / 10).min(end.saturating_sub(last.next_contact) / 2);
        let planned = last.next_contact.saturating_add(self.schedule.spread % (room.min(LAST_PAUSE) + 1));
        let ended = record.grants(now).any(|grant| grant.count.is_err());
        let again = ended.then(|| last.authorized.saturating_add(ASK_FOR_ENDED_EVERY));
        Some(borrowed.chain(again).fold(planned, u64::min).max(contacted.saturating_add(1_000)).min(end))
    }

    /// The next duty, and the time until then. Of those that are due, the first one wins.
    fn duty(&self, now: Now) -> Option<(u64, Duty)> {
        let (record, schedule) = (&self.record, &self.schedule);
        let until = |date: u64| date.saturating_sub(record.time.estimate(now));
        let asks = record.registration.is_some() && (record.in_doubt || schedule.unasked && record.differs());
        let contact = self.next_contact(now).map(until);
        let id_pause = schedule.id_renewed.saturating_add(LAST_PAUSE).saturating_sub(record.time.age(now));
        let call = |wait: Option<u64>, call| wait.map(|wait| (wait, Duty::Call(call)));
        let requests = [
            record.registering.clone().map(|(token, new_key)| (0, Duty::Call(Call::Register { token, new_key }))),
            record.correction(now).map(|total| (0, Duty::Correct(total))),
            record.pending.as_ref().map(|pending| match &pending.wanted {
                // An open request that gave seats back is replaced by one that takes them again.
                Wanted::Authorize { licenses, .. } if asks && *licenses != record.wanted() => {
                    (0, Duty::Call(Call::Renew))
                }
                _ => (0, Duty::Repeat),
            }),
            call(
                record.registration.as_ref().map(|r| until(r.certificate.not_before + RENEW_ID_AFTER).max(id_pause)),
                Call::RenewId { new_key: false },
            ),
            call(if asks { Some(0) } else { contact }, Call::Renew),
            call(record.until_renewal(now), Call::RenewSeats),
            call(record.queue.map(|queue| queue.look_at.saturating_sub(now.uptime)), Call::RenewSeats),
            call(record.until_report(now), Call::Report { token: None }),
        ];
        let pause = schedule.paused_until.saturating_sub(record.time.age(now));
        let requests = requests
            .into_iter()
            .flatten()
            .filter(|_| !record.urls.is_empty())
            .map(|(wait, duty)| (wait.max(pause), duty));
        let save_every = match record.borrowed().is_empty() {
            false => Some(SAVE_TIME_EVERY),
            true => record.next_end(0, now).map(|_| SAVE_TIME_OF_TERM_EVERY),
        };
        let saves = [
            save_every.map(|every| every.saturating_sub(record.time.passed(now))),
            record.has_passed_an_end(now).then_some(0),
            self.storage.failure.as_ref().map(|_| self.storage.retry_at.saturating_sub(now.uptime)),
        ];
        let limit = record.queue.map(|queue| (queue.until.saturating_sub(now.uptime), Duty::StopWaiting));
        limit
            .into_iter()
            .chain(requests)
            .chain(saves.into_iter().flatten().map(|wait| (wait, Duty::SaveTime)))
            .min_by_key(|(wait, _)| *wait)
    }

    pub(super) fn maintain(&mut self) -> Result<Next, AgentError> {
        let mut next = match self.duty(self.now) {
            Some((0, Duty::Call(call))) => self.prepare(call).map_err(|error| self.give_up(error))?,
            Some((0, Duty::StopWaiting)) => {
                let outage = self.schedule.outage.take().filter(|_| self.is_waiting());
                self.record.stop_waiting();
                self.unsaved = true;
                return outage.map_or_else(|| self.maintain(), Err);
            }
            Some((0, Duty::Correct(total))) => {
                let job = self.request_total(total, None)?;
                Next::Attempt(Round::new(self, job))
            }
            Some((0, Duty::Repeat)) => Next::Attempt(Round::new(self, Job::Numbered)),
            Some((0, Duty::SaveTime)) => {
                (self.unsaved, self.storage.retry_at) = (true, self.now.uptime.saturating_add(SAVE_AGAIN_EVERY));
                Next::OK
            }
            _ => {
                self.storage.optional = self.storage.failure.is_some();
                Next::OK
            }
        };
        if let Next::Attempt(round) = &mut next {
            // The product must hear of the end of a lease, and a report must not delay the next renewal.
            let renewal = self.record.until_renewal(self.now).filter(|_| matches!(round.job, Job::Report(_)));
            round.latest = self.now.uptime.saturating_add(renewal.unwrap_or(self.record.until_lease_ends(self.now)));
        }
        Ok(next)
    }

    pub(super) fn succeeded(&mut self) {
        self.schedule.outage = None;
        self.silence = None;
        (self.schedule.retry, self.schedule.paused_until) = (Retry::new(FIRST_PAUSE, LAST_PAUSE), 0);
        (self.record.silent_since, self.record.last_failure) = (None, None);
    }

    pub(super) fn hold_off(&mut self) {
        let pause = self.schedule.retry.next(0);
        self.wait_at_least(pause);
    }

    pub(super) fn wait_at_least(&mut self, pause: u64) {
        let pause = pause.min(LAST_PAUSE).min(self.record.pace().map_or(u64::MAX, |every| every / 4));
        let time = self.time();
        let pause = self.record.next_end(time, self.now).map_or(pause, |end| pause.min(end - time));
        self.schedule.paused_until =
            self.schedule.paused_until.max(self.record.time.age(self.now).saturating_add(pause));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_double_up_to_a_limit_with_jitter_and_respect_the_server() {
        let mut retry = Retry::new(100, 400);
        for whole in [100, 200, 400, 400] {
            let wait = retry.next(0);
            assert!((whole / 2..=whole).contains(&wait), "{wait} of {whole}");
        }
        assert_eq!(retry.next(9_000), 9_000);
    }
}
