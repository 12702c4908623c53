//! What the license files of a machine give a product, and why they give no more.

use super::{Block, ClockRecord, EXPIRED, License};
use crate::notices::{day, grace_text, last_day, trial_text};
use crate::status::date;
use crate::time::DAY;
use crate::{AgentError, Availability, DenialCause, LicenseCount, LicenseLine, Now, Setup, Status, maintenance_text};
use std::collections::{BTreeMap, BTreeSet};

/// No administrator watches a file, so the user is told this long before a license stops without a grace period.
const WARN_BEFORE: u64 = 14 * DAY;

/// A block, and the file that it came from.
#[derive(Clone, Debug)]
pub struct Source {
    pub path: String,
    pub block: Block,
    pub clock: ClockRecord,
}

/// The files as one product on one machine sees them.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Coverage {
    pub machine_code: Option<String>,
    /// The standard directory, if the product reads it.
    pub directory: Option<String>,
    /// The blocks of the product's vendor, for any machine.
    pub sources: Vec<Source>,
    /// The path of a file of another vendor.
    pub foreign: Option<String>,
    /// What to tell about each file that is damaged or cannot be read.
    pub unusable: Vec<String>,
    version: String,
    release_date: Option<String>,
}

/// A license of a block, at the time of that block.
struct Entry<'a> {
    source: &'a Source,
    license: &'a License,
    time: u64,
}

impl Entry<'_> {
    fn quantity(&self) -> u64 {
        self.license.proof.most(self.time, true)
    }

    fn paid_until(&self) -> Option<u64> {
        self.license.proof.paid_until(self.time)
    }

    fn valid_until(&self) -> Option<u64> {
        self.license.proof.stop_after(self.paid_until()?)
    }

    fn notice(&self) -> Option<String> {
        let License { tag, proof, .. } = self.license;
        let stop = self.valid_until()?;
        if proof.quantity(self.time) == 0 {
            return Some(grace_text(tag, stop, "the vendor"));
        }
        if let Some(end) = proof.trial_end(self.time) {
            return trial_text(tag, end, self.time);
        }
        let ends_soon = stop.saturating_sub(self.time) <= WARN_BEFORE;
        ends_soon
            .then(|| format!("The license for {tag} works until {} (UTC). Ask the vendor to renew it.", last_day(stop)))
    }

    /// Why it has fewer than `count`: a code and a message.
    fn shortage(&self, count: u64, now: Now) -> (&'static str, String) {
        let License { tag, proof, .. } = self.license;
        let path = &self.source.path;
        let text = match (self.quantity(), proof.next_start(self.time), self.valid_until()) {
            (0, Some(start), _) => format!("The license for {tag} in {path} begins on {} (UTC).", day(start)),
            (0, None, Some(stop)) => return (EXPIRED, self.expiry(stop, now)),
            (most, ..) => {
                format!("The license file {path} has {most} of {tag}, but {count} are needed. Ask the vendor for more.")
            }
        };
        ("file-insufficient", text)
    }

    fn expiry(&self, stop: u64, now: Now) -> String {
        let License { tag, proof, .. } = self.license;
        let (kind, advice) = match proof.trial_end(self.time) {
            Some(_) => ("trial of", "Ask the vendor for a license."),
            None => ("license for", "Ask the vendor for a renewed file."),
        };
        let text =
            format!("The {kind} {tag} in {} has expired: its last day was {} (UTC).", self.source.path, last_day(stop));
        if now.wall < stop {
            return format!(
                "{text} The clock of this machine has been turned back. If it was wrong before, ask the vendor to issue \
                 the file again."
            );
        }
        format!("{text} {advice}")
    }
}

impl Coverage {
    /// Without any files yet.
    #[must_use]
    pub fn new(setup: &Setup, machine_code: Option<String>) -> Self {
        let of_product = setup.product.as_ref().map(|product| &product.software_version);
        let version = setup.software_version.as_ref().or(of_product).cloned().unwrap_or_default();
        let release_date = setup.release_date.clone().filter(|date| !date.is_empty());
        Self { machine_code, version, release_date, ..Self::default() }
    }

    fn entries<'a>(&'a self, tag: &'a str, now: Now) -> impl Iterator<Item = Entry<'a>> {
        self.sources.iter().filter_map(move |source| {
            Some(Entry { source, license: source.block.license(tag)?, time: source.clock.time(now) })
        })
    }

    fn is_here(&self, entry: &Entry<'_>) -> bool {
        entry.source.block.is_for(self.machine_code.as_deref())
    }

    fn is_allowed(&self, entry: &Entry<'_>) -> bool {
        entry.license.proof.policy.allows(&self.version, self.release_date.as_deref())
    }

    fn newest_here<'a>(&'a self, tag: &'a str, now: Now) -> Option<Entry<'a>> {
        self.entries(tag, now).filter(|entry| self.is_here(entry)).max_by_key(|entry| entry.source.block.issued)
    }

    fn covering<'a>(&'a self, wanted: &'a LicenseCount, now: Now) -> Option<Entry<'a>> {
        let usable = self.entries(&wanted.tag, now).filter(|entry| self.is_here(entry) && self.is_allowed(entry));
        let sufficient = usable.filter(|entry| entry.quantity() >= wanted.count.max(1));
        sufficient.max_by_key(|entry| (entry.valid_until().unwrap_or(u64::MAX), entry.source.block.issued))
    }

    #[must_use]
    pub fn covers(&self, wanted: &LicenseCount, now: Now) -> bool {
        self.covering(wanted, now).is_some()
    }

    /// What to tell the user about a license that is covered.
    #[must_use]
    pub fn notice(&self, wanted: &LicenseCount, now: Now) -> Option<String> {
        self.covering(wanted, now)?.notice()
    }

    /// The licenses of this machine that have a quantity now, by tag.
    #[must_use]
    pub fn available(&self, now: Now) -> Vec<Availability> {
        let tags: BTreeSet<_> = self.sources.iter().flat_map(|source| source.block.tags()).collect();
        let best = |tag| {
            let owned = self.entries(tag, now).filter(|entry| self.is_here(entry) && entry.quantity() > 0);
            let all = owned.map(|entry| Availability {
                tag: tag.into(),
                name: entry.license.name.clone(),
                owned: entry.quantity(),
                free: if self.is_allowed(&entry) { entry.quantity() } else { 0 },
            });
            all.max_by_key(|license| (license.free, license.owned))
        };
        tags.into_iter().filter_map(best).collect()
    }

    /// The line of the status for a license that a checkout has taken from a file.
    #[must_use]
    pub fn line(&self, wanted: &LicenseCount, now: Now) -> Option<LicenseLine> {
        let covering = self.covering(wanted, now);
        let count = if covering.is_some() { wanted.count } else { 0 };
        let entry = covering.or_else(|| self.newest_here(&wanted.tag, now))?;
        let proof = &entry.license.proof;
        let status = match count {
            0 if !self.is_allowed(&entry) => "Version Not Allowed",
            0 => "Expired",
            _ if count > proof.quantity(entry.time) => "Out of Compliance",
            _ => "In Compliance",
        };
        Some(LicenseLine {
            tag: wanted.tag.clone(),
            name: entry.license.name.clone(),
            count,
            status: status.into(),
            lease_seconds_left: None,
            borrowed_until: None,
            paid_until: entry.paid_until().map(date),
            valid_until: entry.valid_until().map(date),
            attributes: if count > 0 { proof.policy.attributes.clone() } else { BTreeMap::new() },
        })
    }

    /// Adds the licenses that a checkout has `taken` from files to the status of what it has from its server.
    pub fn add_to(&self, status: &mut Status, taken: &[LicenseCount], now: Now) {
        let Some(first) = taken.first().and_then(|first| self.newest_here(&first.tag, now)) else { return };
        let lines = Vec::from_iter(taken.iter().filter_map(|wanted| self.line(wanted, now)));
        // A directory can still have the same license from a server.
        status.licenses.retain(|line| lines.iter().all(|own| own.tag != line.tag));
        if status.instance.is_none() && status.licenses.is_empty() {
            let is_unpaid = |wanted| {
                self.covering(wanted, now).is_none_or(|entry| entry.license.proof.quantity(entry.time) < wanted.count)
            };
            let (state, words) = match lines.iter().all(|line| line.count == 0) {
                true => ("expired", "Expired"),
                false if taken.iter().any(is_unpaid) => ("out-of-compliance", "Out of Compliance"),
                false => ("authorized", "Authorized"),
            };
            status.state = state;
            status.may_restrict = state == "expired";
            status.authorization = format!("{words} (license file)");
            status.registration = format!("Not needed: the product has the license file {}", first.source.path);
            status.smart_account.clone_from(&first.source.block.customer);
        }
        status.licenses.extend(lines);
    }

    /// Why the files do not cover a license. `None` if they do, or if they have nothing to do with it.
    #[must_use]
    pub fn denial(&self, wanted: &LicenseCount, now: Now) -> Option<AgentError> {
        if self.covers(wanted, now) {
            return None;
        }
        let own = self.newest_here(&wanted.tag, now).map(|entry| match self.is_allowed(&entry) {
            true => entry.shortage(wanted.count, now),
            false => ("version-not-allowed", self.wrong_version(&entry)),
        });
        let newest =
            self.entries(&wanted.tag, now).max_by_key(|entry| (entry.source.block.issued, self.is_here(entry)));
        let elsewhere = newest.filter(|entry| !self.is_here(entry));
        let elsewhere = elsewhere.map(|entry| ("file-other-machine", self.wrong_machine(entry.source)));
        let unusable = self.unusable.first().map(|text| ("file-unusable", text.clone()));
        let (codes, texts): (Vec<_>, Vec<_>) = [own, elsewhere, unusable].into_iter().flatten().unzip();
        let code = *codes.first()?;
        let cause = (code == EXPIRED).then_some(DenialCause::Expired);
        Some(AgentError::denied(code, &wanted.tag, &texts.join(" "), cause))
    }

    /// Why the files give no license at all, if one of them is the cause.
    #[must_use]
    pub fn first_denial(&self, now: Now) -> Option<AgentError> {
        // Without a block, only an unusable file can be the cause, whatever the tag.
        let tags = self.sources.iter().flat_map(|source| source.block.tags()).chain([""]);
        tags.map(|tag| LicenseCount { tag: tag.into(), count: 1 }).find_map(|wanted| self.denial(&wanted, now))
    }

    fn wrong_version(&self, entry: &Entry<'_>) -> String {
        let License { tag, proof, .. } = entry.license;
        match (&self.release_date, &proof.policy.maintenance_until) {
            (Some(released), Some(last_day)) if released > last_day => maintenance_text(tag, released, last_day),
            _ => format!(
                "The license for {tag} in {} is not for version {}. Use another version, or ask the vendor for an \
                 upgrade.",
                entry.source.path, self.version
            ),
        }
    }

    fn wrong_machine(&self, source: &Source) -> String {
        let advice = match &self.machine_code {
            Some(code) => format!("Ask the vendor for a file for the machine code {code}."),
            None => "This machine has no machine ID. In a container, mount /etc/machine-id of the host.".into(),
        };
        format!("The license file {} is for another machine ({}). {advice}", source.path, source.block.machine)
    }

    /// The error of a product that has no server, and for whose license `tag` the files give no [`Self::denial`].
    #[must_use]
    pub fn no_connection(&self, tag: Option<&str>) -> AgentError {
        let lacking = self.sources.first().zip(tag).map(|(source, tag)| format!("{} lacks {tag}", source.path));
        let remark = lacking.or_else(|| Some(format!("{} is from another vendor", self.foreign.as_ref()?)));
        let remark = remark.map(|remark| format!(", and the license file {remark}")).unwrap_or_default();
        let place = self.directory.as_ref().map(|path| format!(" (NAME.lic in {path})")).unwrap_or_default();
        let offer = self.machine_code.as_ref();
        let offer = offer.map(|code| format!("; for a license file{place}, send the vendor the machine code {code}"));
        let advice = "ask your license administrator for one, and enter it in the product or set LICRAFT_CONNECTION";
        AgentError::no_connection(&format!("is set{remark}"), &format!("{advice}{}", offer.unwrap_or_default()))
    }
}
