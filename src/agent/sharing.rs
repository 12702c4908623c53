//! Lets a core continue from what another process has written.

use crate::idle::Reclaim;
use crate::queue::Queue;
use crate::record::Record;
use crate::renewal::SeatKey;
use crate::{AgentError, Core, LicenseCount, Now, Setup, message::LicenseAnswer};
use serde::{Deserialize, Serialize};

/// The part of the state that changes with each renewal. It is not synced to disk.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leases {
    start: Option<Now>,
    seats: Vec<LicenseCount>,
    /// The SHA-256 of the key in the signed response, and the last counter.
    #[serde(default)]
    renewals: Option<([u8; 32], u64)>,
    #[serde(default)]
    queue: Option<Queue>,
    #[serde(default)]
    reclaims: Vec<Reclaim>,
}

impl Record {
    fn seat_key(&self) -> Option<SeatKey> {
        let payload = self.authorization.as_ref()?.signed.as_ref()?.answer.jws.payload_unverified().ok()?;
        SeatKey::read(serde_json::from_slice::<serde_json::Value>(&payload).ok()?["seat_key"].as_str()?)
    }
}

#[doc(hidden)]
impl Core {
    /// `None` while it has seats without a lease, as after a start. Readers keep those of the last process then.
    #[must_use]
    pub fn leases(&self) -> Option<Leases> {
        let leased = self.record.licenses().iter().filter(|license| license.lease_seconds.is_some());
        let seats: Vec<_> = leased.map(LicenseAnswer::counted).collect();
        let start = if seats.is_empty() { None } else { Some(self.record.lease_start?) };
        let renewals = self.renewals.as_ref().map(|(key, counter)| (crypto::sha256(&key.0), *counter));
        Some(Leases { start, seats, renewals, queue: self.record.queue, reclaims: self.reclaims.clone() })
    }

    /// Whether a process with `setup` can send requests for `state` without costing other processes their seats.
    pub fn can_share(state: &[u8], setup: &Setup) -> Result<bool, AgentError> {
        let stored = Record::read(state)?;
        let mut own = stored.clone();
        own.set_up(setup.clone())?;
        let is_other_product = own.product.as_ref().zip(stored.product.as_ref()).is_some_and(|(own, stored)| {
            own.pid != stored.pid || setup.software_version.is_some() && own.software_version != stored.software_version
        });
        Ok(!own.renamed && !is_other_product && own.trust.signer() == stored.trust.signer())
    }

    /// Continues from what another process has written. After an error, nothing has changed.
    pub fn follow(&mut self, state: &[u8], leases: &Leases, setup: Setup, now: Now) -> Result<(), AgentError> {
        let mut record = Record::read(state)?;
        record.claims = self.record.claims.clone();
        record.claims.is_shared = true;
        record.start(setup, now)?;
        // Only a new answer sets the time back.
        if record.time.newest == self.record.time.newest && record.time.at(now) < self.record.time.at(now) {
            record.time = self.record.time.clone();
        }
        if record.last_contact != self.record.last_contact {
            self.silence = None;
        }
        self.record = record;
        self.unsaved = false;
        self.follow_leases(leases, now);
        Ok(())
    }

    /// The same, if only the leases have changed.
    pub fn follow_leases(&mut self, leases: &Leases, now: Now) {
        let record = &mut self.record;
        if record.renamed {
            return;
        }
        self.renewals = leases.renewals.and_then(|(hash, counter)| {
            Some((record.seat_key().filter(|key| crypto::sha256(&key.0) == hash)?, counter))
        });
        record.queue = leases.queue;
        let is_newer =
            now.since(leases.start).is_some_and(|age| now.since(record.lease_start).is_none_or(|own| age <= own));
        let is_same_boot = now.boot != 0 || !record.claims.others.is_empty();
        if is_newer && is_same_boot {
            record.wanted = Some(record.wanted());
            if record.lease_start != leases.start {
                self.silence = None;
            }
            record.lease_start = leases.start;
            self.reclaims.clone_from(&leases.reclaims);
            record.keep_seats(&[record.borrowed(), leases.seats.clone()].concat());
        }
        record.update_queue_limit(now);
        record.settle_wait(now);
    }

    /// Whether [`crate::Call::Maintain`] would send or write something.
    #[must_use]
    pub fn has_work(&self, now: Now) -> bool {
        self.unsaved || self.due_in(now) == 0
    }

    /// Whether the state in memory is newer than the saved one, because a write has failed.
    #[must_use]
    pub const fn is_ahead_of_disk(&self) -> bool {
        self.unsaved && self.storage.failure.is_some()
    }

    /// The interval at which seats or a queue position need a renewal.
    #[must_use]
    pub fn renewal_interval(&self) -> Option<u64> {
        self.record.pace()
    }

    /// Whether the product is in the queue, for any of its processes.
    #[must_use]
    pub const fn is_queued(&self) -> bool {
        self.record.queue.is_some()
    }
}
