//! A job's registration carries its first request for licenses, which saves a round trip and a commit.
//!
//! The caller still makes both calls. If the response to the first call has answered the second, that one sends nothing.

use crate::exchange::{Job, Round};
use crate::message::{AnswerBody, LicenseCount, SignedAnswer};
use crate::record::Wanted;
use crate::signed::Verified;
use crate::{AgentError, Core, Next, Now};
use serde::{Deserialize, Serialize};

/// The request that follows the registration.
pub(super) struct FirstRequest {
    licenses: Vec<LicenseCount>,
    waits: bool,
    /// With the moment at which the registration was sent, because the leases start then.
    response: Option<(Box<Verified>, Now)>,
}

impl FirstRequest {
    pub(super) const fn is_answered(&self) -> bool {
        self.response.is_some()
    }
}

/// The field `authorize` of a registration.
#[derive(Serialize)]
pub(super) struct Carried<'a> {
    licenses: &'a [LicenseCount],
    #[serde(skip_serializing_if = "str::is_empty")]
    user: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    label: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    release_date: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    machine: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    former_machines: Vec<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    wait: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    enforce: bool,
}

impl Core {
    /// Tells a job's next [`crate::Call::Register`] which [`crate::Call::Request`] follows, and whether that one waits.
    #[doc(hidden)]
    pub fn plan_request(&mut self, licenses: &[LicenseCount], waits: bool, now: Now) {
        let licenses = self.not_inherited(licenses, now);
        let is_useful = self.record.job.is_some() && !licenses.is_empty();
        self.first_request = is_useful.then_some(FirstRequest { licenses, waits, response: None });
    }

    /// Whether the server may have granted seats that the job does not know of. [`crate::Call::Deregister`] ends them.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_unanswered_first_request(&self) -> bool {
        self.has_sent_first_request && self.record.registering.is_some()
    }

    pub(super) fn carried(&self) -> Option<Carried<'_>> {
        let FirstRequest { licenses, waits, .. } = self.first_request.as_ref()?;
        Some(Carried {
            licenses,
            user: &self.record.user,
            label: &self.record.label,
            release_date: self.record.release_date.as_deref(),
            machine: self.record.machine(),
            former_machines: self.record.former_machines(),
            wait: *waits,
            enforce: self.record.enforces,
        })
    }

    /// Keeps the authorization in the `body` of an accepted registration, if it passes every check. Without it, the
    /// request is sent as usual, and reports what is wrong.
    pub(super) fn keep_first_response(&mut self, body: &[u8], request: &[u8; 32], sent: Now) {
        #[derive(Deserialize)]
        struct Body {
            authorized: SignedAnswer,
        }
        let Some(mut first) = self.first_request.take() else { return };
        let Ok(Body { authorized }) = serde_json::from_slice(body) else { return };
        let Ok(verified) = self.verify(authorized, request, false) else { return };
        let AnswerBody::Authorized(authorization) = &verified.answer.body else { return };
        let is_own = self.record.registration.as_ref().is_some_and(|own| own.instance == authorization.instance);
        if is_own && authorization.number == 1 {
            first.response = Some((verified.into(), sent));
            self.first_request = Some(first);
        }
    }

    /// Ends the `round` that is about to start, if the registration has brought the response to the same request.
    pub(super) fn unless_answered(&mut self, mut round: Box<Round>, first: FirstRequest) -> Result<Next, AgentError> {
        let FirstRequest { licenses, waits, response } = first;
        let planned = Wanted::authorize(licenses);
        let is_same = self.record.pending.as_ref().is_some_and(|open| open.wanted == planned && open.waits == waits);
        match response {
            Some((verified, sent)) if is_same && round.job == Job::Numbered => {
                round.sent = sent;
                self.outcome(round, *verified)
            }
            _ => Ok(Next::Attempt(round)),
        }
    }
}
