//! Keeps a freed seat from returning to a hung product.
//!
//! The agent of a hung product still runs, and requests a lost seat again by itself. So the denial stays in the
//! instance's last response, and each retry inherits it. It ends when the product shows that it works, by releasing the
//! license, or when it has stopped asking.

use super::still_held;
use crate::basics::{Denial, InstanceId, LicenseId, RefusedLicense};
use crate::products::{Instance, LastAnswer, LastRequest, Sender};
use crate::seats::{IDLE_JOB_SECONDS, Seat};
use crate::state::{Apply, State};
use crate::terms::License;

/// A license whose seats an administrator has taken from an instance.
struct FreedSeat<'a> {
    license: &'a License,
    is_known: bool,
}

impl FreedSeat<'_> {
    /// Within how many seconds a running agent makes its next request. It retries a denial after one lease, and a
    /// checkout after 30 seconds.
    fn next_request_within(&self) -> u64 {
        let leases = if self.is_known { 2 } else { 1 };
        (leases * self.license.policy.lease_seconds).max(IDLE_JOB_SECONDS)
    }
}

impl State {
    fn freed_seats<'a>(&'a self, instance: &'a Instance) -> impl Iterator<Item = FreedSeat<'a>> {
        let denials: &[RefusedLicense] = match &instance.last_request {
            Some(LastRequest { answer: LastAnswer::Authorized { refused, .. }, .. }) => refused,
            _ => &[],
        };
        denials.iter().filter_map(move |denial| {
            let Denial::FreedByAdministrator { is_known } = denial.reason else { return None };
            let license = self.license_by_tag(self.virtual_account(instance.va)?.account, &denial.tag)?;
            Some(FreedSeat { license, is_known })
        })
    }

    /// The lease of a job without a seat or a queue position. A job whose seat was freed must last until its next
    /// request, or its agent would register again and take the seat as a new job.
    pub(crate) fn seatless_lease(&self, job: InstanceId) -> u64 {
        let freed = self.instance(job).into_iter().flat_map(|job| self.freed_seats(job));
        freed.map(|seat| seat.next_request_within()).max().unwrap_or(IDLE_JOB_SECONDS)
    }
}

impl Apply<'_> {
    /// Records that an administrator has caused the loss of a seat.
    pub(super) fn mark_freed(&mut self, id: InstanceId, license: LicenseId) {
        let Some((instance, license)) = self.state.instance(id).zip(self.state.license(license)) else { return };
        let mut instance = instance.clone();
        if let Some(LastRequest { answer: LastAnswer::Authorized { refused, .. }, .. }) = &mut instance.last_request {
            let mut denials = refused.to_vec();
            for denial in denials.iter_mut().filter(|denial| denial.tag == license.tag) {
                denial.reason = Denial::FreedByAdministrator { is_known: false };
            }
            *refused = denials.into();
        }
        self.put_instance(instance);
    }

    /// The denials of the freed seats that a request only retries.
    pub fn deny_freed(&self, instance: &Instance, usage: &[(String, u64)], sender: &Sender) -> Vec<RefusedLicense> {
        let Some(last) = &instance.last_request else { return Vec::new() };
        let is_retry = |seat: &FreedSeat<'_>| {
            if seat.is_known {
                self.now < last.at.plus(Seat::patience(seat.next_request_within()))
            } else {
                // A product that had crashed, and starts again, does not believe that it holds the seat.
                still_held(seat.license, sender) > 0
            }
        };
        let deny = |seat: FreedSeat<'_>| {
            let (tag, count) = usage.iter().find(|(tag, count)| *tag == seat.license.tag && *count > 0)?;
            let reason = Denial::FreedByAdministrator { is_known: true };
            Some(RefusedLicense { tag: tag.clone(), count: *count, reason })
        };
        self.state.freed_seats(instance).filter(is_retry).filter_map(deny).collect()
    }
}
