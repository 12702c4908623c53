//! Requests and answers that travel as files, for a product without a network.

use super::exchange::into_result;
use super::record::Wanted;
use super::seats::Sent;
use super::{Agent, AgentError};
use crate::message::{Answer, AnswerBody, RequestPayload, RequestType};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use license::Millis;
use pki::jws::{Jws, SigningKey};
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// Answers to older files are not accepted.
const MAX_WRITTEN: usize = 16;

/// A request file that can still be answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Written {
    request: [u8; 32],
    kind: RequestType,
    number: Option<u64>,
    has_token: bool,
    /// By the clock of the product.
    at: Millis,
}

impl Written {
    pub(super) fn is_report(&self) -> bool {
        self.kind == RequestType::Report
    }
}

/// The `request` that an answer names. Nothing is checked yet.
fn answered(file: &[u8]) -> Option<String> {
    let payload = serde_json::from_slice::<Jws>(file).ok()?.payload_unverified().ok()?;
    Some(serde_json::from_slice::<Answer<'_>>(&payload).ok()?.request.into_owned())
}

impl Agent {
    /// The next call writes its request into this new file, and sends nothing. [`Agent::import`] takes the answer.
    ///
    /// # Errors
    /// When the file exists, or cannot be created.
    pub fn by_file(&mut self, path: PathBuf) -> Result<&mut Self, AgentError> {
        // Try it now, because a request that gives licenses back takes effect before it is written.
        let tried = std::fs::File::create_new(&path).and_then(|_| std::fs::remove_file(&path));
        tried.map_err(|error| AgentError::Invalid { what: path.display().to_string(), why: error.to_string() })?;
        self.file = Some(path);
        Ok(self)
    }

    pub(super) fn write(
        &mut self,
        key: &SigningKey,
        instance: Option<&str>,
        mut payload: RequestPayload,
    ) -> Result<(), AgentError> {
        let path = self.file.take().unwrap_or_default();
        let (body, request) = self.signed(key, instance, &mut payload)?;
        let written = &mut self.record.written;
        written.drain(..written.len().saturating_sub(MAX_WRITTEN - 1));
        written.push(Written {
            request,
            kind: payload.kind,
            number: payload.number,
            has_token: payload.token.is_some(),
            at: (self.clock)(),
        });
        self.dir.save(&self.record)?;
        Ok(pki::seal::write_secret(&path, &body)?)
    }

    /// Takes the answer to a request file.
    ///
    /// # Errors
    /// When it is not the server's answer to an open request of this product, or the server has refused.
    pub fn import(&mut self, file: &[u8]) -> Result<(), AgentError> {
        let unusable = |why: &str| AgentError::Invalid { what: "this file cannot be imported".into(), why: why.into() };
        let request = answered(file).ok_or_else(|| unusable("it is not an answer of a license server"))?;
        let pending = self.record.pending.clone();
        // An older answer could have licenses that the product has given back since.
        let open = |written: &&Written| {
            written.number.is_none() || written.number == pending.as_ref().map(|pending| pending.number)
        };
        let written =
            self.record.written.iter().filter(open).find(|written| B64.encode(written.request) == request).cloned();
        let written = written
            .ok_or_else(|| unusable("it was already imported, or it answers another product or an older request"))?;
        let answer = self.record.trust.verify(file, &written.request, written.has_token, self.record.time.newest)?;
        self.record.time.learn_late(Millis(answer.time), written.at, (self.clock)());
        // An answer by file starts no lease.
        self.sent = Sent::default();
        match (into_result(answer), pending.filter(|_| written.number.is_some())) {
            (Ok(answer), Some(pending)) => self.accept(&pending.wanted, answer.time, answer.body),
            (Ok(answer @ Answer { body: AnswerBody::Reported(_), .. }), None) => self.reported(answer),
            (Ok(answer), None) => self.registered(answer, matches!(self.record.registering, Some((_, true))), None),
            (Err(error), Some(pending))
                if pending.wanted == Wanted::Deregister && error.refused_as("instance-unknown") =>
            {
                self.record.forget_registration();
                self.dir.save(&self.record)
            }
            (Err(error), pending) => {
                self.record.registering.take_if(|_| written.kind == RequestType::Register);
                if let (AgentError::Refused { number, .. }, Some(_)) = (&error, pending) {
                    (self.record.pending, self.record.number) =
                        (None, self.record.number.max(number.unwrap_or_default()));
                }
                self.dir.save(&self.record)?;
                Err(error)
            }
        }
    }
}
