//! The list of product instances. They are too many to read every record for each page. `proto::page` makes all other
//! lists.
//!
//! A list of 2,000 licenses or 10,000 events is fast. Instances are not: it takes too long to follow 300,000 pointers
//! and to change as many names to lower case. An index in the state for each order would slow down every authorization
//! on every node. So the active node keeps a [`Directory`] next to the state. It has columns that can be searched in a
//! few milliseconds, and it is updated only with the changes.

mod directory;
mod instances;
mod query;
mod sums;
mod texts;

pub use directory::Directory;
pub use instances::{Having, InstanceColumn, InstanceSearch, Order, Within};
pub use query::{Listed, Window, cut};
pub use sums::{ProductSum, Sums, UseSum, Uses};

use ledger::Ledger;
use license::{InstanceId, State, VirtualAccountId};
use parking_lot::{RwLock, RwLockWriteGuard};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How often the active node updates its directory without a request. Even with ten thousand changes a second, each
/// update then takes only a few milliseconds. So no page waits longer, and no old state is kept for long.
const FOLLOW: Duration = Duration::from_millis(250);

/// The lists of one node.
pub struct Lists {
    ledger: Arc<dyn Ledger>,
    directory: RwLock<Directory>,
}

impl std::fmt::Debug for Lists {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Lists")
    }
}

impl Lists {
    #[must_use]
    pub fn new(ledger: Arc<dyn Ledger>) -> Arc<Self> {
        Arc::new(Self { ledger, directory: RwLock::default() })
    }

    /// The product instances that match `wanted`, and the state to which they belong. Blocks for some milliseconds, so
    /// do not call it on a thread that serves requests.
    pub fn instances(&self, wanted: &InstanceSearch<'_>) -> (Arc<State>, Listed<InstanceId>) {
        self.look(|directory| directory.find(wanted))
    }

    /// The same with further filters.
    pub fn instances_having(
        &self,
        wanted: &InstanceSearch<'_>,
        having: Having<'_>,
    ) -> (Arc<State>, Listed<InstanceId>) {
        self.look(|directory| directory.find_having(wanted, having))
    }

    /// The product types in these virtual accounts, with each of their versions. Also blocks.
    pub fn versions(&self, vas: &BTreeSet<VirtualAccountId>) -> BTreeSet<[Arc<str>; 2]> {
        self.look(|directory| directory.versions(vas)).1
    }

    /// The product instances whose host may have this name, and the state to which they belong. Also blocks.
    pub fn with_host_name(&self, name: &str) -> (Arc<State>, Vec<InstanceId>) {
        self.look(|directory| directory.with_host_name(name))
    }

    /// The sums over all product instances. Also blocks.
    pub fn sums(&self) -> Sums {
        self.look(Directory::sums).1
    }

    fn look<T>(&self, find: impl FnOnce(&Directory) -> T) -> (Arc<State>, T) {
        let directory = self.directory.read();
        if Arc::ptr_eq(directory.state(), &self.ledger.state()) {
            return (directory.state().clone(), find(&directory));
        }
        drop(directory);
        let mut directory = self.directory.write();
        // Read the state only now, so that it is never older than the state of another page.
        directory.follow(&self.ledger.state());
        let directory = RwLockWriteGuard::downgrade(directory);
        (directory.state().clone(), find(&directory))
    }

    /// Whether [`Self::keep`] has nothing to do, and need not wake another thread.
    fn is_settled(&self, serves: bool) -> bool {
        self.directory.try_read().is_some_and(|directory| match serves {
            true => Arc::ptr_eq(directory.state(), &self.ledger.state()),
            false => directory.state().meta().server_uid.is_empty(),
        })
    }

    /// Updates the directory while this node serves, and frees its memory when it does not.
    pub async fn keep(self: Arc<Self>, serving: impl Fn() -> bool + Send + 'static) {
        loop {
            tokio::time::sleep(FOLLOW).await;
            let (lists, wanted) = (self.clone(), serving());
            if self.is_settled(wanted) {
                continue;
            }
            let followed = tokio::task::spawn_blocking(move || match wanted {
                true => lists.directory.write().follow(&lists.ledger.state()),
                false => *lists.directory.write() = Directory::default(),
            });
            if let Err(error) = followed.await {
                tracing::error!(%error, "the directory of product instances could not be updated");
            }
        }
    }
}
