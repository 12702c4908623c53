//! Borrows the licenses of a checkout, and returns them.

use super::{Checkout, Holder};
use crate::borrowing::{self, MAX_DAYS};
use crate::tell;
use agent::{AgentError, Call};

impl Checkout {
    /// Borrows the licenses for use without a network. The vendor or the administrator can allow fewer `days`; the
    /// status has the date. With 0, it returns all borrowed licenses, and the product goes on with a lease.
    ///
    /// # Errors
    /// When borrowing is denied, or no server responds within a few seconds. The seat then stays as it was, unless the
    /// connection breaks during the request: the status has its outcome after the next contact.
    pub fn borrow(&self, days: u64) -> Result<(), AgentError> {
        if days > MAX_DAYS {
            return Err(AgentError::invalid(format!("borrowing for {days} days"), format!("expected 0 to {MAX_DAYS}")));
        }
        if self.has_ended() {
            return Err(AgentError::invalid("borrowing", "the checkout has ended"));
        }
        let holder = &self.holder;
        match days {
            // A license file needs no network anyway.
            _ if holder.files.has_all() => {}
            0 => holder.client.end_borrowing(&holder.licenses).map(drop)?,
            days => holder.borrow(days)?,
        }
        holder.borrow_notices.lock().clear();
        Ok(())
    }
}

impl Holder {
    fn uses_job_seats(&self) -> bool {
        self.is_job || self.providers().is_some()
    }

    fn borrow(&self, days: u64) -> Result<(), AgentError> {
        if self.uses_job_seats() {
            return Err(AgentError::denied("not-borrowable", "borrowing", "A job cannot borrow its licenses.", None));
        }
        // A request to borrow cannot wait in the queue.
        self.verdict()?;
        self.client.require_server("nothing was borrowed")?;
        self.client.prepare_to_borrow()?;
        self.client.call(Call::Borrow { licenses: self.request(), days })?;
        let status = self.client.status();
        match status.refused.iter().find(|denial| self.licenses.iter().any(|wanted| wanted.tag == denial.tag)) {
            Some(denial) => Err(self.denied(&denial.code, &denial.tag, &denial.detail)),
            None => Ok(()),
        }
    }

    /// Does what `LICRAFT_BORROW` asks for, with the licenses that the checkout has just got. After a denial, the
    /// product works on with its lease.
    pub(super) fn obey_borrow_variable(&self, days: Option<u64>) -> Result<(), AgentError> {
        let Some(days) = days else { return Ok(()) };
        if self.files.has_all() {
            return Ok(());
        }
        let mut notices = self.borrow_or_return(days)?;
        // The date of a borrowed license is a notice at every start.
        let lasting = self.client.notices(&self.licenses);
        notices.retain(|notice| !lasting.contains(notice));
        notices.iter().for_each(|notice| tell(notice));
        *self.borrow_notices.lock() = notices;
        Ok(())
    }

    /// Returns what to tell the user.
    fn borrow_or_return(&self, days: u64) -> Result<Vec<String>, AgentError> {
        if days == 0 {
            let notice = self.client.end_borrowing(&self.licenses)?;
            // The response to the return can deny a license, for example because it has expired.
            if !self.is_held() {
                self.acquire_for_work()?;
            }
            return Ok(Vec::from_iter(notice));
        }
        if self.needs_no_server() {
            return Ok(Vec::new());
        }
        if let Some(obstacle) = borrowing::obstacle(&self.client.status(), self.uses_job_seats()) {
            return Ok(vec![obstacle]);
        }
        let borrow = || self.client.call(Call::Borrow { licenses: self.request(), days });
        let result = self.client.prepare_to_borrow().and_then(|()| borrow());
        Ok(borrowing::notices(result, &self.client.status(), &self.licenses))
    }
}
