//! The content of a backup: a head and a snapshot. The encryption around it is the same as today.

use super::records::Millis;
use super::server::sealers;
use super::{Result, Server, carry, damaged, decode, snapshot};
use pki::ca::Authority;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io::Read;
use zeroize::{Zeroize, Zeroizing};

#[derive(Deserialize)]
pub struct Head {
    manifest: Manifest,
    sealing_key: Vec<u8>,
    ca_cert: Vec<u8>,
    ca_key: Vec<u8>,
}

#[derive(Deserialize, Serialize)]
struct Manifest {
    server_uid: String,
    node: String,
    version: String,
    written: Millis,
    as_of: Millis,
    /// Term, leader and index.
    applied: (u64, u64, u64),
    /// Accounts, instances, licenses in use and users.
    counts: (u64, u64, u64, u64),
    lag: Option<Lag>,
}

#[derive(Deserialize, Serialize)]
struct Lag {
    entries: u64,
    silence_ms: Option<u64>,
}

impl Head {
    /// `None` if a later version has written the head. Such a head is one frame, which would be read here as the first
    /// text, with nothing after it.
    #[must_use]
    pub fn of(bytes: &[u8]) -> Option<Self> {
        decode(bytes).ok()
    }

    /// The manifest, in the type that the caller has for it.
    ///
    /// # Errors
    /// When that type cannot read data version 1.
    pub fn manifest<T: DeserializeOwned>(&self) -> Result<T> {
        carry(&self.manifest)
    }

    /// Reads and converts the snapshot that follows the head.
    ///
    /// # Errors
    /// When it is damaged, or of yet another version.
    pub fn server(&self, input: impl Read) -> Result<Server> {
        let mut records = Vec::new();
        snapshot::read(input, |record| records.push(record))?;
        let ca = Authority::from_parts(self.ca_cert.clone(), Zeroizing::new(self.ca_key.clone())).map_err(damaged)?;
        Server::new(records, sealers(&self.sealing_key)?.1, ca)
    }

    /// Checks each record of the snapshot, and keeps none.
    ///
    /// # Errors
    /// As [`Self::server`].
    pub fn look_through(&self, input: impl Read) -> Result<()> {
        snapshot::read(input, drop).map(drop)
    }
}

impl Drop for Head {
    fn drop(&mut self) {
        self.sealing_key.zeroize();
        self.ca_key.zeroize();
    }
}
