//! A ledger without a cluster, for tests and the conformance run. It applies every command at once.

use super::{Ledger, ProposeError};
use license::{Changes, Command, Millis, Outcome, Request, Stamp, State};
use machine::Clock;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

/// The error with which a proposal ends.
#[derive(Clone, Debug)]
pub enum Fault {
    /// The command is not carried out.
    Before(ProposeError),
    /// It is carried out, but its outcome is lost.
    After(ProposeError),
}

/// Sees the commands of a [`MemoryLedger`].
#[async_trait::async_trait]
pub trait Observer: Send + Sync + 'static {
    /// The proposal waits until this returns.
    async fn submitted(&self, _: &Request) {}
    fn applied(&self, _: &Request, _: &Outcome, _: &State) {}
}

impl Observer for () {}

pub struct MemoryLedger<O = ()> {
    state: Mutex<Arc<State>>,
    clock: Clock,
    /// Added to the clock, in milliseconds.
    pub ahead: Arc<AtomicU64>,
    /// How far the state time is behind the clock. With more than an hour, the clock is in doubt.
    pub behind: AtomicU64,
    /// One for each of the next proposals.
    faults: Mutex<VecDeque<Option<Fault>>>,
    pub observer: O,
}

impl<O: Observer> MemoryLedger<O> {
    pub fn new(clock: Clock, observer: O) -> Arc<Self> {
        let state = Mutex::default();
        Arc::new(Self { state, clock, ahead: Arc::default(), behind: 0.into(), faults: Mutex::default(), observer })
    }

    pub fn clock(&self) -> Clock {
        let clock = self.clock.clone();
        let ahead = self.ahead.clone();
        Arc::new(move || clock().plus(ahead.load(SeqCst)))
    }

    pub fn now(&self) -> Millis {
        (self.clock)().plus(self.ahead.load(SeqCst))
    }

    /// Sets the clock ahead by `ms`, and leaves the state time as it is.
    pub fn doubt_clock(&self, ms: u64) {
        self.ahead.store(ms, SeqCst);
        self.behind.store(ms, SeqCst);
    }

    pub fn replace(&self, state: impl Into<Arc<State>>) {
        *self.state.lock() = state.into();
    }

    /// Applies a command without a fault.
    pub fn apply(&self, command: Command) -> Outcome {
        self.apply_at(self.now(), command)
    }

    /// The same while the clock shows `wall`.
    pub fn apply_at(&self, wall: Millis, command: Command) -> Outcome {
        self.carry_out(wall, &Request { id: None, actor: "test".into(), command })
    }

    /// # Panics
    /// When the command is refused.
    #[track_caller]
    pub fn must(&self, command: Command) -> Outcome {
        let outcome = self.apply(command);
        assert!(!matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
        outcome
    }

    pub fn fail_next(&self, faults: impl IntoIterator<Item = impl Into<Fault>>) {
        self.faults.lock().extend(faults.into_iter().map(|fault| Some(fault.into())));
    }

    /// Fails once, after `good` successful proposals.
    pub fn fail_after(&self, good: usize, fault: impl Into<Fault>) {
        self.faults.lock().extend(std::iter::repeat_n(None, good).chain([Some(fault.into())]));
    }

    /// How many faults have not happened yet.
    pub fn faults_left(&self) -> usize {
        self.faults.lock().iter().flatten().count()
    }

    fn carry_out(&self, wall: Millis, request: &Request) -> Outcome {
        let stamp = Stamp { at: Millis(wall.0 - self.behind.load(SeqCst)), wall };
        let mut state = self.state.lock();
        // As in the store, each change makes a new state: readers tell states apart by their address.
        let mut next = State::clone(&state);
        let outcome = next.apply(stamp, request, &mut Changes::new());
        self.observer.applied(request, &outcome, &next);
        *state = Arc::new(next);
        outcome
    }
}

#[async_trait::async_trait]
impl<O: Observer> Ledger for MemoryLedger<O> {
    async fn submit(&self, request: Request) -> Result<Outcome, ProposeError> {
        self.observer.submitted(&request).await;
        let fault = self.faults.lock().pop_front().flatten();
        match fault {
            None => Ok(self.carry_out(self.now(), &request)),
            Some(Fault::Before(error)) => Err(error),
            Some(Fault::After(error)) => {
                self.carry_out(self.now(), &request);
                Err(error)
            }
        }
    }

    fn state(&self) -> Arc<State> {
        self.state.lock().clone()
    }
}
