//! Machines that should not exist.

use parking_lot::Mutex;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// The driver looks for strangers every five seconds. One that was not found in this time has gone.
const STRANGER_GONE: Duration = Duration::from_secs(25);

/// Another machine that answers for a virtual address.
#[derive(Clone, Debug)]
pub struct Stranger {
    pub address: IpAddr,
    pub hardware: String,
    /// The time of its last answer.
    pub at: Instant,
}

/// A machine that has the key of a member, while the member answers at another address. One of them is a copy.
pub struct CopiedNode {
    pub name: String,
    /// The address where the member answers, and the address that the other machine has reported.
    pub places: [String; 2],
    /// The time of its last request.
    pub at: Instant,
}

/// Machines that should not exist, as other parts have seen them last.
#[derive(Default)]
pub struct Sightings {
    pub stranger: Mutex<Option<Stranger>>,
    pub copy: Mutex<Option<CopiedNode>>,
}

impl Sightings {
    pub(crate) fn present_stranger(&self) -> Option<Stranger> {
        self.stranger.lock().clone().filter(|stranger| stranger.at.elapsed() < STRANGER_GONE)
    }
}
