//! Sums over all product instances, for reports.

use super::directory::Directory;
use super::instances::covered;
use license::{InstanceId, LicenseId, Millis, VirtualAccountId};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// For each virtual account, the sums of each product type.
pub type Sums = BTreeMap<VirtualAccountId, BTreeMap<Arc<str>, ProductSum>>;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct ProductSum {
    pub out_of_compliance: u64,
    /// How many instances were last seen within 1, 30 and 90 days, and longer ago. Each is counted once.
    pub seen: [u64; 4],
    pub licenses: BTreeMap<LicenseId, UseSum>,
}

/// The use of one license.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UseSum {
    pub instances: u64,
    pub count: u64,
    /// The highest count, and the oldest instance that has it.
    pub most: (u64, Reverse<InstanceId>),
}

impl UseSum {
    pub fn add(&mut self, other: Self) {
        self.instances += other.instances;
        self.count += other.count;
        self.most = self.most.max(other.most);
    }
}

impl Directory {
    #[must_use]
    pub fn sums(&self) -> Sums {
        // First for each group, because its number is an index and needs no search.
        let mut of_groups: Vec<_> =
            self.groups.iter().map(|group| ([0; 4], vec![UseSum::default(); group.licenses.len()])).collect();
        let now = self.state().now().0;
        for (row, group) in self.group_of.iter().enumerate() {
            let Some((seen, uses)) = of_groups.get_mut(*group as usize) else { continue };
            let age = now.saturating_sub(self.last_contact[row]);
            seen[[1, 30, 90].iter().filter(|days| age >= *days * Millis::DAY).count()] += 1;
            for (sum, &(_, count)) in uses.iter_mut().zip(&*self.usage[row]) {
                sum.add(UseSum { instances: 1, count, most: (count, Reverse(self.ids[row])) });
            }
        }
        let mut sums = Sums::new();
        for (group, (seen, uses)) in self.groups.iter().zip(of_groups).filter(|(_, (seen, _))| *seen != [0; 4]) {
            let sum = sums.entry(group.va).or_default().entry(group.product_type.clone()).or_default();
            if !covered(self.state(), group) {
                sum.out_of_compliance += seen.iter().sum::<u64>();
            }
            sum.seen.iter_mut().zip(seen).for_each(|(all, more)| *all += more);
            for ((license, _), used) in group.licenses.iter().zip(uses) {
                sum.licenses.entry(*license).or_default().add(used);
            }
        }
        sums
    }
}
