//! The machines by which licenses per device are counted. Each user of a lab PC has a product instance of their own,
//! with a random serial number, so only the machine shows that they share one device.

use crate::basics::{AccountId, InstanceId};
use crate::state::{Index, State};
use crate::terms::CountedBy;
use serde::{Deserialize, Serialize};

/// The machine of an instance that has requested a license per device. It lasts as long as any license of the instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceMachine {
    pub instance: InstanceId,
    /// A hash that the agent computes.
    pub machine: String,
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
}

impl Index {
    /// The caller takes the instance out of the indexes before, and adds it again afterwards.
    pub fn set_machine(&mut self, instance: InstanceId, machine: Option<&str>) {
        let tallies = self.holdings.tallies().map(|tally| &mut tally.holders);
        for holders in std::iter::once(&mut self.holders).chain(tallies) {
            holders.set_machine(instance, machine);
        }
    }
}
