//! What a license of the last answer gives at a time: the word of the server, cut to what the vendor has proven.

use crate::Now;
use crate::message::LicenseAnswer;
use crate::proof::Proof;
use crate::record::Record;
use std::collections::BTreeMap;

const EXPIRED: &str = "Expired";

pub(super) struct Grant<'a> {
    pub license: &'a LicenseAnswer<'static>,
    /// The count, or the status that says why there is none. Leases and borrowing are not considered.
    pub count: Result<u64, &'static str>,
    /// The proof shows that fewer are paid for.
    pub unpaid: bool,
    pub attributes: &'a BTreeMap<String, String>,
    pub paid_until: Option<u64>,
    pub valid_until: Option<u64>,
    /// For a license that keeps its count after its terms: the end of the grace, and whether it has come.
    pub enforce_from: Option<u64>,
    pub overdue: bool,
    /// While the license is in a grace period after which its count is 0: the end of that period.
    pub grace_ends: Option<u64>,
}

impl Grant<'_> {
    /// Whether the terms and their grace periods are over.
    pub(super) fn has_expired(&self) -> bool {
        self.count == Err(EXPIRED)
    }
}

/// `None` is never.
fn earlier(one: Option<u64>, other: Option<u64>) -> Option<u64> {
    one.into_iter().chain(other).min()
}

impl Record {
    pub(super) fn proof(&self, tag: &str) -> Option<&Proof> {
        self.authorization.as_ref()?.signed.as_ref()?.genuine.get(tag)
    }

    pub(super) fn grants(&self, now: Now) -> impl Iterator<Item = Grant<'_>> {
        self.licenses().iter().map(move |license| self.grant(license, now))
    }

    /// The first end of a license after `time`.
    pub(super) fn next_end(&self, time: u64, now: Now) -> Option<u64> {
        self.grants(now).filter_map(|grant| grant.valid_until).filter(|end| *end > time).min()
    }

    fn grant<'a>(&'a self, license: &'a LicenseAnswer<'static>, now: Now) -> Grant<'a> {
        let proof = self.proof(&license.tag);
        // The agent has its time from the server, which could keep it in the past.
        let own = if self.require_proof { now.wall } else { 0 };
        let time = self.time.at(now).max(own).max(proof.map_or(0, |proof| proof.issued));
        let mut grant = Grant {
            license,
            count: if license.valid_until.is_some_and(|end| end <= time) { Err(EXPIRED) } else { Ok(license.count) },
            unpaid: false,
            attributes: &license.attributes,
            paid_until: license.paid_until,
            valid_until: license.valid_until,
            enforce_from: None,
            overdue: false,
            grace_ends: None,
        };
        // An expired proof still sets the limits, or a changed server could lift them by sending an old one.
        let outlives_expiry = self.needs_proof && !self.require_proof;
        match proof.filter(|proof| time < proof.expires || outlives_expiry) {
            Some(proof) => self.cut(&mut grant, proof, time),
            None if self.needs_proof => grant.count = Err("Not Proven"),
            None => {}
        }
        // Overage is not paid for either, but ends with a term that still runs.
        let grace = proof.map_or(u64::MAX, |proof| proof.policy.grace());
        let follows_term = |end: &u64| {
            grant.paid_until.is_some_and(|paid| paid <= time && end.saturating_sub(paid) <= grace)
                && !proof.is_some_and(|proof| proof.is_stop_of_running_term(*end, time))
        };
        grant.grace_ends = grant.valid_until.filter(|_| grant.count.is_ok()).filter(follows_term);
        grant.valid_until = earlier(grant.valid_until, proof.filter(|_| self.require_proof).map(|proof| proof.expires));
        grant
    }

    fn cut<'a>(&self, grant: &mut Grant<'a>, proof: &'a Proof, time: u64) {
        let (version, release_date) = &self.own_release;
        grant.count = match proof.most(time, self.enforces) {
            _ if !proof.policy.allows(version.as_deref().unwrap_or_default(), release_date.as_deref()) => {
                Err("Version Not Allowed")
            }
            0 => Err(EXPIRED),
            most => grant.count.map(|count| count.min(most)),
        };
        grant.unpaid = grant.count.is_ok_and(|count| count > proof.quantity(time));
        grant.attributes = &proof.policy.attributes;
        let paid_until = proof.paid_until(time);
        grant.paid_until = earlier(grant.paid_until, paid_until);
        if self.enforces || proof.policy.ends() {
            let end = paid_until.and_then(|end| proof.stop_after(end));
            grant.valid_until = earlier(grant.valid_until, end);
        } else {
            grant.enforce_from = proof.enforce_from(time);
            grant.overdue = grant.enforce_from.is_some_and(|from| from <= time);
        }
    }
}
