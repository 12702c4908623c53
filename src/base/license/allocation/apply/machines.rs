//! Changes of the machine on which an instance runs.

use crate::allocation::InstanceMachine;
use crate::basics::{InstanceId, LicenseId};
use crate::products::Instance;
use crate::seats::Unreturned;
use crate::state::Apply;
use crate::terms::CountedBy;
use std::collections::BTreeSet;

impl Apply<'_> {
    /// Moves an instance to the machine of [`crate::Sender::machine`].
    pub fn move_to_machine(&mut self, instance: &mut Instance) {
        let Some(machine) = self.machine.take() else { return };
        let former = std::mem::take(&mut self.former_machines);
        let new = self.state.machine_of(instance, machine, former);
        if self.state.instance(instance.id).is_none() || self.state.machines.row(&instance.id) == Some(&new) {
            return;
        }
        for (_, former) in &new.former {
            self.merge_machine(instance, former, &new.machine);
        }
        if self.state.machines.row(&instance.id).is_some_and(|known| known.machine == new.machine) {
            self.put_machine(new);
            return;
        }
        // A license that it shares stays with the former machine. Taking it along would exceed the limit unchecked.
        let stays_behind = |license: LicenseId| {
            let is_per_device =
                self.state.sharing_group(instance, license).is_some_and(|group| group.2 == CountedBy::Device);
            is_per_device && self.state.shared_with(instance, license) > 0
        };
        let kept = instance.usage.iter().copied().filter(|(license, _)| !stays_behind(*license)).collect();
        let before = self.state.counted(instance);
        instance.usage = kept;
        self.recount(instance, &before);
        instance.seats = instance.seats.iter().copied().filter(|seat| instance.count(seat.license) > 0).collect();

        let before = self.state.counted(instance);
        self.put_machine(new);
        self.recount(instance, &before);
    }

    /// Moves all holders in the virtual account of `sender` from `former` to `machine`. They move together, so the use of
    /// a pool can only fall.
    fn merge_machine(&mut self, sender: &Instance, former: &str, machine: &str) {
        let va = sender.va;
        let holders = &self.state.index.holders;
        let mut moving = BTreeSet::<InstanceId>::new();
        let mut counted_twice = Vec::new();
        for license in self.state.pools(va).map(|pool| pool.license) {
            moving.extend(holders.on_machine((va, license), former).map(|(_, id)| id));
            let highest =
                |hash: &str| holders.on_machine((va, license), hash).next_back().map_or(0, |(count, _)| count);
            let overlap = highest(former).min(highest(machine));
            if overlap > 0 {
                counted_twice.push((license, overlap));
            }
        }
        // A device that is known by its serial number is no former machine.
        if moving.iter().any(|id| !self.state.machines.contains_key(id)) {
            return;
        }
        for instance in moving {
            let former = vec![(va, former.to_owned())];
            self.put_machine(InstanceMachine { instance, machine: machine.to_owned(), former });
        }
        for (license, overlap) in counted_twice {
            self.change_use(va, license, overlap, 0);
            self.log_use(sender, license, overlap, 0, false);
        }
        self.settle_pools();
    }

    /// Stores the machine of an instance, which can be a removed one, without changing the pools.
    fn put_machine(&mut self, new: InstanceMachine) {
        let id = new.instance;
        let stored = self.state.instances.get(&id).cloned();
        let unreturned: Vec<Unreturned> = match stored {
            Some(_) => Vec::new(),
            None => Vec::from_iter(self.state.unreturned.rows().filter(|kept| kept.instance == id).cloned()),
        };
        self.recharge(stored.as_deref(), None);
        let index = &mut self.state.index;
        if let Some(stored) = &stored {
            index.holders.remove(stored);
            index.holdings.remove(stored);
        }
        unreturned.iter().for_each(|kept| index.remove_unreturned(kept));
        if let Some(old) = self.state.machines.row(&id) {
            index.remove_machine(old);
        }
        index.add_machine(&new);
        unreturned.iter().for_each(|kept| index.add_unreturned(kept));
        if let Some(stored) = &stored {
            index.holders.add(stored);
            index.holdings.add(stored);
        }
        self.state.machines.put(new, self.changes);
        self.recharge(None, stored.as_deref());
    }

    /// Forgets the machine of a removed instance, unless one of its licenses is still borrowed or held back.
    pub fn forget_machine(&mut self, id: InstanceId) {
        if self.state.machines.contains_key(&id)
            && self.state.unreturned.values().all(|kept| kept.instance != id)
            && let Some(old) = self.state.machines.remove(&id, self.changes)
        {
            self.state.index.remove_machine(&old);
        }
    }
}
