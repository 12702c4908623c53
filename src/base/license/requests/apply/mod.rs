//! The numbered requests of registered products. A repeated request has the same answer.

mod usage;

use super::InstanceAction;
use crate::allocation::SeatRule;
use crate::basics::{
    AUTHORIZATION_LIFE, AccountId, Digest32, InstanceId, MAX_NAME, Reason, Refusal, RefusedLicense, inputs, refuse,
};
use crate::demand::HoldEnding;
use crate::messages::EventValues;
use crate::products::{
    IdCertificate, Instance, LastAnswer, LastRequest, RevocationReason, Sender, check_certificate, speaker,
};
use crate::state::{Apply, Done, Outcome};
use std::borrow::Cow;

pub(crate) fn check_borrower(instance: &Instance, sender: &Sender) -> Result<(), Refusal> {
    if instance.ephemeral && sender.borrow_days.is_some() {
        return Err(refuse(Reason::Invalid, "A job cannot borrow; register with a token that is not ephemeral."));
    }
    Ok(())
}

impl Apply<'_> {
    /// A repeated number with the same payload has the first outcome again, but with the new name of a renamed license.
    /// A deregistered instance no longer has numbers, so a repeated deregistration also succeeds.
    pub fn numbered(
        &mut self,
        id: InstanceId,
        number: u64,
        digest: &Digest32,
        action: &InstanceAction,
        sender: &Sender,
    ) -> Done {
        self.end_newest_seats(id);
        let Some(instance) = self.state.instances.get(&id) else {
            let returns = matches!(action, InstanceAction::Deregister);
            self.take_late_return(id, number, returns);
            if returns {
                return Ok(Outcome::Deregistered);
            }
            return Err(refuse(Reason::InstanceUnknown, format!("There is no instance {id}; register again.")));
        };
        if number == 0 {
            // Numbers start at 1. Servers use 0 to check that an instance is unknown. It changes nothing.
            let current = instance.number();
            return Err(refuse(Reason::StaleRequest { current }, "Request numbers start at 1."));
        }
        let device = speaker(instance, sender)?;
        if let Some(last) = &instance.last_request
            && number <= last.number
        {
            let outcome = self.answer_again(instance, last, number, digest);
            return match sender.link {
                Some(named) if outcome.is_ok() => self.chained(Instance::clone(instance), device, named, outcome),
                _ => outcome,
            };
        }
        let mut instance = Instance::clone(instance);
        inputs::text("software version", &sender.software_version, MAX_NAME)?;
        let dates = sender.releases.iter().map(|release| &release.release_date).chain([&sender.release_date]);
        dates.filter(|date| !date.is_empty()).try_for_each(|date| inputs::day("release date", date))?;
        if !sender.software_version.is_empty() {
            instance.software_version = sender.software_version.as_str().into();
        }
        let result = match action {
            InstanceAction::Authorize { usage } => self.authorize(&mut instance, usage, sender, false),
            InstanceAction::AuthorizeSeparately { usage } => self.authorize(&mut instance, usage, sender, true),
            InstanceAction::RenewAuthorization => self.renew_authorization(&mut instance, sender),
            InstanceAction::RenewCertificate { certificate } => self.renew_certificate(&mut instance, certificate),
            InstanceAction::Deregister => return self.deregister(id),
        };
        let answer = result.unwrap_or_else(|refusal| LastAnswer::Refused(Box::new(refusal)));
        let last = LastRequest { number, digest: *digest, at: self.now, answer };
        let outcome = self.answer(&instance, &last);
        instance.last_request = Some(last);
        if let Some(named) = sender.link {
            return self.chained(instance, device, named, outcome);
        }
        self.put_instance(instance);
        outcome
    }

    fn answer_again(&self, instance: &Instance, last: &LastRequest, number: u64, digest: &Digest32) -> Done {
        let current = last.number;
        if number < current {
            let message = format!("Request {number} is older than the last one, {current}; continue after that.");
            return Err(refuse(Reason::StaleRequest { current }, message));
        }
        if *digest != last.digest {
            let message = format!("Request {number} was already made with other content; continue after it.");
            return Err(refuse(Reason::RequestMismatch { current }, message));
        }
        self.answer(instance, last)
    }

    /// Makes the outcome from the stored facts. First and repeated answers are both made here.
    fn answer(&self, instance: &Instance, last: &LastRequest) -> Done {
        match &last.answer {
            LastAnswer::Authorized { uncovered, enforce_from, refused } => {
                let authorization = self.state.authorization_of(instance, last.at, *uncovered, *enforce_from, refused);
                Ok(Outcome::Authorized(authorization))
            }
            LastAnswer::CertificateRenewed => Ok(Outcome::CertificateRenewed { instance: instance.id }),
            LastAnswer::Refused(refusal) => Err((**refusal).clone()),
        }
    }

    fn authorize(
        &mut self,
        instance: &mut Instance,
        asked: &[(String, u64)],
        sender: &Sender,
        separately: bool,
    ) -> Result<LastAnswer, Refusal> {
        let account = self.may_ask(instance)?;
        if sender.run_lease > 0 && sender.borrow_days > Some(0) {
            self.settle_run(instance);
        }
        check_borrower(instance, sender)?;
        let before = instance.usage.clone();
        let has_waited = self.state.waiter(instance.id).is_some();
        let freed = self.deny_freed(instance, asked, sender);
        let is_freed = |tag: &str| freed.iter().any(|denial| denial.tag == tag);
        let mut usage = Cow::Borrowed(asked);
        if !freed.is_empty() {
            usage.to_mut().retain(|(tag, _)| !is_freed(tag));
        }
        let mut refused = self.use_licenses(instance, account, &usage, sender, separately)?;
        refused.extend(freed.iter().cloned());
        let response = self.grant(instance, account, refused, sender);
        if let LastAnswer::Authorized { refused, .. } = &response {
            // The retries of a hung product are no demand.
            let unmet = Vec::from_iter(refused.iter().filter(|denial| !is_freed(&denial.tag)).cloned());
            self.note_demand(instance, &before, &unmet, has_waited);
        }
        Ok(response)
    }

    fn renew_authorization(&mut self, instance: &mut Instance, sender: &Sender) -> Result<LastAnswer, Refusal> {
        let account = self.may_ask(instance)?;
        self.leave_queue(instance);
        let [user, label] = [SeatRule::Cap, SeatRule::Reservation].map(|rule| instance.name_for(rule).to_owned());
        self.set_holder(instance, (&user, &label), &instance.usage.clone());
        Ok(self.grant(instance, account, Vec::new(), sender))
    }

    /// Updates the dates, and returns the compliance of the licenses.
    fn grant(
        &mut self,
        instance: &mut Instance,
        account: AccountId,
        mut refused: Vec<RefusedLicense>,
        sender: &Sender,
    ) -> LastAnswer {
        // What is taken back now must not look like a refusal of the last request.
        let last = instance.last_request.take();
        let taken = self.take_back(instance, sender);
        instance.last_request = last;
        refused.retain(|known| taken.iter().all(|taken| taken.tag != known.tag));
        refused.extend(taken);
        self.note_refused(instance, account, &refused);
        self.assign_names(instance);
        self.lease_seats(instance, sender);
        if !instance.ephemeral && sender.run_lease == 0 {
            self.note_shared_runs(instance);
        }
        self.date_claims(instance);
        instance.away_until = instance.borrowed().max().unwrap_or_default();
        instance.last_contact = self.now;
        instance.authorized_until = Some(self.now.plus(AUTHORIZATION_LIFE));
        let (uncovered, enforce_from) = self.state.compliance(instance);
        LastAnswer::Authorized { uncovered, enforce_from, refused: refused.into() }
    }

    fn renew_certificate(
        &mut self,
        instance: &mut Instance,
        certificate: &IdCertificate,
    ) -> Result<LastAnswer, Refusal> {
        let account = self.may_ask(instance)?;
        check_certificate(certificate, self.now)?;
        self.revoke(account, &instance.certificate, RevocationReason::Superseded);
        instance.last_contact = self.now;
        instance.certificate = certificate.clone();
        Ok(LastAnswer::CertificateRenewed)
    }

    fn deregister(&mut self, id: InstanceId) -> Done {
        let account = self.known_instance(id)?;
        // Only the product itself can give borrowed licenses back.
        self.drop_seats(id, HoldEnding::Released, |seat| seat.until.is_some());
        if let Some(old) = self.release_instance(id, RevocationReason::CessationOfOperation) {
            self.forget_past_wait(account, &old.udi);
            // Jobs are too many for events, and leave only sums.
            if !old.ephemeral {
                self.inform_about(
                    account,
                    EventValues::InstanceDeregistered { product: (&*old).into(), instance: id },
                    old.subjects(),
                );
            }
        }
        Ok(Outcome::Deregistered)
    }

    /// The account, if it is active and the certificate of the instance is valid. A certificate that expired during a
    /// server outage is valid for one more day. While the clock is in doubt, all certificates are valid.
    fn may_ask(&self, instance: &Instance) -> Result<AccountId, Refusal> {
        let account = self.active_account(self.va(instance.va)?.account)?.id;
        let end = instance.certificate.not_after;
        if self.state.meta.expiry >= end && !self.state.meta.spares() {
            let message = format!("The ID certificate of instance {} has expired; register again.", instance.id);
            return Err(refuse(Reason::CertificateExpired, message));
        }
        Ok(account)
    }
}
