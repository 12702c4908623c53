//! The client side of the product protocol, as the state machine of `proto/product.md`.
//!
//! A [`Core`] has no runtime, no network, no files and no clock. Its host gives it an [`Event`], carries out the
//! [`Action`] that it returns, and reports the result as the next event. From the system, it takes only random bytes.
//!
//! The core has each change saved before it sends a request or reports an outcome, and it repeats a request without an
//! answer under the same number. So nothing counts twice after a lost answer, a crash or a failover.
//! `storage.rs` says what goes on when saving fails.

mod addresses;
mod calls;
mod cause;
mod claims;
mod connection;
mod error;
mod events;
mod exchange;
mod files;
mod first_request;
mod grants;
mod identity;
mod idle;
mod inheritance;
#[doc(hidden)]
pub mod license_file;
mod mark;
pub mod message;
mod notices;
mod outcomes;
#[doc(hidden)]
pub mod pools;
mod proof;
mod queue;
mod record;
mod releases;
pub mod renewal;
mod reports;
mod requests;
mod runs;
mod schedule;
mod seats;
mod settings;
mod sharing;
mod signed;
mod silence;
#[cfg(feature = "simulation")]
mod simulation;
mod status;
mod storage;
mod time;
mod tls_ca;
mod trust;

#[doc(hidden)]
pub use addresses::{Directory, Race};
pub use cause::DenialCause;
#[doc(hidden)]
pub use claims::Claim;
pub use connection::ConnectionString;
pub use error::AgentError;
pub use events::{Action, Call, Event, Failure, Request};
#[doc(hidden)]
pub use identity::LocalIdentity;
#[doc(hidden)]
pub use inheritance::Keeper;
pub use mark::marked_token;
#[doc(hidden)]
pub use mark::{root_mark, token_mark};
pub use message::{DeviceMember, LicenseCount, SHA256};
#[doc(hidden)]
pub use notices::borrowed_text;
pub use pools::Availability;
#[doc(hidden)]
pub use releases::maintenance_text;
#[doc(hidden)]
pub use runs::{Peek, RunSetup};
pub use schedule::Retry;
pub use settings::{Product, Settings, Setup};
#[doc(hidden)]
pub use sharing::Leases;
#[doc(hidden)]
pub use silence::TimeLimit;
#[doc(hidden)]
pub use status::date;
pub use status::{LicenseLine, Status};
pub use time::Now;
#[doc(hidden)]
pub use tls_ca::TlsCaUpdate;
pub use trust::RootPin;

use exchange::Round;
use record::{Key, Record};

/// The licensing state of a product, and the call in progress.
pub struct Core {
    record: Record,
    /// The record has changes that must be saved before the next action.
    unsaved: bool,
    storage: storage::Storage,
    waits: Waits,
    /// The time of the current event.
    now: Now,
    /// How long one call keeps trying.
    pub timeout_ms: u64,
    search: addresses::Search,
    silence: Option<silence::Silence>,
    time_limit: Option<TimeLimit>,
    /// The next [`Call::Request`] turns borrowed licenses back into ordinary ones.
    ends_borrowing: bool,
    /// The key and the last counter for renewals of seats. After a restart, the agent sends a signed request.
    renewals: Option<(renewal::SeatKey, u64)>,
    schedule: schedule::Schedule,
    /// For the load generator: it does not ask for the time, and neither checks nor keeps proofs.
    simulated: bool,
    /// The token of the connection string.
    default_token: Option<String>,
    /// The seats of the job in which the product runs, by the instance that holds them.
    inherited: std::collections::BTreeMap<String, inheritance::OuterJob>,
    /// The uptime since which the checkout of this process is idle.
    idle_since: Option<u64>,
    /// From the last renewal of any process.
    reclaims: Vec<idle::Reclaim>,
    /// Only from its plan until the call after the registration.
    first_request: Option<first_request::FirstRequest>,
    /// Since the last signed response to a registration.
    has_sent_first_request: bool,
}

/// The event that the core waits for.
enum Waits {
    Call,
    Saved(Next),
    Answer(Box<Round>),
    Pause(Box<Round>),
}

/// What the core does when the record is saved.
enum Next {
    Attempt(Box<Round>),
    Pause(Box<Round>, u64),
    Write(Vec<u8>),
    Done(Result<(), AgentError>),
}

impl Next {
    const OK: Self = Self::Done(Ok(()));
}

impl Core {
    /// Continues from a saved `state`, or starts with a new key. The given settings replace the stored ones.
    ///
    /// # Errors
    /// When the state cannot be read, or a setting is wrong.
    pub fn open(
        state: Option<&[u8]>,
        settings: Settings,
        product: Option<Product>,
        now: Now,
    ) -> Result<Self, AgentError> {
        Self::open_with(state, Setup::new(settings, product), now)
    }

    /// The same, with all that a vendor can build into a product.
    ///
    /// # Errors
    /// As [`Core::open`].
    pub fn open_with(state: Option<&[u8]>, setup: Setup, now: Now) -> Result<Self, AgentError> {
        let record = match state {
            Some(state) => Record::read(state)?,
            None => Record::new(Key::generate()?, now),
        };
        Self::with(record, setup, now)
    }

    fn with(mut record: Record, setup: Setup, now: Now) -> Result<Self, AgentError> {
        setup.check()?;
        let timeout_ms = setup.settings.timeout_ms.unwrap_or(30_000);
        let default_token = setup.connection.as_ref().map(|connection| connection.token.clone());
        record.start(setup, now)?;
        record.claims.own = Claim::implicit(&record.wanted());
        let schedule = schedule::Schedule::new();
        Ok(Self {
            record,
            unsaved: true,
            storage: storage::Storage::default(),
            waits: Waits::Call,
            now,
            timeout_ms,
            search: addresses::Search::default(),
            silence: None,
            time_limit: None,
            ends_borrowing: false,
            renewals: None,
            schedule,
            simulated: false,
            default_token,
            inherited: std::collections::BTreeMap::new(),
            idle_since: None,
            reclaims: Vec::new(),
            first_request: None,
            has_sent_first_request: false,
        })
    }

    /// Takes an event, and says what to do next. A new call ends the one in progress, whose request stays open.
    pub fn step(&mut self, event: Event, now: Now) -> Action {
        self.step_waiting(event, None, now)
    }

    /// The same, but a [`Call::Request`] waits in the queue for up to `wait_ms` if too few seats are free. That call ends at
    /// once with a [`Status::place`], and [`Call::Maintain`] takes the seats. Other events ignore `wait_ms`.
    pub fn step_waiting(&mut self, event: Event, wait_ms: Option<u64>, now: Now) -> Action {
        self.now = now;
        let was_attempt = matches!(&self.waits, Waits::Answer(round) if !matches!(round.job, exchange::Job::Report(_)));
        let first_request = match event {
            Event::Call(Call::Register { .. }) => self.first_request.take_if(|first| first.is_answered()),
            Event::Call(_) | Event::Export(_) => self.first_request.take(),
            _ => None,
        };
        let next = match (event, std::mem::replace(&mut self.waits, Waits::Call)) {
            (Event::Call(Call::Request(licenses)), _) => {
                match (self.start(Call::Request(self.not_inherited(&licenses, now)), wait_ms), first_request) {
                    (Ok(Next::Attempt(round)), Some(first)) => self.unless_answered(round, first),
                    (next, _) => next,
                }
            }
            (Event::Call(call), _) => self.start(call, wait_ms),
            (Event::Export(call), _) => self.export(call),
            (Event::Saved, Waits::Saved(next)) => {
                self.unsaved = false;
                self.stored(Ok(()));
                Ok(next)
            }
            (Event::NotSaved(why), Waits::Saved(next)) => {
                let next = self.not_saved(why, next);
                return self.go_on(next);
            }
            (Event::Answer { status, body }, Waits::Answer(round)) => self.answered(round, status, &body),
            (Event::Failed(failure, why), Waits::Answer(round)) => self.failed(round, failure, why),
            (Event::Waited, Waits::Pause(round)) => Ok(Next::Attempt(round)),
            _ => Err(AgentError::invalid("the event", "it is not a result of the last action")),
        };
        if was_attempt && next.as_ref().is_err_and(|error| !error.is_temporary()) {
            self.record.stop_waiting();
        }
        self.record.settle_wait(now);
        self.act(next.unwrap_or_else(|error| Next::Done(Err(error))))
    }

    fn act(&mut self, next: Next) -> Action {
        // A slow disk must not delay the seats.
        let renews =
            matches!(&next, Next::Attempt(round) | Next::Pause(round, _) if round.job == exchange::Job::RenewSeats);
        if self.unsaved && !renews {
            self.record.time.tick(self.now);
            self.waits = Waits::Saved(next);
            return Action::Save;
        }
        self.go_on(next)
    }

    fn go_on(&mut self, next: Next) -> Action {
        self.storage.undo = None;
        match next {
            Next::Attempt(mut round) => match self.attempt(&mut round) {
                Ok(request) => {
                    self.waits = Waits::Answer(round);
                    Action::Send(request)
                }
                Err(error) => Action::Done(Err(self.give_up(error))),
            },
            Next::Pause(round, ms) => {
                self.waits = Waits::Pause(round);
                Action::Wait(ms)
            }
            Next::Write(file) => Action::Write(file),
            Next::Done(result) => Action::Done(result),
        }
    }

    /// What [`Action::Save`] must store. It contains the private key.
    ///
    /// # Errors
    /// When the key cannot be exported.
    pub fn state(&self) -> Result<Vec<u8>, AgentError> {
        serde_json::to_vec(&self.record).map_err(|error| AgentError::State(error.to_string()))
    }

    /// What the product may use now, and what it can show to its user.
    #[must_use]
    pub fn status(&self, now: Now) -> Status {
        let mut status = Status { storage_failure: self.storage.failure.clone(), ..Status::of(&self.record, now) };
        self.hide_reclaimed(&mut status);
        self.add_inherited(&mut status, now);
        status.outage = self.outage_line(&status, now);
        status
    }

    /// The stored settings for the transport: the URLs, the TLS authorities, and the proxy.
    #[must_use]
    pub fn transport(&self) -> (&[String], &str, Option<&str>) {
        (&self.record.urls, self.record.tls_ca(), self.record.proxy.as_deref())
    }

    fn time(&self) -> u64 {
        self.record.time.at(self.now)
    }
}
