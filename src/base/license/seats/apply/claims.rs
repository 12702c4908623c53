//! Takes licenses away whose grace is over, or which the version of a product may not use.

use crate::basics::{Cause, Denial, InstanceId, LicenseId, MARKS_PER_APPLY, Millis, RefusedLicense};
use crate::demand::HoldEnding;
use crate::messages::SeatEnding;
use crate::products::{Instance, LastAnswer, LastRequest, Sender};
use crate::seats::{Claim, Seat};
use crate::state::Apply;
use crate::terms::License;
use std::sync::Arc;

/// [`Claim::until`] when it has passed, but the license is still paid. It is never due again.
pub(crate) const STOPPED: Millis = Millis(u64::MAX);

impl Apply<'_> {
    /// Ranks an instance among the holders of each license that can end.
    pub fn rank(&self, instance: &mut Instance) {
        let ends = |id| self.state.license(id).is_some_and(|license| license.policy.ends());
        let claims = instance.usage.iter().filter(|(id, _)| ends(*id)).map(|&(license, count)| {
            if let Some(rank) = self.state.rank_by_name(instance, license, count) {
                return Claim { license, count, rank, until: None };
            }
            let known = instance.claim(license).filter(|known| known.count >= count);
            let sharer = self.state.sharer(instance, license);
            let own =
                known.map(|known| known.rank.saturating_sub(if sharer.is_some() { 0 } else { known.count - count }));
            let shared = sharer.filter(|(shared, _)| *shared >= count);
            let shared = shared.and_then(|(_, other)| Some(self.state.instance(other)?.claim(license)?.rank));
            let rank = own.into_iter().chain(shared).fold(self.state.in_use(instance.va, license), u64::min);
            Claim { license, count, rank, until: None }
        });
        instance.claims = claims.collect();
    }

    /// Notes when the product stops using each license that has no lease.
    pub fn date_claims(&self, instance: &mut Instance) {
        let until = |id| self.state.valid_until(instance, self.state.license(id).filter(|_| !instance.leases(id))?);
        let ahead = |id| until(id).filter(|until| *until > self.state.meta.expiry);
        instance.claims = instance.claims.iter().map(|claim| Claim { until: ahead(claim.license), ..*claim }).collect();
    }

    /// Lowers the counts of an instance to what it may still have. Seats end in [`Self::end_newest_seats`].
    pub fn take_back(&mut self, instance: &mut Instance, sender: &Sender) -> Vec<RefusedLicense> {
        self.rank(instance);
        let mut refused = Vec::new();
        for &(id, count) in instance.usage.clone().iter() {
            let Some(license) = self.state.license(id) else { continue };
            let (kept, reason) = match (self.barred(instance, license, sender), instance.claim(id)) {
                (Some(reason), _) => (0, reason),
                (None, Some(claim)) if !instance.leases(id) => {
                    (self.state.keeps(instance.va, license, count, claim.rank), self.grace_over(license))
                }
                _ => continue,
            };
            if kept < count {
                refused.push(RefusedLicense { tag: license.tag.clone(), count, reason });
                self.lower(instance, &[(id, kept)], reason);
                self.rank(instance);
            }
        }
        refused
    }

    /// Ends seats beyond their grace in the pools of an instance, the newest first, a few at a time.
    pub fn end_newest_seats(&mut self, asking: InstanceId) {
        let due = |instance: &&Arc<Instance>| self.state.seats_must_end(instance, self.state.meta.expiry);
        let Some(asking) = self.state.instances.get(&asking).filter(due).cloned() else { return };
        for &Seat { license: id, .. } in asking.leased() {
            for _ in 0..MARKS_PER_APPLY {
                // The end of another seat frees no assigned license, so each named user answers for their own rank.
                let is_named = self.state.has_named_users(id);
                let newest = if is_named { Some(asking.id) } else { self.state.index.newest_seat(asking.va, id) };
                let newest = newest.and_then(|holder| self.state.instance(holder));
                let (Some(holder), Some(license)) = (newest, self.state.license(id)) else { break };
                let kept = self.state.keeps(asking.va, license, holder.count(id), self.state.seat_rank(holder, id));
                if kept == holder.count(id) {
                    break;
                }
                let (mut holder, number) = (holder.clone(), holder.id);
                self.lower(&mut holder, &[(id, kept)], self.grace_over(license));
                self.put_instance(holder);
                self.note_freed(number, &[id], SeatEnding::GracePeriodExpired);
            }
        }
    }

    /// Frees what silent products have stopped using by themselves, a few at a time.
    pub fn end_claims(&mut self) {
        let now = self.state.meta.confirmed();
        for _ in 0..MARKS_PER_APPLY {
            let first = self.state.index.claim_ends.get_min();
            let over = first.filter(|(until, _)| *until <= now);
            let Some(mut instance) = over.and_then(|(_, id)| self.state.instance(*id)).cloned() else { break };
            let told = instance.claims.clone();
            for claim in told.iter().filter(|claim| claim.until.is_some_and(|until| until <= now)) {
                let (id, count) = (claim.license, instance.count(claim.license));
                let Some(license) = self.state.license(id) else { continue };
                let kept = self.state.keeps(instance.va, license, count, self.state.rank(&instance, id));
                if kept < count {
                    let (account, tag) = (license.account, license.tag.clone());
                    let reason = self.grace_over(license);
                    self.note_refused(&instance, account, &[RefusedLicense { tag, count, reason }]);
                    self.lower(&mut instance, &[(id, kept)], reason);
                }
            }
            self.rank(&mut instance);
            let until = |id| told.iter().find(|told| told.license == id)?.until;
            let ahead = |id| until(id).map(|at| if at > now { at } else { STOPPED });
            instance.claims = instance.claims.iter().map(|c| Claim { until: ahead(c.license), ..*c }).collect();
            self.put_instance(instance);
        }
    }

    pub(super) fn grace_over(&self, license: &License) -> Denial {
        Denial::Unavailable { free: 0, cause: self.state.unless_suspended(license, Cause::GraceOver) }
    }

    /// Sets lower counts that the product has not asked for.
    pub fn lower(&mut self, instance: &mut Instance, counts: &[(LicenseId, u64)], reason: Denial) {
        let old = instance.clone();
        let lowered = |used: &(LicenseId, u64)| *counts.iter().find(|(id, _)| *id == used.0).unwrap_or(used);
        instance.usage = old.usage.iter().map(lowered).filter(|(_, count)| *count > 0).collect();
        instance.seats = old.seats.iter().filter(|seat| instance.count(seat.license) > 0).copied().collect();
        instance.claims = old.claims.iter().filter(|claim| instance.count(claim.license) > 0).copied().collect();
        self.recount(instance, &self.state.counted(&old));
        for &(id, _) in counts {
            self.expect_ending(instance.id, id, HoldEnding::Withdrawn);
            let Some(tag) = self.state.license(id).map(|license| license.tag.clone()) else { continue };
            self.note_loss(instance, RefusedLicense { tag, count: old.count(id), reason });
        }
        // If the last request is repeated, its answer must not have these licenses.
        let compliance = self.state.compliance(instance);
        if let Some(LastRequest { answer: LastAnswer::Authorized { uncovered, enforce_from, refused }, .. }) =
            &mut instance.last_request
        {
            (*uncovered, *enforce_from) = compliance;
            let licenses = counts.iter().filter_map(|(id, _)| self.state.license(*id));
            let new = licenses.filter(|license| refused.iter().all(|known| known.tag != license.tag));
            let new = new.map(|l| RefusedLicense { tag: l.tag.clone(), count: old.count(l.id), reason });
            *refused = refused.iter().cloned().chain(new).collect();
        }
    }
}
