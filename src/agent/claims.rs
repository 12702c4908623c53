//! Combines the claims of the processes that share a state into the one request of their product.
//! `src/sdk/processes.md` has the rules.

use crate::message::ReleaseMember;
use crate::record::Record;
use crate::{Call, Core, LicenseCount, Now};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What one process needs.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    kind: ClaimKind,
    licenses: Counts,
    /// The uptime until which it waits for what it lacks.
    pub(super) waits_until: Option<u64>,
    /// The uptime since which it is idle. [`Core::claim`] adds that of this process, which outlasts its requests.
    #[serde(default)]
    pub(super) idle_since: Option<u64>,
    /// The version of the process. Only [`Core::claim`] sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) release: Option<ReleaseMember>,
    /// The seats that were taken out of `licenses` because they were idle or freed.
    #[serde(skip)]
    pub(super) reclaimed: Vec<LicenseCount>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum ClaimKind {
    /// It has made no request, and may use all that the product has. `licenses` is what the product wanted at its start.
    #[default]
    Implicit,
    Requested,
    /// It has returned its seats.
    Returned,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Claims {
    pub own: Claim,
    /// Those of the other live processes.
    pub others: Vec<Claim>,
    /// Another process has used the state since this one has started.
    pub is_shared: bool,
    /// The tags that this process has last given up because they were freed, not because they were idle.
    pub freed: BTreeSet<String>,
}

/// Counts above 0, by tag.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Counts(BTreeMap<String, u64>);

impl Counts {
    fn of(licenses: &[LicenseCount]) -> Self {
        Self(licenses.iter().filter(|one| one.count > 0).map(|one| (one.tag.clone(), one.count)).collect())
    }

    fn list(&self) -> Vec<LicenseCount> {
        self.0.iter().map(|(tag, count)| LicenseCount { tag: tag.clone(), count: *count }).collect()
    }

    fn get(&self, tag: &str) -> u64 {
        self.0.get(tag).copied().unwrap_or(0)
    }

    fn union(mut self, other: &Self) -> Self {
        for (tag, count) in &other.0 {
            self.0.insert(tag.clone(), self.get(tag).max(*count));
        }
        self
    }

    fn intersection(&self, other: &Self) -> Self {
        let smaller = self.0.iter().map(|(tag, count)| (tag.clone(), other.get(tag).min(*count)));
        Self(smaller.filter(|(_, count)| *count > 0).collect())
    }

    fn filter(&self, keeps: impl Fn(&str) -> bool) -> Self {
        Self(self.0.iter().filter(|(tag, _)| keeps(tag)).map(|(tag, count)| (tag.clone(), *count)).collect())
    }

    /// The tags of which `held` has too few.
    fn missing(&self, held: &Self) -> Vec<&str> {
        self.0.iter().filter(|(tag, count)| held.get(tag) < **count).map(|(tag, _)| tag.as_str()).collect()
    }
}

impl Claim {
    pub(super) fn implicit(wanted: &[LicenseCount]) -> Self {
        Self { licenses: Counts::of(wanted), ..Self::default() }
    }

    pub(super) fn requested(licenses: &[LicenseCount]) -> Self {
        Self { kind: ClaimKind::Requested, ..Self::implicit(licenses) }
    }

    /// How many of the product's `seats` the process may be using.
    pub(super) fn share_of(&self, seats: &LicenseCount) -> u64 {
        if self.is_implicit() { seats.count } else { self.licenses.get(&seats.tag).min(seats.count) }
    }

    pub(super) fn surrender(&mut self, seats: LicenseCount) {
        self.licenses.0.remove(&seats.tag);
        self.waits_until = None;
        self.reclaimed.retain(|earlier| earlier.tag != seats.tag);
        self.reclaimed.push(seats);
    }

    pub(super) fn names(&self, tag: &str) -> bool {
        self.licenses.get(tag) > 0
    }

    fn is_implicit(&self) -> bool {
        self.kind == ClaimKind::Implicit
    }
}

impl Claims {
    fn all(&self) -> impl Iterator<Item = &Claim> {
        self.others.iter().chain([&self.own])
    }
}

impl Record {
    /// The counts of the last response, without seats whose lease has ended.
    fn held(&self, now: Now) -> Counts {
        let valid = self.licenses().iter().filter(|license| self.lease_left(license, now) != Some(0));
        Counts(valid.map(|license| (license.tag.to_string(), license.count)).collect())
    }

    /// What this process wants.
    pub(super) fn claimed(&self) -> Vec<LicenseCount> {
        let is_separate = self.claims.is_shared && !self.claims.own.is_implicit();
        if is_separate { self.claims.own.licenses.list() } else { self.wanted() }
    }

    /// Replaces the claim of this process. Returns what the product must request.
    pub(super) fn claim(&mut self, licenses: Vec<LicenseCount>, now: Now) -> Vec<LicenseCount> {
        let claim = Claim::requested(&licenses);
        let total = if self.claims.others.is_empty() { licenses } else { self.total_with(&claim.licenses, now).list() };
        self.claims.own = claim;
        total
    }

    fn total_with(&self, own: &Counts, now: Now) -> Counts {
        let previous = &self.claims.own;
        let is_own = |tag: &str| own.get(tag) > 0 || !previous.is_implicit() && previous.licenses.get(tag) > 0;
        let missing = own.missing(&self.held(now));
        let share = |other: &Claim| match other.waits_until {
            _ if other.is_implicit() => Counts::of(&self.wanted()).filter(|tag| !is_own(tag)),
            Some(_) => other.licenses.clone(),
            // A larger count that was denied must not get this one denied, too.
            None => other.licenses.filter(|tag| !missing.contains(&tag)),
        };
        self.claims.others.iter().fold(own.clone(), |total, other| total.union(&share(other)))
    }

    /// A borrowed license that the product would keep for other processes, although this one keeps only `kept`.
    pub(super) fn borrowed_for_others(&self, kept: &[LicenseCount], now: Now) -> Option<String> {
        let kept = Counts::of(kept);
        let total = self.total_with(&kept, now);
        let stays = |borrowed: &LicenseCount| total.get(&borrowed.tag).min(borrowed.count) > kept.get(&borrowed.tag);
        self.borrowed().into_iter().find(stays).map(|borrowed| borrowed.tag)
    }

    /// The claim of this process without its seats, and what the product needs then. `None`: no process needs a seat.
    pub(super) fn without_own_seats(&self, now: Now) -> (Claim, Option<Vec<LicenseCount>>) {
        let lasts = |tag: &str| self.licenses().iter().any(|held| held.tag == tag && held.lease_seconds.is_none());
        let licenses = Counts::of(&self.claimed()).filter(lasts);
        let wanted = Counts::of(&self.wanted());
        let mut total = self.total_with(&licenses, now).union(&Counts::of(&self.borrowed()));
        for other in self.claims.others.iter().filter(|other| other.is_implicit()) {
            total = total.union(&wanted.filter(|tag| other.licenses.0.is_empty() || other.licenses.get(tag) > 0));
        }
        let others_go_on = self.claims.others.iter().any(|other| other.kind != ClaimKind::Returned);
        (Claim { kind: ClaimKind::Returned, licenses, ..Claim::default() }, others_go_on.then(|| total.list()))
    }

    /// A process that goes on after returning its seats is like one that has just started.
    pub(super) fn resume_claim(&mut self) {
        if self.claims.own.kind == ClaimKind::Returned {
            self.claims.own = Claim::implicit(&self.wanted());
        }
    }

    /// Drops what can never be granted.
    pub(super) fn reduce_claim(&mut self) {
        self.claims.own.licenses = self.claims.own.licenses.intersection(&Counts::of(&self.wanted()));
    }

    /// The request that is due because a process has ended or given up idle seats, or because the last request left
    /// this one out.
    pub(super) fn correction(&self, now: Now) -> Option<Vec<LicenseCount>> {
        let own = &self.claims.own;
        let rejoins = own.waits_until.is_some() && self.queue.is_none();
        let is_settled = self.pending.as_ref().is_none_or(|pending| !pending.wanted.must_be_settled());
        let may_request = self.registration.is_some() && is_settled && own.kind == ClaimKind::Requested;
        if !(may_request && (self.claims.is_shared || rejoins || !own.reclaimed.is_empty())) {
            return None;
        }
        let wanted = Counts::of(&self.wanted());
        let mut total = wanted.clone();
        if !self.claims.all().any(Claim::is_implicit) {
            let borrowed = Counts::of(&self.borrowed());
            total = total.intersection(&self.claims.all().fold(borrowed, |all, claim| all.union(&claim.licenses)));
        }
        if own.waits_until.is_some() {
            total = total.union(&own.licenses);
        } else if self.queue.is_none() {
            // Of the counts that are denied, the smallest is requested first.
            let held = self.held(now);
            let denied = wanted.missing(&held);
            let missing = own.licenses.missing(&held);
            let was_denied =
                |tag: &str| self.authorization.iter().flat_map(|last| &last.refused).any(|one| one.tag == tag);
            total = total.union(&own.licenses.filter(|tag| !denied.contains(&tag)));
            for (tag, count) in total.0.iter_mut().filter(|(tag, _)| missing.contains(&tag.as_str()) && was_denied(tag))
            {
                *count = own.licenses.get(tag).min(*count);
            }
        }
        (rejoins || total != wanted).then(|| total.list())
    }

    /// The uptime until which some process waits.
    pub(super) fn waits_until(&self, now: Now) -> Option<u64> {
        let held = self.held(now);
        let others = self.claims.others.iter().filter(|other| !other.licenses.missing(&held).is_empty());
        let limits = others.filter_map(|other| other.waits_until).filter(|until| *until > now.uptime);
        limits.chain(self.claims.own.waits_until).max()
    }

    /// Whether the request is that of several processes, unless they wait for the same licenses, which must come together.
    pub(super) fn waits_separately(&self, now: Now) -> bool {
        let held = self.held(now);
        let missing = self.claims.all().filter(|one| !one.is_implicit()).map(|one| one.licenses.missing(&held));
        let different: BTreeSet<_> = missing.filter(|tags| !tags.is_empty()).collect();
        let is_one_license = !self.claims.others.is_empty() && different.iter().all(|tags| tags.len() == 1);
        self.queue.is_some() && (different.len() > 1 || is_one_license)
    }

    /// Ends the wait of this process if it has its result, although the product may wait on for others.
    pub(super) fn settle_wait(&mut self, now: Now) {
        let Some(until) = self.claims.own.waits_until else { return };
        let missing = self.claims.own.licenses.missing(&self.held(now));
        let mut denials = self.authorization.iter().flat_map(|last| &last.refused);
        let is_denied = self.pending.is_none()
            && self.waits_separately(now)
            && denials.any(|denial| denial.code != "queued" && missing.contains(&denial.tag.as_str()));
        // The last waiter must first leave the queue.
        let has_expired = until <= now.uptime && self.queue.is_none_or(|queue| queue.until > now.uptime);
        if missing.is_empty() || is_denied || has_expired {
            self.claims.own.waits_until = None;
        }
    }
}

#[doc(hidden)]
impl Core {
    #[must_use]
    pub fn claim(&self) -> Claim {
        let own = &self.record.claims.own;
        let can_be_idle = own.kind == ClaimKind::Requested && own.waits_until.is_none();
        let idle_since = if can_be_idle { self.idle_since } else { None };
        Claim { idle_since, release: self.record.claimed_release(), ..own.clone() }
    }

    /// Takes the claims of the other live processes.
    pub fn set_other_claims(&mut self, others: Vec<Claim>, now: Now) {
        let record = &mut self.record;
        record.claims.is_shared |= !others.is_empty();
        record.claims.others = others;
        record.update_queue_limit(now);
        record.settle_wait(now);
    }

    /// Carries `call` out if other processes or the job have all that it needs. That takes no turn and no server.
    pub fn complete_locally(&mut self, call: &Call, now: Now) -> bool {
        let record = &self.record;
        let has_company = !record.claims.others.is_empty();
        let is_wanted = |total: &Counts| *total == Counts::of(&record.wanted());
        let claim = match call {
            Call::Register { token, new_key: false } => return has_company && self.is_registered_with(token),
            Call::Request(licenses) if !self.ends_borrowing => {
                let rest = self.not_inherited(licenses, now);
                let claim = Claim::requested(&rest);
                let is_held = claim.licenses.missing(&record.held(now)).is_empty();
                let is_unchanged = record.registration.is_none() || is_wanted(&record.total_with(&claim.licenses, now));
                let is_provided = rest != *licenses || has_company && record.registration.is_some();
                (is_provided && is_held && is_unchanged).then_some(claim)
            }
            Call::ReturnSeats => {
                let (claim, total) = record.without_own_seats(now);
                let is_unchanged = total.is_some_and(|total| is_wanted(&Counts::of(&total)));
                (is_unchanged && !self.is_waiting()).then_some(claim)
            }
            _ => None,
        };
        let Some(claim) = claim else { return false };
        self.record.claims.own = claim;
        self.silence = None;
        true
    }
}
