//! A request meets the queue: it is served, waits, or is denied because waiting cannot help.

use crate::basics::{AccountId, Cause, Denial, LicenseId, RefusedLicense};
use crate::products::{Counts, Instance, Sender};
use crate::queue::limits::MAX_WAIT_STEPS;
use crate::queue::{Admission, Turn, WaitPart};
use crate::seats::still_held;
use crate::state::{Apply, overridable};
use crate::terms::License;

/// The parts of a wait that end now.
struct Turns {
    served: Counts,
    hopeless: Vec<(LicenseId, Cause)>,
}

impl Apply<'_> {
    /// Updates the queue for a request, and lowers `wanted` to what the product can take now. The state must have the
    /// instance as it is. Returns the licenses whose turn has come.
    fn wait_for_seats(
        &mut self,
        instance: &Instance,
        wanted: &mut Counts,
        refused: &mut Vec<RefusedLicense>,
        sender: &Sender,
        separately: bool,
    ) -> Vec<LicenseId> {
        let separately = if sender.waits { separately } else { self.state.waits_separately(instance.id) };
        let mut counts = self.awaitable(instance, wanted, sender, separately);
        // At its time limit, a waiter still gets the seats that are kept for it.
        let is_last_try = self.state.waiter(instance.id).is_some_and(|waiter| *waiter.counts == *counts);
        let is_incomplete = !separately && !refused.is_empty();
        if is_incomplete || !(sender.waits || is_last_try) {
            counts.clear();
        }
        let mut parts = self.line_up(instance, &counts, separately);
        let Turns { served, hopeless } = self.take_turns(instance, &mut parts, separately);
        let served_count = |id| served.iter().filter(|(license, _)| *license == id).map(|(_, count)| *count).max();
        let served_parts = Vec::from_iter(parts.extract_if(.., |part| Some(part.count) <= served_count(part.license)));
        if !sender.waits {
            parts.clear();
        }
        self.put_waiter(instance, &parts, separately);
        served_parts.iter().for_each(|part| self.note_served_turn(instance, part));

        for (id, count) in wanted.iter_mut().filter(|(id, count)| served_count(*id) != Some(*count)) {
            let Some(license) = self.state.license(*id) else { continue };
            let waiter = self.state.waiter(instance.id).filter(|_| parts.iter().any(|part| part.license == *id));
            let reason = match (waiter, hopeless.iter().find(|(license, _)| license == id)) {
                (Some(waiter), _) => Denial::Queued { place: self.state.place(waiter, *id) },
                (None, Some((_, cause))) => self.hopeless_denial(instance, license, *count, *cause),
                (None, None) if served_count(*id).is_some() => Denial::NotEnough { free: 0 },
                (None, None) => continue,
            };
            refused.push(RefusedLicense { tag: license.tag.clone(), count: *count, reason });
            let reclaimed = self.reclaimed(instance, license, *count, sender);
            *count = served_count(*id).unwrap_or_else(|| instance.count(*id).max(reclaimed));
        }
        wanted.retain(|(_, count)| *count > 0);
        served.into_iter().map(|(license, _)| license).collect()
    }

    /// Puts `parts` into the queue, except the hopeless ones, and finds those whose turn has come.
    fn take_turns(&mut self, instance: &Instance, parts: &mut Vec<WaitPart>, separately: bool) -> Turns {
        let mut hopeless = Vec::new();
        loop {
            self.put_waiter(instance, parts, separately);
            let before = parts.len();
            let mut served = Counts::new();
            for demand in self.state.demands_of(instance.id) {
                match self.state.turn(&demand, self.now) {
                    Turn::Later => {}
                    Turn::Now => served.extend(demand.counts),
                    Turn::Never(license, cause) => {
                        hopeless.push((license, cause));
                        parts.retain(|part| !demand.counts.contains(&(part.license, part.count)));
                    }
                }
            }
            // With a hopeless part, the product has looked like a holder that never finishes.
            if parts.len() == before {
                return Turns { served, hopeless };
            }
        }
    }

    /// The seats of a request that the product lacks, unless a rule denies them for good.
    fn awaitable(&self, instance: &Instance, wanted: &Counts, sender: &Sender, separately: bool) -> Counts {
        use Denial::{ByRule, NotEnough, SeatsRecovering, Unavailable, UserCapped};
        let mut counts = Counts::new();
        if sender.seats.is_none() || sender.borrow_days.is_some() {
            return counts;
        }
        for &(id, count) in wanted.iter().filter(|(id, count)| *count > instance.count(*id)) {
            let Some(license) = self.state.license(id) else { continue };
            let can_pass =
                self.limit(instance, license, count, sender, &Admission::default()).is_none_or(|(_, denial)| {
                    matches!(denial, NotEnough { .. } | Unavailable { .. } | UserCapped { .. } | SeatsRecovering)
                        || (denial == ByRule && self.keeps_waiting(instance, id))
                });
            if !can_pass && !separately {
                return Counts::new();
            }
            if can_pass && license.policy.lease_seconds > 0 && self.reclaimed(instance, license, count, sender) < count
            {
                counts.push((id, count));
            }
        }
        counts
    }

    /// Whether a waiter outlasts a change of rules that is only half done.
    fn keeps_waiting(&self, instance: &Instance, license: LicenseId) -> bool {
        self.state.wait_parts(instance.id).iter().any(|part| part.license == license)
            && self.state.may_soon_be_allowed(instance, license, self.now)
    }

    /// How many of `count` seats a product takes back after a loss of data, because it still holds them.
    fn reclaimed(&self, instance: &Instance, license: &License, count: u64, sender: &Sender) -> u64 {
        let held = still_held(license, sender).min(count);
        let is_forgotten = held > instance.count(license.id) && self.state.has_unknown_holders(license, self.now);
        if is_forgotten && self.limit(instance, license, held, sender, &Admission::default()).is_none() {
            held
        } else {
            0
        }
    }

    /// The parts of a wait for `counts`. What the product has been waiting for keeps its position.
    fn line_up(&mut self, instance: &Instance, counts: &Counts, separately: bool) -> Vec<WaitPart> {
        let before = self.state.wait_parts(instance.id);
        let mut parts = Vec::new();
        // The seats that need a new position.
        let mut added = Counts::new();
        for &(license, count) in counts {
            let mut covered = instance.count(license);
            for (n, part) in before.iter().filter(|part| part.license == license).enumerate() {
                let has_room = n + 1 < MAX_WAIT_STEPS || count <= part.count;
                if has_room && covered < part.count.min(count) {
                    covered = part.count.min(count);
                    parts.push(WaitPart { count: covered, ..*part });
                }
            }
            added.extend((covered < count).then(|| (license, count - covered)));
        }
        let since = parts.iter().map(|part| part.since).min().unwrap_or(self.now);
        let mut last = parts.iter().copied().max_by_key(WaitPart::spot);
        if !added.is_empty() {
            let lacking: Counts = counts.iter().map(|&(id, count)| (id, count - instance.count(id))).collect();
            let (turn, owner) = self.deal_turn(instance, if separately { &added } else { &lacking }, separately);
            let ticket = self.next_id();
            for &(license, count) in counts.iter().filter(|(license, _)| added.iter().any(|(id, _)| id == license)) {
                let part = WaitPart { license, count, ticket, since: self.now, turn, owner };
                parts.insert(parts.partition_point(|other| other.license <= license), part);
                last = Some(part);
            }
        }
        match last {
            // Seats that come together have one position, or two waiters could each keep what the other lacks.
            Some(last) if !separately => {
                counts.iter().map(|&(license, count)| WaitPart { license, count, since, ..last }).collect()
            }
            _ => parts,
        }
    }

    fn hopeless_denial(&self, instance: &Instance, license: &License, count: u64, cause: Cause) -> Denial {
        let lowest_cap = self.state.caps(instance, license.id).map(|(_, rule)| rule.count).min();
        if let Some(cap) = lowest_cap.filter(|cap| *cap < count) {
            return Denial::UserCapped { cap };
        }
        if let Some(denial) = self.state.lasting_denial_by_substitute(instance, license.id, count) {
            return denial;
        }
        let kept = self.state.kept_from(instance, &[(license.id, count)]).pop().unwrap_or_default().1;
        let free = kept.leaves(self.state.purchased_room(instance, license.id));
        let needed = self.state.lacking(instance, license.id, count);
        let is_lasting = |closer: &Cause| match closer {
            Cause::Ended(_) | Cause::Suspended | Cause::NotStarted(_) | Cause::Elsewhere | Cause::Assigned => true,
            Cause::HeldAfterTransfer => self.state.has_named_users(license.id),
            _ => false,
        };
        let closer = self
            .state
            .cause(instance, license, needed)
            .filter(|closer| cause == Cause::NeverEnough && is_lasting(closer));
        Denial::Unavailable { free, cause: closer.unwrap_or(cause) }
    }

    /// Changes the usage of an instance as far as the queue and its earlier waits allow.
    pub fn use_with_queue(
        &mut self,
        instance: &mut Instance,
        account: AccountId,
        mut wanted: Counts,
        refused: &mut Vec<RefusedLicense>,
        sender: &Sender,
        separately: bool,
    ) {
        overridable!(self.state, use_with_queue(self, instance, account, wanted, refused, sender));
        let awaited = self.recall_waits(instance, account, &mut wanted, refused, sender);
        let mut admission = Admission { awaited, kept: Vec::new() };
        let before = self.state.wait_parts(instance.id);
        if sender.waits || !before.is_empty() || self.state.contested(instance, &wanted).next().is_some() {
            // The queue must see what the product gives back, and its new user and label.
            let retained = wanted.iter().map(|&(license, count)| (license, count.min(instance.count(license))));
            let retained = retained.filter(|(_, count)| *count > 0).collect();
            self.set_usage(instance, account, retained, refused, sender, &admission);
            instance.seats = instance.seats.iter().copied().filter(|seat| instance.count(seat.license) > 0).collect();
            if self.state.instance(instance.id) != Some(instance) {
                self.put_instance(instance.clone());
            }
            let served = self.wait_for_seats(instance, &mut wanted, refused, sender, separately);
            let others: Counts = wanted.iter().copied().filter(|(license, _)| !served.contains(license)).collect();
            admission.kept = self.state.kept_from(instance, &others);
        }
        self.set_usage(instance, account, wanted, refused, sender, &admission);
        let after = self.state.wait_parts(instance.id);
        for part in before {
            if instance.count(part.license) >= part.count || after.iter().all(|other| other.license != part.license) {
                self.sum_wait(instance, &part);
            }
        }
    }
}
