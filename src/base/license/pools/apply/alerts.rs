//! Alerts that follow from a pool: too few licenses, and terms that end soon or have ended.

use crate::alerts::{Alert, AlertKind};
use crate::basics::Millis;
use crate::history::Severity;
use crate::pools::Pool;
use crate::pools::expiry::NOTICE;
use crate::state::Apply;

/// A pool has at most one of these alerts.
const ENDED: [AlertKind; 2] = [AlertKind::LicensesExpired, AlertKind::LicensesSuspended];

impl Apply<'_> {
    /// Raises, updates or clears the alert about too few licenses.
    pub fn alert_shortage(&mut self, pool: &Pool) {
        let about = self.state.enforced_from(pool).map(|due| {
            let shortage = pool.shortage();
            let action = "Purchase licenses, transfer some from another virtual account, or release some on products.";
            let words = move |va: &str, license: &str| {
                format!("Virtual account \"{va}\" uses {shortage} more of \"{license}\" than it has.")
            };
            (Severity::Major, due, words, action)
        });
        self.alert_pool(AlertKind::InsufficientLicenses, pool, about);
    }

    /// Raises, updates or clears the alerts about terms. `announced` is [`Self::announced_stop`] before the change.
    pub fn alert_terms(&mut self, pool: &Pool, announced: Option<Millis>) {
        let expiring = self.state.expiring_term(pool).map(|(end, fewer)| {
            let is_final = self.state.is_final(pool, end);
            let about_grace = match is_final {
                true => format!(" Its last day is {}, and no grace period follows.", end.last_day()),
                false => String::new(),
            };
            let words = move |va: &str, license: &str| {
                format!(
                    "Virtual account \"{va}\" will have {fewer} fewer of \"{license}\": their term ends.{about_grace}"
                )
            };
            // A more severe alert is sent again, even if it was acknowledged.
            let severity = if is_final && is_imminent(pool, end) { Severity::Major } else { Severity::Minor };
            (severity, end, words, "Renew them with the vendor, then synchronize the account.")
        });
        self.alert_pool(AlertKind::LicensesExpiring, pool, expiring);
        self.alert_ended_term(pool, announced);
    }

    /// An administrator may have acknowledged the alert months ago, so it is repeated before products stop.
    fn alert_ended_term(&mut self, pool: &Pool, announced: Option<Millis>) {
        let ended = self.state.ended_term(pool);
        let stop = ended.and_then(|(end, _)| self.state.grace_stop(pool, end, self.state.grace_of(pool)));
        let imminent = stop.filter(|stop| is_imminent(pool, *stop));
        let about_grace = match stop.map(|stop| (stop <= pool.evaluated, stop.last_day())) {
            None => String::new(),
            Some((true, day)) => format!(" The grace period ended on {day}."),
            Some((false, day)) if imminent.is_some() => {
                format!(" The grace period is almost over: its last day is {day}.")
            }
            Some((false, day)) => format!(" The last day of the grace period is {day}."),
        };
        let kind = ended.map_or(AlertKind::LicensesExpired, |(end, _)| self.state.ended_alert(pool, end));
        let (cause, action) = match kind {
            AlertKind::LicensesSuspended => (
                "the vendor suspended them",
                "Ask the vendor to resume the subscription, then synchronize the account.",
            ),
            _ => ("their term ended", "Renew them with the vendor, then synchronize the account."),
        };
        let key = self.state.pool_alert_key(kind, pool);
        let is_open = key.as_ref().is_some_and(|key| self.state.alert(key).is_some());
        let is_news = imminent.is_some() && imminent.map(Millis::last_day) != announced.map(Millis::last_day);
        let about = ended.map(|(end, fewer)| {
            let about_grace = about_grace.as_str();
            let words = move |va: &str, license: &str| {
                format!("Virtual account \"{va}\" has {fewer} fewer of \"{license}\" since {cause}.{about_grace}")
            };
            (Severity::Major, end, words, action)
        });
        for either in ENDED {
            self.alert_pool(either, pool, if either == kind { about } else { None });
        }
        if is_open
            && is_news
            && let Some(key) = key
        {
            self.repeat_alert(&key);
        }
    }

    /// The end of the grace period, if the open alert of a pool has announced it as imminent.
    pub fn announced_stop(&self, pool: &Pool) -> Option<Millis> {
        let end = ENDED.into_iter().find_map(|kind| self.state.alert(&self.state.pool_alert_key(kind, pool)?)?.due)?;
        let former = self.former_graces.iter().find(|(license, _)| *license == pool.license);
        let grace = former.map_or_else(|| self.state.grace_of(pool), |(_, grace)| *grace);
        self.state.grace_stop(pool, end, grace).filter(|stop| is_imminent(pool, *stop))
    }

    /// Raises or updates an alert with the names of the virtual account and the license. Without `about`, clears it.
    fn alert_pool(
        &mut self,
        kind: AlertKind,
        pool: &Pool,
        about: Option<(Severity, Millis, impl Fn(&str, &str) -> String, &str)>,
    ) {
        let Some(key) = self.state.pool_alert_key(kind, pool) else { return };
        let Some((severity, due, words, action)) = about else { return self.drop_alert(&key) };
        let (va, license) = (self.state.virtual_account(pool.va), self.state.license(pool.license));
        let (Some(va), Some(license)) = (va, license) else { return };
        let alert = Alert::new(key, severity, words(&va.name, &license.name), action);
        self.put_alert(Alert { account: Some(license.account), due: Some(due), ..alert });
    }
}

fn is_imminent(pool: &Pool, stop: Millis) -> bool {
    pool.evaluated < stop && stop <= pool.evaluated.plus(NOTICE)
}
