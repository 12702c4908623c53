//! Whether clients are served: the lease of the replica, as the address, the products and the pages ask for it.

use ha::facts::active_name;
use product::{Serving, ServingGuard};
use raft::{LeaseGuard, Replica};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use vip::Guard;

#[derive(Clone)]
pub struct Served {
    guard: LeaseGuard,
    replica: Arc<Replica>,
    /// False until a new life of this server has started; see [`ha::epoch::conclude`].
    pub ready: Arc<AtomicBool>,
}

impl Served {
    pub fn new(replica: &Arc<Replica>) -> Self {
        Self { guard: replica.guard(), replica: replica.clone(), ready: Arc::default() }
    }

    pub fn now(&self) -> bool {
        self.serving_until().is_some()
    }
}

impl Guard for Served {
    fn serving_until(&self) -> Option<Instant> {
        self.guard.serving_until().filter(|_| self.ready.load(Ordering::Acquire))
    }
}

impl ServingGuard for Served {
    fn serving(&self) -> Serving {
        if self.now() { Serving::Active } else { Serving::Standby { active: active_name(&self.replica) } }
    }
}
