//! What a node knows about itself and reports to the others, beside what Raft and the store report.

use license::Millis;
use parking_lot::Mutex;
use raft::{Leaving, Probing, Replica};
use std::time::Duration;
use tokio::sync::watch;
use vip::Holding;

/// How long the holder may take to remove the address.
const RELEASE: Duration = Duration::from_millis(200);

/// After a change of a field with a lock, call [`raft::Replica::announce_change`].
#[derive(Default)]
pub struct Health {
    /// The report of the holder of the virtual address.
    pub holding: watch::Sender<Holding>,
    /// Why the own ports do not answer.
    pub silent: Mutex<Option<String>>,
    /// Why the other nodes refuse this machine as the node whose key it has.
    pub displaced: Mutex<Option<String>>,
    /// Whether this node will soon be offline, so that the others continue without it.
    pub leaving: Mutex<Leaving>,
    /// See `Self::publish`.
    pub probing: Mutex<Probing>,
    /// Whether the virtual address has ever answered a probe of this node.
    pub saw_virtual_address: Mutex<bool>,
    /// Since when this node has seen no active node.
    pub unserved_since: Mutex<Option<Millis>>,
    /// Whether this node was started after `ha stop --all`. No node has then reported that it stops.
    pub stopped_with_all: Mutex<bool>,
    /// Held while `ha deploy` tests an address. A problem with this address is then no reason to hand over.
    pub trying_address: tokio::sync::Mutex<()>,
}

impl Health {
    /// What prevents this node from serving.
    pub(crate) fn trouble(&self) -> Option<String> {
        let address = || self.holding.borrow().trouble.as_ref().map(|why| format!("virtual address: {why}"));
        self.displaced.lock().clone().or_else(address).or_else(|| self.silent.lock().clone())
    }

    /// Changes what this node reports about probes.
    pub(crate) fn publish(&self, replica: &Replica, change: impl FnOnce(&mut Probing)) {
        let mut probing = self.probing.lock();
        let before = probing.clone();
        change(&mut probing);
        if *probing != before {
            replica.announce_change();
        }
    }

    /// Waits until the holder has removed the address, as it does when this node stops serving. A hook needs up to
    /// `hook_time` for that, and could undo the work of the next node's hook if they overlapped.
    pub(crate) async fn address_released(&self, hook_time: Duration) {
        let mut holding = self.holding.subscribe();
        if tokio::time::timeout(RELEASE + hook_time, holding.wait_for(|h| h.held.is_empty())).await.is_err() {
            tracing::warn!("the virtual address was not released in time");
        }
    }
}
