//! A checkout that starts while another one of its thread holds seats of a run is part of that run, and uses them.

use parking_lot::Mutex;
use std::sync::{Arc, Weak};

static OFFERS: Mutex<Vec<Weak<Offer>>> = Mutex::new(Vec::new());

/// The seats of one checkout, as long as it lasts.
pub(super) struct Offer {
    scope: String,
    /// A forked child is another run.
    process: u32,
    /// As in a file of `LICRAFT_SEATS`.
    pub seats: Mutex<Vec<u8>>,
}

impl Offer {
    pub fn publish(scope: String) -> Arc<Self> {
        let offer = Arc::new(Self { scope, process: std::process::id(), seats: Mutex::default() });
        let mut offers = OFFERS.lock();
        offers.retain(|offer| offer.strong_count() > 0);
        offers.push(Arc::downgrade(&offer));
        offer
    }

    /// The offers of the checkouts around a new one with this scope.
    pub fn around(scope: &str) -> Vec<Weak<Self>> {
        let encloses = |offer: Arc<Self>| offer.process == std::process::id() && scope.starts_with(&offer.scope);
        OFFERS.lock().iter().filter(|offer| offer.upgrade().is_some_and(encloses)).cloned().collect()
    }
}

/// The scope of a checkout whose language has no tasks.
pub(super) fn scope_of_thread() -> String {
    format!("{:?}", std::thread::current().id())
}
