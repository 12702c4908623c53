//! The machines by which licenses per device are counted. Each user of a lab PC has a product instance of their own,
//! with a random serial number, so only the machine shows that they share one device.
//!
//! Older agents compute another hash for some machines. A newer agent names that hash too, and both then stand for one
//! machine in its virtual account, for as long as an instance has a record of that.

use crate::basics::{AccountId, InstanceId, VirtualAccountId};
use crate::products::Instance;
use crate::state::{Index, State};
use crate::terms::CountedBy;
use serde::{Deserialize, Serialize};

/// The machine of an instance that has requested a license per device. It lasts as long as any license of the instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceMachine {
    pub instance: InstanceId,
    /// A hash that the agent computes.
    pub machine: String,
    /// Other hashes of this machine, each with the virtual account in which it counts as `machine`.
    pub former: Vec<(VirtualAccountId, String)>,
}

impl State {
    /// Whether a request for `usage` needs [`crate::Sender::machine`]. No other request stores it.
    #[must_use]
    pub fn needs_machine(&self, account: AccountId, usage: &[(String, u64)]) -> bool {
        let is_per_device = |tag: &str| {
            self.license_by_tag(account, tag).is_some_and(|license| license.policy.counted_by == CountedBy::Device)
        };
        usage.iter().any(|(tag, count)| *count > 0 && is_per_device(tag))
    }

    /// The record of an instance whose request has this `machine` and these `former` machines.
    pub(crate) fn machine_of(&self, instance: &Instance, machine: String, former: Vec<String>) -> InstanceMachine {
        let present = self.successor(instance, &machine).unwrap_or(&machine).clone();
        let others = former.into_iter().chain([machine]).filter(|other| *other != present);
        let former = others.map(|other| (instance.va, other)).collect();
        InstanceMachine { instance: instance.id, machine: present, former }
    }

    /// The hash that has replaced `former`. The own record of an instance stays true after its transfer.
    fn successor(&self, instance: &Instance, former: &str) -> Option<&String> {
        let own = self.machines.row(&instance.id).filter(|own| own.former.iter().any(|(_, known)| known == former));
        let known = own.or_else(|| {
            let (va, hash, id) =
                self.index.former_machines.get_next(&(instance.va, former.to_owned(), InstanceId(0)))?;
            if *va == instance.va && hash == former { self.machines.row(id) } else { None }
        });
        known.map(|known| &known.machine)
    }
}

impl Index {
    /// The caller takes the instance out of the indexes before, and adds it again afterwards.
    pub fn add_machine(&mut self, known: &InstanceMachine) {
        self.set_machine(known.instance, Some(&known.machine));
        self.former_machines.extend(known.former.iter().map(|(va, hash)| (*va, hash.clone(), known.instance)));
    }

    pub fn remove_machine(&mut self, known: &InstanceMachine) {
        self.set_machine(known.instance, None);
        for (va, hash) in &known.former {
            self.former_machines.remove(&(*va, hash.clone(), known.instance));
        }
    }

    fn set_machine(&mut self, instance: InstanceId, machine: Option<&str>) {
        let tallies = self.holdings.tallies().map(|tally| &mut tally.holders);
        for holders in std::iter::once(&mut self.holders).chain(tallies) {
            holders.set_machine(instance, machine);
        }
    }
}
