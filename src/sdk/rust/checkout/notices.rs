//! What a checkout tells its user.

use super::{Checkout, Holder};
use crate::tell;
use agent::Core;
use std::time::{Duration, Instant};

/// How many different reasons are printed for one outage. The first attempt may end after the first notice.
const MAX_OUTAGE_NOTICES: usize = 3;
/// The shortest time between two lines about the queue position.
const BETWEEN_POSITIONS: Duration = Duration::from_secs(5);

/// What has been printed about the present wait.
#[derive(Default)]
pub(super) struct WaitNotices {
    outage: Vec<String>,
    position: Option<(String, Instant)>,
}

impl Checkout {
    /// What a product without a terminal should show its user: a trial, the last day of a grace period or of a borrowed
    /// license, and the result of `LICRAFT_BORROW`. While a license is missing, it also has the queue position, that no
    /// server can be reached, and why a license file does not help.
    #[must_use]
    pub fn notices(&self) -> Vec<String> {
        let holder = &self.holder;
        let mut notices = holder.borrow_notices.lock().clone();
        notices.extend(holder.license_notices());
        if !holder.is_held() {
            notices.extend(holder.position_notice());
            notices.extend(holder.client.read_core(Core::outage_notice));
            notices.extend(holder.files.denial_of_rest().map(|denial| denial.to_string()));
        }
        notices
    }

    /// The thread of the checkout cannot tell the user: it is blocked in its request.
    pub(super) fn tell_wait(&self) {
        let mut told = self.wait_notices.lock();
        match self.client().read_core(Core::outage_notice) {
            None => told.outage.clear(),
            Some(notice) if told.outage.len() < MAX_OUTAGE_NOTICES && !told.outage.contains(&notice) => {
                tell(&notice);
                told.outage.push(notice);
            }
            Some(_) => {}
        }
        let is_due = told.position.as_ref().is_none_or(|(_, at)| at.elapsed() >= BETWEEN_POSITIONS);
        if is_due
            && let Some(notice) = self.holder.position_notice()
            && told.position.as_ref().is_none_or(|(last, _)| *last != notice)
        {
            tell(&notice);
            told.position = Some((notice, Instant::now()));
        }
    }
}

impl Holder {
    fn position_notice(&self) -> Option<String> {
        let status = self.client.status();
        let position = status.place?;
        let missing = self.licenses.iter().filter(|wanted| status.count(&wanted.tag) < wanted.count);
        let tags = Vec::from_iter(missing.map(|wanted| wanted.tag.as_str())).join(", ");
        (!tags.is_empty()).then(|| format!("Waiting for {tags}: position {position} in the queue."))
    }

    fn license_notices(&self) -> Vec<String> {
        [self.files.notices(), self.client.notices(&self.licenses)].concat()
    }

    /// Prints the notices about the licenses that are not among `told`, and returns all.
    pub(super) fn tell_news(&self, told: &[String]) -> Vec<String> {
        let notices = self.license_notices();
        for notice in notices.iter().filter(|notice| !told.contains(notice)) {
            tell(notice);
        }
        notices
    }
}
