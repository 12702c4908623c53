//! The succession of cluster CAs, through which a product trusts the server after a key rotation.
//!
//! A connection string contains the fingerprint of one certificate. Each CA certifies the key of the next, so the
//! product port's chain leads through every certificate that a string may name.

use super::{FORMER_CA_TRUST, MAX_FORMER_CAS};
use crate::basics::Millis;
use crate::state::State;
use serde::{Deserialize, Serialize};

/// The certificate by which products know one cluster CA.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaGeneration {
    /// DER. The first CA has signed its own, and each later one is signed by its predecessor.
    pub certificate: Vec<u8>,
    /// When a key rotation has replaced it. `None` for the current one.
    pub replaced: Option<Millis>,
}

impl CaGeneration {
    /// Whether agents are told to trust it no longer.
    #[must_use]
    pub fn is_retired(&self, now: Millis) -> bool {
        self.replaced.is_some_and(|replaced| replaced.plus(FORMER_CA_TRUST) <= now)
    }
}

/// The cluster CAs, newest first. The first key rotation creates this record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaLineage {
    pub generations: Vec<CaGeneration>,
}

impl State {
    /// The cluster CAs, newest first. Empty until the keys are rotated.
    #[must_use]
    pub fn ca_lineage(&self) -> &[CaGeneration] {
        self.ca_lineage.as_deref().map_or(&[], |lineage| &lineage.generations)
    }

    /// How many former CAs the product port presents. The way to central's issuer takes the place of one.
    #[must_use]
    pub fn former_cas_presented(&self) -> usize {
        MAX_FORMER_CAS - usize::from(self.server_certificate.current.is_some())
    }
}
