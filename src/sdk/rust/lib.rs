//! The agent for products in Rust: the [`Core`] with a folder, the clocks of the machine, and HTTPS.
//!
//! [`Checkout`] is the short way to hold licenses.
//! [`Client`] blocks. With the feature `tokio`, `Agent` is the same for asynchronous programs.

#[doc(hidden)]
pub mod ancestry;
#[cfg(target_os = "linux")]
mod assigned_name;
#[cfg(feature = "tokio")]
mod asynchronous;
mod authority;
mod available;
mod background;
#[doc(hidden)]
pub mod borrowing;
mod call;
mod checkout;
mod default_folder;
#[doc(hidden)]
pub mod environment;
mod fallback;
mod folder;
#[doc(hidden)]
pub mod http;
mod https;
#[doc(hidden)]
pub mod identity;
#[doc(hidden)]
pub mod inspection;
mod interrupt;
#[doc(hidden)]
pub mod license_files;
#[doc(hidden)]
pub mod license_listing;
mod nesting;
mod opened;
mod opening;
mod patience;
mod placement;
mod pool_query;
mod processes;
mod proxy;
mod race;
#[doc(hidden)]
pub mod root_change;
mod seat_files;
mod sharing;
mod socket;
mod support;
mod system;
mod transport;

pub use agent::*;
#[cfg(feature = "tokio")]
pub use asynchronous::Agent;

pub use available::available;
use call::RunningCall;
pub use checkout::Checkout;
#[doc(hidden)]
pub use checkout::TEMPORARY_DENIALS;
use environment::Connections;
#[doc(hidden)]
pub use fallback::{ProxyLookup, set_proxy_lookup};
use interrupt::Interrupt;
pub use license_files::machine_code;
use opened::Opened;
use parking_lot::Mutex;
use placement::Placement;
#[doc(hidden)]
pub use placement::has_state;
#[doc(hidden)]
pub use seat_files::SEATS_VARIABLE;
use seat_files::SeatFiles;
use sharing::Sharing;
use std::io::{ErrorKind, Write};
use std::path::Path;
use std::sync::LazyLock;
use std::time::{Duration, Instant, UNIX_EPOCH};
#[doc(hidden)]
pub use support::SUPPORT_VARIABLE;
#[cfg(windows)]
#[doc(hidden)]
pub use system::ansi_path;
use transport::Transport;

/// Timers stop while the machine sleeps, but leases do not.
const LONGEST_SLEEP: Duration = Duration::from_secs(1);
/// How often a process that only reads looks for the seats that it waits for.
const LOOK_FOR_SEATS: Duration = Duration::from_millis(200);

/// Tests use their own.
pub type Clock = Box<dyn Fn() -> Now + Send + Sync>;

/// The clocks of this machine.
#[must_use]
pub fn now() -> Now {
    static BOOT: LazyLock<u64> = LazyLock::new(|| system::boot().unwrap_or_default());
    let wall = milliseconds(UNIX_EPOCH.elapsed().unwrap_or_default());
    Now { wall, uptime: milliseconds(system::uptime()), boot: *BOOT }
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

fn tell(notice: &str) {
    // A product without a terminal must not fail for this.
    // One write keeps the lines of several processes apart.
    _ = std::io::stderr().write_all(format!("licraft: {notice}\n").as_bytes());
}

/// Threads can share it. Calls take turns, and [`Client::status`] never waits for the network.
pub struct Client {
    inner: Mutex<Inner>,
    transport: Mutex<Transport>,
    /// Held during a blocking call.
    calling: Mutex<()>,
    /// Held while the core has a time limit, of which it has only one.
    limiting: Mutex<()>,
    interrupt: Interrupt,
    /// Only for a checkout without a token for jobs. Lock it after `calling`, and before `inner`.
    placement: Option<Mutex<Placement>>,
    connections: Connections,
}

/// The core, and its view of the files that other processes write.
struct Inner {
    core: Core,
    /// A job has none.
    sharing: Option<Sharing>,
    seat_files: SeatFiles,
    clock: Clock,
}

fn has_all(status: &Status, licenses: &[LicenseCount]) -> bool {
    licenses.iter().all(|wanted| status.count(&wanted.tag) >= wanted.count)
}

impl Client {
    /// Opens the state in `folder`, or creates it with a new key. The given settings replace the stored ones.
    /// Clients in one or several processes can share a directory, each with its own requests. An empty path stands for
    /// the default directory of this product, user and host.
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
        // A checkout has recorded its settings as the product has given them.
        if !setup.local.is_checkout {
            support::note_settings(&setup);
        }
        Self::open_state(folder, setup, clock).inspect_err(|error| support::note("opening", || error.to_string()))
    }

    fn open_state(folder: &Path, setup: Setup, clock: Clock) -> Result<Self, AgentError> {
        setup.check()?;
        let seat_files = SeatFiles::find(setup.scope.as_deref());
        let (placement, opened) = if setup.ephemeral || setup.local.run.licenses.is_empty() {
            (None, Opened::new(folder, setup, &clock)?)
        } else {
            Placement::open(folder, setup, &clock).map(|(placement, opened)| (Some(placement.into()), opened))?
        };
        Ok(Self::new(opened, placement, seat_files, clock))
    }

    /// For a checkout that license files serve. It reads no variable, and looks up no name: that could use the network.
    fn without_server(mut setup: Setup) -> Result<Self, AgentError> {
        setup.ephemeral = true;
        let core = Core::open_with(None, setup, now())?;
        let opened =
            Opened { sharing: None, core, transport: Transport::default(), connections: Connections::default() };
        Ok(Self::new(opened, None, SeatFiles::default(), Box::new(now)))
    }

    fn new(opened: Opened, placement: Option<Mutex<Placement>>, seat_files: SeatFiles, clock: Clock) -> Self {
        let Opened { sharing, core, transport, connections } = opened;
        Self {
            inner: Inner { core, sharing, seat_files, clock }.into(),
            transport: transport.into(),
            calling: Mutex::default(),
            limiting: Mutex::default(),
            interrupt: Interrupt::default(),
            placement,
            connections,
        }
    }

    /// Opens a job: see [`Setup::ephemeral`].
    ///
    /// # Errors
    /// When a setting is wrong.
    pub fn open_job(mut setup: Setup) -> Result<Self, AgentError> {
        setup.ephemeral = true;
        Self::open_with(Path::new(""), setup)
    }

    /// Whether `folder` has the state of a product. It also counts if it is closed to this user.
    #[must_use]
    pub fn exists(folder: &Path) -> bool {
        folder.join(folder::STATE).try_exists().unwrap_or_else(|error| error.kind() == ErrorKind::PermissionDenied)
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
    /// A permanent error ends the wait at once. An outage is an error only if it lasts until the limit.
    pub fn wait(&self, licenses: Vec<LicenseCount>, limit: Duration) -> Result<(), AgentError> {
        self.wait_unless(licenses, limit, || false)
    }

    fn wait_unless(
        &self,
        licenses: Vec<LicenseCount>,
        limit: Duration,
        gives_up: impl Fn() -> bool,
    ) -> Result<(), AgentError> {
        let begun = Instant::now();
        let left = || limit.saturating_sub(begun.elapsed());
        while self.waits_as_reader(&licenses) && !left().is_zero() {
            self.queue(licenses.clone(), left())?;
            self.interrupt.sleep(LOOK_FOR_SEATS.min(left()))?;
        }
        let wait = || {
            let mut last = self.queue(licenses.clone(), left());
            while self.is_waiting() && !(last.is_ok() && gives_up()) {
                self.sleep_while_patient(self.due_in().min(LONGEST_SLEEP))?;
                last = self.call(Call::Maintain);
            }
            last
        };
        wait()?;
        if self.has_missed_error(&licenses) { wait() } else { Ok(()) }
    }

    /// Sleeps, and fails as soon as the time limit gives up on a silent server.
    fn sleep_while_patient(&self, time: Duration) -> Result<(), AgentError> {
        let patience = self.read_core(Core::patience_left);
        self.interrupt.sleep(time.min(Duration::from_millis(patience)))?;
        self.read_core(Core::timed_out).map_or(Ok(()), Err)
    }

    /// Runs calls under a time limit for a silent server.
    fn within<T>(&self, limit: impl FnOnce(Now) -> TimeLimit, calls: impl FnOnce() -> T) -> T {
        let _limiting = self.limiting.lock();
        let limit = self.read_core(|_, now| limit(now));
        self.with_core(|core| core.set_time_limit(Some(limit)));
        let result = calls();
        self.with_core(|core| core.set_time_limit(None));
        result
    }

    fn read_core<T>(&self, read: impl FnOnce(&Core, Now) -> T) -> T {
        let Inner { core, clock, .. } = &*self.inner.lock();
        read(core, clock())
    }

    /// Whether a wait has ended with a permanent error that went to another thread or process. A repeat gets it, too.
    fn has_missed_error(&self, licenses: &[LicenseCount]) -> bool {
        let status = self.status();
        status.last_failure.is_some() && !has_all(&status, licenses) && status.outage.is_none()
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
        let Inner { core, sharing, seat_files, clock } = &mut *self.inner.lock();
        if let Some(sharing) = sharing {
            sharing.refresh(core, clock);
            if core.note_ends(clock()) && !sharing.reads_only() {
                sharing.save_time(core, clock);
            }
        }
        seat_files.refresh(core, clock);
        let mut status = core.status(clock());
        status.reads_only = sharing.as_ref().is_some_and(Sharing::reads_only);
        status.storage_failure =
            sharing.as_ref().and_then(Sharing::failure).or(status.storage_failure).or(seat_files.failure.clone());
        status
    }

    /// Why the product lacks the license `tag`: the cause of the server's denial, or an end since then.
    fn denial_cause(&self, tag: &str) -> Option<DenialCause> {
        let Inner { core, clock, .. } = &mut *self.inner.lock();
        core.denial_cause(tag, clock())
    }

    /// What to tell the user about those of `licenses` that are in their grace period.
    #[must_use]
    pub fn grace_notices(&self, licenses: &[LicenseCount]) -> Vec<String> {
        let Inner { core, clock, .. } = &mut *self.inner.lock();
        licenses.iter().filter_map(|license| core.grace_notice(&license.tag, clock())).collect()
    }

    /// What to tell the user about `licenses`: a grace period, a trial, and until when they are borrowed.
    #[must_use]
    pub fn notices(&self, licenses: &[LicenseCount]) -> Vec<String> {
        self.read_core(|core, now| licenses.iter().flat_map(|license| core.notices(&license.tag, now)).collect())
    }

    /// The time until [`Call::Maintain`] has something to do.
    #[must_use]
    pub fn due_in(&self) -> Duration {
        let Inner { core, sharing, clock, .. } = &mut *self.inner.lock();
        Duration::from_millis(match sharing {
            Some(sharing) => sharing.due_in(core, clock),
            None => core.due_in(clock()),
        })
    }

    /// Whether the wait of [`Client::queue`] goes on. Unlike [`Status::place`], this is also true in an outage.
    #[must_use]
    pub fn is_waiting(&self) -> bool {
        let Inner { core, sharing, clock, .. } = &mut *self.inner.lock();
        if let Some(sharing) = sharing {
            sharing.refresh(core, clock);
        }
        core.is_waiting() && !sharing.as_ref().is_some_and(Sharing::reads_only)
    }

    /// Whether other processes were using the directory at the last call.
    #[doc(hidden)]
    #[must_use]
    pub fn is_shared(&self) -> bool {
        self.inner.lock().sharing.as_ref().is_some_and(Sharing::has_others)
    }

    /// Lets the next registration of a job carry the request that follows it.
    #[doc(hidden)]
    pub fn plan_request(&self, licenses: &[LicenseCount], waits: bool) {
        let Inner { core, clock, .. } = &mut *self.inner.lock();
        core.plan_request(licenses, waits, clock());
    }

    /// Whether the product is registered, or may have got seats with a registration whose response is missing.
    #[doc(hidden)]
    #[must_use]
    pub fn may_be_registered(&self) -> bool {
        self.status().instance.is_some() || self.inner.lock().core.has_unanswered_first_request()
    }

    /// Changes the core outside a call.
    fn with_core(&self, change: impl FnOnce(&mut Core)) {
        let Inner { core, sharing, clock, .. } = &mut *self.inner.lock();
        change(core);
        if let Some(sharing) = sharing {
            sharing.describe(core, clock());
        }
    }

    /// Whether a wait depends on a process that has the directory to itself.
    fn waits_as_reader(&self, licenses: &[LicenseCount]) -> bool {
        let status = self.status();
        status.reads_only && !has_all(&status, licenses)
    }

    fn send(&self, request: &Request) -> Event {
        let race::Finish { url, event, others } = self.race(request);
        let Inner { core, clock, .. } = &mut *self.inner.lock();
        core.note_race(url, others, clock());
        event
    }

    fn race(&self, request: &Request) -> race::Finish {
        let mut transport = self.transport.lock();
        let finish = match self.read_core(|core, _| transport.update(core).map(|()| core.race())) {
            Ok(rules) => race::run(&mut transport, request, &rules),
            Err(error) => race::Finish {
                url: request.url.clone(),
                event: Event::Failed(Failure::Mismatch, error.to_string()),
                others: Vec::new(),
            },
        };
        support::note_attempt(&finish);
        finish
    }

    fn drive(&self, first: Event, wait: Option<Duration>) -> Result<Vec<u8>, AgentError> {
        let is_routine = matches!(first, Event::Call(Call::Maintain | Call::Measure { .. } | Call::Deregister));
        let result = self.run_call(first, wait);
        if let Err(error) = &result {
            support::note("failure", || error.to_string());
        }
        if !is_routine {
            support::note_state(|| self.status());
        }
        result
    }

    fn run_call(&self, first: Event, wait: Option<Duration>) -> Result<Vec<u8>, AgentError> {
        let _calling = self.calling.lock();
        let mut call = RunningCall::new(self, first, wait);
        let mut event = Event::Waited;
        loop {
            event = match call.step(event) {
                Action::Save => call.save()?,
                Action::Send(request) => self.send(&request),
                Action::Wait(ms) => self.interrupt.sleep(Duration::from_millis(ms)).map(|()| Event::Waited)?,
                Action::Write(file) => return Ok(file),
                Action::Done(result) => return result.map(|()| Vec::new()),
            };
        }
    }
}
