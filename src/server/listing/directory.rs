//! Product instances in columns, for searches that check every instance.

use super::sums::UseSum;
use super::texts::Texts;
use license::{Instance, InstanceChange, InstanceId, LicenseId, State, VirtualAccountId};
use proto::natural_order;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// The group of a row whose instance was removed.
pub(super) const GONE: u32 = u32::MAX;
/// The location of a row without a location.
const NOWHERE: u32 = u32::MAX;
/// The directory may always have this many removed rows. Otherwise a small one would be rebuilt too often.
const FREE_DEAD: usize = 1_024;

/// The properties that many instances have in common. The virtual account, the product type and the compliance follow
/// from them, so a search checks these only once for each group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Group {
    pub va: VirtualAccountId,
    pub product_type: Arc<str>,
    pub software_version: Arc<str>,
    /// Each with [`Instance::over_used_in`].
    pub licenses: Vec<(LicenseId, Option<u64>)>,
}

impl Group {
    fn of(instance: &Instance) -> Self {
        let licenses = instance.usage.iter().map(|(license, _)| (*license, instance.over_used_in(*license))).collect();
        let (product_type, software_version) = (instance.product_type.clone(), instance.software_version.clone());
        Self { va: instance.va, product_type, software_version, licenses }
    }
}

/// The sums of one group.
#[derive(Debug, Default)]
pub(super) struct Tally {
    pub instances: usize,
    /// One for each license of the group. They are added up when they are needed, and kept until the group changes.
    pub uses: OnceLock<Vec<UseSum>>,
}

/// The columns of one state. Row n of each column belongs to the same instance, oldest first. About 110 bytes for each
/// instance, and its location.
#[derive(Debug, Default)]
pub struct Directory {
    state: Arc<State>,
    pub(super) ids: Vec<InstanceId>,
    /// Index in `groups`, or [`GONE`].
    pub(super) group_of: Vec<u32>,
    pub(super) last_contact: Vec<u64>,
    pub(super) usage: Vec<Arc<[(LicenseId, u64)]>>,
    /// Host name and device of each row.
    names: Texts,
    /// The rows, sorted by name.
    pub(super) by_name: Vec<u32>,
    /// The locations, each with its row. If the location of a row changes, a new text is added and the old one stays.
    locations: Texts,
    located: Vec<u32>,
    /// For each row, the number of its location, or [`NOWHERE`].
    location_of: Vec<u32>,
    pub(super) groups: Vec<Group>,
    /// One for each group.
    pub(super) tallies: Vec<Tally>,
    known: BTreeMap<Group, u32>,
    dead: usize,
}

impl Directory {
    #[must_use]
    pub fn of(state: &Arc<State>) -> Self {
        let mut directory = Self { state: state.clone(), ..Self::default() };
        state.instances(None).for_each(|instance| directory.add(instance));
        directory.place_names();
        directory
    }

    /// The state of this directory.
    #[must_use]
    pub const fn state(&self) -> &Arc<State> {
        &self.state
    }

    /// Updates the directory to `state`. The cost depends only on the changes.
    pub fn follow(&mut self, state: &Arc<State>) {
        if Arc::ptr_eq(&self.state, state) {
            return;
        }
        let before = std::mem::replace(&mut self.state, state.clone());
        let mut fits = true;
        for change in state.instance_changes(&before) {
            fits &= self.take(&change);
        }
        if !fits || self.dead > FREE_DEAD + self.ids.len() / 4 {
            *self = Self::of(state);
            return;
        }
        self.place_names();
    }

    /// Applies a change. False if it cannot follow from the old state: a new instance with an
    /// old id, or a changed name.
    fn take(&mut self, change: &InstanceChange<'_>) -> bool {
        match change {
            InstanceChange::Added(instance) => {
                if self.ids.last().is_some_and(|last| *last >= instance.id) {
                    return false;
                }
                self.add(instance);
            }
            InstanceChange::Changed { old, new } => {
                let Some(row) = self.row(new.id) else { return false };
                if (&old.udi, &old.host_name) != (&new.udi, &new.host_name) {
                    return false;
                }
                self.last_contact[row] = new.last_contact.0;
                if old.location != new.location {
                    self.locate(row, new);
                }
                let same_usage = Arc::ptr_eq(&old.usage, &new.usage) && old.over_used == new.over_used;
                let before = (old.va, &old.product_type, &old.software_version);
                if !same_usage || before != (new.va, &new.product_type, &new.software_version) {
                    let group = self.group(new);
                    self.move_row(row, group);
                    self.usage[row] = new.usage.clone();
                }
            }
            InstanceChange::Removed(instance) => {
                let Some(row) = self.row(instance.id) else { return false };
                self.move_row(row, GONE);
                self.dead += 1;
            }
        }
        true
    }

    fn row(&self, id: InstanceId) -> Option<usize> {
        self.ids.binary_search(&id).ok()
    }

    fn add(&mut self, instance: &Instance) {
        let group = self.group(instance);
        self.ids.push(instance.id);
        self.group_of.push(GONE);
        self.move_row(self.ids.len() - 1, group);
        self.last_contact.push(instance.last_contact.0);
        self.usage.push(instance.usage.clone());
        let udi = format!("UDI_PID:{};UDI_SN:{};", instance.udi.pid, instance.udi.sn);
        // A newline sorts before every character of a name. So rows are sorted by name, and then by device.
        let host = instance.host_name.as_deref().unwrap_or_default();
        self.names.push([host, &udi].into_iter().filter(|part| !part.is_empty()));
        self.location_of.push(NOWHERE);
        self.locate(self.ids.len() - 1, instance);
    }

    /// Puts a row into a group, which may be the same or [`GONE`].
    fn move_row(&mut self, row: usize, group: u32) {
        let before = std::mem::replace(&mut self.group_of[row], group);
        if let Some(tally) = self.tallies.get_mut(before as usize) {
            *tally = Tally { instances: tally.instances - 1, ..Tally::default() };
        }
        if let Some(tally) = self.tallies.get_mut(group as usize) {
            *tally = Tally { instances: tally.instances + 1, ..Tally::default() };
        }
    }

    /// Adds the location of a row's instance.
    fn locate(&mut self, row: usize, instance: &Instance) {
        self.dead += usize::from(self.location_of[row] != NOWHERE);
        self.location_of[row] = NOWHERE;
        if let Some(location) = &instance.location {
            self.location_of[row] = self.located.len() as u32;
            self.located.push(row as u32);
            self.locations.push([&**location]);
        }
    }

    fn group(&mut self, instance: &Instance) -> u32 {
        let group = Group::of(instance);
        if let Some(known) = self.known.get(&group) {
            return *known;
        }
        // There are fewer groups than rows, and the directory is rebuilt before it has 2^32 rows.
        let place = self.groups.len() as u32;
        self.groups.push(group.clone());
        self.tallies.push(Tally::default());
        self.known.insert(group, place);
        place
    }

    /// The instances whose host has this name, in any case. Instances without a host name are found by their device.
    #[must_use]
    pub fn with_host_name(&self, name: &str) -> Vec<InstanceId> {
        let line = format!("{}\n", proto::folded(name)).into_bytes();
        let first = self.by_name.partition_point(|row| natural_order(self.names.get(*row), &line).is_lt());
        let rows = self.by_name[first..].iter().take_while(|row| self.names.get(**row).starts_with(&line));
        rows.map(|row| *row as usize).filter(|row| self.group_of[*row] != GONE).map(|row| self.ids[row]).collect()
    }

    /// For each row, whether its own texts contain `text`, which is folded. The texts of its group are not checked.
    /// It may be false for rows that do not matter.
    pub(super) fn hits(&self, text: &str, matters: impl Fn(usize) -> bool) -> Vec<bool> {
        let mut hits = vec![false; self.ids.len()];
        self.names.search(text, matters, |row| hits[row] = true);
        let current = |number: usize| self.location_of[self.located[number] as usize] as usize == number;
        self.locations.search(text, current, |number| hits[self.located[number] as usize] |= current(number));
        hits
    }

    /// Sorts the new rows into `by_name`.
    fn place_names(&mut self) {
        let placed = std::mem::take(&mut self.by_name);
        let mut new: Vec<u32> = (placed.len() as u32..self.ids.len() as u32).collect();
        new.sort_unstable_by(|a, b| natural_order(self.names.get(*a), self.names.get(*b)).then(a.cmp(b)));
        if new.is_empty() || placed.is_empty() {
            self.by_name = if new.is_empty() { placed } else { new };
            return;
        }
        let mut merged = Vec::with_capacity(self.ids.len());
        let mut rest = placed.as_slice();
        for row in new {
            let name = self.names.get(row);
            let before = rest.partition_point(|other| natural_order(self.names.get(*other), name).is_le());
            merged.extend_from_slice(&rest[..before]);
            merged.push(row);
            rest = &rest[before..];
        }
        merged.extend_from_slice(rest);
        self.by_name = merged;
    }
}
