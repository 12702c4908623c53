//! Borrowing and returning for a user who waits for the result, and `LICRAFT_BORROW`, with which a user asks for that.

use crate::Client;
use agent::{AgentError, Call, LicenseCount, Status, TimeLimit};

/// The number of days for which a checkout borrows. With 0, it returns what it has borrowed.
pub const BORROW_VARIABLE: &str = "LICRAFT_BORROW";
/// No license policy allows a longer period.
pub const MAX_DAYS: u64 = 365;

/// The value of [`BORROW_VARIABLE`], unless it is empty.
pub fn days_from_environment() -> Result<Option<u64>, AgentError> {
    let value = std::env::var_os(BORROW_VARIABLE).unwrap_or_default();
    let value = value.to_string_lossy();
    match value.trim().parse() {
        Ok(days @ 0..=MAX_DAYS) => Ok(Some(days)),
        _ if value.trim().is_empty() => Ok(None),
        _ => {
            let why = format!("{value:?} is not a number of days from 0 to {MAX_DAYS}; correct it, or unset it");
            Err(AgentError::invalid(BORROW_VARIABLE, why))
        }
    }
}

/// What to tell the user if a product that has just got its licenses cannot ask to borrow them.
#[must_use]
pub fn obstacle(status: &Status, uses_job_seats: bool) -> Option<String> {
    if uses_job_seats {
        return Some(format!("{BORROW_VARIABLE} is ignored, because a job cannot borrow"));
    }
    status.outage.as_ref().map(|_| format!("{BORROW_VARIABLE} is ignored, because no server responds"))
}

/// What to tell the user after a request to borrow `licenses`.
#[must_use]
pub fn notices(result: Result<(), AgentError>, status: &Status, licenses: &[LicenseCount]) -> Vec<String> {
    if let Err(error) = result {
        return vec![format!("borrowing has failed: {error}")];
    }
    let notice = |LicenseCount { tag, .. }: &LicenseCount| {
        let denial = status.refused.iter().find(|denial| denial.tag == *tag);
        let line = status.licenses.iter().find(|line| line.tag == *tag);
        match (denial, line.and_then(|line| line.borrowed_until.as_ref())) {
            (Some(denial), _) => format!("{tag} is not borrowed: {}", denial.detail),
            (None, Some(date)) => agent::borrowed_text(tag, date),
            (None, None) => format!("{tag} is not borrowed"),
        }
    };
    licenses.iter().map(notice).collect()
}

fn tags(licenses: &[LicenseCount]) -> String {
    Vec::from_iter(licenses.iter().map(|license| license.tag.as_str())).join(", ")
}

impl Client {
    pub(super) fn borrowed(&self) -> Vec<LicenseCount> {
        let lines = self.status().licenses.into_iter();
        let borrowed = lines.filter(|line| line.count > 0 && line.borrowed_until.is_some());
        borrowed.map(|line| LicenseCount { tag: line.tag, count: line.count }).collect()
    }

    /// Fails soon unless a server responds. A request that has failed stays open, and the agent would carry it out
    /// later, although the user was told that nothing has changed.
    pub(super) fn require_server(&self, unchanged: &str) -> Result<(), AgentError> {
        match self.within(|now| TimeLimit::new(now, 0, 0), || self.call(Call::Renew)) {
            Err(AgentError::Unreachable { seconds, attempts, last }) => {
                Err(AgentError::Unreachable { seconds, attempts, last: format!("{last}; {unchanged}") })
            }
            result => result,
        }
    }

    /// Returns all borrowed licenses, and keeps `licenses` in use. Returns what to tell the user.
    ///
    /// # Errors
    /// When a license stays borrowed, or no server has confirmed its return.
    #[doc(hidden)]
    pub fn end_borrowing(&self, licenses: &[LicenseCount]) -> Result<Option<String>, AgentError> {
        if self.is_borrowed_elsewhere() {
            let why = "another run of the product is using it; return it there, or close that run first";
            return Err(AgentError::invalid(tags(licenses) + " stays borrowed", why));
        }
        let known = self.borrowed();
        // After a return without a response, only the server knows what is still borrowed.
        if known.is_empty() && self.status().pending.is_none() {
            return Ok(None);
        }
        let unchanged = if known.is_empty() { "nothing was returned".into() } else { tags(&known) + " stays borrowed" };
        self.require_server(&unchanged)?;
        let borrowed = self.borrowed();
        if borrowed.is_empty() {
            return Ok(None);
        }
        self.with_core(|core| core.plan_end_of_borrowing(true));
        let result = self.call(Call::Request(licenses.into()));
        self.with_core(|core| core.plan_end_of_borrowing(false));
        result?;
        let still_borrowed = self.borrowed();
        if !still_borrowed.is_empty() {
            let why = "the license server has ignored the return; ask your license administrator to upgrade it";
            return Err(AgentError::invalid(tags(&still_borrowed) + " stays borrowed", why));
        }
        Ok(Some(format!("{} is no longer borrowed", tags(&borrowed))))
    }
}
