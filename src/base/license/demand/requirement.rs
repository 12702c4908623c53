//! How many licenses a pool needs. All purchase advice starts here; `docs/reference/demand.md` has the method.

mod without_lease;

use super::{PoolDay, Pressure, RecordedTerm};
use crate::allocation::RuleKind;
use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::history::HISTORY_DAYS;
use crate::pools::{Pool, UsageTotal};
use crate::state::State;
use crate::terms::{License, Term};
use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The days that count for the effect of a rule.
const WEEK: u64 = 7;
const YEAR: u64 = 365;

/// What the products of a virtual account need of a license, whatever is purchased.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requirement {
    /// For floating seats, what was needed on [`Self::BUY_DAYS`] of the last [`Self::DAYS`]. With a short record, it is
    /// at least the highest need that the purchase has covered.
    pub quantity: u64,
    /// What is needed once a term has ended: `busy_season`, or all that is held if the record of the term is short.
    pub renewal: u64,
    /// The highest need of the `renewal_period`, up to what is held. For floating seats, it is more than that if more
    /// were needed on [`Self::RENEWAL_DAYS`]. At least `quantity`.
    pub busy_season: u64,
    /// The records cannot tell how many more are needed.
    pub is_lower_bound: bool,
    /// The record is too short to call any license spare.
    pub is_early: bool,
    /// The need of each day from `first_day` until today. For floating seats, it is beyond what substitutes are needed
    /// for. Other licenses have only the last week.
    pub daily: Vec<u64>,
    pub first_day: u64,
    /// The days, up to today, from which `renewal` is taken.
    pub renewal_period: u64,
    /// Without a lease: the last day with the highest need of that period, and its need.
    pub busiest_day: Option<(u64, u64)>,
    /// Without a lease: what the last week has needed. `quantity` is more only if a renewal is overdue.
    pub recent_need: u64,
    /// All recorded days of that period are in the term that expires.
    pub is_of_term: bool,
    /// The requests that met a shortage in the last [`Self::DAYS`], and today.
    pub denials: u64,
    pub denials_today: u64,
    /// The requests of the last [`Self::DAYS`], served or not.
    pub requests: u64,
    /// The part of `daily` in the last [`Self::DAYS`], by day since the Unix epoch, without zeros.
    pub daily_peaks: BTreeMap<u64, u64>,
    /// The rest is for floating seats.
    pub term: Option<RecordedTerm>,
    pub pressure: Pressure,
    /// See [`State::history_start`].
    pub history_start: Option<Millis>,
}

impl Requirement {
    /// A purchase looks back this many days, and covers the need of [`Self::BUY_DAYS`] of them. One wild day can fall
    /// on two days in UTC, and must not count.
    pub const DAYS: u64 = 30;
    pub const BUY_DAYS: usize = 3;
    /// A renewal adds seats for the need of this many days. A record with as many days of use is no longer short.
    pub const RENEWAL_DAYS: usize = 5;
    /// The need of a day is certain if the records can tell this share of its requests from retries.
    pub const PERCENT: u64 = 99;

    /// On how many of the last `period` days at least `seats` were needed.
    #[must_use]
    pub fn days_with(&self, seats: u64, period: u64) -> usize {
        last(&self.daily, period).iter().filter(|need| **need >= seats).count()
    }

    /// 0 for a day without a record.
    #[must_use]
    pub fn need_on(&self, day: u64) -> u64 {
        let index = day.checked_sub(self.first_day);
        index.and_then(|index| self.daily.get(index as usize)).copied().unwrap_or(0)
    }
}

fn last(daily: &[u64], days: u64) -> &[u64] {
    &daily[daily.len().saturating_sub(days as usize)..]
}

/// The highest quantity that was needed on at least `days` days.
fn needed_on(days: usize, daily: &[u64]) -> u64 {
    if daily.len() < days {
        return 0;
    }
    *daily.to_vec().select_nth_unstable_by_key(days - 1, |need| Reverse(*need)).1
}

/// From the start of a term until today.
fn days_of_term(term: Option<RecordedTerm>, today: u64) -> u64 {
    term.map_or(0, |term| (today + 1).saturating_sub(term.start.0 / Millis::DAY))
}

/// For how many days a renewal looks back.
fn renewal_period(term: Option<RecordedTerm>, today: u64) -> u64 {
    days_of_term(term, today).clamp(YEAR, HISTORY_DAYS)
}

impl State {
    /// The licenses of which a virtual account may need more than it has, or that rules have kept from somebody.
    #[must_use]
    pub fn strained_licenses(&self, va: VirtualAccountId) -> BTreeSet<LicenseId> {
        let short = self.pools(va).filter(|pool| pool.shortages > 0 || pool.needed() > 0 || pool.expired().is_some());
        let awaited = self.awaited_pools().filter(|pool| pool.0 == va).map(|pool| pool.1);
        let full = self.pools(va).filter(|pool| self.has_been_full(pool));
        let mut strained: BTreeSet<_> = short
            .chain(full)
            .map(|pool| pool.license)
            .chain(awaited)
            .chain(self.demand_totals(va).map(|totals| totals.license))
            .collect();
        // A pool without terms is removed when its last license is released, and its count of shortages with it.
        for license in self.licenses_with_usage(va) {
            if !strained.contains(&license) && self.was_short_lately(va, license) {
                strained.insert(license);
            }
        }
        strained
    }

    /// Whether a shortage has begun, changed or ended in the last [`Requirement::DAYS`].
    fn was_short_lately(&self, va: VirtualAccountId, license: LicenseId) -> bool {
        let since = (self.today() + 1).saturating_sub(Requirement::DAYS);
        // Most pools seldom change, and need not be unpacked.
        if self.pool(va, license).and_then(|pool| pool.last_day).is_some_and(|last| last.day < since) {
            return false;
        }
        self.usage_days(va, license).iter().any(|day| day.day >= since && day.lowest < 0)
    }

    #[must_use]
    pub fn requirement(&self, va: VirtualAccountId, license: &License) -> Requirement {
        if license.policy.lease_seconds > 0 {
            return self.floating_requirement(va, license.id);
        }
        self.requirement_without_lease(va, license)
    }

    /// The purchased licenses, and the expired ones that can still be renewed.
    fn renewable(&self, pool: &Pool) -> u64 {
        pool.held().saturating_sub(self.withdrawn(pool, pool.evaluated).total()).max(pool.purchased)
    }

    /// The most that a single busy day keeps in a renewal. A customer who has renewed fewer has decided.
    fn retained(&self, pool: &Pool) -> u64 {
        let goes_on = |ended: &Term| ended.series != 0 && pool.continues(ended.series, pool.evaluated);
        let is_renewed = pool.expired().is_some_and(|(end, _)| pool.ending_at(end).all(goes_on));
        if is_renewed { pool.purchased } else { self.renewable(pool) }
    }

    /// The floating licenses that can stand in for this one.
    pub(crate) fn floating_lenders(&self, license: LicenseId) -> Vec<LicenseId> {
        let mut lenders = self.lenders(license);
        lenders.retain(|id| self.license(*id).is_some_and(|lender| lender.policy.lease_seconds > 0));
        lenders
    }

    fn floating_requirement(&self, va: VirtualAccountId, license: LicenseId) -> Requirement {
        let today = self.today();
        let pool = self.pool(va, license);
        let term = pool.and_then(|pool| self.recorded_term(pool));
        let renewal_period = renewal_period(term, today);
        let [joint, of_lenders] = self.daily_needs(va, license, (today + 1).saturating_sub(renewal_period));
        // A license and its substitutes seldom peak together, so it needs only what it adds to their joint pool.
        let beyond_lenders = |statistic: fn(&[u64]) -> u64, period| {
            statistic(last(&joint, period)).saturating_sub(statistic(last(&of_lenders, period)))
        };
        let for_purchase = |daily: &[u64]| needed_on(Requirement::BUY_DAYS, daily);
        let taken_by_lenders = for_purchase(last(&of_lenders, Requirement::DAYS));
        let daily = Vec::from_iter(joint.iter().map(|need| need.saturating_sub(taken_by_lenders)));
        let days_of_use = joint.iter().filter(|need| **need > 0).count();
        let days_before_use = joint.iter().position(|need| *need > 0).unwrap_or(0);
        let is_early =
            days_of_use < Requirement::RENEWAL_DAYS && joint.len() - days_before_use < Requirement::DAYS as usize;

        let purchased = pool.map_or(0, |pool| pool.purchased);
        let renewable = pool.map_or(0, |pool| self.renewable(pool));
        let retained = pool.map_or(0, |pool| self.retained(pool));
        // One busy day proves no purchase, but neither that its seats are spare. That holds however many quiet days
        // there are, or a further quiet day would lower the advice.
        let highest_covered = beyond_lenders(|daily| needed_on(1, daily), renewal_period).min(retained);
        let recurring = beyond_lenders(|daily| needed_on(Requirement::RENEWAL_DAYS, daily), renewal_period);
        let busy_season = highest_covered.max(recurring);
        let mut quantity = beyond_lenders(for_purchase, Requirement::DAYS);
        if is_early {
            quantity = quantity.max(highest_covered);
        }
        let mut renewal = busy_season.max(quantity);
        if term.is_some_and(|recorded| recorded.is_short()) {
            // A customer who has let an unused term expire has decided.
            renewal = renewal.max(if days_of_use == 0 { purchased } else { retained });
        }
        // The renewal is overdue, perhaps in a quiet month.
        if renewable > purchased && renewal > purchased {
            quantity = quantity.max(renewal.min(renewable));
        }
        let recent = || self.pool_days(va, license, (today + 1).saturating_sub(Requirement::DAYS)..=today);
        let recent_needs = (0..=today).rev().zip(last(&daily, Requirement::DAYS).iter().rev().copied());
        Requirement {
            quantity,
            renewal,
            busy_season: busy_season.max(quantity),
            is_lower_bound: self.ambiguous_days(va, license) >= Requirement::BUY_DAYS,
            is_early,
            is_of_term: daily.len() as u64 <= days_of_term(term, today),
            daily_peaks: recent_needs.filter(|(_, need)| *need > 0).collect(),
            first_day: today + 1 - daily.len() as u64,
            daily,
            renewal_period,
            busiest_day: None,
            recent_need: 0,
            denials: recent().map(|summary| summary.denials).sum(),
            denials_today: self.pool_days.row(&(va, license, today)).map_or(0, |summary| summary.denials),
            requests: recent().map(PoolDay::requests).sum(),
            term,
            pressure: self.pressure(va, license),
            history_start: self.history_start(va, license),
        }
    }

    /// The need of each day from the first recorded one until today: with the substitutes, and of the substitutes.
    fn daily_needs(&self, va: VirtualAccountId, license: LicenseId, since: u64) -> [Vec<u64>; 2] {
        let today = self.today();
        let lenders = self.floating_lenders(license);
        let all = || lenders.iter().copied().chain([license]);
        let usage = self.usage(all().map(|id| (va, id)), since..=today);
        let lenders_usage = self.usage(lenders.iter().map(|id| (va, *id)), since..=today);
        let held: u64 = all().filter_map(|id| self.pool(va, id)).map(Pool::held).sum();
        let mut summaries = self.pool_days(va, license, since..=today).peekable();
        let first_summary = summaries.peek().map(|summary| summary.day);
        let first = first_summary.into_iter().chain(usage.first().map(|total| total.day)).min().unwrap_or(today);
        let on = |totals: &[UsageTotal], day: u64| totals.get(day.checked_sub(totals.first()?.day)? as usize).copied();
        let oversized_days = LazyCell::new(|| {
            BTreeSet::from_iter(self.oversized_denials(va, license).map(|record| record.at.0 / Millis::DAY))
        });
        // An older need can include waits or an oversized request, unless plain denials alone explain it.
        let is_explained = |day: &PoolDay| day.denials > 0 && day.waits == 0 && !oversized_days.contains(&day.day);

        let needs = (first..=today).map(|day| {
            let summary = summaries.next_if(|summary| summary.day == day);
            let total = on(&usage, day);
            let peak = total.map(|total| total.peak).or_else(|| summary?.peak()).unwrap_or(0);
            let lenders_peak = on(&lenders_usage, day).map_or(0, |total| total.peak);
            let need = summary.and_then(|summary| summary.need);
            let (mut seats, of_lenders) = need.map_or((peak, lenders_peak), |need| (need.seats, need.of_substitutes));
            let covered = total.map_or(0, |total| total.purchased).max(peak);
            if seats > covered && need.is_some_and(|need| !need.is_proven) && !summary.is_some_and(is_explained) {
                seats = covered;
            }
            // The use may have risen since the calculation.
            if lenders.is_empty() {
                seats = seats.max(peak);
            }
            // Seats that have left this virtual account may have taken their users along. Those who stay are denied.
            let gone = total.map_or(0, |total| total.purchased.min(seats).saturating_sub(held));
            (seats - gone, of_lenders.min(seats - gone))
        });
        let (joint, of_lenders) = needs.unzip();
        [joint, of_lenders]
    }

    /// The recent days since the last purchase on which too many denials were taken for
    /// retries, but may have been further jobs.
    fn ambiguous_days(&self, va: VirtualAccountId, license: LicenseId) -> usize {
        let terms = self.pool(va, license).into_iter().flat_map(|pool| &pool.terms);
        let starts = terms.filter(|term| term.in_force(self.now())).map(|term| term.start.0 / Millis::DAY);
        let first = starts.fold((self.today() + 1).saturating_sub(Requirement::DAYS), u64::max);
        let summaries = self.pool_days(va, license, first..=self.today());
        let ambiguous = |day| self.index.denials.ambiguous.get(&(va, license, day)).copied().unwrap_or(0);
        summaries
            .filter(|summary| ambiguous(summary.day) * 100 > summary.requests() * (100 - Requirement::PERCENT))
            .count()
    }

    /// The cap or reservation in force that has denied or delayed the most requests in the last week, with their number.
    /// Other rules say who may have a license, which has no bearing on how many to buy.
    #[must_use]
    pub fn hindering_rule(&self, va: VirtualAccountId, license: LicenseId) -> Option<(u64, &str)> {
        let first = (va, license, self.today().saturating_sub(WEEK), Default::default());
        let days = self.index.denials.by_rule.range(first..);
        let mut counts = BTreeMap::<&str, u64>::new();
        for ((.., rule), count) in days.take_while(|(key, _)| (key.0, key.1) == (va, license)) {
            *counts.entry(rule).or_default() += count;
        }
        let mut rules = Vec::from_iter(counts.into_iter().map(|(rule, count)| (count, rule)));
        rules.sort_unstable();
        rules.into_iter().rfind(|(_, text)| {
            let layers =
                self.group(&license).iter().filter_map(|id| self.rules(va, *id)).flat_map(|rules| rules.layers());
            let rules = layers.flat_map(|layer| layer.all());
            let mut quantities = rules.filter(|rule| matches!(rule.kind, RuleKind::Cap | RuleKind::Reserve));
            quantities.any(|rule| text.contains(&rule.to_string()))
        })
    }
}
