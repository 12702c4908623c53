//! What a trusted answer changes in the record, whether it came by network or by file.

use crate::exchange::{Job, Round};
use crate::message::{AnswerBody, RefusedAnswer, RegisteredAnswer, not_understood};
use crate::record::{Authorization, CertificateRecord, Registration, Wanted};
use crate::renewal::SeatKey;
use crate::signed::Verified;
use crate::trust::id_certificate;
use crate::{AgentError, Core, Next, Now};

/// How often a request may start again. A product that was restored from a backup needs this once. The limit stops two
/// programs with the same identity from doing it forever.
const MAX_RESTARTS: u32 = 3;

impl Core {
    /// Ends the round with this answer, or goes on with the request that the answer asks for.
    pub(super) fn outcome(&mut self, mut round: Box<Round>, verified: Verified) -> Result<Next, AgentError> {
        if let (Job::Numbered, AnswerBody::Refused(refused), Some(pending)) =
            (&round.job, &verified.answer.body, &mut self.record.pending)
            && round.restarts < MAX_RESTARTS
        {
            round.restarts += 1;
            match (&*refused.code, refused.number) {
                ("stale-request" | "request-mismatch", Some(used)) => {
                    pending.number = used.max(self.record.number).saturating_add(1);
                    (self.record.number, self.unsaved) = (pending.number, true);
                    // The server has the counts of a later state of this product.
                    if !matches!(pending.wanted, Wanted::Authorize { .. }) {
                        self.record.in_doubt = true;
                    }
                    return Ok(round.with(Job::Numbered));
                }
                ("instance-unknown", _) if pending.wanted != Wanted::Deregister => return Ok(round.with(Job::ComeBack)),
                _ => {}
            }
        }
        let records = self.record.usage.records.len();
        let more = matches!(round.job, Job::Report(_)) && self.record.usage.oldest().len() < records;
        self.accept(&round.job, verified, Some(round.sent))?;
        self.succeeded();
        match round.job {
            Job::ComeBack => Ok(round.with(Job::Numbered)),
            // The deleted records have made room for newer ones.
            Job::Report(_) if more && self.record.usage.records.len() < records => Ok(Next::Attempt(round)),
            _ => round.then.map_or(Ok(Next::OK), |(call, wait_ms)| self.start(call, wait_ms)),
        }
    }

    /// Leases start at `sent`.
    pub(super) fn accept(&mut self, job: &Job, verified: Verified, sent: Option<Now>) -> Result<(), AgentError> {
        let Verified { answer, signed } = verified;
        if let Some(name) = not_understood(&answer.must_understand, &answer) {
            let why = format!("it needs {name:?}, which this agent does not know; update the product");
            return Err(AgentError::invalid("the answer of the server", why));
        }
        self.unsaved = true;
        let wanted = self.record.pending.as_ref().filter(|_| *job == Job::Numbered).map(|pending| &pending.wanted);
        match (job, wanted, answer.body) {
            // The server gives this answer to a repeated deregistration when its first answer was lost.
            (_, Some(Wanted::Deregister), AnswerBody::Refused(refused)) if refused.code == "instance-unknown" => {
                self.record.deregistered()
            }
            (_, _, AnswerBody::Refused(refused)) => return Err(self.refused(job, refused)),
            (_, Some(Wanted::Deregister), AnswerBody::Deregistered(_)) => self.record.deregistered(),
            (
                _,
                Some(wanted @ (Wanted::Authorize { .. } | Wanted::RenewAuthorization)),
                AnswerBody::Authorized(answer),
            ) => {
                let (only_renews, place) = (*wanted == Wanted::RenewAuthorization, answer.place);
                let requested =
                    if let Wanted::Authorize { licenses, .. } = wanted { licenses.clone() } else { Vec::new() };
                self.record.learn_run_tags(&requested, &answer.by_run);
                if let Some(registration) = &mut self.record.registration {
                    registration.account = answer.account.to_string();
                    registration.virtual_account = answer.virtual_account.to_string();
                    registration.export_controlled = answer.export_controlled;
                }
                self.renewals = answer.seat_key.as_deref().and_then(SeatKey::read).map(|key| (key, 0));
                (self.record.lease_start, self.record.pending) = (sent, None);
                self.record.authorization = Some(Authorization { signed, ..answer.into() });
                // A restored server renews the counts of its backup.
                self.record.in_doubt = only_renews && self.record.differs();
                self.placed(place);
                if self.must_become_run(self.now) {
                    // It will queue again as a run, for all of its licenses together.
                    self.record.claims.own.waits_until = None;
                    self.record.update_queue_limit(self.now);
                }
            }
            (_, Some(&Wanted::RenewId { new_key }), AnswerBody::IdRenewed(answer)) => {
                let certificate = self.certified(&answer.certificate, new_key)?;
                if let Some(registration) = &mut self.record.registration {
                    registration.certificate = certificate;
                }
                self.schedule.id_renewed = self.record.time.age(self.now);
                self.record.pending = None;
            }
            (Job::Register | Job::ComeBack, _, AnswerBody::Registered(registered)) => {
                self.registered(job, registered, answer.time)?
            }
            (Job::Report(_), _, AnswerBody::Reported(reported)) => {
                self.record.usage.acknowledge(reported, self.record.time.at(self.now))
            }
            _ => return Err(AgentError::Untrusted("it is signed, but it has the wrong type".into())),
        }
        self.record.contacted(answer.time);
        Ok(())
    }

    fn refused(&mut self, job: &Job, refused: RefusedAnswer<'static>) -> AgentError {
        let (record, RefusedAnswer { code, title, detail, number, status, .. }) = (&mut self.record, refused);
        match job {
            Job::Register => record.registering = None,
            Job::ComeBack => record.forget_registration(),
            Job::Numbered => {
                (record.pending, record.number) = (None, record.number.max(number.unwrap_or_default()));
                // Counts that can never be granted would spoil all renewals.
                if matches!(status, 400 | 422) || code == "export-controlled" {
                    record.wanted = None;
                    record.reduce_claim();
                }
                (record.in_doubt, record.queue) = (true, None);
            }
            Job::RenewSeats | Job::Report(_) => {}
        }
        AgentError::Refused { code: code.into(), title: title.into(), detail: detail.into(), number }
    }

    /// Checks an ID certificate. With `new_key`, the next key becomes the current one.
    fn certified(&mut self, certificate: &str, new_key: bool) -> Result<CertificateRecord, AgentError> {
        let certificate = id_certificate(certificate, &self.record.key(new_key)?.public_key())?;
        if new_key {
            self.record.key = self.record.next_key.take();
            self.record.registering.iter_mut().for_each(|(_, new_key)| *new_key = false);
        }
        Ok(certificate)
    }

    fn registered(&mut self, job: &Job, answer: RegisteredAnswer<'static>, time: u64) -> Result<(), AgentError> {
        let certificate = self.certified(&answer.certificate, self.registers_next_key(job))?;
        let record = &mut self.record;
        let (open, number) = (record.pending.take().map(|pending| pending.wanted), answer.number.unwrap_or_default());
        if answer.repeated && record.registration.as_ref().is_some_and(|old| old.instance == answer.instance) {
            record.number = record.number.max(number);
            record.in_doubt |= open.is_some();
        } else {
            // A product that comes back to a restored server must still know its seats.
            if *job == Job::Register {
                record.forget_registration();
            } else if let Some(signed) = record.authorization.as_mut().and_then(|last| last.signed.as_mut()) {
                signed.came_back_as = Some(answer.instance.to_string());
            }
            record.number = number;
        }
        record.written.clear();
        record.registration = Some(Registration {
            instance: answer.instance.into(),
            account: answer.account.into(),
            virtual_account: answer.virtual_account.into(),
            registered: time,
            export_controlled: answer.export_controlled,
            certificate,
        });
        match (job, open) {
            (Job::Register, _) => {
                record.registered_with = record.registering.take().map(|(token, _)| record.registration_hash(&token));
                self.schedule.unasked = true;
            }
            (_, Some(open @ Wanted::Authorize { .. })) => record.open(open),
            _ => record.open(Wanted::authorize(record.wanted())),
        }
        Ok(())
    }
}
