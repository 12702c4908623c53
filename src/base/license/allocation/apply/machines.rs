//! Changes of the machine on which an instance runs.

use crate::allocation::InstanceMachine;
use crate::basics::{InstanceId, LicenseId};
use crate::products::Instance;
use crate::state::Apply;
use crate::terms::CountedBy;

impl Apply<'_> {
    /// Moves an instance to the machine of [`crate::Sender::machine`].
    pub fn move_to_machine(&mut self, instance: &mut Instance) {
        let Some(machine) = self.machine.take() else { return };
        let Some(stored) = self.state.instances.get(&instance.id).cloned() else { return };
        if self.state.machines.row(&instance.id).is_some_and(|known| known.machine == machine) {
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
        self.recharge(Some(&stored), None);
        let index = &mut self.state.index;
        index.holders.remove(&stored);
        index.holdings.remove(&stored);
        index.set_machine(instance.id, Some(&machine));
        index.holders.add(&stored);
        index.holdings.add(&stored);
        self.state.machines.put(InstanceMachine { instance: instance.id, machine }, self.changes);
        self.recharge(None, Some(&stored));
        self.recount(instance, &before);
    }

    /// Forgets the machine of a removed instance, unless one of its licenses is still borrowed or held back.
    pub fn forget_machine(&mut self, id: InstanceId) {
        if self.state.machines.contains_key(&id) && self.state.unreturned.values().all(|kept| kept.instance != id) {
            self.state.machines.remove(&id, self.changes);
            self.state.index.set_machine(id, None);
        }
    }
}
