//! The queue of data version 4, which keeps free seats for every waiter.

use super::version_5;
use crate::allocation::{RuleKind, RuleTarget, SeatRule};
use crate::basics::{AccountId, Denial, LicenseId, Millis, RefusedLicense, VirtualAccountId};
use crate::pools::Pool;
use crate::products::{Counts, Instance, Sender};
use crate::queue::{Admission, Entry, MAX_WAITERS, Spot, WaitPart};
use crate::state::{Apply, Overrides, State};
use std::collections::BTreeMap;

pub const RULES: Overrides = Overrides {
    use_with_queue: Some(use_licenses),
    left_by_queue: Some(left_by_queue),
    borrowing_delays_queue: Some(|| false),
    ..version_5::RULES
};

/// Changes the usage of an instance, unless it must wait.
fn use_licenses(
    apply: &mut Apply<'_>,
    instance: &mut Instance,
    account: AccountId,
    mut wanted: Counts,
    refused: &mut Vec<RefusedLicense>,
    sender: &Sender,
) {
    let waits = join_queue(apply, instance, &mut wanted, refused, sender);
    apply.set_usage(instance, account, wanted, refused, sender, &Admission::default());
    if !waits {
        apply.leave_queue(instance);
    }
}

/// Puts a product into the queue, or leaves it there, if it wants that and waiting helps. Then it gets none of the
/// seats that it lacks.
fn join_queue(
    apply: &mut Apply<'_>,
    instance: &Instance,
    wanted: &mut Counts,
    refused: &mut Vec<RefusedLicense>,
    sender: &Sender,
) -> bool {
    if !sender.waits && apply.state.waiters.is_empty() {
        return false;
    }
    let lease = |id| apply.state.license(id).map_or(0, |license| license.policy.lease_seconds);
    let counts: Vec<_> =
        wanted.iter().copied().filter(|&(id, count)| lease(id) > 0 && count > instance.count(id)).collect();
    if apply.state.waiter(instance.id).is_some_and(|waiter| waiter.counts != counts) {
        apply.leave_queue(instance);
    }
    let may_wait = sender.waits && sender.seats.is_some() && sender.borrow_days.is_none() && refused.is_empty();
    if !(may_wait
        && only_lacks_seats(apply, instance, wanted, sender)
        && must_wait(apply.state, instance, &counts, apply.now))
    {
        return false;
    }
    if apply.state.waiter(instance.id).is_none() {
        let ticket = apply.next_id();
        let part = |(license, count)| WaitPart { license, count, ticket, since: apply.now, turn: 0, owner: 0 };
        apply.put_waiter(instance, &Vec::from_iter(counts.into_iter().map(part)), false);
    }
    let Some(waiter) = apply.state.waiter(instance.id) else { return false };
    for (id, count) in wanted.iter_mut().filter(|one| waiter.counts.contains(one)) {
        let reason = Denial::Queued { place: apply.state.place(waiter, *id) };
        refused.extend(apply.state.license(*id).map(|l| RefusedLicense { tag: l.tag.clone(), count: *count, reason }));
        *count = instance.count(*id);
    }
    wanted.retain(|(_, count)| *count > 0);
    true
}

/// Whether something would be refused, and only for reasons that pass.
fn only_lacks_seats(apply: &Apply<'_>, instance: &Instance, wanted: &Counts, sender: &Sender) -> bool {
    use Denial::{NotEnough, SeatsRecovering, Unavailable, UserCapped};
    let more = wanted.iter().filter(|(id, count)| *count > instance.count(*id));
    let denied = more.filter_map(|(id, count)| {
        apply.limit(instance, apply.state.license(*id)?, *count, sender, &Admission::default())
    });
    denied
        .map(|(_, why)| matches!(why, NotEnough { .. } | Unavailable { .. } | UserCapped { .. } | SeatsRecovering))
        .min()
        == Some(true)
}

/// Whether these counts are not free now, but will be when others have finished.
fn must_wait(state: &State, instance: &Instance, counts: &[(LicenseId, u64)], now: Millis) -> bool {
    let short = |&(id, count): &(LicenseId, u64)| {
        let Some(license) = state.license(id).filter(|license| license.policy.lease_seconds > 0) else {
            return false;
        };
        let left = |free| after_queue(state, instance, id, state.unreserved(instance, license, free));
        state.recovers(license, now)
            || state.exceeded_cap(instance, id, count).is_some()
            || state.free(instance.va, id).is_some_and(|free| left(free) < state.lacking(instance, id, count))
    };
    let has_room = |id| ahead(state, instance, id).len() < MAX_WAITERS;
    counts.iter().any(short) && counts.iter().all(|&(id, count)| has_room(id) && can_have(state, instance, id, count))
}

fn ahead<'a>(state: &'a State, instance: &Instance, license: LicenseId) -> &'a [Entry] {
    let spot = state.waiter(instance.id).map_or(Spot::END, |own| Spot { turn: 0, ticket: own.ticket });
    state.index.queues.before(instance.va, license, spot)
}

/// Whether an instance could have this count if nobody else had any. If not, it would block the queue for ever.
fn can_have(state: &State, instance: &Instance, license: LicenseId, count: u64) -> bool {
    let (va, label) = (instance.va, instance.name_for(SeatRule::Reservation));
    let purchased = |id| state.pool(va, id).map_or(0, |pool| pool.purchased);
    let usable = |id| {
        let sum = |own| reservations(state, va, id).filter(|(name, _)| (*name == label) == own).map(|(_, n)| n).sum();
        purchased(id).saturating_sub(sum(false)).max(purchased(id).min(sum(true)))
    };
    let all: u64 = state.lenders(license).into_iter().chain([license]).map(usable).sum();
    let beyond = state.license(license).and_then(|known| known.policy.over_use.beyond(purchased(license)));
    beyond.is_none_or(|beyond| count * instance.copies(license) <= all + beyond)
        && user_cap(state, instance, license).is_none_or(|cap| count <= cap)
}

/// Today's caller skips the reservations while there is plenty, but here the waiters come out of what they leave.
fn left_by_queue(state: &State, instance: &Instance, id: LicenseId, free: u64) -> u64 {
    let all = state.license(id).zip(state.free(instance.va, id));
    let unreserved = all.map(|(license, all)| state.unreserved(instance, license, all));
    after_queue(state, instance, id, unreserved.map_or(free, |unreserved| unreserved.min(free)))
}

/// How many of the `free` licenses the earlier waiters leave for an instance.
fn after_queue(state: &State, instance: &Instance, license: LicenseId, free: u64) -> u64 {
    if free == 0 || state.waiters.is_empty() {
        return free;
    }
    let awaited = |lender| {
        let spare = state.pool(instance.va, lender).map_or(0, Pool::spare);
        spare - after_line(state, instance, lender, spare)
    };
    after_line(
        state,
        instance,
        license,
        state.lenders(license).into_iter().map(awaited).fold(free, u64::saturating_sub),
    )
}

/// The same for the waiters of one license. Each takes from the reservation of its label first. One whose user is at
/// the cap holds up only this user.
fn after_line(state: &State, instance: &Instance, license: LicenseId, free: u64) -> u64 {
    let (va, label) = (instance.va, instance.name_for(SeatRule::Reservation));
    let unused =
        |(name, count): (_, u64)| (name, count.saturating_sub(state.held(va, license, SeatRule::Reservation, name)));
    let mut reserved: BTreeMap<&str, u64> = reservations(state, va, license).map(unused).collect();
    let own = |reserved: &BTreeMap<&str, u64>| reserved.get(label).map_or(0, |own| free.min(*own));
    let (mut common, mut by_user) = (free - own(&reserved), BTreeMap::<&str, u64>::new());
    let wishes = ahead(state, instance, license).iter().filter_map(|Entry { instance: id, .. }| {
        Some((state.instance(*id)?, state.waiter(*id)?.counts.iter().find(|(wanted, _)| *wanted == license)?.1))
    });
    for (other, count) in wishes {
        if common + own(&reserved) == 0 {
            return 0;
        }
        let earlier = by_user.entry(other.name_for(SeatRule::Cap)).or_default();
        let capped = state.exceeded_cap(other, license, count + *earlier).is_some();
        *earlier += count.saturating_sub(other.count(license));
        if !capped {
            let needed = state.lacking(other, license, count);
            let room = reserved.entry(other.name_for(SeatRule::Reservation)).or_default();
            common = common.saturating_sub(needed.saturating_sub(*room));
            *room = room.saturating_sub(needed);
        }
    }
    let user = instance.name_for(SeatRule::Cap);
    let below_cap = by_user.get(user).zip(user_cap(state, instance, license));
    let below_cap =
        below_cap.map(|(earlier, cap)| cap.saturating_sub(earlier + state.held(va, license, SeatRule::Cap, user)));
    below_cap.into_iter().fold(common + own(&reserved), u64::min)
}

fn reservations(state: &State, va: VirtualAccountId, license: LicenseId) -> impl Iterator<Item = (&str, u64)> {
    let rules = state.rules(va, license).into_iter().flat_map(|rules| rules.of(RuleKind::Reserve));
    rules.map(|rule| (rule.name.as_str(), rule.count))
}

/// The cap of the instance's user. Without a user, the cap for each user.
fn user_cap(state: &State, instance: &Instance, license: LicenseId) -> Option<u64> {
    Some(state.rules(instance.va, license)?.cap(&RuleTarget::User(instance.user_key().into()))?.count)
}
