//! Tells a node that it was removed while it was offline. Each refusal contains this.

use super::fact::Fact;
use license::Millis;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The removal of a node from its cluster, as the remaining nodes have recorded it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    pub node: u64,
    pub at: Millis,
    /// The user who has removed it.
    pub by: String,
}

impl Fact for Removal {
    const LABEL: &'static [u8] = b"licraft removal\0";
}

impl fmt::Display for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {} was removed from this cluster by {}; provision this node again", self.node, self.by)
    }
}
