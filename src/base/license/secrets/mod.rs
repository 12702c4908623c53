//! The records of the state. Each record is small, and each list in a record has a maximum length.

mod seal;

pub use seal::{BatchAuth, Seal, is_genuine};

use serde::{Deserialize, Serialize};

/// A secret, encrypted with the sealing key of the data nodes (see `pki::seal`). A witness cannot decrypt it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed(pub Vec<u8>);

impl std::fmt::Debug for Sealed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Sealed({} bytes)", self.0.len())
    }
}
