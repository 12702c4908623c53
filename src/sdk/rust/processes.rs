//! The files by which the processes of a state directory know of each other. `src/sdk/processes.md` describes them.

use crate::folder::{Folder, Lock, LockMode};
use agent::Claim;
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

/// A live process, as it describes itself.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Process {
    pub boot: u64,
    pub host: String,
    pub claim: Claim,
}

/// The right to send requests and to write the state. Two senders would look like copies of the product.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Turn {
    /// The slot of the process that has it.
    pub holder: Option<usize>,
    /// The uptime of that process's last step.
    pub at: u64,
    /// The slot of a process that could not save its state. Requests of the others would be stale.
    pub unsaved_by: Option<usize>,
    /// Differs with each write.
    pub nonce: u64,
}

/// The number of a process. Its locks end with the process.
pub(super) struct Slot {
    pub number: usize,
    _locks: [Lock; 2],
}

fn lock_name(slot: usize) -> String {
    format!("process-{slot}.lock")
}

impl Folder {
    /// Takes the first free slot. `None`: an older agent has the directory to itself.
    pub(super) fn take_slot(&self) -> Result<Option<Slot>, String> {
        let Some(directory) = self.try_lock("lock", LockMode::Shared)? else { return Ok(None) };
        let mut number = 0;
        loop {
            if let Some(own) = self.try_lock(&lock_name(number), LockMode::Exclusive)? {
                return Ok(Some(Slot { number, _locks: [directory, own] }));
            }
            number += 1;
        }
    }

    /// The other live processes, with their slots.
    pub(super) fn others(&self, own: &Slot) -> Result<Vec<(usize, Process)>, String> {
        if !self.path.join(lock_name(own.number)).exists() {
            return Err(format!("files in {} are gone; restore them, or restart the product", self.path.display()));
        }
        let mut others = Vec::new();
        for slot in (0..).take_while(|slot| self.path.join(lock_name(*slot)).exists()) {
            if slot != own.number && self.try_lock(&lock_name(slot), LockMode::Shared)?.is_none() {
                others.push((slot, self.published(&format!("process-{slot}"))?.unwrap_or_default()));
            }
        }
        Ok(others)
    }

    pub(super) fn describe(&self, own: &Slot, process: &Process) -> Result<(), String> {
        self.publish(&format!("process-{}", own.number), process)
    }

    /// Keeps other processes from joining and from starting a call. `None`: the holder seems to be suspended.
    pub(super) fn mutex(&self, patience: Duration) -> Result<Option<Lock>, String> {
        let begun = Instant::now();
        loop {
            let lock = self.try_lock("mutex", LockMode::Exclusive)?;
            if lock.is_some() || begun.elapsed() >= patience {
                return Ok(lock);
            }
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    pub(super) fn turn(&self) -> Result<Option<Turn>, String> {
        self.published("turn")
    }

    pub(super) fn write_turn(&self, holder: Option<usize>, unsaved_by: Option<usize>, at: u64) -> Result<Turn, String> {
        let turn = Turn { holder, unsaved_by, at, nonce: u64::from_le_bytes(crypto::random::bytes()) };
        self.publish("turn", &turn).map(|()| turn)
    }
}
