//! A round of attempts: it ends with a trusted answer, or when the time is up. Each attempt has a new signature.

use crate::idle::Reclaim;
use crate::message::{AnswerBody, RefusedAnswer, SignedAnswer};
use crate::record::{Pending, Wanted};
use crate::silence::SHORTEST_WAIT;
use crate::{AgentError, Call, Core, Directory, Failure, Next, Now, Request, Retry};

/// The pause between two passes through the addresses doubles from the first value to the last.
const FIRST_PAUSE: u64 = 100;
const LAST_PAUSE: u64 = 10_000;
/// How long a server holds the renewal of a waiter.
const HELD_POLL: u64 = 1_000;
/// The takeover of a pair, which is the slowest failover with the default timing, ends within this time.
const FAILOVER: u64 = 8_000;
/// The timeout of one attempt.
pub(super) const ATTEMPT: u64 = 10_000;

const OLD_DATA: &str = "it is a copy of this server, with other data";

/// Why an attempt has failed. This decides where and when the next one goes.
#[derive(Clone, Copy)]
enum Setback {
    /// No node serves at this address, but one may at the next.
    NotHere,
    /// The active node has failed. Another address may lead to the same node, so it must wait too.
    ServerError,
    /// The active node asks for patience.
    Busy,
}

/// Which request a round sends. The record has its content.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Job {
    Register,
    /// Registers with the ID certificate, at a server that was restored from an older backup.
    ComeBack,
    Numbered,
    RenewSeats,
    /// With a token.
    Report(Option<String>),
}

pub(super) struct Round {
    pub job: Job,
    /// The call that waits for this outcome, and its time limit in the queue.
    pub then: Option<(Call, Option<u64>)>,
    /// How often the request has started again with another number or instance.
    pub restarts: u32,
    /// The last attempt: when it was sent, and the SHA-256 of its payload.
    pub sent: Now,
    request: [u8; 32],
    started: u64,
    /// The uptime at which even a running attempt ends, so that the product can care for its seats.
    pub latest: u64,
    retry: Retry,
    /// The attempt only asks for the time.
    asks_time: bool,
    /// The time was corrected since the last pause.
    corrected: bool,
    next_key_signs: bool,
    /// How many addresses in a row do not fit the settings.
    pub mismatches: usize,
    /// An unsigned error that ends the round, unless another address serves in this pass.
    refusal: Option<RefusedAnswer<'static>>,
    /// The uptime at which the last pause has ended.
    pass_began: u64,
    /// A server has asked for a pause until this uptime.
    quiet_until: u64,
}

impl Round {
    pub(super) fn new(core: &Core, job: Job) -> Box<Self> {
        let last_pause = core.record.pace().map_or(LAST_PAUSE, |every| LAST_PAUSE.min(every / 2));
        Box::new(Self {
            // A token is sent only to a server whose certificate is known to be valid now.
            asks_time: !core.simulated && core.token(&job).is_some(),
            job,
            then: None,
            restarts: 0,
            sent: core.now,
            request: [0; 32],
            started: core.now.uptime,
            latest: u64::MAX,
            retry: Retry::new(FIRST_PAUSE, last_pause),
            corrected: false,
            next_key_signs: false,
            mismatches: 0,
            refusal: None,
            pass_began: core.now.uptime,
            quiet_until: 0,
        })
    }

    pub(super) fn then(mut self: Box<Self>, call: Call, wait_ms: Option<u64>) -> Box<Self> {
        self.then = Some((call, wait_ms));
        self
    }

    /// Goes on at once with another request.
    pub(super) fn with(mut self: Box<Self>, job: Job) -> Next {
        // A removed instance learns nothing about its next key.
        self.next_key_signs &= self.job == job;
        self.job = job;
        Next::Attempt(self)
    }
}

impl Core {
    pub(super) fn attempt(&mut self, round: &mut Round) -> Result<Request, AgentError> {
        let idle = self.idle_seats();
        let (body, request) = match (&round.job, &mut self.renewals) {
            (Job::RenewSeats, Some((key, counter))) => {
                *counter += 1;
                key.request_with(&self.record.registration()?.instance, *counter, self.record.queue.is_some(), &idle)
            }
            (job, _) if round.asks_time => self.signed(job, self.time_question(job), round.next_key_signs)?,
            (job, _) => self.signed(job, self.payload(job)?, round.next_key_signs)?,
        };
        (round.sent, round.request) = (self.now, request);
        self.has_sent_first_request |= round.job == Job::Register && !round.asks_time && self.first_request.is_some();
        self.await_response(self.now.uptime + self.held_ms(round), self.now);
        Ok(Request {
            url: self.url().to_owned(),
            body,
            time: if round.asks_time { self.record.time.newest } else { self.time() },
            or_later: round.asks_time,
            timeout_ms: round.latest.saturating_sub(self.now.uptime).min(self.attempt_limit()).clamp(1, ATTEMPT),
        })
    }

    pub(super) fn held_ms(&self, round: &Round) -> u64 {
        if round.job == Job::RenewSeats && self.record.queue.is_some() { HELD_POLL } else { 0 }
    }

    pub(super) fn answered(&mut self, mut round: Box<Round>, status: u16, body: &[u8]) -> Result<Next, AgentError> {
        if round.job == Job::RenewSeats {
            return self.renewed(round, status, body);
        }
        let Ok(signed) = serde_json::from_slice::<SignedAnswer>(body) else {
            return match serde_json::from_slice(body) {
                Ok(problem) => self.unsigned(round, problem, body),
                Err(_) => self.elsewhere(round, format!("HTTP {status} from something that is not a license server")),
            };
        };
        // Before the verification, which stores the chain and the TLS CA of the response.
        let directory = Directory::read(&signed.jws.payload_unverified().unwrap_or_default());
        if self.passes_over(&directory) {
            return self.elsewhere(round, OLD_DATA.into());
        }
        let newcomer = self.token(&round.job).is_some();
        let verified = match self.verify(signed, &round.request, newcomer) {
            Ok(verified) => verified,
            Err(AgentError::Mismatch(why)) => return self.failed(round, Failure::Mismatch, why),
            // A forged answer must not stop the attempts: the true answer may still arrive.
            Err(error) => return self.elsewhere(round, error.to_string()),
        };
        self.learn_addresses(&directory);
        round.refusal = None;
        self.record.time.learn(verified.answer.time, verified.answer.confirmed_time, self.now);
        self.record.silent_since = None;
        self.silence = None;
        let skew = matches!(&verified.answer.body, AnswerBody::Refused(refused) if refused.code == "clock-skew");
        if round.asks_time || skew && !round.corrected {
            (round.asks_time, round.corrected) = (false, true);
            return Ok(Next::Attempt(round));
        }
        if skew {
            self.await_response(self.now.uptime, self.now);
            return self.again(round, "the clock keeps changing".into(), Setback::ServerError);
        }
        let (is_registration, request, sent) = (round.job == Job::Register, round.request, round.sent);
        self.has_sent_first_request &= !is_registration;
        let next = self.outcome(round, verified).map_err(|error| self.give_up(error))?;
        if is_registration {
            self.keep_first_response(body, &request, sent);
        }
        Ok(next)
    }

    /// Takes the response to a renewal of seats.
    fn renewed(&mut self, round: Box<Round>, status: u16, body: &[u8]) -> Result<Next, AgentError> {
        let key = self.renewals.as_ref().map(|(key, _)| key.clone());
        let Some(key) = key.filter(|key| key.confirms(body, &round.request)) else {
            return match serde_json::from_slice(body) {
                _ if status < 500 => Ok(round.with(self.renew()?)),
                Ok(problem) => self.try_later(round, &problem, body),
                Err(_) => self.elsewhere(round, format!("HTTP {status}")),
            };
        };
        let directory = key.directory(body);
        if self.passes_over(&directory) {
            return self.elsewhere(round, OLD_DATA.into());
        }
        let reclaimed = match key.reclaimed(body) {
            Ok(reclaimed) => reclaimed,
            Err(error) => return self.elsewhere(round, format!("the renewal is malformed: {error}")),
        };
        self.learn_addresses(&directory);
        self.reclaims = reclaimed.into_iter().map(|seats| Reclaim::new(seats, round.sent)).collect();
        self.record.lease_start = Some(round.sent);
        let waiting = self.record.queue.map(|_| key.waiting(body));
        self.succeeded();
        match waiting {
            Some(Some(waiting)) => self.waits(waiting),
            Some(None) => return Ok(round.with(self.renew()?)),
            None => {}
        }
        Ok(Next::OK)
    }

    /// Takes an unsigned error that passes.
    fn try_later(
        &mut self,
        mut round: Box<Round>,
        problem: &RefusedAnswer<'_>,
        body: &[u8],
    ) -> Result<Next, AgentError> {
        let quiet_until = self.now.uptime.saturating_add(problem.retry_after_ms.unwrap_or_default());
        round.quiet_until = round.quiet_until.max(quiet_until);
        self.take_hints(body);
        let setback = match &*problem.code {
            "standby" | "unavailable" => Setback::NotHere,
            _ if problem.status == 429 => Setback::Busy,
            _ => Setback::ServerError,
        };
        self.wait_for_server_at_least(SHORTEST_WAIT);
        self.again(round, format!("{} ({})", problem.detail, problem.code), setback)
    }

    /// An unsigned error is only a hint. It costs no license.
    fn unsigned(
        &mut self,
        mut round: Box<Round>,
        problem: RefusedAnswer<'static>,
        body: &[u8],
    ) -> Result<Next, AgentError> {
        if problem.status == 429 || problem.status >= 500 {
            return self.try_later(round, &problem, body);
        }
        let changes_key =
            matches!(self.record.pending, Some(Pending { wanted: Wanted::RenewId { new_key: true }, .. }));
        match (&*problem.code, &round.job) {
            // An older server does not know the question.
            ("malformed-request", _) if round.asks_time => {
                (round.asks_time, round.corrected) = (false, true);
                return Ok(Next::Attempt(round));
            }
            // The first answer may have been lost after the server took the new key.
            ("wrong-key", Job::Numbered) if changes_key && !round.next_key_signs => {
                round.next_key_signs = true;
                return Ok(Next::Attempt(round));
            }
            _ => {}
        }
        // A host that was reverted to an old snapshot knows neither a later token nor a later key.
        self.note_failure(format!("{} ({})", problem.detail, problem.code));
        if !self.next_url() {
            return Err(self.end_with(&round, problem));
        }
        round.refusal = Some(problem);
        round.mismatches = 0;
        Ok(Next::Attempt(round))
    }

    /// Ends the round with an unsigned error.
    fn end_with(&mut self, round: &Round, problem: RefusedAnswer<'static>) -> AgentError {
        match (&*problem.code, &round.job) {
            ("token-unknown", Job::Register) => self.record.registering = None,
            // The server has signed this just before.
            ("instance-unknown", Job::ComeBack) => self.record.forget_registration(),
            _ => {}
        }
        self.give_up(AgentError::Unsigned(problem))
    }

    pub(super) fn failed(&mut self, mut round: Box<Round>, failure: Failure, why: String) -> Result<Next, AgentError> {
        match failure {
            Failure::Dates if round.job == Job::RenewSeats => round.job = self.renew()?,
            Failure::Dates if !round.asks_time && !round.corrected => round.asks_time = true,
            Failure::Dates | Failure::Network => return self.elsewhere(round, why),
            Failure::Mismatch => {
                round.mismatches += 1;
                self.note_failure(why);
                if round.mismatches >= self.urls().len() {
                    return Err(self.give_up(AgentError::Mismatch(self.failures())));
                }
                return self.go_on_after(round, Setback::NotHere);
            }
        }
        Ok(Next::Attempt(round))
    }

    fn elsewhere(&mut self, round: Box<Round>, why: String) -> Result<Next, AgentError> {
        self.again(round, why, Setback::NotHere)
    }

    fn again(&mut self, mut round: Box<Round>, why: String, setback: Setback) -> Result<Next, AgentError> {
        self.note_failure(why);
        (round.corrected, round.mismatches) = (false, 0);
        self.go_on_after(round, setback)
    }

    /// Plans the next attempt, if there is time.
    fn go_on_after(&mut self, mut round: Box<Round>, setback: Setback) -> Result<Next, AgentError> {
        let pauses = match setback {
            Setback::NotHere => !self.next_url(),
            Setback::ServerError => {
                self.next_url();
                true
            }
            Setback::Busy => true,
        };
        let at_least = round.quiet_until.saturating_sub(self.now.uptime);
        let age = self.now.uptime.saturating_sub(round.started);
        let patience = self.patience_left(self.now);
        if (pauses || patience == 0)
            && let Some(problem) = round.refusal.take()
        {
            return Err(self.end_with(&round, problem));
        }
        let mut pause = 0;
        if pauses {
            // A pass that has waited for timeouts has had its pause, and the next node may take over any moment.
            let has_waited = self.now.uptime.saturating_sub(round.pass_began) >= FIRST_PAUSE;
            let is_failover = matches!(setback, Setback::NotHere) && age < FAILOVER;
            let every = self.record.pace().unwrap_or(u64::MAX);
            let longest = every / if round.job == Job::RenewSeats { 4 } else { 2 };
            let backoff = if has_waited && is_failover { 0 } else { round.retry.next(0) };
            pause = backoff.min(patience).max(at_least).min(longest);
            round.pass_began = self.now.uptime.saturating_add(pause);
            round.quiet_until = 0;
        }
        let wait = self.record.claims.own.waits_until.map_or(u64::MAX, |until| until.saturating_sub(round.started));
        let timeout = self.timeout_ms.min(round.latest.saturating_sub(round.started)).min(wait.max(SHORTEST_WAIT));
        if age.saturating_add(pause) < timeout && patience > 0 && pause <= patience {
            return Ok(if pauses { Next::Pause(round, pause) } else { Next::Attempt(round) });
        }
        self.record.silent_since = self.record.silent_since.or(self.silent_since(self.now)).or(Some(self.time()));
        let unreachable = || self.timed_out(self.now).unwrap_or_else(|| self.unreachable(timeout));
        let error = unreachable();
        self.schedule.outage = Some(unreachable());
        let error = self.give_up(error);
        self.wait_at_least(at_least);
        Err(error)
    }

    pub(super) fn give_up(&mut self, error: AgentError) -> AgentError {
        self.record.last_failure = Some((self.time(), error.to_string()));
        self.unsaved = true;
        if !error.is_temporary() {
            self.silence = None;
        }
        self.hold_off();
        error
    }
}
