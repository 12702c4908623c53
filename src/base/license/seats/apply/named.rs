//! Assigns licenses to named users, and frees the names.

use crate::accounts::VirtualAccount;
use crate::allocation::differences;
use crate::basics::{Denial, InstanceId, LicenseId, Rare, Reason, Refusal, VirtualAccountId, refuse};
use crate::products::{Holder, Instance, OverUsed};
use crate::seats::NamedUser;
use crate::seats::named::minute_text;
use crate::state::{Apply, Done, Outcome};
use crate::terms::{CountedBy, License};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

impl Apply<'_> {
    /// Assigns the licenses that an instance has to its user. The pools have already counted them.
    pub fn assign_names(&mut self, instance: &mut Instance) {
        let Some(holder) = instance.holder.clone() else { return };
        for &(license, counted_by) in &holder.shared {
            let count = instance.count(license);
            let is_for_user = counted_by == CountedBy::User && !holder.user_key().is_empty();
            if count == 0 || !is_for_user || !self.state.has_named_users(license) {
                continue;
            }
            let Some(mut name) = self.state.name_of(instance, license).cloned() else {
                self.add_name(instance, &holder, license);
                continue;
            };
            if count <= name.count && name.over_used.is_empty() {
                continue;
            }
            self.take_name(name.va, name.id);
            self.resume_over_use(instance, &name);
            name.over_used = Rare::default();
            if count > name.count {
                name.count = count;
                name.order = self.next_id();
            }
            self.put_name(name);
        }
    }

    fn add_name(&mut self, instance: &Instance, holder: &Holder, license: LicenseId) {
        let id = self.next_id();
        let shared = vec![(license, CountedBy::User)];
        let holder = Holder { shared, job_host: instance.host().map(Arc::from), installation: 0, ..holder.clone() };
        self.put_name(NamedUser {
            va: instance.va,
            id: InstanceId(id),
            license,
            count: instance.count(license),
            since: self.now,
            order: id,
            holder: Arc::new(holder),
            over_used: Rare::default(),
        });
    }

    /// Gives an instance the overage that an earlier product of its user has left with the name.
    fn resume_over_use(&self, instance: &mut Instance, name: &NamedUser) {
        let license = name.license;
        let Some(pool) = self.state.pool(name.va, license) else { return };
        let count = instance.over_used(pool) + name.stand_in().over_used(pool);
        let own = (count > 0).then_some(OverUsed { license, count, shortage: pool.shortages });
        instance.over_used =
            instance.over_used.iter().filter(|over| over.license != license).cloned().chain(own).collect();
    }

    /// Why the names forbid the higher count `asked`, whatever is free.
    pub fn denial_by_names(&self, instance: &Instance, license: &License, asked: u64) -> Option<Denial> {
        if let Some(rule) = self.state.cap_on_names(instance, license.id, asked) {
            return Some(Denial::UserCapped { cap: rule.count });
        }
        let rank = self.state.rank_by_name(instance, license.id, asked)?;
        self.state.grace_is_over(instance.va, license, rank, self.state.meta.expiry).then(|| self.grace_over(license))
    }

    pub fn free_name(&mut self, va: VirtualAccountId, id: InstanceId) -> Done {
        let unknown = || refuse(Reason::NotFound, format!("There is no named user {id}."));
        let name = self.state.named_user(va, id).ok_or_else(unknown)?;
        self.state.check_name_can_be_freed(name, self.state.meta.expiry)?;
        let pools = [(va, name.license)];
        self.with_departure_from(&pools, |apply| {
            apply.drop_name(va, id);
            Ok(Outcome::Done)
        })
    }

    /// Deleting a virtual account frees its names, so it must not be a way around their holding time.
    pub fn require_names_free(&self, va: &VirtualAccount) -> Result<(), Refusal> {
        let state = &*self.state;
        let mut held = BTreeMap::<LicenseId, Vec<&NamedUser>>::new();
        for name in state.names_in(va.id, None).filter(|name| state.meta.expiry < state.name_held_until(name)) {
            held.entry(name.license).or_default().push(name);
        }
        held.retain(|license, names| {
            names.iter().map(|name| name.count).sum::<u64>() > state.beyond_purchase((va.id, *license))
        });
        let Some(until) = held.values().flatten().map(|name| state.name_held_until(name)).max() else { return Ok(()) };
        let message = format!(
            "Licenses of \"{}\" are assigned to named users, whose holding time ends on {}; delete it then.",
            va.name,
            minute_text(until)
        );
        Err(refuse(Reason::NotEmpty, message))
    }

    pub fn drop_names(&mut self, va: VirtualAccountId) {
        for id in Vec::from_iter(self.state.names_in(va, None).map(|name| name.id)) {
            self.drop_name(va, id);
        }
    }

    /// Counts a name for its present groups, or drops it if its license no longer has named users.
    pub fn regroup_name(&mut self, va: VirtualAccountId, id: InstanceId) {
        let Some(name) = self.state.named_user(va, id) else { return };
        if !self.state.has_named_users(name.license) {
            return self.drop_name(va, id);
        }
        // An erased name keeps its groups, because it still has their licenses.
        if name.user().is_empty() {
            return;
        }
        let regrouped = self.identified_name(name);
        if regrouped != *name {
            self.take_name(va, id);
            self.put_name(regrouped);
        }
    }

    fn identified_name(&self, name: &NamedUser) -> NamedUser {
        let holder = self.state.identified(&name.stand_in(), Holder::clone(&name.holder));
        NamedUser { holder: Arc::new(holder.unwrap_or_default()), ..name.clone() }
    }

    /// The site's domains have changed. Names and their products get their new keys together, and before any pool is
    /// settled. Otherwise, a user would count twice for a while, and be denied the license.
    pub fn refold_names(&mut self) {
        let is_outdated = |name: &&NamedUser| self.state.user_key(name.user()) != name.holder.user_key();
        let outdated = Vec::from_iter(self.state.named_users.rows().filter(is_outdated).cloned());
        for name in &outdated {
            let old = name.stand_in();
            for (_, id) in Vec::from_iter(self.state.index.holders.sharers(&old, name.license)) {
                self.refold_product(id);
            }
            let new = self.identified_name(name);
            let before = self.state.adds(&old, name.license, name.count);
            let after = self.state.adds(&new.stand_in(), name.license, name.count);
            self.change_use(name.va, name.license, before, after);
            self.take_name(name.va, name.id);
            self.put_name(new);
        }
        // Of several names of one user, the one with the highest count stays, and among equals the oldest.
        for name in &outdated {
            let key = self.state.user_key(name.user()).into_owned();
            let same = self.state.names_with_key((name.va, name.license), key);
            let mut same = Vec::from_iter(same.map(|other| (Reverse(other.count), other.order, other.id)));
            same.sort_unstable();
            for (.., id) in same.into_iter().skip(1) {
                self.drop_name(name.va, id);
            }
        }
    }

    fn refold_product(&mut self, id: InstanceId) {
        let Some(old) = self.state.instance(id) else { return };
        let holder = self.state.identified(old, old.holder.as_deref().cloned().unwrap_or_default());
        let new = Instance { holder: holder.map(Arc::new), ..old.clone() };
        let counted_before = self.state.counted(old);
        let counted_after = self.state.counted(&new);
        for (license, before, after) in differences(&counted_before, &counted_after) {
            self.change_use(new.va, license, before, after);
        }
        self.put_instance(new);
    }

    /// Replaces a name with its erased form, which keeps the licenses.
    pub fn erase_name(&mut self, erased: &NamedUser) {
        let Some(old) = self.state.named_users.put(erased.clone(), self.changes) else { return };
        self.state.index.remove_name(&old);
        self.state.index.add_name(erased);
        self.rename_charge(&old, erased);
    }

    /// Ends an assignment. The user's products keep what they have.
    fn drop_name(&mut self, va: VirtualAccountId, id: InstanceId) {
        if let Some(name) = self.take_name(va, id) {
            self.give_back(&name.stand_in());
        }
    }

    /// Stores a name without changing its pool.
    fn put_name(&mut self, name: NamedUser) {
        self.state.index.add_name(&name);
        self.charge_name(&name);
        self.state.named_users.put(name, self.changes);
    }

    /// Removes a name without changing its pool.
    fn take_name(&mut self, va: VirtualAccountId, id: InstanceId) -> Option<Arc<NamedUser>> {
        let name = self.state.named_users.remove(&(va, id), self.changes)?;
        self.state.index.remove_name(&name);
        self.discharge_name(&name);
        Some(name)
    }
}
