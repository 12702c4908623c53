//! Requests and answers that travel as files, for a product without a network.

use crate::exchange::Job;
use crate::message::{Answer, RequestType, SignedAnswer};
use crate::{AgentError, Call, Core, Next};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use serde::{Deserialize, Serialize};

/// Answers to older files are not accepted.
const MAX_WRITTEN: usize = 16;

/// A request file that can still be answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Written {
    request: [u8; 32],
    kind: RequestType,
    pub number: Option<u64>,
    has_token: bool,
    /// The age of the state.
    at: u64,
}

impl Written {
    pub(super) fn is_report(&self) -> bool {
        self.kind == RequestType::Report
    }
}

/// An answer, and the `request` that it names. Nothing is checked yet.
fn read(file: &[u8]) -> Option<(SignedAnswer, String)> {
    let signed: SignedAnswer = serde_json::from_slice(file).ok()?;
    let request =
        serde_json::from_slice::<Answer<'_>>(&signed.jws.payload_unverified().ok()?).ok()?.request.into_owned();
    Some((signed, request))
}

impl Core {
    pub(super) fn export(&mut self, call: Call) -> Result<Next, AgentError> {
        self.begin_change();
        if let Some((_, open)) = self.blocker(&call) {
            let what = format!("the {open} request has no answer yet");
            return Err(AgentError::invalid(what, "import its answer first, or write it again"));
        }
        let impossible = || AgentError::invalid("this call", "it cannot travel as a file");
        let call = match call {
            // The other licenses keep their dates.
            Call::Release(tags) => Call::Borrow { licenses: self.without(&tags)?, days: 0 },
            Call::Renew => Call::Request(self.record.wanted()),
            Call::Maintain
            | Call::Measure { .. }
            | Call::Import(_)
            | Call::RenewSeats
            | Call::RenewId { new_key: true } => return Err(impossible()),
            other => other,
        };
        let Next::Attempt(round) = self.prepare(call)? else { return Err(impossible()) };
        let payload = self.payload(&round.job)?;
        let (kind, number, has_token) = (payload.kind, payload.number, payload.token.is_some());
        let (body, request) = self.signed(&round.job, payload, false)?;
        let written = &mut self.record.written;
        written.drain(..written.len().saturating_sub(MAX_WRITTEN - 1));
        written.push(Written { request, kind, number, has_token, at: self.record.time.age(self.now) });
        self.unsaved = true;
        Ok(Next::Write(body))
    }

    pub(super) fn import(&mut self, file: &[u8]) -> Result<Next, AgentError> {
        let unusable = |why: &str| AgentError::invalid("this file cannot be imported", why);
        let text = input::text::signed(file).map_err(|why| unusable(&why.to_string()))?;
        if text.is_empty() {
            return Err(unusable("it is empty; copy the whole file again"));
        }
        let (signed, request) =
            read(text.as_bytes()).ok_or_else(|| unusable("it is not an answer of a license server"))?;
        // An older answer could have licenses that the product has given back since.
        let number = self.record.pending.as_ref().map(|pending| pending.number);
        let mut open =
            self.record.written.iter().filter(|written| written.number.is_none() || written.number == number);
        let written = open
            .find(|written| B64.encode(written.request) == request)
            .cloned()
            .ok_or_else(|| unusable("it was already imported, or it answers another product or an older request"))?;
        let verified = self.verify(signed, &written.request, written.has_token)?;
        self.record.time.learn_late(verified.answer.time, verified.answer.confirmed_time, written.at, self.now);
        let job = match written.kind {
            RequestType::Register => Job::Register,
            RequestType::Report => Job::Report(None),
            _ => Job::Numbered,
        };
        // An answer by file starts no lease.
        self.accept(&job, verified, None).map(|()| Next::OK)
    }
}
