//! Sums over all product instances, for reports.

use super::directory::{Directory, Group};
use super::instances::covered;
use license::{InstanceId, LicenseId, Millis, VirtualAccountId};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// For each virtual account, the sums of each product type.
pub type Sums = BTreeMap<VirtualAccountId, BTreeMap<Arc<str>, ProductSum>>;

/// The use of each license in each virtual account.
pub type Uses = BTreeMap<(VirtualAccountId, LicenseId), UseSum>;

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
        let (mut seen, now) = (vec![[0; 4]; self.groups.len()], self.state().now().0);
        for (group, contact) in self.group_of.iter().zip(&self.last_contact) {
            let Some(seen) = seen.get_mut(*group as usize) else { continue };
            let age = now.saturating_sub(*contact);
            seen[[1, 30, 90].iter().filter(|days| age >= *days * Millis::DAY).count()] += 1;
        }
        let mut sums = Sums::new();
        for ((group, uses), seen) in self.uses_of_groups().zip(seen).filter(|(_, seen)| *seen != [0; 4]) {
            let sum = sums.entry(group.va).or_default().entry(group.product_type.clone()).or_default();
            if !covered(self.state(), group) {
                sum.out_of_compliance += seen.iter().sum::<u64>();
            }
            sum.seen.iter_mut().zip(seen).for_each(|(all, more)| *all += more);
            for ((license, _), used) in group.licenses.iter().zip(uses) {
                sum.licenses.entry(*license).or_default().add(*used);
            }
        }
        sums
    }

    /// Quicker than [`Self::sums`]: it reads no row if no use has changed.
    #[must_use]
    pub fn uses(&self) -> Uses {
        let mut all = Uses::new();
        for (group, uses) in self.uses_of_groups() {
            for ((license, _), used) in group.licenses.iter().zip(uses).filter(|(_, used)| used.instances > 0) {
                all.entry((group.va, *license)).or_default().add(*used);
            }
        }
        all
    }

    /// Each group with the use of its licenses. Only groups that have changed are added up again.
    fn uses_of_groups(&self) -> impl Iterator<Item = (&Group, &Vec<UseSum>)> {
        let groups = || self.groups.iter().zip(&self.tallies);
        let mut changed: Vec<_> = groups()
            .map(|(group, tally)| tally.uses.get().is_none().then(|| vec![UseSum::default(); group.licenses.len()]))
            .collect();
        if changed.iter().any(Option::is_some) {
            for (row, group) in self.group_of.iter().enumerate() {
                let Some(Some(uses)) = changed.get_mut(*group as usize) else { continue };
                for (sum, &(_, count)) in uses.iter_mut().zip(&*self.usage[row]) {
                    sum.add(UseSum { instances: 1, count, most: (count, Reverse(self.ids[row])) });
                }
            }
        }
        groups().zip(changed).map(|((group, tally), new)| (group, tally.uses.get_or_init(|| new.unwrap_or_default())))
    }
}
