//! What the records of one data version need to be those of the next.

use super::{version_3, version_9, version_11};
use crate::allocation::{AllocationRule, PoolRules};
use crate::basics::Millis;
use crate::messages::{EventValues, Spelling};
use crate::pools::{Excess, Pool};
use crate::state::{Apply, Done, Outcome};
use crate::synchronization::Schedule;

impl Apply<'_> {
    pub fn use_data_version(&mut self, version: u64) -> Done {
        let before = self.state.data_version();
        let begins = |first: u64| before < first && first <= version;
        if version <= before {
            return Ok(Outcome::Done);
        }
        self.state.meta.data_version = version;
        if begins(4) {
            self.begin_orders();
        }
        if begins(6) {
            self.begin_allocation();
        }
        if begins(7) {
            // No alert has named a grace period yet.
            self.former_graces = self.state.licenses.keys().map(|license| (*license, 0)).collect();
            self.watch_terms_anew();
        }
        if begins(8) {
            // Hosts now match more members.
            for va in Vec::from_iter(self.state.index.memberships.keys().copied()) {
                self.begin_regrouping(va);
            }
        }
        if begins(10) {
            self.keep_shortage_dates();
            self.note_history_start();
            // The port now presents a pending common name, which ends its alert.
            if self.state.server_certificate.pending().is_some() {
                self.change_server_certificate(|_| {});
            }
            // Reservations now count a shared license once.
            for pool in Vec::from_iter(self.state.index.rules.keys().copied()) {
                self.index_rules(pool);
            }
        }
        if begins(11) {
            self.give_pool_alerts_values();
        }
        if begins(12) {
            self.begin_daily_synchronization();
        }
        self.note_product_hosts();
        // A new server starts with the newest version.
        if !self.state.members.is_empty() {
            self.inform(None, EventValues::UpgradeFinished { data_version: version });
        }
        Ok(Outcome::Done)
    }

    /// Applies the rules of data version 4 to the renewals and loans that are already here.
    fn begin_orders(&mut self) {
        self.state.meta.events_lost = version_3::events_lost(self.state);
        self.state.meta.orders_since = self.now;
        let now = self.state.meta.expiry;
        for (account, license) in self.state.licenses.values().map(|l| (l.account, l.id)).collect::<Vec<_>>() {
            self.replace_terms(account, license, now, |_, mut held| {
                let later = held.last_mut().map(|default| default.extract_if(.., |term| term.start > now).collect());
                version_9::place_renewals(held, later.unwrap_or_default())
            });
        }
        for account in self.state.accounts.keys().copied().collect::<Vec<_>>() {
            self.substitute_anew(account, &[]);
        }
    }

    /// Products were told dates that follow from the stored date of their shortage, so all of it becomes an excess.
    fn keep_shortage_dates(&mut self) {
        let excess = |pool: &Pool| Some(Excess { quantity: pool.shortage(), since: pool.out_of_compliance_since? });
        let short: Vec<_> = self.state.pools.iter().filter_map(|(key, pool)| Some((*key, excess(pool)?))).collect();
        for (key, excess) in short {
            if let Some(pool) = self.state.pools.edit(&key, self.changes) {
                pool.excess = Some(excess);
            }
        }
    }

    /// Alerts are grouped by their values, and those about a term may not change for months.
    fn give_pool_alerts_values(&mut self) {
        let has_alert = |pool: &&Pool| !self.state.pool_alerts(pool.va, pool.license).is_empty();
        for pool in Vec::from_iter(self.state.pools.rows().filter(has_alert).cloned()) {
            self.alert_shortage(&pool);
            self.alert_terms(&pool, self.announced_stop(&pool));
        }
    }

    /// Gives the new default schedule to the accounts whose administrator has never chosen one.
    fn begin_daily_synchronization(&mut self) {
        for id in Vec::from_iter(self.state.accounts.keys().copied()) {
            self.change_account(id, |account| {
                let sync = &mut account.sync;
                if sync.scheduled_since == Millis(0) && sync.schedule == version_11::DEFAULT_SCHEDULE {
                    sync.schedule = Schedule::default();
                }
            });
        }
    }

    /// Converts the rules and users of data version 5.
    fn begin_allocation(&mut self) {
        while let Some(old) = self.state.seat_rules.remove_first(self.changes) {
            let pool = (old.va, old.license);
            let mut rules = Vec::from_iter(self.state.stored_rules(pool).into_iter().flat_map(PoolRules::all).cloned());
            rules.sort_by_key(|rule| rule.count);
            for rule in rules {
                self.merge_rule(AllocationRule { target: self.state.folded(&rule.target), ..rule }, Spelling::Case);
            }
            self.index_rules(pool);
        }
        self.regroup_all();
    }
}
