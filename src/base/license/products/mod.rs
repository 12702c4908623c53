//! Product instances: the devices, programs and jobs that have registered. A device must be counted once, whether it
//! repeats its registration, is reset, or is copied. So an instance is bound to its key, and its responses form a chain
//! that shows a copy. There can be a million instances, so time reaches them only through indexes, a few for each
//! command.

mod apply;
mod chain;
mod checks;
mod limits;
mod records;
mod revocation;
mod stranded;

pub(crate) use apply::copies::speaker;
pub use chain::{Chain, Link};
pub use checks::check_certificate;
pub(crate) use checks::check_udi;
pub use limits::{
    CONTACT_GRACE, ID_CERTIFICATE_EXPIRING, LAPSE_GRACE, LAPSES_PER_APPLY, MAX_CLAIMS, MAX_DEVICES, MAX_FORKS,
    MAX_INSTANCES, MAX_REVOKED, RENEW_IN_COMPLIANCE, RENEW_OUT_OF_COMPLIANCE, REVOCATION_LIST_LIFE,
    REVOCATION_LIST_PERIOD, REVOKED_BLOCK, REVOKED_BLOCKS_PER_APPLY,
};
pub(crate) use records::{Counts, instance_name};
pub use records::{
    Device, Duplicate, Holder, IdCertificate, Instance, LastAnswer, LastRequest, OverUsed, Readmitted, Registered,
    Release, RunOrigin, Sender, Udi,
};
pub use revocation::{Revocation, RevocationList, RevocationReason, RevokedBlock};
pub use stranded::{Affected, NameTarget, Stranded, StrandedParty, StrandedProduct};

use crate::alerts::{AlertKey, AlertKind};
use crate::basics::{AccountId, InstanceId, VirtualAccountId};
use crate::server::Marks;
use crate::state::{Index, State};
use imbl::ordmap::DiffItem;
use imbl::{OrdMap, OrdSet};

impl State {
    /// Changes whenever the vendor changes a license of this instance.
    #[must_use]
    pub fn revision(&self, instance: &Instance) -> u64 {
        instance.usage.iter().filter_map(|(id, _)| self.license(*id)).map(|license| license.revision).sum()
    }

    pub fn instance(&self, id: InstanceId) -> Option<&Instance> {
        self.instances.row(&id)
    }

    /// The instance with this device, which can be an additional one.
    pub fn instance_by_udi(&self, account: AccountId, udi: &Udi) -> Option<&Instance> {
        self.instance(*self.index.udis.get(&account)?.get(udi)?)
    }

    pub fn instance_count(&self) -> u64 {
        self.instances.len() as u64
    }

    /// All instances, sorted by id. Starts after `after`.
    pub fn instances(&self, after: Option<InstanceId>) -> impl Iterator<Item = &Instance> + Send + '_ {
        let first = after.map_or(0, |a| a.0.saturating_add(1));
        self.instances.range(InstanceId(first)..).map(|(_, i)| &**i)
    }

    /// The instances of one virtual account, sorted by id. Starts after `after`.
    pub fn instances_of(
        &self,
        va: VirtualAccountId,
        after: Option<InstanceId>,
    ) -> impl Iterator<Item = &Instance> + Send + '_ {
        let first = after.map_or(0, |a| a.0.saturating_add(1));
        let ids = self.index.instances_of.range((va, InstanceId(first))..=(va, InstanceId(u64::MAX)));
        ids.filter_map(|(_, id)| self.instance(*id))
    }

    /// The changed instances since `before`, sorted by id. This is fast if one state was made from the other.
    pub fn instance_changes<'a>(&'a self, before: &'a Self) -> impl Iterator<Item = InstanceChange<'a>> {
        before.instances.diff(&self.instances).map(|item| match item {
            DiffItem::Add(_, new) => InstanceChange::Added(new),
            DiffItem::Update { old, new } => InstanceChange::Changed { old: old.1, new: new.1 },
            DiffItem::Remove(_, old) => InstanceChange::Removed(old),
        })
    }

    /// Whether this instance may have registered after the backup. Its product has a valid ID certificate, but this
    /// state does not know the instance.
    #[must_use]
    pub fn readmits(&self, former: InstanceId) -> bool {
        self.is_lost(former.0) && !self.readmitted.contains_key(&former) && self.instance(former).is_none()
    }

    /// Whether the original server may have assigned this id after the backup.
    fn is_lost(&self, id: u64) -> bool {
        self.meta.lost_ids.iter().any(|(after, upto)| (after + 1..=*upto).contains(&id))
    }

    /// The identity of an alert about the instances of a virtual account.
    pub(crate) fn instances_alert_key(&self, kind: AlertKind, va: VirtualAccountId) -> Option<AlertKey> {
        let va = self.virtual_account(va)?;
        let account = self.account(va.account)?;
        Some(AlertKey { kind, source: [account.name.as_str(), &va.name].join("/") })
    }

    /// The failures of the instance, as kinds of alerts.
    pub fn failures(&self, instance: &Instance) -> impl Iterator<Item = AlertKind> + use<> {
        let Faults { connect, renew } = self.meta.marks.faults(instance);
        let connect = connect.then_some(AlertKind::FailedToConnect);
        connect.into_iter().chain(renew.then_some(AlertKind::FailedToRenew))
    }

    /// How many instances of a virtual account have each kind of failure.
    pub(crate) fn failure_counts(&self, va: VirtualAccountId) -> [(AlertKind, usize); 2] {
        let count = |kind| self.index.failed(kind).get(&va).map_or(0, OrdSet::len);
        [AlertKind::FailedToConnect, AlertKind::FailedToRenew].map(|kind| (kind, count(kind)))
    }
}

/// The difference of an instance between two states.
#[derive(Debug)]
pub enum InstanceChange<'a> {
    Added(&'a Instance),
    Changed { old: &'a Instance, new: &'a Instance },
    Removed(&'a Instance),
}

impl Index {
    pub fn add_instance(&mut self, account: AccountId, instance: &Instance) {
        let udis = self.udis.entry(account).or_default();
        udis.extend(instance.udis().map(|udi| (udi.clone(), instance.id)));
        self.jobs.extend(instance.ephemeral.then_some(instance.id));
        self.instances_of.insert((instance.va, instance.id));
        self.lapses.insert((instance.lapse_day(), instance.id));
        self.certificate_ends.insert((instance.certificate_day(), instance.id));
        self.note_seats(instance);
        self.holders.add(instance);
        self.holdings.add(instance);
    }

    /// An instance has changed, but is in the same virtual account.
    pub fn move_instance(&mut self, old: &Instance, new: &Instance) {
        if old.seats != new.seats || old.claims != new.claims {
            self.forget_seats(old);
            self.note_seats(new);
        }
        if old.ephemeral && !new.ephemeral {
            self.jobs.remove(&new.id);
        }
        self.holders.replace(old, new);
        self.holdings.remove(old);
        self.holdings.add(new);
        let lapse = (old.lapse_day(), new.lapse_day(), &mut self.lapses);
        let certificate = (old.certificate_day(), new.certificate_day(), &mut self.certificate_ends);
        for (before, after, days) in [lapse, certificate] {
            if before != after {
                days.remove(&(before, old.id));
                days.insert((after, new.id));
            }
        }
    }

    pub fn remove_instance(&mut self, account: AccountId, instance: &Instance) {
        if let Some(udis) = self.udis.get_mut(&account) {
            for udi in instance.udis() {
                udis.remove(&**udi);
            }
            if udis.is_empty() {
                self.udis.remove(&account);
            }
        }
        self.forget_seats(instance);
        self.holders.remove(instance);
        self.holdings.remove(instance);
        self.jobs.remove(&instance.id);
        self.instances_of.remove(&(instance.va, instance.id));
        self.lapses.remove(&(instance.lapse_day(), instance.id));
        self.certificate_ends.remove(&(instance.certificate_day(), instance.id));
    }

    /// Records the failures of an instance.
    pub fn note_faults(&mut self, instance: &Instance, faults: Faults) {
        if faults.connect {
            self.silent.entry(instance.va).or_default().insert((instance.lapse_day(), instance.id));
        }
        if faults.renew {
            self.unrenewed.entry(instance.va).or_default().insert((instance.lost_day(), instance.id));
        }
    }

    pub fn forget_faults(&mut self, instance: &Instance) {
        let (released, lost) = (instance.lapse_day(), instance.lost_day());
        for (sets, day) in [(&mut self.silent, released), (&mut self.unrenewed, lost)] {
            let Some(set) = sets.get_mut(&instance.va) else { continue };
            set.remove(&(day, instance.id));
            if set.is_empty() {
                sets.remove(&instance.va);
            }
        }
    }

    /// The instances with this kind of failure, by virtual account.
    pub const fn failed(&self, kind: AlertKind) -> &OrdMap<VirtualAccountId, OrdSet<(u64, InstanceId)>> {
        match kind {
            AlertKind::FailedToConnect => &self.silent,
            _ => &self.unrenewed,
        }
    }
}

/// The failures of an instance.
#[derive(Clone, Copy)]
pub(crate) struct Faults {
    pub connect: bool,
    pub renew: bool,
}

impl Faults {
    const fn any(self) -> bool {
        self.connect || self.renew
    }
}

impl Marks {
    pub(crate) fn faults(&self, instance: &Instance) -> Faults {
        let by_release = (instance.lapse_day(), instance.id);
        let by_certificate = (instance.certificate_day(), instance.id);
        let renew = by_release <= self.lapsed || by_certificate <= self.certificates;
        Faults { connect: by_release <= self.silent, renew }
    }
}
