//! License files: the part of a subscription that single machines hold, and that no server receives.
//!
//! A file holds a count of each of its licenses for as long as the subscription has them, also through renewals. At
//! each moment, the oldest file is served first, and the server gets the rest. So a reduction is taken from the server
//! first, and then from the newest file.
//!
//! What a file was signed with never changes, and cannot be revoked. Comparing it with what the file would get today
//! tells whether the customer needs a new one.

mod change;
mod server;
mod split;
mod status;
mod supply;

pub use change::{FileAction, FileChange, FileItem, IssueFile, ReplaceFile};
pub use status::{FileProposal, FileRow, FileState};

use crate::holdings::Span;
use license::{Millis, Policy};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Quantities by tag.
type Counts = BTreeMap<String, u64>;

/// The license file of one machine in one subscription. Issuing it again updates this record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LicenseFile {
    /// The machine code.
    pub machine: String,
    pub label: Option<String>,
    /// What it holds of the subscription.
    pub counts: Counts,
    /// The vendor has chosen its licenses. Otherwise it has one of each, and follows the subscription.
    pub has_chosen_items: bool,
    /// The vendor accepts that nothing counts the runs or users of this machine.
    pub is_uncounted: bool,
    /// When it last took more of the subscription.
    pub taken: Millis,
    /// The customer had a server then.
    pub is_taken_from_server: bool,
    /// When it was last issued, and with what.
    pub issued: Millis,
    pub licenses: Vec<FileLicense>,
    /// When all files that were ever issued for this record have stopped working. `None`: never.
    pub last_stop: Option<Millis>,
    /// When it was replaced or withdrawn.
    pub retired: Option<Millis>,
    /// The code of the machine that has its licenses now.
    pub replaced_by: Option<String>,
}

/// One license, as a file has it. `proto/license-file.md` defines its JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileLicense {
    pub tag: String,
    pub name: String,
    pub policy: Policy,
    pub terms: Vec<Span>,
}

impl LicenseFile {
    /// Whether it counts against its subscription.
    #[must_use]
    pub const fn is_held(&self) -> bool {
        self.retired.is_none()
    }

    fn count(&self, tag: &str) -> u64 {
        self.counts.get(tag).copied().unwrap_or(0)
    }
}

impl FileLicense {
    /// The highest count that a product gets at `at`, even in a grace period.
    #[must_use]
    pub fn usable(&self, at: Millis) -> u64 {
        let is_usable = |term: &&Span| term.start <= at && term.stop(self.policy.grace()).is_none_or(|stop| at < stop);
        let usable: Vec<_> = self.terms.iter().filter(is_usable).collect();
        let quantity = |at| usable.iter().filter(|term| term.in_force(at)).map(|term| term.quantity).sum::<u64>();
        usable.iter().map(|term| quantity(term.start)).max().unwrap_or(0)
    }

    /// When it stops working. `None`: never.
    #[must_use]
    pub fn stop(&self) -> Option<Millis> {
        latest(self.terms.iter().map(|term| term.stop(self.policy.grace())))
    }

    /// The end of its last term. `None`: perpetual.
    #[must_use]
    pub fn end(&self) -> Option<Millis> {
        latest(self.terms.iter().map(|term| term.end))
    }
}

/// The latest of these limits, of which `None` is no limit.
fn latest(limits: impl IntoIterator<Item = Option<Millis>>) -> Option<Millis> {
    limits.into_iter().try_fold(Millis(0), |last, limit| Some(last.max(limit?)))
}

/// How many of a license these files hold.
fn held(files: &[LicenseFile], tag: &str) -> u64 {
    files.iter().filter(|file| file.is_held()).map(|file| file.count(tag)).sum()
}
