//! A node whose data differs from that of the majority takes no part in the cluster until it is provisioned again.

use super::control::Control;
use super::identity::{read_whole, write_whole};

/// What to do in this case.
pub(super) const HALTED: &str =
    "run `licraft ha remove` with its name on the active node, then provision this node again with --replace";
/// This file in the data directory contains the reason.
const FILE: &str = "halted";

impl Control {
    /// Why this node takes no part in the cluster until it is provisioned again.
    pub(super) fn halted(&self) -> Option<String> {
        read_whole(&self.data_dir().join(FILE)).unwrap_or_else(|error| Some(error.to_string()))
    }

    /// Stops this node, because its data differs from that of the majority after entry `index`. The data is kept, so
    /// that the cause can be found.
    pub(super) async fn halt(&self, index: u64) {
        let why = format!("its data differs from that of the other nodes after entry {index:X}");
        if let Err(error) = write_whole(self.data_dir(), FILE, &why) {
            tracing::error!(%error, "after the next start, this node will first run and then stop again");
        }
        self.stop_running(&why).await;
    }
}
