//! Decides when an account synchronizes automatically. The time depends only on committed state. So all nodes calculate
//! the same time, and a node that becomes active later does not miss one.

use super::deadlines::lacks_counting;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use license::{Account, AccountStatus, DemandKind, Denial, Millis, Pool, Schedule, State, UnmetDemand};
use pki::sha256;

const MINUTE: u64 = Millis::MINUTE;
const HOUR: u64 = Millis::HOUR;
const DAY: u64 = Millis::DAY;

/// The largest random delay after the planned time, so that not all sites connect to central at once.
const JITTER: u64 = 30 * MINUTE;
/// More days than between two times of any schedule.
const DAYS: i64 = 32;
/// How long before and after an unrenewed term expires the server asks for the renewal. Billing systems often charge on
/// the last day, and retry a failed payment for two weeks.
/// The first attempt learns of a cancellation in time for a week's warning.
const BEFORE_LAPSE: [u64; 4] = [8 * DAY, DAY, 6 * HOUR, 10 * MINUTE];
const AFTER_LAPSE: [u64; 9] = [15 * MINUTE, HOUR, 4 * HOUR, 12 * HOUR, DAY, 2 * DAY, 4 * DAY, 8 * DAY, 16 * DAY];
/// The same before any start or end of a term, because its order may have changed.
const BEFORE_BOUNDARY: u64 = HOUR;
/// Central chooses the rules by its own clock, which may be a little behind.
const CLOCK_MARGIN: u64 = MINUTE;
/// Together with [`CLOCK_MARGIN`], it keeps the last attempt before the end of the term.
const TERM_JITTER: u64 = 8 * MINUTE;
/// While products use a license that has expired or is suspended, the payment can arrive at any time.
const UNPAID_PAUSE: u64 = 4 * HOUR;
/// Denials and overage cause a synchronization at most this often. Without a new one, the pause grows with the time
/// since the last one: up to one limit while a product waits for a seat, and up to another otherwise.
const SHORTAGE_PAUSE: u64 = 5 * MINUTE;
const WAITING_PAUSE: u64 = 15 * MINUTE;
const OLD_SHORTAGE_PAUSE: u64 = 6 * HOUR;
/// Short, because a user is waiting, or an administrator is told to buy.
const SHORTAGE_JITTER: u64 = MINUTE;

/// What causes an automatic synchronization.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trigger {
    Schedule,
    Term,
    Denial,
    Overage,
    Upgrade,
}

impl Trigger {
    #[must_use]
    pub const fn in_words(self) -> &'static str {
        match self {
            Self::Schedule => "schedule",
            Self::Term => "start or end of a term",
            Self::Denial => "denied license",
            Self::Overage => "overage",
            Self::Upgrade => "finished upgrade",
        }
    }
}

/// Whether an account must synchronize now: a request is outstanding, or its time has come. It also synchronizes at
/// once after its keys were replaced, so that a thief with the old keys does not reach central first.
#[must_use]
pub fn is_due(state: &State, account: &Account, now: Millis) -> bool {
    let sync = &account.sync;
    sync.outstanding.is_some()
        || sync.lacks_keys()
        || next(state, account).is_some_and(|time| time <= now || sync.backlog)
}

/// The next time, which may be in the past. `None` if the account does not synchronize automatically.
#[must_use]
pub fn next(state: &State, account: &Account) -> Option<Millis> {
    plan(state, account).map(|(time, _)| time)
}

/// The time of [`next`], and its cause. All times count from the last success, so one that was missed stays due.
#[must_use]
pub fn plan(state: &State, account: &Account) -> Option<(Millis, Trigger)> {
    let sync = &account.sync;
    if !matches!(account.status, AccountStatus::Active | AccountStatus::Inactive) || sync.closed {
        return None;
    }
    let spread = |time: Millis, jitter: u64| {
        let seed = sha256(format!("{} {} {}", state.meta().server_uid, account.id.0, time.0).as_bytes());
        time.plus(seed.first_chunk().map_or(0, |first| u64::from_le_bytes(*first)) % jitter)
    };
    let last = sync.last_success.unwrap_or_default();
    let regular = occurrence(sync.schedule, last.max(sync.scheduled_since).max(account.changed_at))?;
    let regular = (spread(regular, JITTER), Trigger::Schedule);
    // An inactive account serves no product, and an outstanding request is retried anyway.
    if account.status == AccountStatus::Inactive || sync.outstanding.is_some() {
        return Some(regular);
    }
    let for_term = pools(state, account).filter_map(|pool| around_terms(state, pool, last)).min();
    let for_term = for_term.map(|time| (spread(time.plus(CLOCK_MARGIN), TERM_JITTER), Trigger::Term));
    let for_denial = after_denials(state, account, last).map(|time| (spread(time, SHORTAGE_JITTER), Trigger::Denial));
    let for_overage = after_overage(state, account, last).map(|time| (spread(time, SHORTAGE_JITTER), Trigger::Overage));
    let for_upgrade = lacks_counting(state, account).then_some((last, Trigger::Upgrade));
    [Some(regular), for_term, for_denial, for_overage, for_upgrade].into_iter().flatten().min()
}

pub(super) fn pools<'a>(state: &'a State, account: &Account) -> impl Iterator<Item = &'a Pool> {
    state.virtual_accounts(account.id).flat_map(|va| state.pools(va.id))
}

/// The first time after `last` that the terms of a pool call for.
fn around_terms(state: &State, pool: &Pool, last: Millis) -> Option<Millis> {
    let before = |time: Millis, lead: u64| Millis(time.0.saturating_sub(lead));
    let ends = || pool.terms.iter().filter_map(|term| term.end);
    // Products keep their licenses, and the rules of their order, until the grace period is over.
    let license = state.license(pool.license)?;
    let boundaries = pool.terms.iter().flat_map(|term| [Some(term.start), term.end, license.stop(term)]).flatten();
    let times = boundaries.flat_map(|boundary| [before(boundary, BEFORE_BOUNDARY), boundary]);
    let mut first = times.filter(|time| *time > last).min();
    for end in ends() {
        let attempts = BEFORE_LAPSE.map(|lead| before(end, lead)).into_iter();
        let mut attempts = attempts.chain(AFTER_LAPSE.map(|delay| end.plus(delay)));
        let is_unrenewed = || pool.purchased_at(end.max(last)) < pool.purchased_at(before(end, 1));
        if let Some(attempt) = attempts.find(|time| *time > last)
            && first.is_none_or(|first| attempt < first)
            && is_unrenewed()
        {
            first = Some(attempt);
        }
    }
    first.into_iter().chain(while_unpaid(pool, last)).min()
}

/// The time after `last` that unpaid use calls for. A policy that allows overage causes no denials during the grace
/// period.
fn while_unpaid(pool: &Pool, last: Millis) -> Option<Millis> {
    let has_lapsed = |end: Millis| pool.purchased_at(Millis(end.0.saturating_sub(1))) > pool.purchased;
    let mut ends = pool.terms.iter().filter_map(|term| term.end);
    let is_unpaid = ends.any(|end| end <= last && has_lapsed(end));
    let was_short = pool.last_day.is_some_and(|day| day.lowest < 0 && day.day >= last.0 / DAY);
    (is_unpaid && (was_short || pool.balance() < 0)).then_some(last.plus(UNPAID_PAUSE))
}

/// The time after `last` that denials call for. This holds even if the demand is not shared with the vendor, although
/// the time hints at a denial: otherwise a purchase that ends the shortage could take a day to arrive.
fn after_denials(state: &State, account: &Account, last: Millis) -> Option<Millis> {
    let demands = state.virtual_accounts(account.id).flat_map(|va| state.unmet_demands(va.id));
    let demands: Vec<_> = demands.filter(|demand| order_could_meet(demand)).collect();
    let mut denials: Vec<_> = demands.iter().map(|demand| demand.since.max(demand.attempted)).collect();
    // A demand can be forgotten while central is out of reach, but the log keeps its denial.
    for pool in pools(state, account).filter(|pool| state.pool_totals(pool).is_some_and(|totals| totals.denials > 0)) {
        let recent = state.demand_log(pool.va, pool.license).rev().take_while(|entry| entry.at > last);
        denials.extend(recent.filter(|entry| entry.kind == DemandKind::Denied).map(|entry| entry.at));
    }
    let is_waiting = demands.iter().any(|demand| demand.is_standing && demand.expires.is_some());
    braked(&denials, last, if is_waiting { WAITING_PAUSE } else { OLD_SHORTAGE_PAUSE })
}

/// The time after `last` that overage calls for. The customer may have just bought what the products use.
fn after_overage(state: &State, account: &Account, last: Millis) -> Option<Millis> {
    let growths = pools(state, account).filter_map(|pool| Some(pool.excess?.since.max(pool.excess_grew)));
    braked(&Vec::from_iter(growths), last, OLD_SHORTAGE_PAUSE)
}

/// When to ask central about the shortages that began at these `times`: soon after a new one, and then less and less
/// often, but at least every `longest`.
fn braked(times: &[Millis], last: Millis, longest: u64) -> Option<Millis> {
    if let Some(new) = times.iter().copied().filter(|time| *time > last).min() {
        return Some(new.max(last.plus(SHORTAGE_PAUSE)));
    }
    let quiet = last.0.saturating_sub(times.iter().max()?.0);
    Some(last.plus(quiet.clamp(SHORTAGE_PAUSE, longest)))
}

/// The customer's own caps and deny rules are no reason to ask central.
const fn order_could_meet(demand: &UnmetDemand) -> bool {
    use Denial::{BorrowingUnpaid, MaintenanceEnded, ReleaseDateMissing, Unknown, VersionNotAllowed};
    demand.reason.is_shortage()
        || matches!(
            demand.reason,
            Unknown | VersionNotAllowed | MaintenanceEnded | ReleaseDateMissing | BorrowingUnpaid
        )
}

/// The first time of the schedule that is later than `after`.
#[must_use]
pub fn occurrence(schedule: Schedule, after: Millis) -> Option<Millis> {
    let minute = match schedule {
        Schedule::Off => return None,
        Schedule::Daily { minute } | Schedule::Weekly { minute, .. } | Schedule::Monthly { minute, .. } => minute,
    };
    let after = Timestamp::from_millisecond(i64::try_from(after.0).ok()?).ok()?;
    let midnight = after.to_zoned_datetime(TimeZone::UTC).date().to_datetime(jiff::civil::Time::midnight());
    let fits = |time: &DateTime| match schedule {
        Schedule::Weekly { weekday, .. } => {
            i64::from(time.date().weekday().to_monday_zero_offset()) == i64::from(weekday)
        }
        Schedule::Monthly { day, .. } => i64::from(time.day()) == i64::from(day),
        Schedule::Off | Schedule::Daily { .. } => true,
    };
    let times = (0..=DAYS).filter_map(|days| midnight.checked_add(days.days().minutes(i64::from(minute))).ok());
    let stamps =
        times.filter(fits).filter_map(|time| time.to_zoned_datetime(TimeZone::UTC).ok()).map(|zoned| zoned.timestamp());
    let time = stamps.into_iter().find(|time| *time > after)?;
    u64::try_from(time.as_millisecond()).ok().map(Millis)
}
