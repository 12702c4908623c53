//! Which ends of terms and of maintenance deserve an alert, and when a pool must be evaluated again for them.

use super::{LICENSES_EXPIRED_SHOWN, Pool};
use crate::alerts::AlertKind;
use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::state::{Index, State};
use crate::terms::{License, MAX_GRACE_DAYS, Term};
use std::collections::BTreeSet;

/// The least warning before products stop: a week, and a day for the alert to be read.
pub(crate) const NOTICE: u64 = 8 * Millis::DAY;
/// The lengths of a monthly term, whose first day may have begun already.
const MONTH: std::ops::RangeInclusive<u64> = 27 * Millis::DAY..=32 * Millis::DAY;
/// The alert about a license without any term stays this long after its products have stopped.
const SHOWN_AFTER_GRACE: u64 = 30 * Millis::DAY;
/// No alert about an ended term lasts longer: the longest grace period, and the time after it.
const LONGEST_SHOWN: u64 = MAX_GRACE_DAYS * Millis::DAY + SHOWN_AFTER_GRACE;
/// The alert about the maintenance stays this long after its end. Many customers choose not to renew it.
const SHOWN_AFTER_MAINTENANCE: u64 = 30 * Millis::DAY;
/// The use of this many days tells whether a lower quantity is enough.
const RECENT_DAYS: u64 = 30;

/// The licenses of a pool whose end no renewal undoes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Withdrawn {
    /// By another license of the subscription, as after an upgrade.
    pub replaced: u64,
    pub suspended: u64,
}

impl Withdrawn {
    #[must_use]
    pub const fn total(self) -> u64 {
        self.replaced + self.suspended
    }
}

impl State {
    /// What a pool lacks at `at`, which is now or later, because of such ends. A replacement counts while its end is
    /// news, and a suspension while it lasts.
    #[must_use]
    pub fn withdrawn(&self, pool: &Pool, at: Millis) -> Withdrawn {
        let Some(license) = self.license(pool.license) else { return Withdrawn::default() };
        let lost = |end: Millis, is_of_kind: fn(&License, &Term) -> bool| {
            let ended: u64 =
                pool.ending_at(end).filter(|term| is_of_kind(license, term)).map(|term| term.quantity).sum();
            ended.min(pool.purchased_before(end).saturating_sub(pool.purchased_at(end).max(pool.purchased_at(at))))
        };
        let ends = BTreeSet::from_iter(pool.ends().filter(|end| *end <= at && !pool.is_handover(*end)));
        let recent = ends.iter().filter(|end| pool.evaluated < end.plus(LICENSES_EXPIRED_SHOWN));
        Withdrawn {
            replaced: recent.map(|end| lost(*end, License::is_replaced)).sum(),
            suspended: ends.iter().map(|end| lost(*end, License::is_suspended)).sum(),
        }
    }

    /// The next time at which the terms of a pool have an effect. Of the policy, it depends only on the end of the
    /// maintenance. Whoever changes that end must move the pool in the index.
    pub(crate) fn next_boundary(&self, pool: &Pool) -> Option<Millis> {
        let lead = self.settings.licenses_expiring();
        let before = |end: Millis| [lead, NOTICE].map(|lead| Millis(end.0.saturating_sub(lead)));
        let fixed = pool.ends().flat_map(|end| before(end).into_iter().chain([end, end.plus(LICENSES_EXPIRED_SHOWN)]));
        // A grace period has whole days.
        let next_day = |end: Millis| end.plus(((pool.evaluated.0 - end.0) / Millis::DAY + 1) * Millis::DAY);
        let daily = pool.past_losses(LONGEST_SHOWN).map(|(end, _)| next_day(end));
        let maintenance = self
            .maintenance_end(pool)
            .into_iter()
            .flat_map(|end| [Millis(end.0.saturating_sub(lead)), end, end.plus(SHOWN_AFTER_MAINTENANCE)]);
        let coming = fixed.chain(maintenance).filter(|at| *at > pool.evaluated);
        coming.chain(daily).chain(pool.next_start(pool.evaluated)).min()
    }

    /// The end of the maintenance, if a term of the pool goes on after it. Otherwise the alerts about terms say enough.
    pub(crate) fn maintenance_end(&self, pool: &Pool) -> Option<Millis> {
        if !self.is_upgraded() {
            return None;
        }
        let end = self.license(pool.license)?.policy.maintenance_end()?;
        pool.outlasts(end.max(pool.evaluated)).then_some(end)
    }

    /// The same while it deserves an alert: it is near, or it has passed and is still news.
    pub(crate) fn expiring_maintenance(&self, pool: &Pool) -> Option<Millis> {
        let end = self.maintenance_end(pool)?;
        let is_near = end <= pool.evaluated.plus(self.settings.licenses_expiring());
        let is_news = pool.evaluated < end.plus(SHOWN_AFTER_MAINTENANCE);
        (is_near && is_news).then_some(end)
    }

    /// The next end of a term that deserves an alert, and how many licenses it takes away.
    pub(crate) fn expiring_term(&self, pool: &Pool) -> Option<(Millis, u64)> {
        let lead = self.settings.licenses_expiring();
        let is_due = |end: Millis| self.short_lead(pool, end).is_none_or(|lead| end <= pool.evaluated.plus(lead));
        pool.coming_losses(lead).filter(|&(end, _)| is_due(end) && !self.is_harmless(pool, end)).min()
    }

    /// The lead for a monthly subscription, whose next end is always near. Once it has been renewed, the alert at the
    /// start of its grace period is warning enough.
    fn short_lead(&self, pool: &Pool, end: Millis) -> Option<u64> {
        let first = pool.ending_at(end).min_by_key(|term| term.start)?;
        let length = end.0.saturating_sub(first.start.0);
        if length <= *MONTH.end() && pool.is_renewal(first) {
            return Some(if self.grace_after(pool, end, self.grace_of(pool)) >= NOTICE { 0 } else { NOTICE });
        }
        MONTH.contains(&length).then_some(NOTICE)
    }

    /// The last end of a term that deserves an alert, and how many fewer licenses there are since.
    pub(crate) fn ended_term(&self, pool: &Pool) -> Option<(Millis, u64)> {
        let after_grace = if pool.purchased == 0 { SHOWN_AFTER_GRACE } else { 0 };
        let shown = LICENSES_EXPIRED_SHOWN.max(self.grace_of(pool) + after_grace).min(LONGEST_SHOWN);
        pool.past_losses(shown).filter(|&(end, _)| !self.is_harmless(pool, end)).max()
    }

    pub(crate) fn grace_of(&self, pool: &Pool) -> u64 {
        self.license(pool.license).map_or(0, |license| license.policy.grace())
    }

    /// The grace period of the terms that end at `end`, if the policy gives `grace`.
    pub(crate) fn grace_after(&self, pool: &Pool, end: Millis, grace: u64) -> u64 {
        let lapses = self.extended(pool, grace, end).lapses_after(Millis(0));
        lapses.filter(|lapse| lapse.end == end).map(|lapse| lapse.stop.0 - end.0).min().unwrap_or(grace)
    }

    /// The last end of a term that has left fewer licenses, and when the grace period after it is over.
    #[must_use]
    pub fn last_expiry(&self, pool: &Pool) -> Option<(Millis, Millis)> {
        let (end, _) = pool.expired()?;
        Some((end, end.plus(self.grace_after(pool, end, self.grace_of(pool)))))
    }

    /// Whether the vendor has made an end final.
    pub(crate) fn is_final(&self, pool: &Pool, end: Millis) -> bool {
        self.license(pool.license).is_some_and(|license| pool.ending_at(end).any(|term| license.is_final(term)))
    }

    /// The kind of the alert about an end that has passed.
    pub(crate) fn ended_alert(&self, pool: &Pool, end: Millis) -> AlertKind {
        let is_suspended = |license: &License| pool.ending_at(end).any(|term| license.is_suspended(term));
        if self.license(pool.license).is_some_and(is_suspended) {
            AlertKind::LicensesSuspended
        } else {
            AlertKind::LicensesExpired
        }
    }

    /// Whether an end leaves nothing to renew: other licenses replace the terms, or it only reduces subscriptions that go
    /// on, to a quantity that the recent use has not exceeded.
    fn is_harmless(&self, pool: &Pool, end: Millis) -> bool {
        // Products that still need the old license raise the alerts about a shortage or a denial.
        let is_replaced = |term: &Term| self.license(pool.license).is_some_and(|license| license.is_replaced(term));
        if pool.ending_at(end).next().is_some() && pool.ending_at(end).all(is_replaced) {
            return true;
        }
        let after = end.max(pool.evaluated);
        let goes_on = |old: &Term| old.series != 0 && pool.continues(old.series, after);
        // The use of a pool does not show what it lends.
        if !self.connected(pool.license).is_empty() || !pool.ending_at(end).all(goes_on) {
            return false;
        }
        // Today's use can still change, and the alert changes only at an evaluation.
        let yesterday = (pool.evaluated.0 / Millis::DAY).saturating_sub(1);
        let recent = self.usage([(pool.va, pool.license)], yesterday.saturating_sub(RECENT_DAYS)..=yesterday);
        let left = pool.purchased_at(after);
        !recent.is_empty() && recent.iter().all(|day| day.peak <= left)
    }

    /// The end of the grace period after `end`, as alerts name it. `None` if there is no grace period.
    pub(crate) fn grace_stop(&self, pool: &Pool, end: Millis, grace: u64) -> Option<Millis> {
        let grace = self.grace_after(pool, end, grace);
        (grace > 0).then(|| end.plus(grace))
    }
}

impl Index {
    /// The next time at which a pool's terms have an effect has changed.
    pub fn move_boundary(
        &mut self,
        va: VirtualAccountId,
        license: LicenseId,
        old: Option<Millis>,
        new: Option<Millis>,
    ) {
        if old != new {
            old.map(|at| self.boundaries.remove(&(at, va, license)));
            self.boundaries.extend(new.map(|at| (at, va, license)));
        }
    }
}
