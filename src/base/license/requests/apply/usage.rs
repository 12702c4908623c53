//! The licenses that a product takes and gives back. Each license has its own answer.

use crate::allocation::differences;
use crate::basics::{
    AccountId, Cause, Denial, FEW, LicenseId, MAX_COUNT, MAX_LICENSES_PER_INSTANCE, MAX_NAME, MAX_TAG, Reason, Refusal,
    RefusedLicense, VirtualAccountId, inputs, refuse,
};
use crate::history::{Severity, Subject};
use crate::messages::{EventValues, LicenseCount, RuleText, Text};
use crate::products::{Counts, Instance, LastAnswer, LastRequest, Sender};
use crate::queue::Admission;
use crate::seats::{AWAITED, borrowed_days, lease_of, still_held};
use crate::state::{Apply, overridable};
use crate::terms::{CountedBy, License};
use smallvec::SmallVec;
use std::sync::Arc;

/// How many changed counts an event names. It only mentions that there are more.
const NAMED_CHANGES: usize = 8;

/// How many earlier instances are checked for the same usage.
const NEIGHBORS: usize = 8;

impl Apply<'_> {
    /// Sets the usage of an instance. Licenses that are not named are released. Of a refused license, the instance
    /// keeps what it has.
    pub fn use_licenses(
        &mut self,
        instance: &mut Instance,
        account: AccountId,
        asked: &[(String, u64)],
        sender: &Sender,
        separately: bool,
    ) -> Result<Vec<RefusedLicense>, Refusal> {
        let (wanted, mut refused) = self.wanted_usage(instance, account, asked)?;
        inputs::text("user", &sender.user, MAX_NAME)?;
        inputs::text("label", &sender.label, MAX_NAME)?;
        self.move_to_machine(instance);
        self.set_holder(instance, (&sender.user, &sender.label), &wanted);
        let bypasses = self.note_matches(instance, &wanted, sender);
        self.use_with_queue(instance, account, wanted, &mut refused, sender, separately);
        self.refuse_borrowing(instance, sender, &mut refused);
        self.note_bypasses(instance, bypasses, &refused);
        Ok(refused)
    }

    /// Changes the pools and the instance to the `wanted` counts, as far as the limits allow.
    pub fn set_usage(
        &mut self,
        instance: &mut Instance,
        account: AccountId,
        mut wanted: Counts,
        refused: &mut Vec<RefusedLicense>,
        sender: &Sender,
        admission: &Admission,
    ) {
        if *instance.usage != *wanted {
            self.take(instance, &mut wanted, refused, sender, admission);
        }
        if *instance.usage != *wanted {
            self.settle_pools();
            // Jobs are too many for events, and leave only sums.
            if !instance.ephemeral {
                self.note_usage(instance, account, &wanted);
            }
            let before = self.state.counted(instance);
            instance.usage = self.known_usage(instance, &wanted).unwrap_or_else(|| wanted[..].into());
            self.note_over_use(instance, &before);
        }
    }

    /// Products that register together often use the same licenses, and then share one list to save memory. Only the
    /// first request looks for it, so that later ones stay fast.
    fn known_usage(&self, instance: &Instance, wanted: &[(LicenseId, u64)]) -> Option<Arc<[(LicenseId, u64)]>> {
        if instance.last_request.is_some() {
            return None;
        }
        let earlier = self.state.instances.range(..instance.id).rev().take(NEIGHBORS);
        earlier.map(|(_, other)| &other.usage).find(|usage| ***usage == *wanted).cloned()
    }

    /// The requested counts, without zeros, and the licenses that the instance can never have.
    fn wanted_usage(
        &self,
        instance: &Instance,
        account: AccountId,
        asked: &[(String, u64)],
    ) -> Result<(Counts, Vec<RefusedLicense>), Refusal> {
        if asked.len() > MAX_LICENSES_PER_INSTANCE {
            let message = format!("{} licenses; an instance uses at most {MAX_LICENSES_PER_INSTANCE}.", asked.len());
            return Err(refuse(Reason::Limit, message));
        }
        let (mut wanted, mut refused) = (Counts::new(), Vec::new());
        for (tag, count) in asked {
            let reason = match self.state.license_by_tag(account, tag) {
                None => Denial::Unknown,
                Some(_) if *count > MAX_COUNT => {
                    return Err(refuse(Reason::Invalid, format!("\"{tag}\": {count} is more than {MAX_COUNT}.")));
                }
                Some(license) if license.export_controlled && *count > 0 && !instance.export_controlled => {
                    wanted.push((license.id, instance.count(license.id).min(*count)));
                    Denial::ExportControlled
                }
                Some(license) => {
                    wanted.push((license.id, *count));
                    continue;
                }
            };
            refused.push(RefusedLicense { tag: inputs::cut(tag, MAX_TAG).to_owned(), count: *count, reason });
        }
        wanted.sort_unstable();
        if wanted.array_windows().any(|[a, b]| a.0 == b.0) {
            return Err(refuse(Reason::Invalid, "A license is named twice; give each one count."));
        }
        wanted.retain(|(_, count)| *count > 0);
        Ok((wanted, refused))
    }

    /// Changes the pools. A count that the policy does not allow stays as it is, and is added to `refused`.
    fn take(
        &mut self,
        instance: &Instance,
        wanted: &mut Counts,
        refused: &mut Vec<RefusedLicense>,
        sender: &Sender,
        admission: &Admission,
    ) {
        let mut changes: SmallVec<_, FEW> = differences(&instance.usage, wanted).collect();
        // What is released can cover the others.
        changes.sort_by_key(|(_, before, after)| after > before);
        let mut decided = Counts::new();
        for (id, before, asked) in changes {
            let mut after = asked;
            if let Some(license) = self.state.license(id).filter(|_| asked > before)
                && let Some((granted, reason)) = self
                    .limit(instance, license, asked, sender, admission)
                    .or_else(|| Some((before, self.state.denial_by_substitute(instance, id, asked, &decided)?)))
            {
                after = granted;
                refused.push(RefusedLicense { tag: license.tag.clone(), count: asked, reason });
                wanted.iter_mut().filter(|(license, _)| *license == id).for_each(|(_, count)| *count = after);
            }
            decided.push((id, after));
            let [before, after] = [before, after].map(|count| self.state.adds(instance, id, count));
            if after != before {
                self.change_use(instance.va, id, before, after);
                self.log_use(instance, id, before, after, sender.waits);
            }
            if after > before {
                self.note_grant(instance.va, id);
            }
        }
        wanted.retain(|(_, count)| *count > 0);
    }

    fn note_grant(&mut self, va: VirtualAccountId, license: LicenseId) {
        overridable!(self.state, note_grant(self, va, license));
    }

    /// If an instance cannot have the higher count `asked`: what it has instead, and why.
    pub fn limit(
        &self,
        instance: &Instance,
        license: &License,
        asked: u64,
        sender: &Sender,
        admission: &Admission,
    ) -> Option<(u64, Denial)> {
        let (id, before) = (license.id, instance.count(license.id));
        if let Some(reason) = self.barred(instance, license, sender) {
            return Some((0, reason));
        }
        if borrowed_days(license, sender) == Some(0) {
            return Some((before, Denial::NotBorrowable));
        }
        if sender.borrow_days.is_none() && self.borrowed(instance, license, sender).is_some() {
            return Some((before, Denial::AlreadyBorrowed));
        }
        if self.state.is_excluded(instance, id) {
            return Some((before, Denial::ByRule));
        }
        if instance.user_key().is_empty()
            && (license.policy.counted_by == CountedBy::User || self.state.rule_needing_user(instance, id).is_some())
        {
            return Some((before, Denial::UserMissing));
        }
        if let Some(rule) = self.state.exceeded_cap(instance, id, asked) {
            return Some((before, Denial::UserCapped { cap: rule.count }));
        }
        if let Some(reason) = self.denial_by_names(instance, license, asked) {
            return Some((before, reason));
        }
        if sender.borrow_days.is_some() && self.state.rule_against_borrowing(instance, license, asked).is_some() {
            return Some((before, Denial::BorrowingByRule));
        }
        let seats = self.seat_limit(license, sender).filter(|(limit, _)| *limit < asked);
        let seats = seats.map(|(limit, reason)| (limit.max(before), reason));
        let needed = self.state.adds(instance, id, asked) - self.state.adds(instance, id, before);
        let rank = self.state.in_use(instance.va, id) + needed;
        let ended =
            self.state.allowed_until(instance.va, license, rank).is_some_and(|end| end <= self.state.meta.expiry)
                && self.state.in_grace_period(instance.va, license) == 0;
        let free = self.state.free(instance.va, id).or(ended.then_some(0));
        let allowed = free.map(|free| self.allowed(instance, license, free, needed, admission));
        // After a loss of data, those who still hold a seat come before the queue.
        let reclaims = self.state.has_unknown_holders(license, self.now) && asked <= still_held(license, sender);
        let returns = license.policy.lease_seconds > 0 && self.state.recovers(license, self.now);
        let purchased = (admission.awaited.contains(&id) && !reclaims).then(|| self.state.purchased_room(instance, id));
        let Some(unreserved) = allowed.into_iter().chain(purchased).min() else { return seats };
        let shared = self.state.shared_with(instance, id).saturating_sub(before * instance.copies(id));
        let left = if returns { unreserved } else { self.state.left_by_queue(instance, id, unreserved, admission) };
        let free = (left + shared) / instance.copies(id);
        if before + free < seats.map_or(asked, |(limit, _)| limit) {
            let awaited = (left < needed && needed <= unreserved).then_some(Cause::Queue);
            let is_overage = purchased.is_some() && allowed.is_none_or(|allowed| needed <= allowed);
            let cause = awaited.or(is_overage.then_some(Cause::Overage));
            let cause = cause.or_else(|| self.state.cause(instance, license, needed));
            Some((before, cause.map_or(Denial::NotEnough { free }, |cause| Denial::Unavailable { free, cause })))
        } else if let Some(until) = instance.seat(id).and_then(|seat| seat.until)
            && self.state.borrowable_until(instance.va, license, rank).is_some_and(|latest| latest < until)
        {
            // The date cannot get shorter, and the higher count is not paid for so long.
            Some((before, Denial::AlreadyBorrowed))
        } else if sender.borrow_days.is_some() && self.state.borrowing_delays_queue(instance, license, asked) {
            Some((before, AWAITED))
        } else {
            seats
        }
    }

    /// Why an instance may have none of a license.
    pub fn barred(&self, instance: &Instance, license: &License, sender: &Sender) -> Option<Denial> {
        let by_term = || {
            let denial = self.state.denial_by_term(instance.va, license)?;
            (self.enforces || self.state.stops_every_product(license)).then_some(denial)
        };
        if instance.ephemeral && lease_of(instance, license, sender) == 0 {
            return Some(Denial::NotASeat);
        }
        let (version, release_date) = sender.release_for(instance, &license.tag);
        let is_undated = release_date.is_empty() && license.policy.requires_release_date();
        license.policy.bars(version, release_date).or(is_undated.then_some(Denial::ReleaseDateMissing)).or_else(by_term)
    }

    /// Records refused licenses as an event. If the product asks for the same ones again, there is no new event.
    pub fn note_refused(&mut self, instance: &Instance, account: AccountId, refused: &[RefusedLicense]) {
        let Some(first) = refused.iter().find(|one| !matches!(one.reason, Denial::Queued { .. })) else { return };
        if let Some(LastRequest { answer: LastAnswer::Authorized { refused: before, .. }, .. }) = &instance.last_request
            && before
                .iter()
                .map(|r| (&r.tag, r.reason.as_str()))
                .eq(refused.iter().map(|r| (&r.tag, r.reason.as_str())))
        {
            return;
        }
        if instance.ephemeral && self.state.repeats_denial(instance, first, self.address(), self.now) {
            return;
        }
        let rule = self.state.deciding_rule(instance, first);
        let values = EventValues::LicenseDenied {
            product: instance.into(),
            denial: first.clone(),
            rule: rule.map(RuleText::new),
            has_more: refused.len() > 1,
        };
        let mut concerns = instance.subjects();
        concerns.extend(
            refused.iter().filter_map(|r| Some(Subject::License(self.state.license_by_tag(account, &r.tag)?.id))),
        );
        self.event_about(Severity::Minor, Some(account), values, concerns);
    }

    fn note_usage(&mut self, instance: &Instance, account: AccountId, wanted: &[(LicenseId, u64)]) {
        let mut concerns = instance.subjects();
        let mut counts = Vec::new();
        let mut has_more = false;
        for (id, _, count) in differences(&instance.usage, wanted) {
            concerns.push(Subject::License(id));
            has_more = counts.len() == NAMED_CHANGES;
            if !has_more {
                counts.reserve_exact(1);
                counts.push(LicenseCount { license: Text::new(self.state.license(id).map_or("", |l| &l.name)), count });
            }
        }
        self.inform_about(account, EventValues::UsageChanged { product: instance.into(), counts, has_more }, concerns);
    }

    /// What the reservations leave of `free`. If there is plenty, their matching is skipped.
    fn allowed(&self, instance: &Instance, license: &License, free: u64, needed: u64, admission: &Admission) -> u64 {
        let is_ample = admission.kept.is_empty() && needed + self.state.most_reserved(instance, license.id) <= free;
        if is_ample { free } else { self.state.unreserved(instance, license, free) }
    }
}
