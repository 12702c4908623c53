//! The agent for products in Rust: the [`Core`] with a folder, the clocks of the machine, and HTTPS.
//!
//! [`Client`] blocks. With the feature `tokio`, `Agent` is the same for asynchronous programs.

#[cfg(feature = "tokio")]
mod asynchronous;
mod authority;
mod folder;
#[doc(hidden)]
pub mod http;
mod sharing;
mod system;
mod transport;

pub use agent::*;
#[cfg(feature = "tokio")]
pub use asynchronous::Agent;

use folder::{Folder, Lock};
use parking_lot::Mutex;
use sharing::{LOOK_FOR_SEATS, Reader};
use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant, UNIX_EPOCH};
use transport::Transport;

/// Timers stop while the machine sleeps, but leases do not.
const LONGEST_SLEEP: Duration = Duration::from_secs(1);

/// Tests use their own.
pub type Clock = Box<dyn Fn() -> Now + Send + Sync>;

/// The clocks of this machine.
#[must_use]
pub fn now() -> Now {
    static BOOT: LazyLock<u64> = LazyLock::new(|| system::boot().unwrap_or_default());
    let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    Now { wall: ms(UNIX_EPOCH.elapsed().unwrap_or_default()), uptime: ms(system::uptime()), boot: *BOOT }
}

/// Threads can share it. Calls take turns, and [`Client::status`] never waits for the network.
pub struct Client {
    core: Mutex<Core>,
    transport: Arc<Mutex<Transport>>,
    folder: Folder,
    /// A client has either this or `reader`.
    lock: Mutex<Option<Lock>>,
    reader: Mutex<Option<Reader>>,
    published: Mutex<Option<Leases>>,
    clock: Mutex<Clock>,
}

impl Client {
    /// Opens the state in `folder`, or creates it with a new key. The given settings replace the stored ones.
    /// While another client has the folder, or if it is read-only, this one only reads: see [`Status::reads_only`].
    ///
    /// # Errors
    /// When the state can neither be read nor created, or a setting is wrong.
    pub fn open(folder: &Path, settings: Settings, product: Option<Product>) -> Result<Self, AgentError> {
        Self::open_with_clock(folder, settings, product, Box::new(now))
    }

    /// # Errors
    /// As [`Client::open`].
    pub fn open_with_clock(
        folder: &Path,
        settings: Settings,
        product: Option<Product>,
        clock: Clock,
    ) -> Result<Self, AgentError> {
        Self::open_at(folder, Setup::new(settings, product), clock)
    }

    /// As [`Client::open`], with all that a vendor can build into a product.
    ///
    /// # Errors
    /// As [`Client::open`].
    pub fn open_with(folder: &Path, setup: Setup) -> Result<Self, AgentError> {
        Self::open_at(folder, setup, Box::new(now))
    }

    /// As [`Client::open_with`], with another clock.
    ///
    /// # Errors
    /// As [`Client::open`].
    pub fn open_at(folder: &Path, setup: Setup, clock: Clock) -> Result<Self, AgentError> {
        if setup.ephemeral {
            return Self::job(setup, clock);
        }
        let folder = Folder::open(folder).map_err(AgentError::State)?;
        let lock = folder.try_lock();
        let state = folder.state().map_err(AgentError::State)?;
        let mut core = Core::open_with(state.as_deref(), setup.clone(), clock())?;
        let transport = Arc::new(Mutex::new(Transport::new(&core)?));
        let (lock, written) = match lock {
            Ok(Some(lock)) => (Some(lock), folder.save(&core.state()?)),
            other => (None, other.map(drop)),
        };
        let mut reader = None;
        match written {
            Err(why) if state.is_none() => return Err(AgentError::State(why)),
            _ if lock.is_some() => core.stored(written),
            _ => reader = Some(Reader::new(setup, state, written.err())),
        }
        let published = core.leases().into();
        Ok(Self {
            core: core.into(),
            transport,
            folder,
            lock: lock.into(),
            reader: reader.into(),
            published,
            clock: clock.into(),
        })
    }

    /// Opens a job: see [`Setup::ephemeral`].
    ///
    /// # Errors
    /// When a setting is wrong.
    pub fn open_job(mut setup: Setup) -> Result<Self, AgentError> {
        setup.ephemeral = true;
        Self::job(setup, Box::new(now))
    }

    fn job(setup: Setup, clock: Clock) -> Result<Self, AgentError> {
        let core = Core::open_with(None, setup, clock())?;
        let (transport, (folder, lock, reader, published)) =
            (Arc::new(Transport::new(&core)?.into()), Default::default());
        Ok(Self { core: core.into(), transport, folder, lock, reader, published, clock: clock.into() })
    }

    /// Whether `folder` has the state of a product.
    #[must_use]
    pub fn exists(folder: &Path) -> bool {
        folder.join(folder::STATE).exists()
    }

    /// # Errors
    /// When the server refuses, or no server answers in time. The last authorization then stays valid.
    pub fn call(&self, call: Call) -> Result<(), AgentError> {
        self.drive(Event::Call(call), None).map(drop)
    }

    /// As [`Call::Request`], but if too few seats are free, the product waits in the queue for up to `limit`. It returns at
    /// once with a [`Status::place`], and [`Call::Maintain`] takes the seats. Another request ends the wait.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub fn queue(&self, licenses: Vec<LicenseCount>, limit: Duration) -> Result<(), AgentError> {
        self.drive(Event::Call(Call::Request(licenses)), Some(limit)).map(drop)
    }

    /// [`Client::queue`], and returns when the wait is over. [`Status::count`] then tells whether the seats have come.
    ///
    /// # Errors
    /// As [`Client::call`], if the product gets no place or loses it.
    pub fn wait(&self, licenses: Vec<LicenseCount>, limit: Duration) -> Result<(), AgentError> {
        let begun = Instant::now();
        let left = || limit.saturating_sub(begun.elapsed());
        while self.waits_as_reader(&licenses) && !left().is_zero() {
            self.queue(licenses.clone(), left())?;
            std::thread::sleep(LOOK_FOR_SEATS.min(left()));
        }
        let mut last = self.queue(licenses, left());
        while self.status().place.is_some() {
            std::thread::sleep(self.due_in().min(LONGEST_SLEEP));
            last = self.call(Call::Maintain);
        }
        last
    }

    /// Returns the request of `call` as a file, and sends nothing. [`Call::Import`] takes the answer.
    ///
    /// # Errors
    /// When the call cannot travel as a file.
    pub fn export(&self, call: Call) -> Result<Vec<u8>, AgentError> {
        self.drive(Event::Export(call), None)
    }

    /// What the product may use now, and what it can show to its user.
    #[must_use]
    pub fn status(&self) -> Status {
        let mut reader = self.reader.lock();
        let failure = reader.as_mut().map(|reader| self.follow(reader).err().or_else(|| reader.failure.clone()));
        let (mut core, now) = (self.core.lock(), self.now());
        if core.note_ends(now) && reader.is_none() {
            let saved = core.state().map_err(|error| error.to_string()).and_then(|state| self.folder.save(&state));
            core.stored(saved);
        }
        match failure {
            Some(storage_failure) => Status { reads_only: true, storage_failure, ..core.status(now) },
            None => core.status(now),
        }
    }

    /// The time until [`Call::Maintain`] has something to do.
    #[must_use]
    pub fn due_in(&self) -> Duration {
        Duration::from_millis(match &*self.reader.lock() {
            Some(reader) => reader.look_at.saturating_sub(self.now().uptime),
            None => self.core.lock().due_in(self.now()),
        })
    }

    fn now(&self) -> Now {
        self.clock.lock()()
    }

    fn drive(&self, mut event: Event, wait: Option<Duration>) -> Result<Vec<u8>, AgentError> {
        if let Some(result) = self.as_reader(&event, wait.is_some()) {
            return result.map(|()| Vec::new());
        }
        let mut transport = self.transport.lock();
        loop {
            event = match self.step(event, wait) {
                Action::Save => self.save()?,
                Action::Send(request) => transport.send(&request),
                Action::Wait(ms) => {
                    std::thread::sleep(Duration::from_millis(ms));
                    Event::Waited
                }
                Action::Write(file) => return Ok(file),
                Action::Done(result) => return result.map(|()| Vec::new()),
            };
        }
    }

    fn step(&self, event: Event, wait: Option<Duration>) -> Action {
        let wait_ms = wait.map(|limit| limit.as_millis().try_into().unwrap_or(u64::MAX));
        let mut core = self.core.lock();
        let action = core.step_waiting(event, wait_ms, self.now());
        self.publish(&mut core);
        action
    }

    fn save(&self) -> Result<Event, AgentError> {
        let state = self.core.lock().state()?;
        Ok(self.folder.save(&state).map_or_else(Event::NotSaved, |()| Event::Saved))
    }
}
