//! The client for programs with tokio.

use crate::call::RunningCall;
use crate::folder::write_new;
use crate::{Client, Clock, LONGEST_SLEEP, LOOK_FOR_SEATS};
use agent::{Action, AgentError, Availability, Call, Event, Failure, LicenseCount, Product, Settings, Setup, Status};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// A [`Client`] whose calls can be awaited. A call that is dropped leaves its request open, and [`Agent::run`] repeats it.
/// Clones share it: one can run while others call.
#[derive(Clone)]
pub struct Agent {
    client: Arc<Client>,
    turn: Arc<tokio::sync::Mutex<()>>,
    /// The next request is written there instead of sent.
    file: Option<PathBuf>,
}

/// Cancels a wait whose future is dropped.
struct Waiting {
    client: Arc<Client>,
    /// What the product had of the licenses before. `None`: the wait is over.
    kept: Option<Vec<LicenseCount>>,
}

impl Drop for Waiting {
    fn drop(&mut self) {
        if let Some(kept) = self.kept.take() {
            self.client.with_core(|core| core.cancel_wait(kept));
        }
    }
}

impl From<Client> for Agent {
    fn from(client: Client) -> Self {
        Self { client: client.into(), turn: Arc::default(), file: None }
    }
}

impl Agent {
    /// # Errors
    /// As [`Client::open`].
    pub fn open(folder: &Path, settings: Settings, product: Option<Product>) -> Result<Self, AgentError> {
        Client::open(folder, settings, product).map(Self::from)
    }

    /// # Errors
    /// As [`Client::open_with`].
    pub fn open_with(folder: &Path, setup: Setup) -> Result<Self, AgentError> {
        Client::open_with(folder, setup).map(Self::from)
    }

    /// Sets how long one call keeps trying. The default is 30 s.
    #[must_use]
    pub fn with_patience(self, patience: Duration) -> Self {
        self.client.inner.lock().core.timeout_ms = patience.as_millis().try_into().unwrap_or(u64::MAX);
        self
    }

    #[must_use]
    pub fn with_clock(self, clock: Clock) -> Self {
        self.client.inner.lock().clock = clock;
        self
    }

    /// The next call writes its request into this new file, and sends nothing. [`Agent::import`] takes the answer.
    ///
    /// # Errors
    /// When the file exists, or cannot be created.
    pub fn by_file(&mut self, path: PathBuf) -> Result<&mut Self, AgentError> {
        // Try it now, because a request that gives licenses back takes effect before it is written.
        write_new(&path, &[])
            .and_then(|()| std::fs::remove_file(&path))
            .map_err(|error| AgentError::invalid(path.display(), error))?;
        self.file = Some(path);
        Ok(self)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn client(&self) -> &Client {
        &self.client
    }

    #[must_use]
    pub fn status(&self) -> Status {
        self.client.status()
    }

    /// As [`Client::grace_notices`].
    #[must_use]
    pub fn grace_notices(&self, licenses: &[LicenseCount]) -> Vec<String> {
        self.client.grace_notices(licenses)
    }

    /// As [`Client::notices`].
    #[must_use]
    pub fn notices(&self, licenses: &[LicenseCount]) -> Vec<String> {
        self.client.notices(licenses)
    }

    /// As [`Client::available`].
    ///
    /// # Errors
    /// As [`Client::available`].
    pub async fn available(&self) -> Result<Vec<Availability>, AgentError> {
        let client = self.client.clone();
        let result = tokio::task::spawn_blocking(move || client.available()).await;
        result.map_err(|error| AgentError::invalid("the query", error))?
    }

    /// # Errors
    /// As [`Client::call`].
    pub async fn call(&mut self, call: Call) -> Result<(), AgentError> {
        self.drive(call, None).await
    }

    /// As [`Client::queue`].
    ///
    /// # Errors
    /// As [`Client::call`].
    pub async fn queue(&mut self, licenses: Vec<LicenseCount>, limit: Duration) -> Result<(), AgentError> {
        if self.file.take().is_some() {
            return Err(AgentError::invalid("waiting", "it cannot travel as a file"));
        }
        self.drive(Call::Request(licenses), Some(limit)).await
    }

    /// As [`Client::end_borrowing`].
    #[doc(hidden)]
    pub async fn end_borrowing(&self, licenses: Vec<LicenseCount>) -> Result<Option<String>, AgentError> {
        let _turn = self.turn.lock().await;
        let client = self.client.clone();
        let result = tokio::task::spawn_blocking(move || client.end_borrowing(&licenses)).await;
        result.map_err(|error| AgentError::invalid("the return", error))?
    }

    /// As [`Client::relocate`], for a product that keeps all but its seats. It passes the error of `result` on.
    #[doc(hidden)]
    pub async fn relocate(&self, result: Result<(), AgentError>) -> Result<bool, AgentError> {
        let _turn = self.turn.lock().await;
        let client = self.client.clone();
        let relocate = move || {
            let has_moved = client.relocate(&result, || client.call(Call::ReturnSeats))?;
            if has_moved { Ok(true) } else { result.map(|()| false) }
        };
        tokio::task::spawn_blocking(relocate).await.map_err(|error| AgentError::invalid("the run", error))?
    }

    async fn drive(&mut self, call: Call, wait: Option<Duration>) -> Result<(), AgentError> {
        let _turn = self.turn.lock().await;
        let first = if self.file.is_some() { Event::Export(call) } else { Event::Call(call) };
        let path = self.file.take().unwrap_or_default();
        let mut call = RunningCall::new(&self.client, first, wait);
        let mut event = Event::Waited;
        loop {
            event = match call.step(event) {
                Action::Save => call.save()?,
                Action::Send(request) => {
                    let client = self.client.clone();
                    let sent = tokio::task::spawn_blocking(move || client.send(&request)).await;
                    sent.unwrap_or_else(|error| Event::Failed(Failure::Network, error.to_string()))
                }
                Action::Wait(ms) => {
                    tokio::time::sleep(Duration::from_millis(ms)).await;
                    Event::Waited
                }
                Action::Write(file) => {
                    return write_new(&path, &file).map_err(|error| AgentError::invalid(path.display(), error));
                }
                Action::Done(result) => return result,
            };
        }
    }

    /// As [`Client::wait`]. If it is dropped, [`Agent::run`] gives the place back, and does not take the seats.
    ///
    /// # Errors
    /// As [`Client::wait`].
    pub async fn wait(&mut self, licenses: Vec<LicenseCount>, limit: Duration) -> Result<(), AgentError> {
        let before = self.status();
        let had = |one: &LicenseCount| LicenseCount { count: one.count.min(before.count(&one.tag)), ..one.clone() };
        let kept = Some(licenses.iter().map(had).filter(|one| one.count > 0).collect());
        let mut waiting = Waiting { client: self.client.clone(), kept };
        let begun = Instant::now();
        let mut result = self.wait_to_the_end(licenses.clone(), limit).await;
        if result.is_ok() && self.client.has_missed_error(&licenses) {
            result = self.wait_to_the_end(licenses, limit.saturating_sub(begun.elapsed())).await;
        }
        waiting.kept.take();
        result
    }

    async fn wait_to_the_end(&mut self, licenses: Vec<LicenseCount>, limit: Duration) -> Result<(), AgentError> {
        let begun = Instant::now();
        let left = || limit.saturating_sub(begun.elapsed());
        while self.client.waits_as_reader(&licenses) && !left().is_zero() {
            self.queue(licenses.clone(), left()).await?;
            tokio::time::sleep(LOOK_FOR_SEATS.min(left())).await;
        }
        let mut last = self.queue(licenses, left()).await;
        while self.client.is_waiting() {
            tokio::time::sleep(self.client.due_in().min(LONGEST_SLEEP)).await;
            last = self.call(Call::Maintain).await;
        }
        last
    }

    /// Does all that is due until `shutdown`, and calls `report` after each round. Without a newer report, a seat ends
    /// after [`agent::LicenseLine::lease_seconds_left`].
    /// After an error, it tries again later.
    pub async fn run(&mut self, shutdown: &CancellationToken, mut report: impl FnMut(&Status, Option<&AgentError>)) {
        self.client.with_core(agent::Core::resume);
        while !shutdown.is_cancelled() {
            let wait = self.client.due_in();
            if !wait.is_zero() {
                shutdown.run_until_cancelled(tokio::time::sleep(wait.min(LONGEST_SLEEP))).await;
            } else if let Some(result) = shutdown.run_until_cancelled(self.call(Call::Maintain)).await {
                report(&self.status(), result.as_ref().err());
            }
        }
    }
}

/// Short forms of [`Agent::call`]. [`Call`] explains them.
impl Agent {
    pub async fn register(&mut self, token: &str) -> Result<(), AgentError> {
        self.call(Call::Register { token: token.into(), new_key: false }).await
    }

    pub async fn register_anew(&mut self, token: &str) -> Result<(), AgentError> {
        self.call(Call::Register { token: token.into(), new_key: true }).await
    }

    pub async fn request(&mut self, licenses: Vec<LicenseCount>) -> Result<(), AgentError> {
        self.call(Call::Request(licenses)).await
    }

    pub async fn borrow(&mut self, licenses: Vec<LicenseCount>, days: u64) -> Result<(), AgentError> {
        self.call(Call::Borrow { licenses, days }).await
    }

    pub async fn release(&mut self, tags: &[String]) -> Result<(), AgentError> {
        self.call(Call::Release(tags.into())).await
    }

    pub async fn return_seats(&mut self) -> Result<(), AgentError> {
        self.call(Call::ReturnSeats).await
    }

    pub async fn renew(&mut self) -> Result<(), AgentError> {
        self.call(Call::Renew).await
    }

    pub async fn renew_seats(&mut self) -> Result<(), AgentError> {
        self.call(Call::RenewSeats).await
    }

    pub async fn renew_id(&mut self, new_key: bool) -> Result<(), AgentError> {
        self.call(Call::RenewId { new_key }).await
    }

    pub async fn deregister(&mut self) -> Result<(), AgentError> {
        self.call(Call::Deregister).await
    }

    pub async fn measure(&mut self, tag: &str, amount: u64, seconds: u64) -> Result<(), AgentError> {
        self.call(Call::Measure { tag: tag.into(), amount, seconds }).await
    }

    pub async fn report(&mut self, token: Option<&str>) -> Result<(), AgentError> {
        self.call(Call::Report { token: token.map(Into::into) }).await
    }

    pub async fn import(&mut self, file: &[u8]) -> Result<(), AgentError> {
        self.call(Call::Import(file.into())).await
    }
}
