//! Several versions of a product can share a state. Each license is judged by the version of a process that claims it.

use crate::Core;
use crate::message::{LicenseCount, ReleaseMember};
use crate::record::Record;
use std::collections::BTreeMap;

/// Why a version may not run. The server and the agent word it alike.
#[doc(hidden)]
#[must_use]
pub fn maintenance_text(tag: &str, released: &str, last_day: &str) -> String {
    format!(
        "This version was released on {released}, but the maintenance of \"{tag}\" ended on {last_day}; use an older \
         version, or renew the maintenance."
    )
}

fn member((version, release_date): (Option<String>, Option<String>)) -> Option<ReleaseMember> {
    Some(ReleaseMember { software_version: version?, release_date })
}

impl Record {
    /// The version of this process, for its claim.
    pub(super) fn claimed_release(&self) -> Option<ReleaseMember> {
        member(self.own_release.clone())
    }

    /// The field `releases` of a request for `licenses`.
    pub(super) fn releases(&self, licenses: &[LicenseCount]) -> Option<BTreeMap<String, ReleaseMember>> {
        let stored = member(self.release());
        let own = self.claimed_release();
        let mut releases = BTreeMap::new();
        for LicenseCount { tag, .. } in licenses {
            let is_barred = |release: &ReleaseMember| {
                let ReleaseMember { software_version, release_date } = release;
                self.proof(tag).is_some_and(|proof| !proof.policy.allows(software_version, release_date.as_deref()))
            };
            let claimed = if self.claims.own.names(tag) { own.as_ref() } else { None };
            let others = self.claims.others.iter().filter(|other| other.names(tag));
            let candidates = claimed.into_iter().chain(others.filter_map(|other| other.release.as_ref()));
            // One process that may run is enough, because the proof stops the others.
            let best = candidates.min_by_key(|release| (is_barred(release), &release.release_date));
            if let Some(best) = best.filter(|best| Some(*best) != stored.as_ref()) {
                releases.insert(tag.clone(), best.clone());
            }
        }
        (!releases.is_empty()).then_some(releases)
    }
}

impl Core {
    /// Why this process may not use a license that the product holds, if the end of the maintenance is the cause.
    #[doc(hidden)]
    #[must_use]
    pub fn maintenance_denial(&self, tag: &str) -> Option<String> {
        let records = self.outer_records().chain([&self.record]);
        let last_day =
            records.filter_map(|record| record.proof(tag)).find_map(|proof| proof.policy.maintenance_until.as_ref())?;
        let released = self.record.own_release.1.as_ref().filter(|released| *released > last_day)?;
        Some(maintenance_text(tag, released, last_day))
    }
}
