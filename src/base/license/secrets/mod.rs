//! Secrets in the state. The log also reaches a witness, which must neither read a secret nor forge a command. So a
//! secret is [`Sealed`] with a key that only data nodes have, and a batch has a [`Seal`]. This crate sees only the name
//! of that key. `rotation` replaces the key.

mod apply;
mod seal;

pub use seal::{BatchAuth, Seal, is_genuine};

use crate::basics::Millis;
use crate::state::State;
use serde::{Deserialize, Serialize};

/// A secret, encrypted with the sealing key of the data nodes (see `pki::seal`). A witness cannot decrypt it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed(pub Vec<u8>);

impl std::fmt::Debug for Sealed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Sealed({} bytes)", self.0.len())
    }
}

/// An encrypted refresh token, which has 12 KB at AD FS, or a client certificate with its chain and key.
pub const MAX_LONG_SECRET: usize = 32 * 1024;

/// The name of a sealing key. It reveals nothing about the key.
pub type SealingKeyId = [u8; 8];

/// There is at most one record, after the first change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealing {
    /// All secrets are now encrypted with this key.
    pub key: SealingKeyId,
    /// The previous key, until no secret uses it any more.
    pub previous: Option<SealingKeyId>,
    /// When the change started.
    pub since: Millis,
}

impl Sealed {
    /// The key that encrypted it. `None` if this is not an encrypted secret.
    #[must_use]
    pub fn key_id(&self) -> Option<SealingKeyId> {
        self.0.last_chunk().copied()
    }
}

impl State {
    /// `None` before the first change of the key.
    #[must_use]
    pub fn sealing(&self) -> Option<Sealing> {
        self.sealing.as_deref().copied()
    }
}
