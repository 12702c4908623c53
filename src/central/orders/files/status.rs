//! Whether a license file still matches its subscription.

use super::supply::{Obstacle, Supply};
use super::{FileItem, FileLicense, LicenseFile, held, latest};
use crate::book::Book;
use crate::day::Day;
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// How many machines a warning names.
const MOST_NAMED: usize = 10;

/// `outdated`: the subscription has changed, so the customer needs a new file. `not-covered`: the file gives more than
/// the subscription still has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum FileState {
    Current,
    Outdated,
    NotCovered,
    Expired,
    Replaced,
    Withdrawn,
}

/// A license file in a list.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FileRow {
    /// Your ID of the subscription, or else the ID of its first order.
    pub subscription: String,
    pub smart_account: String,
    pub virtual_account: String,
    /// The machine code.
    pub machine: String,
    pub label: Option<String>,
    pub items: Vec<FileItem>,
    pub uncounted: bool,
    pub issued: Millis,
    /// The last day on which the issued file works, with its grace period. `None`: for ever.
    pub works_until: Option<Day>,
    pub state: FileState,
    /// The code of the machine that has replaced this one.
    pub replaced_by: Option<String>,
}

/// One license of a subscription in the form for a file.
pub struct FileProposal {
    pub tag: String,
    /// The default count.
    pub count: u64,
    /// How many no other file holds.
    pub left: u64,
    /// It is floating or named, so only an uncounted file can have it.
    pub needs_uncounted: bool,
}

impl FileState {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Current => "current",
            Self::Outdated => "outdated",
            Self::NotCovered => "not-covered",
            Self::Expired => "expired",
            Self::Replaced => "replaced",
            Self::Withdrawn => "withdrawn",
        }
    }

    /// Whether the file counts against its subscription.
    #[must_use]
    pub const fn is_held(self) -> bool {
        !matches!(self, Self::Replaced | Self::Withdrawn)
    }
}

impl FileLicense {
    /// The quantity that is paid for at `at`.
    fn paid(&self, at: Millis) -> u64 {
        self.terms.iter().filter(|term| term.in_force(at) && !term.trial).map(|term| term.quantity).sum()
    }
}

/// Whether `one` has more of a license than `other` at some moment from `now` on.
fn exceeds(one: &[FileLicense], other: &[FileLicense], measure: fn(&FileLicense, Millis) -> u64, now: Millis) -> bool {
    one.iter().any(|license| {
        let counterpart = other.iter().find(|other| other.tag == license.tag);
        let mut moments = BTreeSet::from([now]);
        for FileLicense { terms, policy, .. } in counterpart.into_iter().chain([license]) {
            moments.extend(
                terms.iter().flat_map(|term| [Some(term.start), term.end, term.stop(policy.grace())]).flatten(),
            );
        }
        moments.range(now..).any(|at| measure(license, *at) > counterpart.map_or(0, |other| measure(other, *at)))
    })
}

fn state(supply: &Supply, files: &[LicenseFile], index: usize) -> FileState {
    let file = &files[index];
    if !file.is_held() {
        return if file.replaced_by.is_some() { FileState::Replaced } else { FileState::Withdrawn };
    }
    let now = supply.now;
    let due =
        supply.licenses(&files[..index], &supply.renewed_counts(files, file, file.is_uncounted), file.is_uncounted);
    let has_other_rules =
        |new: &FileLicense| file.licenses.iter().any(|old| old.tag == new.tag && old.policy != new.policy);
    let has_more = |one: &[FileLicense], other: &[FileLicense]| {
        exceeds(one, other, FileLicense::usable, now) || exceeds(one, other, FileLicense::paid, now)
    };
    if has_more(&due, &file.licenses) {
        FileState::Outdated
    } else if has_more(&file.licenses, &due) {
        FileState::NotCovered
    } else if due.is_empty() {
        FileState::Expired
    } else if due.iter().any(has_other_rules) {
        FileState::Outdated
    } else {
        FileState::Current
    }
}

impl Book {
    /// The files of the subscription with this first order, in the order in which they are stored.
    #[must_use]
    pub fn files_of(&self, first: usize, now: Millis) -> Vec<FileRow> {
        let order = &self.orders()[first];
        if order.files.is_empty() {
            return Vec::new();
        }
        let delivered = self.for_delivery();
        let supply = Supply::of(&delivered, first, now);
        let rows = order.files.iter().enumerate().map(|(index, file)| {
            let stop =
                if file.is_held() { latest(file.licenses.iter().map(FileLicense::stop)) } else { file.last_stop };
            FileRow {
                subscription: order.name(),
                smart_account: self.owner.smart_account.clone(),
                virtual_account: self.owner.virtual_account.clone(),
                machine: file.machine.clone(),
                label: file.label.clone(),
                items: file.counts.iter().map(|(tag, count)| FileItem { tag: tag.clone(), quantity: *count }).collect(),
                uncounted: file.is_uncounted,
                issued: file.issued,
                works_until: stop.map(Day::before),
                state: state(&supply, &order.files, index),
                replaced_by: file.replaced_by.clone(),
            }
        });
        rows.collect()
    }

    /// For a form: each license of the subscription with this first order, for the file with the index `known`, or for
    /// a new one.
    #[must_use]
    pub fn file_proposal(&self, first: usize, known: Option<usize>, now: Millis) -> Vec<FileProposal> {
        let delivered = self.for_delivery();
        let supply = Supply::of(&delivered, first, now);
        let files = &self.orders()[first].files;
        let counts = supply.default_counts(files, known, known.is_some_and(|index| files[index].is_uncounted));
        let proposals = supply.offers.iter().map(|(tag, offer)| FileProposal {
            tag: tag.clone(),
            count: counts.get(tag).copied().unwrap_or(0),
            left: offer.left(held(files, tag) - known.map_or(0, |index| files[index].count(tag)), now),
            needs_uncounted: offer.obstacle(false) == Some(Obstacle::Counted),
        });
        proposals.collect()
    }

    /// Names the files that no longer match, of the subscriptions that have changed since `before`.
    pub(crate) fn file_warnings(&self, before: &Self, now: Millis) -> Vec<String> {
        let mut warnings = Vec::new();
        for (first, order) in before.orders().iter().enumerate().filter(|(_, order)| !order.files.is_empty()) {
            if self.subscription_lines(first) == before.subscription_lines(first) {
                continue;
            }
            let rows = self.files_of(first, now);
            let machines = |state| {
                let files = order.files.iter().zip(&rows).filter(|(_, row)| row.state == state);
                let names: Vec<_> = files.map(|(file, _)| file.name()).collect();
                match names.len() {
                    0 => None,
                    1..=MOST_NAMED => Some(names.join(", ")),
                    all => Some(format!("{} and {} more", names[..MOST_NAMED].join(", "), all - MOST_NAMED)),
                }
            };
            warnings.extend(machines(FileState::Outdated).map(|machines| {
                format!("The customer needs a new license file for {machines}. Issue it again, and send it.")
            }));
            warnings.extend(machines(FileState::NotCovered).map(|machines| {
                format!(
                    "The subscription no longer covers all that the license file for {machines} gives. A file cannot \
                     be revoked, so ask the customer to delete it."
                )
            }));
        }
        warnings
    }
}
