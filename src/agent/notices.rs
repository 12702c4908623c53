//! What a product tells its user about a license that will stop.

use crate::status::date;
use crate::time::DAY;
use crate::{Core, Now};

/// A trial counts down this many days.
const LAST_DAYS_OF_TRIAL: u64 = 7;

/// The day in UTC of a time.
pub(super) fn day(time: u64) -> String {
    date(time).split('T').next().unwrap_or_default().into()
}

/// The last day of something that ends at `end`.
pub(super) fn last_day(end: u64) -> String {
    day(end.saturating_sub(1))
}

/// `renewer` is whom the user must ask.
pub(super) fn grace_text(tag: &str, stop: u64, renewer: &str) -> String {
    format!("The term of {tag} has ended. It works until {} (UTC). Ask {renewer} to renew it.", last_day(stop))
}

/// `None` if the trial has ended.
pub(super) fn trial_text(tag: &str, end: u64, time: u64) -> Option<String> {
    let last_day = last_day(end);
    let left = match end.checked_sub(time)?.div_ceil(DAY) {
        0 => return None,
        1 => "today".to_owned(),
        days @ ..=LAST_DAYS_OF_TRIAL => format!("in {days} days"),
        _ => return Some(format!("{tag} is a trial. It works until {last_day} (UTC).")),
    };
    Some(format!("The trial of {tag} ends {left}. It works until {last_day} (UTC). Ask the vendor for a license."))
}

/// The same words follow a request to borrow.
#[doc(hidden)]
#[must_use]
pub fn borrowed_text(tag: &str, until: &str) -> String {
    format!("{tag} is borrowed until {until}")
}

impl Core {
    /// What to tell the user while this license is in its grace period.
    #[must_use]
    pub fn grace_notice(&self, tag: &str, now: Now) -> Option<String> {
        let grant = self.record.grants(now).find(|grant| grant.license.tag == tag)?;
        Some(grace_text(tag, grant.grace_ends?, "your license administrator"))
    }

    /// What to tell the user about a license that the product holds: a grace period, a trial, and the end of borrowing.
    #[doc(hidden)]
    #[must_use]
    pub fn notices(&self, tag: &str, now: Now) -> Vec<String> {
        let held = self.record.grants(now).find(|grant| grant.license.tag == tag && grant.count.is_ok());
        let Some(grant) = held else { return Vec::new() };
        let time = self.record.time.at(now);
        let trial_end = self.record.proof(tag).and_then(|proof| proof.trial_end(time));
        let trial = trial_end.and_then(|end| trial_text(tag, end, time));
        let borrowed_until = grant.license.borrowed_until.filter(|until| *until > time);
        let borrowed = borrowed_until.map(|until| borrowed_text(tag, &date(until)));
        [self.grace_notice(tag, now), trial, borrowed].into_iter().flatten().collect()
    }

    /// Why a product that has worked offline needs the server again.
    pub(super) fn end_of_borrowing(&self, now: Now) -> Option<String> {
        let time = self.record.time.at(now);
        self.record.licenses().iter().find_map(|license| {
            let until = license.borrowed_until.filter(|until| *until <= time)?;
            Some(format!("{} was borrowed until {}, and now needs the license server", license.tag, date(until)))
        })
    }
}
