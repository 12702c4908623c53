//! The members without which the cluster continues for a while.

use parking_lot::Mutex;
use std::collections::BTreeSet;

/// Members that must not vote: their contact is not steady, or a drill of the fence command will soon turn them off.
#[derive(Default)]
pub struct Excused(Mutex<BTreeSet<u64>>);

impl Excused {
    /// Makes the cluster continue without the member, until the result is dropped.
    pub(crate) fn excuse(&self, node_id: u64) -> Excuse<'_> {
        self.0.lock().insert(node_id);
        Excuse { from: self, node_id }
    }

    pub(crate) fn all(&self) -> BTreeSet<u64> {
        self.0.lock().clone()
    }
}

/// See [`Excused::excuse`].
pub(crate) struct Excuse<'a> {
    from: &'a Excused,
    node_id: u64,
}

impl Drop for Excuse<'_> {
    fn drop(&mut self) {
        self.from.0.lock().remove(&self.node_id);
    }
}
