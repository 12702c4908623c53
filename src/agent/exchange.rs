//! Sends one request until a trusted answer arrives or the time is up. Each attempt has a new signature.

use super::record::{Pending, Wanted};
use super::seats::Sent;
use super::transport::Transport;
use super::{Agent, AgentError};
use crate::message::{Answer, AnswerBody, CAN, REQUEST_TYP, RefusedAnswer, RequestPayload, RequestType};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use license::Millis;
use pki::jws::{Header, Jws, SigningKey};
use pki::{random, sha256};
use std::time::{Duration, Instant};

/// The wait between attempts doubles from the first value to the last.
const FIRST_WAIT: Duration = Duration::from_millis(100);
const LAST_WAIT: Duration = Duration::from_secs(10);
/// How often a request may get a newer number. A product that was restored from a backup needs this once. The limit
/// stops two programs with the same identity from doing it forever.
const MAX_RENUMBERED: u32 = 3;

/// Exponential backoff with jitter: each wait is random, between half and all of a value that doubles.
#[derive(Debug)]
pub(super) struct Retry {
    first: Duration,
    last: Duration,
    now: Duration,
}

impl Retry {
    pub(super) const fn new(first: Duration, last: Duration) -> Self {
        Self { first, last, now: first }
    }

    pub(super) const fn reset(&mut self) {
        self.now = self.first;
    }

    /// The next wait. It is at least as long as the server asked for.
    pub(super) fn next_wait(&mut self, asked: Option<Duration>) -> Duration {
        let half = self.now / 2;
        let jitter = half.mul_f64(f64::from(u16::from_le_bytes(random::bytes())) / f64::from(u16::MAX));
        self.now = (self.now * 2).min(self.last);
        (half + jitter).max(asked.unwrap_or_default())
    }
}

impl Agent {
    /// Sends the pending request until it has an outcome. Gives it a newer number when the server
    /// says that its number is used.
    pub(super) async fn settle(&mut self, mut pending: Pending) -> Result<(), AgentError> {
        let mut renumbered = 0;
        loop {
            let error = match self.exchange_pending(&pending).await {
                Ok(None) => return Ok(()),
                Ok(Some(answer)) => return self.accept(&pending.wanted, answer.time, answer.body),
                Err(error) => error,
            };
            let AgentError::Refused { code, number, .. } = &error else { return Err(error) };
            match (code.as_str(), *number) {
                ("stale-request" | "request-mismatch", Some(current)) if renumbered < MAX_RENUMBERED => {
                    renumbered += 1;
                    self.record.number = current.max(self.record.number) + 1;
                    pending.number = self.record.number;
                    self.record.pending = Some(pending.clone());
                    self.dir.save(&self.record)?;
                }
                ("instance-unknown", _) => return self.unknown(pending.wanted, error).await,
                _ => {
                    self.record.pending = None;
                    self.record.last_failure = Some((self.now().0, error.to_string()));
                    self.dir.save(&self.record)?;
                    return Err(error);
                }
            }
        }
    }

    /// Handles the answer that the server does not know this product. This happens when the server was restored from a
    /// backup that is older than the registration. Such a server accepts the ID certificate as proof.
    async fn unknown(&mut self, wanted: Wanted, error: AgentError) -> Result<(), AgentError> {
        let then = match wanted {
            // The server gives this answer to a repeated deregistration when its first answer was lost.
            Wanted::Deregister => {
                self.record.forget_registration();
                return self.dir.save(&self.record);
            }
            Wanted::Authorize { .. } => wanted,
            Wanted::RenewAuthorization | Wanted::RenewId { .. } => Wanted::authorize(self.record.wanted()),
        };
        match self.come_back(then).await {
            Ok(()) => {}
            Err(AgentError::Unreachable { .. } | AgentError::State { .. }) => return Err(error),
            Err(_) => {
                self.record.forget_registration();
                self.dir.save(&self.record)?;
                return Err(error);
            }
        }
        match self.record.pending.clone() {
            // This recursion ends, because the server now knows the product.
            Some(pending) => Box::pin(self.settle(pending)).await,
            None => Ok(()),
        }
    }

    async fn exchange_pending(&mut self, pending: &Pending) -> Result<Option<Answer<'static>>, AgentError> {
        let instance = self.registration()?.instance.clone();
        let (kind, licenses, csr) = match &pending.wanted {
            Wanted::Authorize { licenses, .. } => (RequestType::Authorize, Some(licenses.clone()), None),
            Wanted::RenewAuthorization => (RequestType::RenewAuthorization, None, None),
            Wanted::RenewId { csr, .. } => (RequestType::RenewId, None, Some(csr.clone())),
            Wanted::Deregister => (RequestType::Deregister, None, None),
        };
        let mut payload = RequestPayload::new(kind, String::new(), 0);
        payload.number = Some(pending.number);
        payload.licenses = licenses;
        payload.csr = csr;
        if let Wanted::Authorize { borrow_days, .. } = pending.wanted {
            payload.borrow_days = borrow_days;
            payload.must_understand.extend(borrow_days.map(|_| "borrow".to_owned()));
            [payload.user, payload.label] =
                [&self.record.user, &self.record.label].map(|name| Some(name.clone()).filter(|name| !name.is_empty()));
        }
        payload.link = self.record.authorization.as_ref().and_then(|authorization| authorization.link.clone());
        payload.device.clone_from(&self.record.device);
        let key = self.dir.key()?;
        let result = self.exchange(&key, Some(&instance), payload.clone()).await;
        match (&result, &pending.wanted) {
            // The first answer may have been lost after the server took the new key.
            (Err(AgentError::Unsigned(problem)), Wanted::RenewId { new_key: true, .. })
                if problem.code == "wrong-key" =>
            {
                let key = self.dir.next_key()?;
                self.exchange(&key, Some(&instance), payload).await
            }
            _ => result,
        }
    }

    /// Sends a request until a trusted answer arrives. A refusal is an error, and so is no answer in time. `None`: the
    /// request travels as a file.
    pub(super) async fn exchange(
        &mut self,
        key: &SigningKey,
        instance: Option<&str>,
        mut payload: RequestPayload,
    ) -> Result<Option<Answer<'static>>, AgentError> {
        if self.file.is_some() {
            return self.write(key, instance, payload).map(|()| None);
        }
        self.transport.check()?;
        let mut clock = Transport::new(&self.record, true)?;
        let start = Instant::now();
        let mut retry =
            Retry::new(FIRST_WAIT, self.record.renew_every().map_or(LAST_WAIT, |every| LAST_WAIT.min(every / 2)));
        let mut attempts = 0;
        loop {
            attempts += 1;
            let error = match self.timed_attempt(key, instance, &mut payload, &mut clock).await {
                Ok(answer) => {
                    self.record.silent_since = None;
                    return into_result(answer).map(Some);
                }
                Err(Failure::Final(error)) => error,
                Err(Failure::Again { error, after }) => {
                    let wait = retry.next_wait(after);
                    if start.elapsed() + wait < self.patience {
                        tokio::time::sleep(wait).await;
                        continue;
                    }
                    self.record.silent_since = self.record.silent_since.or(Some(self.now().0));
                    AgentError::Unreachable { seconds: self.patience.as_secs(), attempts, last: error }
                }
            };
            self.record.last_failure = Some((self.now().0, error.to_string()));
            self.dir.save(&self.record)?;
            return Err(error);
        }
    }

    /// An attempt that does not fail for the clock of the product. `clock` is the transport that asks for the time.
    async fn timed_attempt(
        &mut self,
        key: &SigningKey,
        instance: Option<&str>,
        payload: &mut RequestPayload,
        clock: &mut Transport,
    ) -> Result<Answer<'static>, Failure> {
        // A token is sent only to a server whose certificate is known to be valid now.
        if payload.token.is_none() {
            match self.attempt(key, instance, payload, None).await {
                Ok(Answer { body: AnswerBody::Refused(refused), .. }) if refused.code == "clock-skew" => {
                    return self.attempt(key, instance, payload, None).await;
                }
                Err(_) if self.transport.had_wrong_dates() => {}
                other => return other,
            }
        }
        let mut question = RequestPayload::new(RequestType::Time, String::new(), 0);
        question.token_hash = payload.token.as_ref().map(|token| B64.encode(sha256(token.as_bytes())));
        match self.attempt(key, instance, &mut question, Some(clock)).await {
            Ok(_) => {}
            // An older server does not know the question.
            Err(Failure::Final(AgentError::Unsigned(problem))) if problem.code == "malformed-request" => {}
            failed => return failed,
        }
        self.attempt(key, instance, payload, None).await
    }

    /// The body of a new attempt, and the SHA-256 of its payload.
    pub(super) fn signed(
        &mut self,
        key: &SigningKey,
        instance: Option<&str>,
        payload: &mut RequestPayload,
    ) -> Result<(Vec<u8>, [u8; 32]), AgentError> {
        payload.nonce = hex::encode(random::bytes::<12>());
        payload.time = self.record.time.estimate((self.clock)()).0;
        payload.signer = self.record.trust.signer();
        payload.can = CAN.map(str::to_owned).into();
        payload.seats = Some(self.record.seats()).filter(|seats| !seats.is_empty() && payload.licenses.is_some());
        self.sent = Sent::now();
        let bytes = serde_json::to_vec(payload).expect("a struct of strings and numbers always serialises");
        Ok((sign(key, instance, &bytes)?, sha256(&bytes)))
    }

    async fn attempt(
        &mut self,
        key: &SigningKey,
        instance: Option<&str>,
        payload: &mut RequestPayload,
        clock: Option<&mut Transport>,
    ) -> Result<Answer<'static>, Failure> {
        let (body, request) = self.signed(key, instance, payload).map_err(Failure::Final)?;
        let newest = self.record.time.newest;
        let now = if clock.is_some() { newest } else { self.now() };
        let again = |error: String, after| Failure::Again { error, after };
        let received = clock.unwrap_or(&mut self.transport).post(body, now).await.map_err(|e| again(e, None))?;
        if received.signed {
            // A forged answer must not stop the attempts: the true answer may still arrive.
            let newcomer = payload.token.is_some() || payload.token_hash.is_some();
            let answer = self
                .record
                .trust
                .verify(&received.body, &request, newcomer, newest)
                .map_err(|error| again(error.to_string(), None))?;
            self.record.time.learn(Millis(answer.time), (self.clock)());
            return Ok(answer);
        }
        let Ok(problem) = serde_json::from_slice::<RefusedAnswer<'static>>(&received.body) else {
            return Err(again(format!("HTTP {} from something that is not a license server", received.status), None));
        };
        if problem.status == 429 || problem.status >= 500 {
            let after = problem.retry_after_ms.map(Duration::from_millis);
            return Err(again(problem.to_string(), after));
        }
        Err(Failure::Final(AgentError::Unsigned(problem)))
    }
}

enum Failure {
    /// The request may be repeated, after the wait that the server asked for.
    Again {
        error: String,
        after: Option<Duration>,
    },
    Final(AgentError),
}

/// The answer, or the refusal as an error.
pub(super) fn into_result(answer: Answer<'static>) -> Result<Answer<'static>, AgentError> {
    if let Some(name) = crate::message::not_understood(&answer.must_understand, &answer) {
        let why = format!("it needs {name:?}, which this agent does not know; update the product");
        return Err(AgentError::Invalid { what: "the answer of the server".into(), why });
    }
    match answer.body {
        AnswerBody::Refused(refused) => Err(AgentError::Refused {
            code: refused.code.into_owned(),
            title: refused.title.into_owned(),
            detail: refused.detail.into_owned(),
            number: refused.number,
        }),
        _ => Ok(answer),
    }
}

/// The bytes of a signed request. `instance` is `None` for a registration.
pub(super) fn sign(key: &SigningKey, instance: Option<&str>, payload: &[u8]) -> Result<Vec<u8>, AgentError> {
    let mut header = Header::typ(REQUEST_TYP).with_key(&key.public_key());
    if let Some(instance) = instance {
        header = header.with_kid(instance);
    }
    let jws = Jws::sign(key, header, payload)?;
    Ok(serde_json::to_vec(&jws).expect("a struct of strings always serialises"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_double_up_to_a_limit_with_jitter_and_respect_the_server() {
        let mut retry = Retry::new(Duration::from_millis(100), Duration::from_millis(400));
        for whole in [100, 200, 400, 400] {
            let wait = retry.next_wait(None).as_millis();
            assert!((whole / 2..=whole).contains(&wait), "{wait} of {whole}");
        }
        assert_eq!(retry.next_wait(Some(Duration::from_secs(9))), Duration::from_secs(9));
    }
}
