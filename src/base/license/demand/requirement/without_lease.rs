//! The requirement for a license without a lease. Such a pool has no summaries, so the need of each day comes from its
//! usage history and its denials.

use super::{Requirement, last, needed_on, renewal_period};
use crate::basics::{DENIAL_MEMORY, LicenseId, Millis, VirtualAccountId};
use crate::demand::DenialRecord;
use crate::demand::records::Sequel;
use crate::state::State;
use crate::terms::{CountedBy, License};
use std::collections::BTreeMap;

/// Today and the seven days before, so that a weekly peak is always among them.
const RECENT_DAYS: u64 = 8;
/// A peak on fewer of these days can be the replacement of a device, or a mistake.
const RECURRING_DAYS: usize = 2;

/// What a purchase must cover. Today's peak counts until midnight, so that a release changes nothing.
fn recent_need(daily: &[u64]) -> u64 {
    let today = daily.last().copied().unwrap_or(0);
    needed_on(RECURRING_DAYS, last(daily, RECENT_DAYS)).max(today)
}

impl State {
    pub(super) fn requirement_without_lease(&self, va: VirtualAccountId, license: &License) -> Requirement {
        let today = self.today();
        let pool = self.pool(va, license.id);
        let retained = pool.map_or(0, |pool| self.retained(pool));
        let renewal_period = renewal_period(pool.and_then(|pool| self.recorded_term(pool)), today);
        let since = (today + 1).saturating_sub(renewal_period);

        let mut daily = self.daily_use(va, license.id, since, retained + self.spare_substitutes(va, license.id));
        self.add_denied(&mut daily, va, license, since);
        if let Some((pool, need)) = pool.zip(daily.last_mut()) {
            *need = (*need).max(pool.in_use + pool.unmet_by_shortage);
        }

        let busiest_day = (since..).zip(daily.iter().copied()).max_by_key(|(_, need)| *need);
        let highest_covered = busiest_day.map_or(0, |(_, need)| need.min(retained));
        let mut quantity = recent_need(&daily);
        let renewal = quantity.max(highest_covered);
        // The renewal is overdue, perhaps in a quiet week.
        if pool.is_some_and(|pool| highest_covered > pool.purchased) {
            quantity = renewal;
        }
        let daily = last(&daily, RECENT_DAYS).to_vec();
        Requirement {
            quantity,
            renewal,
            busy_season: renewal,
            first_day: today + 1 - daily.len() as u64,
            recent_need: recent_need(&daily),
            busiest_day,
            daily,
            renewal_period,
            ..Requirement::default()
        }
    }

    /// The highest use of each day from `since` until today, without the products that have left since.
    ///
    /// A day without a shortage counts with at most `available`. Licenses that were transferred may have taken their
    /// users along, and a license and its substitute may have peaked at different times.
    fn daily_use(&self, va: VirtualAccountId, license: LicenseId, since: u64, available: u64) -> Vec<u64> {
        let today = self.today();
        let mut daily = vec![0; (today + 1 - since) as usize];
        let mut departures = self.departures(va, license).iter().rev().peekable();
        let mut departed = 0;
        for total in self.usage([(va, license)], since..=today).into_iter().rev() {
            // Those that have left on this day are no longer part of the use at its end.
            let closing = total.in_use.saturating_sub(departed);
            while let Some(departure) = departures.next_if(|departure| departure.day >= total.day) {
                departed += departure.count;
            }
            let peak = total.peak.saturating_sub(departed).max(closing);
            daily[(total.day - since) as usize] = if total.lowest >= 0 { peak.min(available) } else { peak };
        }
        daily
    }

    /// How many licenses the substitutes of a license have beyond their own recent need.
    fn spare_substitutes(&self, va: VirtualAccountId, license: LicenseId) -> u64 {
        let since = (self.today() + 1).saturating_sub(RECENT_DAYS);
        let pools = self.lenders(license).into_iter().filter_map(|lender| self.pool(va, lender));
        let spare = pools.map(|pool| {
            let own_need = recent_need(&self.daily_use(va, pool.license, since, u64::MAX));
            self.retained(pool).saturating_sub(own_need)
        });
        spare.sum()
    }

    /// Raises the need of each day on which a request was denied to the use and unmet demand at its first attempt.
    fn add_denied(&self, daily: &mut [u64], va: VirtualAccountId, license: &License, since: u64) {
        let departures = self.departures(va, license.id);
        let has_unmet_demand = self.pool(va, license.id).is_some_and(|pool| pool.unmet_by_shortage > 0);
        let mut denied_until = BTreeMap::<&str, Millis>::new();
        for record in self.pool_denials(va, license.id).filter(|record| record.reason.is_shortage()) {
            // A product that was transferred has taken its demand along.
            if self.instance(record.requester.instance).is_some_and(|instance| instance.va != va) {
                continue;
            }
            let end = match record.sequel {
                Sequel::OwnRequest if has_unmet_demand => self.now(),
                Sequel::NextStart { after, .. } => after,
                Sequel::OwnRequest | Sequel::None => record.lasted_until(self.now()),
            };
            let mut demand = record.pool_demand;
            if let Some(sharer) = sharer(license, record) {
                let until = denied_until.entry(sharer).or_default();
                // The unmet demand already had this user or device.
                if record.at < *until {
                    demand = demand.saturating_sub(record.count);
                }
                *until = end.plus(DENIAL_MEMORY).max(*until);
            }
            let first_day = record.at.0 / Millis::DAY;
            let later_departures = departures.iter().rev().take_while(|departure| departure.day >= first_day);
            let demand = demand.saturating_sub(later_departures.map(|departure| departure.count).sum());
            for day in first_day.max(since)..=self.today().min(end.0 / Millis::DAY) {
                let need = &mut daily[(day - since) as usize];
                *need = demand.max(*need);
            }
        }
    }
}

/// The user or host of a request, if the license is counted by these.
fn sharer<'a>(license: &License, record: &'a DenialRecord) -> Option<&'a str> {
    let name = if license.policy.counted_by == CountedBy::User {
        record.requester.user.as_str()
    } else if license.policy.counted_by == CountedBy::Device {
        record.requester.host.as_str()
    } else {
        return None;
    };
    // The names may have been erased.
    (!name.is_empty()).then_some(name)
}
