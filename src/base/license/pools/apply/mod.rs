//! Changes of pools: usage, terms and time. After all changes, substitution, compliance and alerts are updated.

mod alerts;
mod departures;

use super::{BOUNDARIES_PER_APPLY, Excess, Pool, SHORTAGE_GROWTH, UsageDay, UsageHistory, net_loans};
use crate::alerts::AlertKind;
use crate::basics::{LicenseId, Millis, Reason, VirtualAccountId, refuse};
use crate::history::Subject;
use crate::messages::{EventValues, Text, VirtualAccountName};
use crate::state::{Apply, Done, Outcome, State, overridable};
use crate::terms::{License, Term, normal};
use smallvec::SmallVec;
use std::sync::Arc;

impl Apply<'_> {
    /// One instance changes its usage of a license in a virtual account from `old` to `new`.
    pub fn change_use(&mut self, va: VirtualAccountId, license: LicenseId, old: u64, new: u64) {
        self.change_pool(va, license, |pool| pool.in_use = pool.in_use - old + new);
    }

    /// Sets the purchased terms of a license in a virtual account.
    pub fn set_terms(&mut self, va: VirtualAccountId, license: LicenseId, terms: Vec<Term>) {
        if terms.is_empty() && self.state.pool(va, license).is_none() {
            return;
        }
        let boundary = |state: &State| state.pool(va, license).and_then(|pool| state.next_boundary(pool));
        let old = boundary(self.state);
        let announced = self.state.pool(va, license).and_then(|pool| self.announced_stop(pool));
        let now = self.state.meta.expiry;
        if let Some(old) = self.state.pool(va, license) {
            self.ended.extend(old.learned_ends(&terms, now).map(|end| (va, license, end)));
        }
        self.change_pool(va, license, |pool| {
            pool.terms = terms;
            pool.evaluate(now);
        });
        let new = boundary(self.state);
        self.state.index.move_boundary(va, license, old, new);
        if let Some(pool) = self.state.pool(va, license).cloned() {
            self.alert_terms(&pool, announced);
        }
    }

    /// Stores a license whose policy may have changed, which can move the next evaluation of its pools.
    pub fn put_license(&mut self, license: License) {
        let id = license.id;
        let pools = self.state.pools_with_terms(license.account, id);
        let boundaries = Vec::from_iter(pools.map(|pool| (pool.va, self.state.next_boundary(pool))));
        let vas = self.state.virtual_accounts(license.account).map(|va| va.id);
        let with_names = Vec::from_iter(vas.filter(|va| self.state.named_user_count(*va, id) > 0));
        self.state.licenses.put(license, self.changes);
        if !self.state.has_named_users(id) {
            // The names can be too many for one command, so the regrouping drops them.
            with_names.into_iter().for_each(|va| self.begin_regrouping(va));
        }
        for (va, old) in boundaries {
            let new = self.state.pool(va, id).and_then(|pool| self.state.next_boundary(pool));
            self.state.index.move_boundary(va, id, old, new);
        }
    }

    /// The setting or the rules for the alerts about terms have changed. Updates all pools, because that is rare.
    pub fn watch_terms_anew(&mut self) {
        let boundaries = |pool: &Pool| self.state.next_boundary(pool).map(|at| (at, pool.va, pool.license));
        self.state.index.boundaries = self.state.pools.values().filter_map(|pool| boundaries(pool)).collect();
        let dated = |pool: &&Arc<Pool>| pool.ends().next().is_some() || self.state.maintenance_end(pool).is_some();
        for pool in self.state.pools.values().filter(dated).cloned().collect::<Vec<_>>() {
            self.alert_terms(&pool, self.announced_stop(&pool));
        }
        self.former_graces.clear();
        self.cross_term_boundaries();
    }

    /// Evaluates pools again if one of their terms has started or ended, a few at a time.
    pub fn cross_term_boundaries(&mut self) {
        for _ in 0..BOUNDARIES_PER_APPLY {
            let Some(&(at, va, license)) = self.state.index.boundaries.get_min() else { break };
            if at > self.state.meta.expiry {
                break;
            }
            let Some(pool) = self.state.pool(va, license) else { break };
            let (before, terms) = (pool.purchased, pool.terms.clone());
            self.set_terms(va, license, terms);
            let after = self.state.pool(va, license).map_or(0, |p| p.purchased);
            if before != after
                && let (Some(license), Some(va)) = (self.state.license(license), self.state.virtual_account(va))
            {
                let values = EventValues::QuantityChanged {
                    virtual_account: va.into(),
                    license: Text::new(&license.name),
                    before,
                    after,
                };
                let concerns = SmallVec::from([Subject::License(license.id), Subject::VirtualAccount(va.id)]);
                self.inform_about(license.account, values, concerns);
            }
        }
        self.settle_pools();
    }

    /// Changes a pool, or creates it. [`Apply::settle_pools`] then updates everything that depends on it.
    pub fn change_pool(&mut self, va: VirtualAccountId, license: LicenseId, change: impl FnOnce(&mut Pool)) {
        let (key, now) = ((va, license), self.state.meta.expiry);
        let pool = self.state.pools.edit_or(key, || Pool::empty(va, license, now), self.changes);
        self.unsettled.push((va, license, pool.shortage()));
        change(pool);
    }

    /// Distributes the spare licenses in a group of licenses.
    pub fn substitute(&mut self, va: VirtualAccountId, group: &[LicenseId]) {
        let net = net_loans(&self.state.loans_among(va, group));
        for license in group {
            let substitution = net.get(license).copied().unwrap_or_default();
            if self.state.pool(va, *license).is_some_and(|pool| pool.substitution != substitution) {
                self.change_pool(va, *license, |pool| pool.substitution = substitution);
            }
        }
    }

    /// Updates everything that depends on changed pools: loans, compliance, alerts. All changes are made before, so
    /// that a shortage between two changes does not count.
    pub fn settle_pools(&mut self) {
        if self.unsettled.is_empty() {
            return;
        }
        let mut groups: Vec<(VirtualAccountId, Arc<[LicenseId]>)> = Vec::new();
        for (va, license, _) in &self.unsettled {
            if let Some(group) = self.state.index.groups.get(license)
                && !groups.iter().any(|(known, members)| (known, &members[0]) == (va, &group[0]))
            {
                groups.push((*va, group.clone()));
            }
        }
        for (va, group) in groups {
            self.substitute(va, &group);
        }
        let mut unsettled = std::mem::take(&mut self.unsettled);
        // The first entry of each pool has its settled shortage.
        unsettled.sort_by_key(|(va, license, _)| (*va, *license));
        unsettled.dedup_by_key(|(va, license, _)| (*va, *license));
        for (va, license, shortage) in unsettled {
            self.settle(va, license, shortage);
        }
        self.ended.clear();
        self.taken.clear();
        self.is_transfer = false;
    }

    /// The ends that the pools of a license and its connected ones have just learned of.
    pub fn learned_ends(&self, va: VirtualAccountId, license: LicenseId) -> impl Iterator<Item = Millis> {
        let is_related =
            move |own: VirtualAccountId, id: LicenseId| own == va && self.state.group(&license).contains(&id);
        self.ended.iter().filter(move |(own, id, _)| is_related(*own, *id)).map(|(.., end)| *end)
    }

    /// Updates the excess of a pool that had the shortage `before`, and returns the date of its present shortage.
    fn shortage_began(&mut self, va: VirtualAccountId, license: LicenseId, before: u64) -> Option<Millis> {
        overridable!(self.state, shortage_began(self, va, license));
        let pool = self.state.pool(va, license).filter(|pool| pool.shortage() > 0)?;
        let shortage = pool.shortage();
        let known = pool.out_of_compliance_since.or_else(|| self.learned_ends(va, license).max()).unwrap_or(self.now);
        let mut quantity = pool.excess.map_or(0, |excess| excess.quantity).min(shortage);
        if self.is_transfer {
            quantity = shortage.min(quantity + shortage.saturating_sub(before));
        } else if shortage > before {
            // The ends that have caused this shortage explain it even if their grace period is over by now.
            let earlier = if before > quantity { pool.out_of_compliance_since } else { None };
            let ends = self.learned_ends(va, license).chain(earlier);
            let just_before = ends.map(|end| Millis(end.0.saturating_sub(1)));
            let unexplained = self.state.unexplained(pool, just_before.fold(self.state.meta.expiry, Millis::min));
            quantity = unexplained.min(quantity + shortage - before).max(quantity);
        }
        let since = pool.excess.map_or(known, |excess| excess.since);
        let has_grown = quantity > pool.excess.map_or(0, |excess| excess.quantity);
        let records_growth = self.state.is_upgraded();
        let pool = self.state.pools.edit(&(va, license), self.changes)?;
        pool.excess = (quantity > 0).then_some(Excess { quantity, since });
        if has_grown && records_growth {
            pool.excess_grew = self.now;
        }
        self.state.shortage_date(self.state.pool(va, license)?).or(Some(known))
    }

    /// Turns a pool's excess into a shortage by term, as far as its ended terms explain it, and up to `by_term` in all.
    pub fn reduce_excess(&mut self, va: VirtualAccountId, license: LicenseId, by_term: u64) {
        let Some(pool) = self.state.pool(va, license) else { return };
        let Some((excess, began)) = pool.excess.zip(pool.out_of_compliance_since) else { return };
        let unexplained = self.state.unexplained(pool, Millis(began.0.saturating_sub(1)));
        let quantity = unexplained.max(pool.shortage().saturating_sub(by_term)).min(excess.quantity);
        self.change_pool(va, license, |pool| pool.excess = (quantity > 0).then_some(Excess { quantity, ..excess }));
    }

    /// Updates what depends on the counts of a pool: compliance, its alert, and the usage of the day. Removes an empty
    /// pool.
    fn settle(&mut self, va: VirtualAccountId, license: LicenseId, shortage_before: u64) {
        let key = (va, license);
        let since = self.shortage_began(va, license, shortage_before);
        let Some(pool) = self.state.pools.edit(&key, self.changes) else { return };
        let was_out = pool.out_of_compliance_since.is_some();
        pool.out_of_compliance_since = since;
        if since.is_none() {
            (pool.excess, pool.over_used, pool.others_complied) = (None, 0, Millis(0));
        } else if !was_out {
            pool.shortages += 1;
        }
        let grown = pool.note_growth() && was_out;
        let over = pool.note_usage(self.now.0 / Millis::DAY);
        let pool = self.state.pools[&key].clone();
        let mut last = None;
        if pool.is_empty() {
            self.state.pools.remove(&key, self.changes);
            last = pool.last_day;
        }
        over.into_iter().chain(last).for_each(|day| self.keep_usage(key, day));
        if was_out || pool.out_of_compliance_since.is_some() {
            self.alert_shortage(&pool);
            self.short.push(key);
        }
        if grown && let Some(key) = self.state.pool_alert_key(AlertKind::InsufficientLicenses, &pool) {
            self.repeat_alert(&key);
        }
    }

    /// Updates [`Pool::others_complied`] after a command. During a command, the over-use is not counted yet.
    pub fn date_shortages(&mut self) {
        for key in std::mem::take(&mut self.short) {
            let Some(pool) = self.state.pools.edit(&key, self.changes).filter(|pool| pool.shortage() > 0) else {
                continue;
            };
            let until = if pool.is_short_for(None) { pool.others_complied.min(self.now) } else { Millis(u64::MAX) };
            pool.others_complied = until;
        }
    }

    /// Stores the usage of a day in the history, when the day is over or the pool is removed.
    fn keep_usage(&mut self, (va, license): (VirtualAccountId, LicenseId), day: UsageDay) {
        self.state.usage.edit_or((va, license), || UsageHistory::new(va, license), self.changes).add(day);
    }

    /// Transfers a purchased quantity with its dates. See [`State::split_terms`].
    pub fn transfer_license(
        &mut self,
        license: LicenseId,
        from: VirtualAccountId,
        to: VirtualAccountId,
        quantity: u64,
        start: Option<Millis>,
    ) -> Done {
        let known = self.license(license)?;
        let (account, license_name) = (known.account, known.name.clone());
        let (source, target) = (self.va(from)?, self.va(to)?);
        if source.account != account || target.account != account || from == to || quantity == 0 {
            let message = "You can transfer one or more licenses between two virtual accounts of the same account.";
            return Err(refuse(Reason::Invalid, message));
        }
        let [source, target] = [source, target].map(VirtualAccountName::from);
        let starting = start.map(|start| format!(" starting on {}", start.day())).unwrap_or_default();
        let [mut moved, left] = self.state.split_terms((from, license), quantity, start).map_err(|has| {
            let message =
                format!("\"{source}\" has {has} of \"{license_name}\"{starting}; {quantity} cannot be transferred.");
            refuse(Reason::Limit, message)
        })?;
        moved.extend(self.state.pool(to, license).into_iter().flat_map(|pool| pool.terms.clone()));
        self.is_transfer = true;
        self.set_terms(from, license, left);
        self.set_terms(to, license, normal(moved));
        let values = EventValues::LicenseTransferred {
            license: Text::new(license_name),
            quantity,
            start,
            from: source,
            to: target,
        };
        let concerns =
            SmallVec::from([Subject::License(license), Subject::VirtualAccount(from), Subject::VirtualAccount(to)]);
        self.inform_about(account, values, concerns);
        Ok(Outcome::Done)
    }
}

impl Pool {
    /// Whether the shortage is news. One that shrinks lowers the mark only late, so that small swings are none.
    fn note_growth(&mut self) -> bool {
        let (missing, mark) = (self.shortage(), self.reported);
        let grown = missing >= mark.saturating_add(mark.max(SHORTAGE_GROWTH));
        self.reported = if grown || mark == 0 { missing } else { mark.min(missing.saturating_mul(2)) };
        grown
    }

    fn evaluate(&mut self, now: Millis) {
        self.evaluated = now;
        self.purchased = self.purchased_at(now);
    }
}
