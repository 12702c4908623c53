//! A guard that holds licenses: it registers, waits, renews and releases.

mod borrow;
mod files;
mod idle;
mod notices;

use crate::background::Background;
use crate::default_folder::default_folder;
use crate::nesting::scope_of_thread;
use crate::{Client, Connections, LONGEST_SLEEP, borrowing, has_all, has_state, milliseconds, support, system, tell};
use agent::{AgentError, Availability, Call, Core, LicenseCount, Retry, Setup, Status, TimeLimit};
use files::FromFiles;
use notices::WaitNotices;
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};

/// Others may wait for the seats, so a release outlasts a slow failover. In milliseconds.
const RELEASE_TIMEOUT: u64 = 10_000;
/// The pause before a lost seat is requested again, after a wait for it has failed.
const REJOIN_AFTER: Duration = Duration::from_secs(30);
/// How often a wait looks whether the user must be told something.
const LOOK_FOR_NEWS: Duration = Duration::from_millis(100);
/// Denials that can end without a change by an administrator or the vendor.
pub const TEMPORARY_DENIALS: [&str; 4] = ["queued", "not-enough-licenses", "seats-recovering", "user-capped"];

/// Licenses that are held until this is dropped. A thread renews them.
///
/// They end after their term and its grace period. The checkout also writes its
/// [`Checkout::notices`] to standard error.
#[must_use = "the licenses are released when it is dropped"]
pub struct Checkout {
    holder: Arc<Holder>,
    acquired: Mutex<Receiver<Result<(), AgentError>>>,
    thread: Mutex<Option<Background>>,
    /// A forked child has neither the thread nor the licenses.
    process: u32,
    /// How long a lost seat is waited for, and since when.
    patience: Duration,
    lost_since: Mutex<Option<Instant>>,
    wait_notices: Mutex<WaitNotices>,
    /// The directory and the settings, as the product has given them.
    given: (Option<PathBuf>, Setup),
}

struct Holder {
    client: Client,
    files: FromFiles,
    /// Those that no license file covers.
    licenses: Vec<LicenseCount>,
    /// It has a token for jobs, or no connection string and no directory.
    is_job: bool,
    has_token: bool,
    wait: Duration,
    server_wait: Duration,
    comeback: Mutex<idle::Comeback>,
    /// Why the last wait for a lost seat has failed.
    failure: Mutex<Option<AgentError>>,
    borrow_notices: Mutex<Vec<String>>,
}

impl Checkout {
    /// Gets all of `licenses` from the license files of the machine, or else from the server, and waits up to `wait` for
    /// seats and for the server. Without a `folder`, it uses the
    /// default one. A job and a run of a license that is counted by run need none. Without a URL or a connection string in `setup`, it reads `LICRAFT_CONNECTION`,
    /// or the `LICRAFT_CONNECTION_<NAME>` of its vendor. If `LICRAFT_BORROW` is set, it does what [`Checkout::borrow`] does.
    ///
    /// # Errors
    /// When a license is denied, with the code of the denial and its [`AgentError::denial_cause`], and as
    /// [`Client::open`] and [`Client::call`].
    pub fn new(
        folder: Option<&Path>,
        setup: Setup,
        licenses: Vec<LicenseCount>,
        wait: Duration,
    ) -> Result<Self, AgentError> {
        let checkout = Self::start(folder, setup, licenses, wait)?;
        checkout.ensure()?;
        Ok(checkout)
    }

    /// As [`Checkout::new`], but returns at once. [`Checkout::poll`] has the result. Dropping it cancels the wait.
    ///
    /// # Errors
    /// As [`Client::open`].
    pub fn start(
        folder: Option<&Path>,
        setup: Setup,
        licenses: Vec<LicenseCount>,
        wait: Duration,
    ) -> Result<Self, AgentError> {
        support::note_settings(&setup);
        let started = Self::open(folder, setup, licenses, wait);
        started.inspect_err(|error| support::note("checkout", || error.to_string()))
    }

    fn open(
        folder: Option<&Path>,
        mut setup: Setup,
        licenses: Vec<LicenseCount>,
        wait: Duration,
    ) -> Result<Self, AgentError> {
        setup.check()?;
        let borrow_days = borrowing::days_from_environment()?;
        let folder = folder.filter(|folder| !folder.as_os_str().is_empty());
        let given = (folder.map(Path::to_owned), setup.clone());
        support::note("licenses", || {
            Vec::from_iter(licenses.iter().map(|one| format!("{}={}", one.tag, one.count))).join(" ")
        });
        let (files, licenses) = FromFiles::take(&setup, licenses);
        let scope = setup.scope.get_or_insert_with(scope_of_thread).clone();
        setup.local.run.must_remember_server = setup.connection.is_some();
        setup.local.run.licenses = licenses.iter().filter(|license| license.count > 0).cloned().collect();
        if !files.has_all() {
            choose_connection(&mut setup, folder)?;
        }
        add_defaults(&mut setup);
        let is_job = setup.ephemeral;
        let has_token = setup.connection.is_some();
        let server_wait = setup.server_wait_ms.map_or(Duration::MAX, Duration::from_millis);
        let client = if files.has_all() {
            Client::without_server(setup)?
        } else {
            Client::open_with(folder.unwrap_or(Path::new("")), setup)?
        };
        client.transport.lock().may_start_threads = true;
        let patience = wait.max(Duration::from_millis(client.inner.lock().core.timeout_ms));
        let holder = Arc::new(Holder {
            client,
            files,
            licenses,
            is_job,
            has_token,
            wait,
            server_wait,
            comeback: Mutex::default(),
            failure: Mutex::default(),
            borrow_notices: Mutex::default(),
        });
        let (sender, acquired) = mpsc::channel();
        let worker = holder.clone();
        let thread = Background::start(move || worker.work(borrow_days, scope, sender));
        let thread = thread.map_err(|error| AgentError::invalid("starting a thread", error))?;
        Ok(Self {
            holder,
            acquired: acquired.into(),
            thread: Some(thread).into(),
            process: std::process::id(),
            patience,
            lost_since: Mutex::default(),
            wait_notices: Mutex::default(),
            given,
        })
    }

    /// Waits up to `timeout` for the licenses. Returns whether they have come. This ends [`Checkout::idle`].
    ///
    /// # Errors
    /// As [`Checkout::new`].
    pub fn poll(&self, timeout: Duration) -> Result<bool, AgentError> {
        let begun = Instant::now();
        loop {
            let left = timeout.saturating_sub(begun.elapsed());
            let is_held = self.poll_quietly(left.min(LOOK_FOR_NEWS))?;
            if is_held {
                *self.wait_notices.lock() = WaitNotices::default();
                return self.holder.files.ensure().map(|()| true);
            }
            self.tell_wait();
            if left <= LOOK_FOR_NEWS {
                return Ok(false);
            }
        }
    }

    fn poll_quietly(&self, timeout: Duration) -> Result<bool, AgentError> {
        let first_result = self.acquired.lock().recv_timeout(timeout);
        match first_result {
            Ok(Ok(())) if self.holder.is_resting() => self.poll_lost(timeout),
            Ok(result) => result.map(|()| true),
            Err(RecvTimeoutError::Timeout) => Ok(false),
            Err(RecvTimeoutError::Disconnected) => self.poll_lost(timeout),
        }
    }

    fn has_ended(&self) -> bool {
        self.thread.lock().as_ref().is_none_or(Background::is_finished)
    }

    fn poll_lost(&self, timeout: Duration) -> Result<bool, AgentError> {
        let begun = Instant::now();
        loop {
            // A freed seat can be given up while this waits.
            if !self.wake(timeout.saturating_sub(begun.elapsed()))? {
                return Ok(false);
            }
            let Err(denial) = self.holder.verdict() else { break };
            let lost_since = *self.lost_since.lock().get_or_insert(begun);
            let gives_up = self.has_ended() || lost_since.elapsed() >= self.patience;
            let failure = self.holder.failure.lock().take().or_else(|| self.holder.outage_after(lost_since.elapsed()));
            if let Some(error) = failure.or(gives_up.then_some(denial)) {
                *self.lost_since.lock() = None;
                return Err(error);
            }
            let Some(left) = timeout.checked_sub(begun.elapsed()) else { return Ok(false) };
            std::thread::sleep(left.min(crate::LOOK_FOR_SEATS));
        }
        *self.lost_since.lock() = None;
        Ok(true)
    }

    /// Returns at once while the licenses are held. For a seat that is lost, as after a suspension, it waits as long as
    /// at the start, and at least for one timeout. It ends [`Checkout::idle`], and requests reclaimed or freed
    /// seats as at the start.
    ///
    /// # Errors
    /// As [`Checkout::new`].
    pub fn ensure(&self) -> Result<(), AgentError> {
        while !self.poll(Duration::MAX)? {}
        Ok(())
    }

    /// False while a seat is lost, reclaimed or freed. The checkout waits for a lost seat again, unless it is idle.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.holder.is_held() && self.holder.files.is_held()
    }

    #[must_use]
    pub fn status(&self) -> Status {
        self.holder.status()
    }

    /// As [`available`](crate::available()). The seats of this checkout are free only if another would share them.
    ///
    /// # Errors
    /// As [`available`](crate::available()).
    pub fn available(&self) -> Result<Vec<Availability>, AgentError> {
        // A run's token may have expired, but its registration is valid.
        let is_registered = self.client().status().instance.is_some();
        let (folder, setup) = &self.given;
        crate::available::list(folder.as_deref(), setup.clone(), is_registered.then(|| self.client()))
    }

    /// For other calls, such as [`Call::Measure`].
    #[must_use]
    pub fn client(&self) -> &Client {
        &self.holder.client
    }

    /// Releases the licenses as a drop does, but reports a failure. Seats are then free after their lease.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub fn release(&self) -> Result<(), AgentError> {
        if system::has_killed_threads() {
            let why = "the process is exiting, so its seats are free after their lease; release them earlier";
            return Err(AgentError::invalid("the release", why));
        }
        let Some(thread) = self.thread.lock().take() else { return Ok(()) };
        if self.process != std::process::id() {
            std::mem::forget(thread);
            return Ok(());
        }
        self.client().interrupt.set(true);
        let has_returned = thread.wait()?;
        self.client().interrupt.set(false);
        self.client().withdraw_offer();
        let result = self.holder.release();
        self.client().unlock_directory();
        result?;
        if has_returned { Ok(()) } else { Err(AgentError::State("the thread that renews has panicked".into())) }
    }
}

impl Drop for Checkout {
    /// A drop cannot report a failure: see [`Checkout::release`].
    fn drop(&mut self) {
        _ = self.release();
    }
}

pub(super) fn add_defaults(setup: &mut Setup) {
    setup.local.is_checkout = true;
    setup.enforce.get_or_insert(true);
    setup.send_login_name.get_or_insert(true);
    setup.send_host_name.get_or_insert(true);
}

/// Finds the connection string, and decides whether the product is a job.
pub(super) fn choose_connection(setup: &mut Setup, folder: Option<&Path>) -> Result<(), AgentError> {
    let has_folder = folder.is_some();
    // A job needs no home directory. A product gets this error when it opens the directory.
    let folder = folder.map(Path::to_owned).or_else(|| default_folder(setup).ok());
    setup.connection = Connections::for_product(setup, folder.as_deref())?.own()?.or(setup.connection.take());
    setup.ephemeral |= match &setup.connection {
        Some(connection) => connection.ephemeral,
        // Inside `licraft agent run`, it uses the seats of that job, and leaves no directory behind.
        None => !has_folder && !folder.is_some_and(|folder| has_state(&folder)),
    };
    Ok(())
}

impl Holder {
    /// The thread of the checkout: it gets the licenses, sends the result, and renews them.
    fn work(&self, borrow_days: Option<u64>, scope: String, sender: Sender<Result<(), AgentError>>) {
        let result = self.acquire_for_work().and_then(|()| self.obey_borrow_variable(borrow_days));
        support::note("checkout", || {
            result.as_ref().map_or_else(ToString::to_string, |()| "it has its licenses".into())
        });
        support::note_state(|| self.status());
        if let Err(error) = result {
            // Without a server, the denial of the files is the error itself.
            let denial = self.files.denial_of_rest().filter(|denial| denial.code() != error.code());
            denial.iter().for_each(|denial| tell(&denial.to_string()));
            // This fails only if nobody waits any more.
            _ = sender.send(Err(error));
            return;
        }
        let told = self.tell_news(&[]);
        let providers = self.providers();
        self.client.offer_seats(scope);
        if sender.send(Ok(())).is_ok() {
            drop(sender);
            self.renew(told, providers);
        }
    }

    fn status(&self) -> Status {
        let mut status = self.client.status();
        self.files.add_to(&mut status);
        status
    }

    /// Whether it has the licenses that no file covers.
    fn is_held(&self) -> bool {
        has_all(&self.client.status(), &self.licenses)
    }

    fn is_borrowed(&self, wanted: &LicenseCount) -> bool {
        self.client.borrowed().iter().any(|borrowed| borrowed.tag == wanted.tag && borrowed.count >= wanted.count)
    }

    fn request(&self) -> Vec<LicenseCount> {
        let needed: Vec<_> = self.licenses.iter().filter(|wanted| !self.is_borrowed(wanted)).collect();
        let kept = self
            .client
            .borrowed()
            .into_iter()
            .filter(|borrowed| needed.iter().all(|wanted| wanted.tag != borrowed.tag));
        kept.chain(needed.iter().copied().cloned()).collect()
    }

    /// Borrowed licenses must work offline.
    fn needs_no_server(&self) -> bool {
        self.licenses.iter().all(|wanted| self.is_borrowed(wanted)) && self.is_held()
    }

    /// As [`Self::acquire`], for a caller who waits.
    fn acquire_in_time(&self, wait: Duration) -> Result<(), AgentError> {
        let limit = |now| TimeLimit::new(now, milliseconds(wait), milliseconds(self.server_wait));
        self.client.within(limit, || self.acquire(wait))
    }

    /// The error for a caller who has `waited` for a lost seat, if that is too long without a server.
    fn outage_after(&self, waited: Duration) -> Option<AgentError> {
        self.client.read_core(|core, now| {
            let silence = core.reported_silence(now)?.min(milliseconds(waited));
            (silence >= milliseconds(self.server_wait)).then(|| core.unreachable(silence))
        })
    }

    fn acquire(&self, wait: Duration) -> Result<(), AgentError> {
        let begun = Instant::now();
        let left = || wait.saturating_sub(begun.elapsed());
        let mut retry = Retry::new(1_000, 10_000);
        let mut is_unknown = false;
        while !self.needs_no_server() {
            let was_registered = self.client.status().instance.is_some();
            let waits = !wait.is_zero();
            let result = self.register(waits, is_unknown).and_then(|()| self.take(waits.then(left)));
            let error = match (self.client.relocate(&result, || self.give_back()), result) {
                (Ok(true), _) => {
                    is_unknown = false;
                    continue;
                }
                (Ok(false), Ok(())) => break,
                (Ok(false), Err(error)) | (Err(error), _) => error,
            };
            let was_removed = was_registered && self.client.status().instance.is_none() && self.can_register();
            let is_temporary = error.is_temporary() || self.is_job && error.refused_as("token-exhausted");
            if self.is_held() && error.is_temporary() && !self.client.read_core(Core::must_become_run) {
                break;
            }
            if was_removed {
                continue;
            }
            if error.is_unknown_product() && self.can_register() && !is_unknown {
                is_unknown = true;
                continue;
            }
            if !is_temporary || left().is_zero() {
                return Err(error);
            }
            self.client.sleep_while_patient(Duration::from_millis(retry.next(0)).min(left()))?;
        }
        self.verdict()
    }

    fn can_register(&self) -> bool {
        self.has_token || self.client.is_run_of_product()
    }

    /// With `is_unknown`, the stored registration is one that the server does not know.
    fn register(&self, waits: bool, is_unknown: bool) -> Result<(), AgentError> {
        if !is_unknown && (self.client.status().instance.is_some() || self.is_held()) {
            return Ok(());
        }
        if !self.can_register() {
            let cause = self.files.denial_of_rest().or_else(|| self.client.connections.all_skipped());
            return Err(cause.unwrap_or_else(|| self.files.no_connection()));
        }
        self.client.plan_request(&self.request(), waits);
        self.client.call(Call::Register { token: String::new(), new_key: false })
    }

    fn take(&self, limit: Option<Duration>) -> Result<(), AgentError> {
        let is_hopeless = || self.denial().is_some_and(|denial| !TEMPORARY_DENIALS.contains(&denial.code()));
        match limit {
            Some(limit) => self.client.wait_unless(self.request(), limit, is_hopeless),
            None => self.client.call(Call::Request(self.request())),
        }
    }

    /// Why a license is missing. A permanent cause comes first.
    fn denial(&self) -> Option<AgentError> {
        let status = self.client.status();
        let is_missing =
            |tag: &str| self.licenses.iter().any(|wanted| wanted.tag == tag && status.count(tag) < wanted.count);
        let denials = status.refused.iter().filter(|denial| is_missing(&denial.tag));
        let denial = denials.min_by_key(|denial| TEMPORARY_DENIALS.contains(&denial.code.as_str()))?;
        let code = if denial.code == "queued" { "not-enough-licenses" } else { &denial.code };
        Some(self.denied(code, &denial.tag, &denial.detail))
    }

    fn verdict(&self) -> Result<(), AgentError> {
        let status = self.client.status();
        let Some(missing) = self.licenses.iter().find(|wanted| status.count(&wanted.tag) < wanted.count) else {
            return Ok(());
        };
        let line = status.licenses.iter().find(|line| line.tag == missing.tag);
        let state = line.map_or("not held".into(), |line| format!("count {}: {}", line.count, line.status));
        let advice = self.client.read_core(Core::outage_notice);
        let advice = advice.as_deref().unwrap_or("Ask your license administrator.");
        let detail = self.client.read_core(|core, _| core.maintenance_denial(&missing.tag));
        let detail =
            detail.unwrap_or_else(|| format!("The license for {} cannot be used ({state}). {advice}", missing.tag));
        Err(self.denial().unwrap_or_else(|| self.denied("not-granted", &missing.tag, &detail)))
    }

    fn denied(&self, code: &str, tag: &str, detail: &str) -> AgentError {
        AgentError::denied(code, tag, detail, self.client.denial_cause(tag))
    }

    /// The number of jobs around the product, if they provide any of its licenses.
    fn providers(&self) -> Option<usize> {
        let jobs = self.client.outer_jobs();
        (self.client.not_inherited(&self.licenses) != self.licenses).then_some(jobs)
    }

    /// Runs until the interrupt. The status has the last failure, and the agent tries again by itself.
    fn renew(&self, mut told: Vec<String>, providers: Option<usize>) {
        let mut rejoin_at = Instant::now();
        while self.client.interrupt.sleep(self.client.due_in().min(LONGEST_SLEEP)).is_ok() {
            self.come_back_if_asked();
            // While the wrapper lives, it asks for its seats again, and must not compete with its own job.
            let inherits = providers.is_some_and(|jobs| self.client.outer_jobs() >= jobs);
            let is_held = self.is_held();
            self.failure.lock().take_if(|_| is_held);
            let was_freed = self.has_freed_seats();
            if inherits || is_held || self.is_resting() || Instant::now() < rejoin_at {
                _ = self.client.call(Call::Maintain);
            } else if let Err(error) = self.acquire(Duration::MAX)
                && !self.has_freed_seats()
            {
                *self.failure.lock() = Some(error);
                rejoin_at = Instant::now() + REJOIN_AFTER;
            }
            // The late response to a retried request has the same denial, but only an administrator's lasts.
            if was_freed {
                self.client.with_core(|core| core.surrender_freed(crate::now()));
            }
            self.client.with_core(|core| core.obey_reclaims(crate::now()));
            told = self.tell_news(&told);
        }
    }

    fn release(&self) -> Result<(), AgentError> {
        if !self.client.may_be_registered() || self.client.status().reads_only || self.needs_no_server() {
            return Ok(());
        }
        self.client.with_core(|core| core.timeout_ms = core.timeout_ms.min(RELEASE_TIMEOUT));
        let status = self.client.status();
        if status.licenses.iter().any(|line| line.count > 0 && line.borrowed_until.is_none()) {
            return self.give_back();
        }
        // Only a response that got lost can have granted a seat, and its lease ends it. That is not worth a wait.
        self.client.within(TimeLimit::brief, || match self.give_back() {
            Err(error) if error.is_temporary() => Ok(()),
            result => result,
        })
    }

    fn give_back(&self) -> Result<(), AgentError> {
        if self.client.is_transient() {
            return self.client.call(Call::Deregister);
        }
        // Unlike a request, this leaves the seats to processes that use them without a request of their own.
        if self.client.is_shared() {
            self.client.call(Call::ReturnSeats)?;
        }
        self.client.call(Call::Request(self.client.borrowed()))
    }
}
