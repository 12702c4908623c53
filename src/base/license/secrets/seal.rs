//! Proofs of data nodes for other data nodes.

use super::SealingKeyId;
use serde::{Deserialize, Serialize};

/// A MAC, and the name of its sealing key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seal {
    pub key: SealingKeyId,
    pub mac: [u8; 32],
}

impl Seal {
    pub const LEN: usize = size_of::<Self>();

    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        [self.key.as_slice(), &self.mac].concat()
    }

    /// Reads it from the first bytes of `bytes`. `None` if there are too few.
    #[must_use]
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let (key, rest) = bytes.split_first_chunk()?;
        Some(Self { key: *key, mac: *rest.first_chunk()? })
    }
}

/// Proves that a data node has made a batch. Only data nodes know the keys; a witness has no `BatchAuth`.
pub trait BatchAuth: Send + Sync {
    /// Makes a MAC of `body` with this key, or with the current one. `None` if the key is unknown or was replaced.
    fn seal(&self, key: Option<SealingKeyId>, body: &[u8]) -> Option<Seal>;
    /// Whether `seal` is right for `body`, compared in constant time. `None` if its key is unknown.
    fn verify(&self, body: &[u8], seal: &Seal) -> Option<bool>;
    /// Whether the key is neither a current nor a future one.
    fn is_replaced(&self, key: SealingKeyId) -> bool;
    /// Makes a MAC of `body` with every known key, also with replaced ones.
    fn seal_for_all(&self, body: &[u8]) -> Vec<Seal>;
}

/// Whether `body` is from a data node that has a current key.
pub fn is_genuine(auth: &dyn BatchAuth, body: &[u8], seal: &Seal) -> bool {
    !auth.is_replaced(seal.key) && auth.verify(body, seal) == Some(true)
}
