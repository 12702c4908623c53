//! Changes of users and labels.

use crate::allocation::lookup::Rules;
use crate::allocation::{RuleTarget, differences};
use crate::basics::{InstanceId, LicenseId};
use crate::products::{Holder, Instance, OverUsed};
use crate::seats::NamedUser;
use crate::state::Apply;
use crate::terms::CountedBy;
use std::sync::Arc;

impl Apply<'_> {
    /// An instance gives back a license that it has over-used. If another one shares it, the over-use is now its own.
    /// Otherwise, it stays with the name of the user.
    pub fn pass_on_over_use(&mut self, instance: &Instance, license: LicenseId) {
        let sharer = self.state.sharer(instance, license).and_then(|(_, id)| self.state.instance(id)).cloned();
        let Some(mut heir) = sharer.or_else(|| self.state.name_of(instance, license).map(NamedUser::stand_in)) else {
            return;
        };
        let Some(pool) = self.state.pools.edit(&(instance.va, license), self.changes) else { return };
        let (held, more) = (heir.over_used(pool), instance.over_used(pool).min(pool.shortage()));
        if more > 0 {
            pool.over_used += more;
            let others = heir.over_used.iter().filter(|over| over.license != license).cloned();
            heir.over_used =
                others.chain([OverUsed { license, count: held + more, shortage: pool.shortages }]).collect();
            match self.state.named_users.edit(&(heir.va, heir.id), self.changes) {
                Some(name) => name.over_used = heir.over_used,
                None => self.put_instance(heir),
            }
        }
    }

    /// Groups of hosts must also match a job that has a name of its own.
    pub fn set_job_host(&mut self, id: InstanceId, job_host: Option<Arc<str>>) {
        let (Some(job), Some(_)) = (self.state.instance(id), &job_host) else { return };
        let holder = Holder { job_host, ..job.holder.as_deref().cloned().unwrap_or_default() };
        self.put_instance(Instance { holder: Some(Arc::new(holder)), ..job.clone() });
    }

    /// Sets the user and the label of an instance that asks for `wanted`, and counts it by the present policies. It
    /// gives back the licenses that it has received for another user or label.
    pub fn set_holder(&mut self, instance: &mut Instance, (user, label): (&str, &str), wanted: &[(LicenseId, u64)]) {
        let by = |license: LicenseId| self.state.license(license).map_or(CountedBy::Instance, |l| l.policy.counted_by);
        let nobody = Holder::default();
        let old = instance.holder.as_deref().unwrap_or(&nobody);
        let shared = wanted.iter().filter_map(|&(license, _)| match by(license) {
            CountedBy::Instance if old.installation == 0 => None,
            CountedBy::Instance => self.state.shared_by_installation(license),
            by => Some((license, by)),
        });
        let mut holder = Holder {
            user: if old.has_fixed_user { &old.user } else { user }.to_owned(),
            label: label.to_owned(),
            shared: shared.collect(),
            address: self.source.as_ref().unwrap_or(&old.address).clone(),
            job_host: self.host.clone().or_else(|| old.job_host.clone()),
            has_fixed_user: old.has_fixed_user,
            fixed_group: old.fixed_group,
            installation: old.installation,
            ..Holder::default()
        };
        // What it gives back stays shared until then.
        let leaves = |(id, _): &&(LicenseId, CountedBy)| {
            instance.count(*id) > 0 && wanted.iter().all(|(license, _)| license != id)
        };
        holder.shared.extend(old.shared.iter().filter(leaves));
        let holder = self.state.identified(instance, holder);
        if instance.holder.as_deref() == holder.as_ref() {
            return;
        }
        let user_target = |holder: &Holder| self.state.folded(&RuleTarget::User(holder.user.as_str().into()));
        let is_new_user = user_target(old) != user_target(holder.as_ref().unwrap_or(&nobody));
        let is_new_label = old.label != label;
        let stays = |(license, _): &(LicenseId, u64)| {
            let pools = || self.state.supplying(instance, *license, 0);
            let rules = || pools().filter_map(|id| self.state.rules(instance.va, id)).flat_map(Rules::layers);
            let is_for_user = by(*license) == CountedBy::User || rules().any(|rules| rules.names_users);
            let is_for_label = rules().any(|rules| rules.names_labels);
            !(is_new_user && is_for_user || is_new_label && is_for_label)
        };
        let before = self.state.counted(instance);
        instance.usage = instance.usage.iter().copied().filter(stays).collect();
        self.recount(instance, &before);
        let before = self.state.counted(instance);
        instance.seats = instance.seats.iter().copied().filter(|seat| instance.count(seat.license) > 0).collect();
        instance.holder = holder.map(Arc::new);
        self.recount(instance, &before);
    }

    /// Changes the pools after a change that the product did not ask for. They have counted `before`.
    pub fn recount(&mut self, instance: &mut Instance, before: &[(LicenseId, u64)]) {
        for (license, before, after) in differences(before, &self.state.counted(instance)) {
            self.change_use(instance.va, license, before, after);
            self.log_use(instance, license, before, after, false);
        }
        self.note_over_use(instance, before);
    }

    /// Gives back all licenses of an instance, which leaves its virtual account.
    pub fn give_back(&mut self, instance: &Instance) {
        self.recount(&mut Instance { usage: Arc::default(), ..instance.clone() }, &self.state.counted(instance));
    }

    /// Records which licenses an instance took although there were too few.
    pub fn note_over_use(&mut self, instance: &mut Instance, before: &[(LicenseId, u64)]) {
        self.settle_pools();
        let counted = self.state.counted(instance);
        // If a license is shared, the instance can give it back without a difference.
        let left = instance.over_used.iter().filter(|over| instance.count(over.license) == 0);
        let left: Vec<_> = left.map(|over| (over.license, over.count, 0)).collect();
        left.iter().for_each(|(license, ..)| self.pass_on_over_use(instance, *license));
        for (license, before, after) in differences(before, &counted).chain(left) {
            let mut now = None;
            let in_grace =
                self.state.license(license).map_or(0, |known| self.state.in_grace_period(instance.va, known));
            if let Some(pool) = self.state.pools.edit(&(instance.va, license), self.changes)
                && pool.shortage() > 0
            {
                let held = instance.over_used(pool);
                let taken = after.saturating_sub(before).min(pool.shortage().saturating_sub(in_grace));
                let count = (held + taken).saturating_sub(before.saturating_sub(after));
                pool.over_used = pool.over_used - held + count;
                now = (count > 0).then_some(OverUsed { license, count, shortage: pool.shortages });
            }
            let others = instance.over_used.iter().filter(|over| over.license != license);
            instance.over_used = others.cloned().chain(now).collect();
        }
    }
}
