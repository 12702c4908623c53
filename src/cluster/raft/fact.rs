//! What a refusal tells the caller about the cluster. It needs the MAC of a data node, so that a witness cannot make a
//! node give up its data.

use license::{BatchAuth, Seal};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use store::codec::{self, CodecError};

/// A fact that only data nodes can tell.
pub trait Fact: Serialize + DeserializeOwned {
    /// The prefix of the data under the MAC, so that the MAC is valid for nothing else.
    const LABEL: &'static [u8];
}

/// A fact with its MACs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SealedFact<T> {
    pub fact: T,
    sent: Sent,
}

/// The MACs cover the sent bytes, because a newer version may have sent fields that are not in `fact`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Sent {
    fact: Vec<u8>,
    /// Empty from a witness.
    seals: Vec<Seal>,
}

impl<T: Fact> SealedFact<T> {
    pub(super) fn new(fact: T, cluster: &str, seal: impl FnOnce(&[u8]) -> Vec<Seal>) -> Self {
        // This never fails, because facts have only plain fields.
        let bytes = codec::encode(&fact).unwrap_or_default();
        let seals = seal(&Self::covered(cluster, &bytes));
        Self { fact, sent: Sent { fact: bytes, seals } }
    }

    /// Reads the result of [`Self::to_bytes`], also from a newer version.
    ///
    /// # Errors
    /// For malformed bytes.
    pub(super) fn read(bytes: &[u8]) -> Result<Self, CodecError> {
        let sent: Sent = codec::decode_known(bytes)?;
        Ok(Self { fact: codec::decode_known(&sent.fact)?, sent })
    }

    /// # Errors
    /// See [`codec::encode`].
    pub(super) fn to_bytes(&self) -> Result<Vec<u8>, CodecError> {
        codec::encode(&self.sent)
    }

    /// Whether a data node of the cluster has made it.
    pub(super) fn is_genuine(&self, auth: &dyn BatchAuth, cluster: &str) -> bool {
        let covered = Self::covered(cluster, &self.sent.fact);
        self.sent.seals.iter().any(|seal| license::is_genuine(auth, &covered, seal))
    }

    fn covered(cluster: &str, fact: &[u8]) -> Vec<u8> {
        [T::LABEL, cluster.as_bytes(), b"\0", fact].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::super::branch::{Backing, Branch, Split};
    use super::*;
    use license::Millis;
    use pki::seal::Sealer;
    use store::Epoch;

    /// [`Branch`] in a newer version.
    #[derive(Serialize, Deserialize)]
    struct NewerBranch {
        node: u64,
        epoch: Epoch,
        splits: Vec<Split>,
        last: u64,
        changed: Millis,
        backing: Backing,
        new: String,
    }

    impl Fact for NewerBranch {
        const LABEL: &'static [u8] = Branch::LABEL;
    }

    #[test]
    fn a_fact_of_a_newer_version_is_genuine_and_can_be_read() {
        let (auth, epoch, changed) = (Sealer::generate(), Epoch { counter: 2, id: 7 }, Millis(3));
        let backing = Backing::Majority;
        let newer = NewerBranch { node: 1, epoch, splits: Vec::new(), last: 9, changed, backing, new: "more".into() };
        let sent = SealedFact::new(newer, "c", |body| auth.seal_for_all(body)).to_bytes().unwrap();
        let told = SealedFact::<Branch>::read(&sent).unwrap();
        assert_eq!(told.fact, Branch { node: 1, epoch, splits: Vec::new(), last: 9, changed, backing });
        assert!(told.is_genuine(&auth, "c"));
        assert!(!told.is_genuine(&auth, "another cluster") && !told.is_genuine(&Sealer::generate(), "c"));
        let forged = SealedFact { fact: told.fact, sent: Sent { fact: vec![0], ..told.sent } };
        assert!(!forged.is_genuine(&auth, "c"));
    }
}
