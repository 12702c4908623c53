//! The start of each call: what it changes in the record, and which request it needs.

use crate::Claim;
use crate::exchange::{Job, Round};
use crate::files::Written;
use crate::message::{LicenseAnswer, LicenseCount};
use crate::record::{Key, Wanted};
use crate::time::DAY;
use crate::{AgentError, Call, Core, Next};

impl Core {
    pub(super) fn start(&mut self, call: Call, wait_ms: Option<u64>) -> Result<Next, AgentError> {
        (self.storage.optional, self.storage.undo) = (wait_ms.is_none() && self.wants(&call), None);
        if !self.storage.optional && !matches!(call, Call::Maintain | Call::Renew | Call::RenewSeats) {
            self.begin_change();
        }
        let local = matches!(call, Call::Maintain | Call::Measure { .. } | Call::Import(_) | Call::ReturnSeats);
        if !local && self.record.urls.is_empty() {
            return Err(AgentError::Incomplete { what: crate::error::SERVER_URL });
        }
        if matches!(call, Call::Register { .. } | Call::Request(_)) {
            self.forget_future_time();
        }
        match self.blocker(&call) {
            Some((job, _)) => {
                // If the round fails, a later one still asks for them.
                if let Call::Request(licenses) = &call {
                    let total = self.record.claim(licenses.clone(), self.now);
                    self.record.claims.own.waits_until = wait_ms.map(|limit| self.now.uptime.saturating_add(limit));
                    self.record.keep_only(&total);
                    (self.record.wanted, self.record.in_doubt, self.unsaved) = (Some(total), true, true);
                }
                Ok(Next::Attempt(Round::new(self, job).then(call, wait_ms)))
            }
            None => match (call, wait_ms) {
                (Call::Request(licenses), Some(limit_ms)) => self.queue(licenses, limit_ms),
                (call, _) => self.prepare(call),
            },
        }
    }

    /// A server whose clock was far ahead has signed a time at which its right certificates have expired. A checkout
    /// has no operator who could reset that time. Its estimate stays, so no license lasts longer until a server responds.
    const fn forget_future_time(&mut self) {
        if self.record.local.is_checkout && self.record.time.newest > self.now.wall.saturating_add(DAY) {
            self.record.time.newest = 0;
        }
    }

    /// The open request whose outcome must be known before `call`, and its name.
    pub(super) fn blocker(&self, call: &Call) -> Option<(Job, &str)> {
        match (call, self.record.pending.as_ref().map(|pending| &pending.wanted)) {
            (Call::Register { .. } | Call::Maintain | Call::Measure { .. } | Call::Import(_), _) => None,
            _ if self.record.registering.is_some() => Some((Job::Register, "register")),
            (Call::RenewId { new_key }, Some(Wanted::RenewId { new_key: open })) if new_key == open => None,
            (Call::Deregister, Some(Wanted::Deregister)) => None,
            (_, open) => open.filter(|open| open.must_be_settled()).map(|open| (Job::Numbered, open.name())),
        }
    }

    pub(super) fn prepare(&mut self, call: Call) -> Result<Next, AgentError> {
        let job = match call {
            Call::Maintain => return self.maintain(),
            Call::Measure { .. } if self.record.job.is_some() => {
                return Err(AgentError::invalid(
                    "a job or run cannot measure",
                    "it has no directory for the records; open an agent for them",
                ));
            }
            Call::Measure { tag, amount, seconds } => return self.measure(tag, amount, seconds),
            Call::Import(file) => return self.import(&file),
            Call::Register { token, new_key } => self.register(&self.token_or_default(&token), new_key)?,
            Call::Request(licenses) => self.authorize(licenses, None)?,
            Call::Borrow { licenses, days } => self.authorize(licenses, Some(days))?,
            Call::Release(tags) => {
                let kept = self.without(&tags)?;
                self.authorize(kept, None)?
            }
            Call::ReturnSeats => return self.return_seats(),
            Call::RenewSeats if self.renewals.is_some() => Job::RenewSeats,
            Call::Renew | Call::RenewSeats => self.renew()?,
            Call::RenewId { new_key } => self.numbered(Wanted::RenewId { new_key })?,
            Call::Deregister => self.numbered(Wanted::Deregister)?,
            Call::Report { token } => {
                self.record.usage.tried = self.record.time.age(self.now);
                Job::Report(
                    token
                        .or_else(|| self.default_token.clone().filter(|_| self.record.usage.answer.is_none()))
                        .filter(|_| self.record.registration.is_none())
                        .map(|token| input::typed::token(&token)),
                )
            }
        };
        Ok(Next::Attempt(Round::new(self, job)))
    }

    fn return_seats(&mut self) -> Result<Next, AgentError> {
        let (claim, total) = self.record.without_own_seats(self.now);
        self.record.claims.own = claim;
        if self.record.pace().is_none() && self.record.pending.is_none() {
            return Ok(Next::OK);
        }
        let job = match total {
            Some(total) => self.request_total(total, None)?,
            None => {
                (self.record.wanted, self.record.queue) = (Some(self.record.wanted()), None);
                let others = self.record.licenses().iter().filter(|license| license.lease_seconds.is_none());
                self.numbered(Wanted::authorize(others.map(LicenseAnswer::counted).collect()))?
            }
        };
        Ok(Next::Attempt(Round::new(self, job)))
    }

    fn token_or_default(&self, token: &str) -> String {
        let token = input::typed::token(token);
        self.default_token.clone().filter(|_| token.is_empty()).unwrap_or(token)
    }

    /// Whether a registration with `token` is complete, and the server has not refused the product since.
    pub(super) fn is_registered_with(&self, token: &str) -> bool {
        let record = &self.record;
        let is_complete = record.registration.is_some() && record.registering.is_none();
        let was_refused = record.last_failure.is_some() && record.silent_since.is_none();
        is_complete
            && !was_refused
            && record.registered_with == Some(record.registration_hash(&self.token_or_default(token)))
    }

    fn register(&mut self, token: &str, new_key: bool) -> Result<Job, AgentError> {
        self.record.product()?;
        if new_key {
            self.begin_key()?;
        }
        let record = &mut self.record;
        record.restore_tls_ca();
        record.job.iter_mut().for_each(|kept| token.clone_into(kept));
        if record.registering.replace((token.to_owned(), new_key)) != record.registering {
            record.written.retain(Written::is_report);
            if new_key {
                // A server with a wrong clock may have signed a time in the future.
                record.time.newest = 0;
            }
        }
        // The registration can replace the instance, which frees its seats.
        record.keep_seats(&record.borrowed());
        (self.renewals, self.unsaved, self.schedule.unasked) = (None, true, true);
        Ok(Job::Register)
    }

    /// The server may already know the product by a next key that exists.
    fn begin_key(&mut self) -> Result<(), AgentError> {
        if self.record.next_key.is_none() {
            self.record.next_key = Some(Key::generate()?);
        }
        Ok(())
    }

    pub(super) fn authorize(
        &mut self,
        licenses: Vec<LicenseCount>,
        borrow_days: Option<u64>,
    ) -> Result<Job, AgentError> {
        self.record.registration()?;
        if borrow_days == Some(0)
            && let Some(tag) = self.record.borrowed_for_others(&licenses, self.now)
        {
            let why = "another process of the product is using it; return it there, or close that process first";
            return Err(AgentError::invalid(format!("{tag} stays borrowed"), why));
        }
        let time = self.time();
        if let (Some(held), Some(days @ 1..)) = (&mut self.record.authorization, borrow_days) {
            // The server may free them on this date, even if its answer gets lost.
            held.limit = Some(time.saturating_add(days.saturating_mul(DAY)).min(held.limit.unwrap_or(held.expires)));
        }
        let total = self.record.claim(licenses, self.now);
        self.request_total(total, borrow_days)
    }

    /// Requests what all processes need together, and waits if one of them does.
    pub(super) fn request_total(
        &mut self,
        licenses: Vec<LicenseCount>,
        borrow_days: Option<u64>,
    ) -> Result<Job, AgentError> {
        self.record.wanted = Some(licenses.clone());
        let until = self.record.waits_until(self.now).filter(|_| borrow_days.is_none());
        self.record.set_queue(until, self.now);
        let ends_borrowing = std::mem::take(&mut self.ends_borrowing);
        if ends_borrowing {
            // If the response is lost, the server counts a lease, and frees it when it is not renewed.
            self.record.keep_seats(&self.record.seats(self.now));
        }
        self.numbered(Wanted::Authorize { licenses, borrow_days, ends_borrowing })
    }

    /// Sets whether the next [`Call::Request`] turns borrowed licenses back into ordinary ones.
    #[doc(hidden)]
    pub const fn plan_end_of_borrowing(&mut self, is_planned: bool) {
        self.ends_borrowing = is_planned;
    }

    /// What this process wants after it has released `tags`.
    pub(super) fn without(&mut self, tags: &[String]) -> Result<Vec<LicenseCount>, AgentError> {
        let mut wanted = self.record.claimed();
        if let Some(unknown) = tags.iter().find(|tag| !wanted.iter().any(|l| l.tag == **tag)) {
            return Err(AgentError::NotHeld { tag: unknown.clone() });
        }
        // Only what a process has claimed is its to release.
        self.record.claims.own = Claim::requested(&wanted);
        wanted.retain(|l| !tags.is_empty() && !tags.contains(&l.tag));
        Ok(wanted)
    }

    pub(super) fn renew(&mut self) -> Result<Job, AgentError> {
        let record = &self.record;
        let named = !record.user.is_empty() || !record.label.is_empty() || record.current_host().is_some();
        let open = record.pending.as_ref().is_some_and(|pending| pending.wanted != Wanted::RenewAuthorization);
        match named || open || record.differs() || !record.borrowed().is_empty() || record.renew_every().is_some() {
            true => self.numbered(Wanted::authorize(record.wanted())),
            false => self.numbered(Wanted::RenewAuthorization),
        }
    }

    fn numbered(&mut self, wanted: Wanted) -> Result<Job, AgentError> {
        self.record.registration()?;
        match &wanted {
            Wanted::Authorize { licenses, .. } => {
                self.record.keep_only(licenses);
                self.schedule.unasked = false;
            }
            Wanted::Deregister => self.record.keep_only(&[]),
            Wanted::RenewId { new_key: true } => self.begin_key()?,
            Wanted::RenewAuthorization | Wanted::RenewId { .. } => {}
        }
        // The outcome of an open request for licenses gets lost if another kind overtakes it.
        if wanted.must_be_settled() && self.record.pending.as_ref().is_some_and(|open| !open.wanted.must_be_settled()) {
            self.record.in_doubt = true;
        }
        self.record.open(wanted);
        (self.renewals, self.unsaved) = (None, true);
        Ok(Job::Numbered)
    }
}

impl crate::record::Record {
    pub(super) fn registration_hash(&self, token: &str) -> String {
        let identity = self.product.as_ref().map(|product| (&product.sn, &product.devices));
        hex::encode(crypto::sha256(serde_json::json!([token, identity]).to_string().as_bytes()))
    }
}
