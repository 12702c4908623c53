//! What central tells a server that does not trust it yet.

use crate::Der;
use license::Millis;
use serde::{Deserialize, Serialize};

/// The path of the [`Introduction`].
pub const INTRODUCTION_PATH: &str = "/v1/introduction";

/// Central's root and time. It is not signed: a server compares the root with the hash in its invitation, and uses the
/// time only to stop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Introduction {
    pub root: Der,
    pub time: Millis,
}
