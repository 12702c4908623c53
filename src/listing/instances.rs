//! Searches for product instances.

use super::directory::{Directory, GONE, Group};
use super::query::{Listed, Window, cut};
use license::{AccountId, InstanceId, LicenseId, State, VirtualAccountId};
use proto::{folded, sorting};
use std::cmp::Ordering;

/// Where to search.
#[derive(Clone, Copy, Debug)]
pub enum Within<'a> {
    Server,
    Account(AccountId),
    VirtualAccounts(&'a [VirtualAccountId]),
}

/// The columns by which instances can be sorted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum InstanceColumn {
    /// The order in which they were registered.
    #[default]
    Registered,
    Name,
    ProductType,
    VirtualAccount,
    LastContact,
    /// Instances that are out of compliance come first.
    Compliance,
}

/// The columns by name. One has a second name.
const COLUMNS: [(&str, InstanceColumn); 7] = [
    ("registered", InstanceColumn::Registered),
    ("name", InstanceColumn::Name),
    ("productType", InstanceColumn::ProductType),
    ("virtualAccount", InstanceColumn::VirtualAccount),
    ("lastContact", InstanceColumn::LastContact),
    ("inCompliance", InstanceColumn::Compliance),
    ("alerts", InstanceColumn::Compliance),
];

/// A column and a direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Order {
    pub by: InstanceColumn,
    pub descending: bool,
}

impl Order {
    /// # Errors
    /// If the column is unknown. The error names the known ones.
    pub fn parse(sort: &str) -> Result<Self, String> {
        let sorting = sorting(sort, &COLUMNS.map(|(name, _)| name))?;
        Ok(sorting.map_or_else(Self::default, |(place, descending)| Self { by: COLUMNS[place].1, descending }))
    }

    const fn turn(self, ordering: Ordering) -> Ordering {
        if self.descending { ordering.reverse() } else { ordering }
    }
}

/// The filters and the order of a search.
#[derive(Clone, Debug)]
pub struct InstanceSearch<'a> {
    pub within: Within<'a>,
    /// Searched for in the texts of a row.
    pub search: &'a str,
    /// The exact product type.
    pub product_type: Option<&'a str>,
    pub in_compliance: Option<bool>,
    /// The time of the last contact.
    pub contact: std::ops::RangeInclusive<u64>,
    pub order: Order,
    /// Only instances that were registered after this one.
    pub after: Option<InstanceId>,
    pub window: Window,
}

/// The result of a search for a whole group.
#[derive(Clone, Copy)]
struct Verdict {
    wanted: bool,
    /// The group itself contains the searched text, so all its instances match.
    found: bool,
    /// The rank of the group, if the list is sorted by a property of groups.
    rank: u64,
}

impl Directory {
    /// The instances that match `wanted`.
    #[must_use]
    pub fn find(&self, wanted: &InstanceSearch<'_>) -> Listed<InstanceId> {
        let search = folded(wanted.search);
        let verdicts = self.verdicts(wanted, &search);
        let hits = (!search.is_empty()).then(|| self.hits(&search));
        let first = wanted.after.map_or(0, |after| self.ids.partition_point(|id| *id <= after));
        let (by, timed) = (wanted.order.by, wanted.contact != (0..=u64::MAX));
        let mut found: Vec<(u64, u32)> = Vec::new();
        let mut look = |row: u32, place: u64| {
            let Some(verdict) = verdicts.get(self.group_of[row as usize] as usize) else { return };
            let hit = verdict.found || hits.as_ref().is_none_or(|hits| hits[row as usize]);
            if !verdict.wanted
                || !hit
                || (row as usize) < first
                || timed && !wanted.contact.contains(&self.last_contact[row as usize])
            {
                return;
            }
            let key = match by {
                InstanceColumn::Registered | InstanceColumn::Name => place,
                InstanceColumn::LastContact => self.last_contact[row as usize],
                // Sort by the rank of the group, then by name. There are fewer than 2^32 of each.
                _ => (verdict.rank << 32) | place,
            };
            found.push((key, row));
        };
        match by {
            InstanceColumn::Registered | InstanceColumn::LastContact => {
                (0..self.ids.len() as u32).for_each(|row| look(row, u64::from(row)));
            }
            _ => self.by_name.iter().zip(0..).for_each(|(row, place)| look(*row, place)),
        }
        let page = cut(found, wanted.window, |a, b| wanted.order.turn(a.cmp(b)));
        Listed { rows: page.rows.into_iter().map(|(_, row)| self.ids[row as usize]).collect(), total: page.total }
    }

    fn verdicts(&self, wanted: &InstanceSearch<'_>, search: &str) -> Vec<Verdict> {
        let state = &**self.state();
        let sees_compliance = wanted.in_compliance.is_some() || wanted.order.by == InstanceColumn::Compliance;
        let mut verdicts: Vec<Verdict> = Vec::with_capacity(self.groups.len());
        for group in &self.groups {
            let va = state.virtual_account(group.va);
            let mut verdict = Verdict { wanted: false, found: false, rank: 0 };
            verdict.wanted = match wanted.within {
                Within::Server => true,
                Within::Account(account) => va.is_some_and(|va| va.account == account),
                Within::VirtualAccounts(vas) => vas.contains(&group.va),
            } && wanted.product_type.is_none_or(|wanted| *wanted == *group.product_type);
            if verdict.wanted && sees_compliance {
                let covered = covered(state, group);
                verdict.wanted = wanted.in_compliance.is_none_or(|wanted| wanted == covered);
                verdict.rank = u64::from(covered);
            }
            if verdict.wanted && !search.is_empty() {
                let account = va.and_then(|va| state.account(va.account)).map_or("", |account| &account.name);
                // The same text as on the pages.
                let compliance = if covered(state, group) { "" } else { "Out of Compliance" };
                let (va, version) = (va.map_or("", |va| &va.name), &*group.software_version);
                let texts = [va, account, &group.product_type, version, compliance];
                verdict.found = texts.iter().any(|text| folded(text).contains(search));
            }
            verdicts.push(verdict);
        }
        match wanted.order.by {
            InstanceColumn::ProductType => self.rank(&mut verdicts, |group| folded(&group.product_type)),
            InstanceColumn::VirtualAccount => self.rank(&mut verdicts, |group| {
                state.virtual_account(group.va).map(|va| folded(&va.name)).unwrap_or_default()
            }),
            _ => {}
        }
        verdicts
    }

    /// Ranks the groups by a name. Groups with equal names have equal ranks.
    fn rank(&self, verdicts: &mut [Verdict], name: impl Fn(&Group) -> String) {
        let mut names: Vec<(String, usize)> = self.groups.iter().map(name).zip(0..).collect();
        names.sort_unstable();
        let (mut rank, mut last) = (0, None);
        for (name, group) in &names {
            rank += u64::from(last.is_some_and(|last| last != name));
            verdicts[*group].rank = rank;
            last = Some(name);
        }
    }
}

/// Whether the instances of the group are in compliance.
pub(super) fn covered(state: &State, group: &Group) -> bool {
    let short =
        |(license, over): &(LicenseId, _)| state.pool(group.va, *license).is_some_and(|pool| pool.is_short_for(*over));
    !group.licenses.iter().any(short)
}

const _: () = assert!(GONE as u64 > license::MAX_INSTANCES);
