//! `LICRAFT_BORROW`, with which a user makes a checkout borrow its licenses.

use agent::{AgentError, LicenseCount, Status};

/// The number of days for which a checkout borrows.
pub const BORROW_VARIABLE: &str = "LICRAFT_BORROW";
/// No license policy allows a longer period.
pub const MAX_DAYS: u64 = 365;

/// The value of [`BORROW_VARIABLE`], unless it is empty.
pub fn days_from_environment() -> Result<Option<u64>, AgentError> {
    let value = std::env::var_os(BORROW_VARIABLE).unwrap_or_default();
    let value = value.to_string_lossy();
    match value.trim().parse() {
        Ok(days @ 1..=MAX_DAYS) => Ok(Some(days)),
        _ if value.trim().is_empty() => Ok(None),
        _ => {
            let why = format!("{value:?} is not a number of days from 1 to {MAX_DAYS}; correct it, or unset it");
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
            (None, Some(date)) => format!("{tag} is borrowed until {date}"),
            (None, None) => format!("{tag} is not borrowed"),
        }
    };
    licenses.iter().map(notice).collect()
}
