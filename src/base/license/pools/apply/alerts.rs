//! Alerts that follow from a pool: too few licenses, and terms or maintenance that end soon or have ended.

use crate::alerts::AlertKind;
use crate::basics::Millis;
use crate::history::Severity;
use crate::messages::{AlertValues, Grace, NewAlert, Text, VirtualAccountName};
use crate::pools::Pool;
use crate::pools::expiry::NOTICE;
use crate::state::Apply;

/// A pool has at most one of these alerts.
const ENDED: [AlertKind; 2] = [AlertKind::LicensesExpired, AlertKind::LicensesSuspended];

impl Apply<'_> {
    /// Raises, updates or clears the alert about too few licenses.
    pub fn alert_shortage(&mut self, pool: &Pool) {
        let Some(enforced_from) = self.state.enforced_from(pool) else {
            return self.drop_pool_alert(AlertKind::InsufficientLicenses, pool);
        };
        self.alert_pool(pool, Severity::Major, enforced_from, |virtual_account, license| {
            let in_use = pool.in_use;
            let available = in_use.saturating_sub(pool.shortage());
            AlertValues::InsufficientLicenses { virtual_account, license, in_use, available, enforced_from }
        });
    }

    /// Raises, updates or clears the alerts about terms. `announced` is [`Self::announced_stop`] before the change.
    pub fn alert_terms(&mut self, pool: &Pool, announced: Option<Millis>) {
        if let Some((end, quantity)) = self.state.expiring_term(pool) {
            let is_final = self.state.is_final(pool, end);
            let stop = end.plus(self.state.grace_after(pool, end, self.state.grace_of(pool)));
            // A more severe alert is sent again, even if it was acknowledged.
            let severity = if is_final && is_imminent(pool, end) { Severity::Major } else { Severity::Minor };
            self.alert_pool(pool, severity, end, |virtual_account, license| AlertValues::LicensesExpiring {
                virtual_account,
                license,
                quantity,
                end,
                stop,
                is_final,
            });
        } else {
            self.drop_pool_alert(AlertKind::LicensesExpiring, pool);
        }
        self.alert_ended_term(pool, announced);
        self.alert_maintenance(pool);
    }

    /// It stays minor after the end, because no installed product stops.
    fn alert_maintenance(&mut self, pool: &Pool) {
        let Some(key) = self.state.maintenance_alert_key(pool) else { return };
        let Some(end) = self.state.expiring_maintenance(pool) else { return self.drop_alert(&key) };
        let Some((va, license)) = self.state.virtual_account(pool.va).zip(self.state.license(pool.license)) else {
            return;
        };
        let values = AlertValues::MaintenanceExpiring {
            virtual_account: va.into(),
            license: Text::new(&license.name),
            end,
            has_ended: end <= pool.evaluated,
        };
        let alert = NewAlert::new(key.source, Severity::Minor, values);
        self.put_alert(alert.of_account(license.account).due(end));
    }

    /// An administrator may have acknowledged the alert months ago, so it is repeated before products stop.
    fn alert_ended_term(&mut self, pool: &Pool, announced: Option<Millis>) {
        let Some((end, quantity)) = self.state.ended_term(pool) else {
            return ENDED.into_iter().for_each(|kind| self.drop_pool_alert(kind, pool));
        };
        let (stop, grace) = match self.state.grace_stop(pool, end, self.state.grace_of(pool)) {
            None => (end, Grace::None),
            Some(stop) if stop <= pool.evaluated => (stop, Grace::Over),
            Some(stop) if is_imminent(pool, stop) => (stop, Grace::AlmostOver),
            Some(stop) => (stop, Grace::Running),
        };
        let kind = self.state.ended_alert(pool, end);
        // No product stops, as when a trial ends beside enough paid licenses.
        let is_rest_enough = pool.purchased > 0 && pool.in_use + pool.unmet_by_shortage <= pool.purchased;
        let is_minor =
            self.state.is_upgraded() && kind == AlertKind::LicensesExpired && grace == Grace::None && is_rest_enough;
        let severity = if is_minor { Severity::Minor } else { Severity::Major };
        let open = self.state.pool_alert_key(kind, pool).filter(|key| self.state.alert(key).is_some());
        for either in ENDED {
            if either != kind {
                self.drop_pool_alert(either, pool);
                continue;
            }
            self.alert_pool(pool, severity, end, |virtual_account, license| match kind {
                AlertKind::LicensesSuspended => {
                    AlertValues::LicensesSuspended { virtual_account, license, quantity, end, stop, grace }
                }
                _ => AlertValues::LicensesExpired { virtual_account, license, quantity, end, stop, grace },
            });
        }
        let is_news = grace == Grace::AlmostOver && Some(stop.last_day()) != announced.map(Millis::last_day);
        if is_news && let Some(key) = open {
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

    /// Raises or updates an alert. `values` gets the names of the virtual account and the license.
    fn alert_pool(
        &mut self,
        pool: &Pool,
        severity: Severity,
        due: Millis,
        values: impl FnOnce(VirtualAccountName, Text) -> AlertValues,
    ) {
        let Some(source) = self.state.pool_alert_source(pool.va, pool.license) else { return };
        let Some((va, license)) = self.state.virtual_account(pool.va).zip(self.state.license(pool.license)) else {
            return;
        };
        let alert = NewAlert::new(source, severity, values(va.into(), Text::new(&license.name)));
        self.put_alert(alert.of_account(license.account).due(due));
    }

    fn drop_pool_alert(&mut self, kind: AlertKind, pool: &Pool) {
        if let Some(key) = self.state.pool_alert_key(kind, pool) {
            self.drop_alert(&key);
        }
    }
}

fn is_imminent(pool: &Pool, stop: Millis) -> bool {
    pool.evaluated < stop && stop <= pool.evaluated.plus(NOTICE)
}
