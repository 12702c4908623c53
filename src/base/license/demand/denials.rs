//! The records of denials and waits, and how retries are told from parallel jobs.
//!
//! Each attempt of a job is a new instance, so only time can tell: a retry, or the next step of a script, starts after
//! the denied job has ended. Jobs that overlap are parallel.

use super::records::Sequel;
use super::{DemandEntry, DemandKey, DemandKind, DenialOutcome, DenialReason, DenialRecord};
use crate::access::Action;
use crate::allocation::{RuleTarget, adjust};
use crate::basics::{
    Cause, DENIAL_MEMORY, Denial, InstanceId, LicenseId, Millis, Reason, RefusedLicense, VirtualAccountId,
};
use crate::products::Instance;
use crate::state::State;
use imbl::{OrdMap, OrdSet};
use sha2::{Digest, Sha256};

/// The indexes of the records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Denials {
    pub by_pool: OrdMap<(VirtualAccountId, Option<LicenseId>), OrdSet<u64>>,
    /// Those with [`Sequel::OwnRequest`].
    asking: OrdSet<(InstanceId, u64)>,
    /// Those with [`Sequel::NextStart`], under both keys.
    ended: OrdSet<(VirtualAccountId, u64, Millis, u64)>,
    /// For each pool and day of the last attempt: the records that each rule has caused, and the ambiguous denials.
    pub by_rule: OrdMap<(VirtualAccountId, LicenseId, u64, String), u64>,
    pub ambiguous: OrdMap<(VirtualAccountId, LicenseId, u64), u64>,
}

impl Denials {
    /// Changes how often a record is counted, from `before` to `after`.
    fn count(&mut self, record: &DenialRecord, before: u64, after: u64) {
        let Some(license) = record.license else { return };
        let day = record.last_attempt.0 / Millis::DAY;
        if let Some(rule) = &record.rule {
            adjust(&mut self.by_rule, (record.va, license, day, rule.clone()), before, after);
        }
        if record.is_ambiguous && record.reason.is_shortage() {
            adjust(&mut self.ambiguous, (record.va, license, day), before * record.denials, after * record.denials);
        }
    }

    pub fn add(&mut self, record: &DenialRecord) {
        self.count(record, 0, 1);
        self.by_pool.entry((record.va, record.license)).or_default().insert(record.number);
        match record.sequel {
            Sequel::None => {}
            Sequel::OwnRequest => _ = self.asking.insert((record.requester.instance, record.number)),
            Sequel::NextStart { after, retry_key, step_key } => {
                self.ended.extend([retry_key, step_key].map(|key| (record.va, key, after, record.number)));
            }
        }
    }

    pub fn remove(&mut self, record: &DenialRecord) {
        self.count(record, 1, 0);
        let pool = (record.va, record.license);
        let numbers = self.by_pool.entry(pool).or_default();
        numbers.remove(&record.number);
        if numbers.is_empty() {
            self.by_pool.remove(&pool);
        }
        match record.sequel {
            Sequel::None => {}
            Sequel::OwnRequest => _ = self.asking.remove(&(record.requester.instance, record.number)),
            Sequel::NextStart { after, retry_key, step_key } => {
                for key in [retry_key, step_key] {
                    self.ended.remove(&(record.va, key, after, record.number));
                }
            }
        }
    }
}

/// The record that a request continues.
pub(crate) struct Predecessor {
    pub record: DenialRecord,
    /// Otherwise, the request is another step of the same script.
    pub is_retried: bool,
}

/// FNV-1a. It is stored, so it must never change. A collision only merges two requests in an estimate.
pub(crate) fn fingerprint(parts: &[&str]) -> u64 {
    let bytes = parts.iter().flat_map(|part| part.bytes().chain(*b"\n"));
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
}

impl Instance {
    /// The same for all attempts of one job, even on another host. A job without a name has that of its host.
    pub(crate) fn retry_key(&self, tag: &str, address: &str) -> u64 {
        let name = if self.ephemeral { self.host_name.as_deref().unwrap_or(address) } else { &self.udi.sn };
        fingerprint(&["retry", &self.udi.pid, self.user_key(), name, tag])
    }

    /// The same for all jobs that one script could have started.
    pub(crate) fn step_key(&self, tag: &str, address: &str) -> u64 {
        let host = if self.ephemeral { self.host().unwrap_or(address) } else { &self.udi.sn };
        fingerprint(&["step", &self.udi.pid, self.user_key(), host, tag])
    }

    /// See [`crate::UnmetDemand::key`]. No part can contain a line break.
    pub(crate) fn requester(&self) -> String {
        match self.ephemeral {
            true => [&self.udi.pid, self.user_key(), self.host_name.as_deref().unwrap_or_default()].join("\n"),
            false => [self.udi.pid.as_str(), &self.udi.sn].join("\n"),
        }
    }

    /// The key of its own unmet demand for a tag.
    pub(crate) fn demand_key(&self, tag: &str) -> DemandKey {
        (self.va, (self.requester(), printable(tag)))
    }
}

impl DenialReason {
    /// The stable name.
    #[must_use]
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::License(denial) => denial.as_str(),
            Self::Token(reason) => reason.as_str(),
        }
    }

    pub(crate) const fn is_queued(self) -> bool {
        matches!(self, Self::License(Denial::Queued { .. }))
    }

    pub(crate) const fn is_shortage(self) -> bool {
        matches!(self, Self::License(denial) if denial.is_shortage())
    }
}

impl DenialRecord {
    /// The key of the unmet demand of its series of jobs. No product ID is empty.
    pub(crate) fn demand_key(&self) -> DemandKey {
        (self.va, (format!("\n{}", self.series), self.tag.to_string()))
    }

    /// When the request was last known to lack its licenses.
    #[must_use]
    pub fn lasted_until(&self, now: Millis) -> Millis {
        if self.outcome == DenialOutcome::Waiting { now } else { self.last_attempt.max(self.at.plus(self.waited)) }
    }
}

impl State {
    /// The denials and waits of the whole server, oldest first.
    pub fn denials(&self) -> impl DoubleEndedIterator<Item = &DenialRecord> {
        self.denials.rows()
    }

    /// Those of one pool, oldest first.
    pub fn pool_denials(
        &self,
        va: VirtualAccountId,
        license: LicenseId,
    ) -> impl DoubleEndedIterator<Item = &DenialRecord> {
        let numbers = self.index.denials.by_pool.get(&(va, Some(license))).into_iter().flatten();
        numbers.filter_map(|number| self.denial(*number))
    }

    fn denial(&self, number: u64) -> Option<&DenialRecord> {
        self.denials.row(&number)
    }

    /// The records of what an instance is still asking for.
    pub(crate) fn open_denials(&self, instance: InstanceId) -> impl Iterator<Item = &DenialRecord> {
        let numbers = self.index.denials.asking.range((instance, 0)..=(instance, u64::MAX));
        numbers.filter_map(|(_, number)| self.denial(*number))
    }

    /// The records with this key whose requests have ended shortly before `start`, oldest first.
    fn ended_denials(
        &self,
        va: VirtualAccountId,
        key: u64,
        start: Millis,
    ) -> impl DoubleEndedIterator<Item = &DenialRecord> {
        let earliest = Millis(start.0.saturating_sub(DENIAL_MEMORY));
        let numbers = self.index.denials.ended.range((va, key, earliest, 0)..=(va, key, start, u64::MAX));
        numbers.filter_map(|(.., number)| self.denial(*number))
    }

    /// The record that the present request of an instance for `tag` continues. `denial` is `None` for a grant.
    pub(crate) fn predecessor(
        &self,
        instance: &Instance,
        tag: &str,
        denial: Option<Denial>,
        address: &str,
        now: Millis,
    ) -> Option<Predecessor> {
        // A request whose version is allowed is no retry of one whose version is not.
        let is_other_version = |record: &DenialRecord| {
            matches!(record.reason, DenialReason::License(reason) if reason.is_for_version())
                && !denial.is_some_and(Denial::is_for_version)
                && self.unmet_demands.row(&instance.demand_key(tag)).is_some_and(|demand| self.is_still_barred(demand))
        };
        if let Some(own) = self.open_denials(instance.id).find(|record| record.tag == tag) {
            let is_recent = now < own.lasted_until(now).plus(DENIAL_MEMORY);
            let is_current = is_recent || self.demands_for(instance, tag).next().is_some();
            let is_same_user = self.user_key(&own.requester.user) == instance.user_key();
            let is_retried = is_current && is_same_user && !is_other_version(own);
            return Some(Predecessor { record: own.clone(), is_retried });
        }
        let start = if instance.ephemeral && instance.last_request.is_none() { instance.registered } else { now };
        let ended = |key| self.ended_denials(instance.va, key, start).filter(|record| !is_other_version(record));
        // Parallel retry loops take turns, so each one finds the oldest record. A script has just left the newest.
        if let Some(retried) = ended(instance.retry_key(tag, address)).next() {
            return Some(Predecessor { record: retried.clone(), is_retried: true });
        }
        let step = ended(instance.step_key(tag, address)).next_back()?;
        Some(Predecessor { record: step.clone(), is_retried: false })
    }

    pub(crate) fn repeats_denial(
        &self,
        instance: &Instance,
        denied: &RefusedLicense,
        address: &str,
        now: Millis,
    ) -> bool {
        let earlier = self.predecessor(instance, &denied.tag, Some(denied.reason), address, now);
        earlier.is_some_and(|earlier| earlier.is_retried && earlier.record.reason.as_str() == denied.reason.as_str())
    }

    /// Whether the response to a job should take [`crate::PARALLEL_STARTS`]. Otherwise a denied job can be gone before
    /// the others of its batch arrive, which then look like its retries. A single loop is delayed only once.
    #[must_use]
    pub fn awaits_parallel_jobs(&self, id: InstanceId) -> bool {
        let Some(job) = self.instance(id) else { return false };
        if !job.ephemeral || !job.usage.is_empty() {
            return false;
        }
        self.open_denials(id).filter(|record| record.outcome == DenialOutcome::Denied).any(|record| {
            let is_first = record.series == record.number && record.denials == 1;
            let key = job.step_key(&record.tag, &record.requester.address);
            is_first || self.ended_denials(job.va, key, self.now()).next().is_some()
        })
    }

    /// The reason of a record as a sentence, without its rule. A reader who `may` do an action is not sent to an
    /// administrator for it.
    #[must_use]
    pub fn record_text(&self, record: &DenialRecord, may: impl Fn(Action) -> bool) -> String {
        let token = record.requester.token;
        match record.reason {
            DenialReason::License(Denial::Queued { place }) => format!("Entered the queue at position {place}."),
            DenialReason::License(reason) => {
                let denied = RefusedLicense { tag: record.tag.to_string(), count: record.count, reason };
                let is_transfer = matches!(reason, Denial::Unavailable { cause: Cause::Elsewhere, .. });
                let has_rule = record.rule.is_some();
                let text = match may(if is_transfer { Action::ManageLicenses } else { Action::ManageInstances }) {
                    true => denied.reason_text(has_rule),
                    false => denied.cause_text(has_rule),
                };
                self.late_arrival(record.va, &denied).unwrap_or_else(|| text + &self.suggestion(record.va, &denied))
            }
            DenialReason::Token(Reason::TokenRevoked) => format!("Token {token} was revoked."),
            DenialReason::Token(Reason::TokenExpired) => format!("Token {token} had expired."),
            DenialReason::Token(_) => format!("Token {token} had reached its maximum uses."),
        }
    }

    /// The reserved seats that stay idle if an instance takes `count` more.
    pub(crate) fn idle_reserved(&self, instance: &Instance, license: LicenseId, count: u64) -> u32 {
        let Some(reservations) = self.reservations_with(instance, license) else { return 0 };
        let unused = reservations.unused(instance);
        u32::try_from(unused.others + unused.own.saturating_sub(count)).unwrap_or(u32::MAX)
    }

    /// An entry for the present moment, without a count. See [`DemandEntry::holder`] for `series`.
    pub(crate) fn demand_entry(
        &self,
        instance: &Instance,
        license: LicenseId,
        kind: DemandKind,
        series: Option<u64>,
        address: &str,
    ) -> DemandEntry {
        let hash =
            |name: String| Sha256::digest(name).iter().take(8).fold(0, |hash: u64, byte| hash << 8 | u64::from(*byte));
        let holder =
            self.sharing_group(instance, license).map_or(series.unwrap_or(instance.id.0), |(.., name)| hash(name));
        let mut entry = DemandEntry {
            at: self.now(),
            kind,
            holder,
            count: 0,
            waited: 0,
            origin: 0,
            user_cap: (0, 0),
            shared_cap: (0, 0),
            idle_reserved: 0,
        };
        if matches!(kind, DemandKind::Released | DemandKind::Waited) {
            return entry;
        }
        let short = |hash: u64| (hash as u32).max(1);
        entry.origin = short(instance.step_key("", address));
        for (target, rule) in self.caps(instance, license) {
            let count = u32::try_from(rule.count).unwrap_or(u32::MAX);
            let cap = if matches!(target, RuleTarget::User(_)) { &mut entry.user_cap } else { &mut entry.shared_cap };
            if cap.0 == 0 || count < cap.1 {
                *cap = (short(fingerprint(&[self.target_name(&target)])), count);
            }
        }
        entry
    }
}

/// An unknown tag can be any text.
pub(crate) fn printable(tag: &str) -> String {
    tag.replace(char::is_control, "?")
}
