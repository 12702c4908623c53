//! Virtual time, the events that are due in it, and the simulator's only source of randomness.

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Clone, Copy, Hash)]
pub enum Event {
    Resume(crate::processes::ThreadId),
    /// The oldest segment from this end of a connection arrives.
    Deliver(crate::network::EndId),
}

/// Identifies a scheduled event: its time, and a serial number.
pub type Ticket = (Duration, u64);

pub struct Timeline {
    pub now: Duration,
    pub rng: Xoshiro256PlusPlus,
    events: BTreeMap<Ticket, Event>,
    serial: u64,
}

impl Timeline {
    pub fn new(seed: u64) -> Self {
        Self { now: Duration::ZERO, rng: SeedableRng::seed_from_u64(seed), events: BTreeMap::new(), serial: 0 }
    }

    pub fn schedule(&mut self, delay: Duration, event: Event) -> Ticket {
        self.serial += 1;
        let ticket = (self.now.saturating_add(delay), self.serial);
        self.events.insert(ticket, event);
        ticket
    }

    pub fn cancel(&mut self, ticket: Option<Ticket>) {
        if let Some(ticket) = ticket {
            self.events.remove(&ticket);
        }
    }

    /// Advances the time to the next event.
    pub fn advance(&mut self) -> Option<Event> {
        let ((time, _), event) = self.events.pop_first()?;
        self.now = time;
        Some(event)
    }

    pub fn up_to(&mut self, longest: Duration) -> Duration {
        self.rng.random_range(Duration::ZERO..=longest)
    }
}
