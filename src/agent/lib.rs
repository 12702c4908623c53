//! The client side of the product protocol. Products embed this library, and `licraft agent` uses it.
//!
//! An [`Agent`] keeps its key, certificate, request number and last authorization in a folder. It writes the number of
//! a request to disk before it sends the request, and repeats a request without an answer under the same number. So the
//! server never counts a license twice after a lost answer, a crash or a failover. While no server answers, the last
//! authorization stays valid.

mod authority;
mod error;
mod exchange;
mod files;
#[cfg(test)]
#[path = "../../tests/support/json_files.rs"]
mod json_files;
pub mod message;
mod record;
pub mod renewal;
mod reports;
mod seats;
pub mod simulate;
mod status;
mod time;
mod transport;
mod trust;
mod wire;

pub use authority::SHA256;
pub use error::AgentError;
pub use message::DeviceMember;
pub use record::{Product, Settings};
pub use status::{LicenseLine, Status};
pub use trust::RootPin;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use exchange::Retry;
use license::Millis;
use machine::Clock;
use message::{Answer, AnswerBody, FormerKeyMember, LicenseCount, RequestPayload, RequestType, UdiMember};
use pki::ca::csr;
use pki::random;
use record::{Authorization, Pending, Record, Registration, StateDir, Wanted};
use renewal::SeatKey;
use seats::{Renewals, Sent};
use std::path::Path;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use transport::Transport;

/// An ID certificate is renewed this long after its start (day 180 of 365).
const RENEW_ID_AFTER_MS: u64 = 180 * Millis::DAY;
/// The shortest and the longest wait between attempts of [`Agent::run`] while no server answers. The longest wait also
/// limits the sleep between two checks.
const RUN_RETRY: std::ops::RangeInclusive<Duration> = Duration::from_secs(5)..=Duration::from_secs(900);
/// How often [`Agent::run`] checks its leases.
const LEASE_CHECK: Duration = Duration::from_secs(1);

/// A product's licensing state and its connection to the license server.
pub struct Agent {
    dir: StateDir,
    record: Record,
    transport: Transport,
    clock: Clock,
    /// How long one call keeps trying.
    patience: Duration,
    /// When the last signed request was sent.
    sent: Sent,
    renewals: Option<Renewals>,
    /// The next request is written there instead of sent.
    file: Option<std::path::PathBuf>,
}

impl std::fmt::Debug for Agent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Agent").field("dir", &self.dir).finish_non_exhaustive()
    }
}

impl Agent {
    /// Opens the state in `dir`, or creates it with a new key for `product`. The given `settings` replace the stored
    /// ones. The folder is locked until the agent is dropped.
    ///
    /// # Errors
    /// When the folder cannot be used, another agent uses it, or a setting that a new state needs is missing.
    pub fn open(dir: &Path, settings: Settings, product: Option<Product>) -> Result<Self, AgentError> {
        let clock = time::steady_clock();
        let (dir, mut record) = StateDir::open(dir, clock())?;
        record.merge(settings, product)?;
        let transport = Transport::new(&record, false)?;
        record.time.tick(clock());
        dir.save(&record)?;
        Ok(Self {
            dir,
            record,
            transport,
            clock,
            patience: Duration::from_secs(30),
            sent: Sent::default(),
            renewals: None,
            file: None,
        })
    }

    /// Whether `dir` has the state of a product.
    #[must_use]
    pub fn exists(dir: &Path) -> bool {
        dir.join(record::RECORD).exists()
    }

    /// Sets how long one call keeps trying. The default is 30 s.
    #[must_use]
    pub fn with_patience(mut self, patience: Duration) -> Self {
        self.patience = patience;
        self
    }

    /// Sets another clock, for tests.
    #[must_use]
    pub fn with_clock(mut self, clock: Clock) -> Self {
        self.record.time.read = clock();
        self.clock = clock;
        self
    }

    fn now(&self) -> Millis {
        self.record.time.now((self.clock)())
    }

    /// Registers with `token`. A call that is repeated with the same token gives the same instance, even
    /// if answers were lost. If the agent is already registered, the new registration replaces the old one
    /// and is not counted twice.
    ///
    /// # Errors
    /// When the server refuses (see [`AgentError::Refused`]), or no server answers in time.
    pub async fn register(&mut self, token: &str) -> Result<(), AgentError> {
        self.enrol(token, false).await
    }

    /// Registers with `token` and a new key. This makes a new instance that replaces the old one. A call that is
    /// repeated after a lost answer gives the same new instance.
    ///
    /// # Errors
    /// As [`Agent::register`]; the old registration then stays valid.
    pub async fn register_anew(&mut self, token: &str) -> Result<(), AgentError> {
        // A server with a wrong clock may have signed a time in the future.
        self.record.time.newest = Millis(0);
        self.enrol(token, true).await
    }

    async fn enrol(&mut self, token: &str, new_key: bool) -> Result<(), AgentError> {
        if self.record.registering.replace((token.to_owned(), new_key)) != self.record.registering {
            self.record.written.retain(files::Written::is_report);
        }
        let result = self.introduce(new_key, |payload| payload.token = Some(token.trim().to_owned()), None).await;
        if matches!(result, Err(AgentError::Refused { .. } | AgentError::Unsigned(_))) {
            self.record.registering = None;
            self.dir.save(&self.record)?;
        }
        result
    }

    /// A request that says which product this is.
    fn identified(&self, kind: RequestType) -> Result<(RequestPayload, Product), AgentError> {
        let product =
            self.record.product.clone().ok_or(AgentError::Incomplete { what: "the product's identity (UDI)" })?;
        let mut payload = RequestPayload::new(kind, String::new(), 0);
        payload.host_name = product.host_name.clone().filter(|_| !self.record.private);
        payload.udi = Some(UdiMember { pid: product.pid.clone(), sn: product.sn.clone() });
        payload.product_type = Some(product.product_type.clone());
        Ok((payload, product))
    }

    /// Registers again with the ID certificate, at a server that was restored from an older backup.
    /// `then` is pending after that.
    async fn come_back(&mut self, then: Wanted) -> Result<(), AgentError> {
        let certificate = self.registration()?.certificate.der.clone();
        self.introduce(false, |payload| payload.certificate = Some(certificate), Some(then)).await
    }

    async fn introduce(
        &mut self,
        new_key: bool,
        entitle: impl FnOnce(&mut RequestPayload),
        then: Option<Wanted>,
    ) -> Result<(), AgentError> {
        let (mut payload, product) = self.identified(RequestType::Register)?;
        let key = if new_key { self.dir.next_key()? } else { self.dir.key()? };
        entitle(&mut payload);
        let csr = csr(&key, &product.sn)?;
        let former = if new_key { Some(self.dir.key()?) } else { self.dir.begun_key()? };
        if let Some(former) = former.filter(|_| payload.token.is_some()) {
            let (jwk, signature) = (former.public_key().to_jwk(), URL_SAFE_NO_PAD.encode(former.sign(&csr)?));
            payload.former_key = Some(FormerKeyMember { jwk, signature });
        }
        payload.csr = Some(STANDARD.encode(csr));
        let shared = |d: DeviceMember| DeviceMember { host_name: d.host_name.filter(|_| !self.record.private), ..d };
        let devices: Vec<DeviceMember> = product.devices.into_iter().map(shared).collect();
        payload.devices = Some(devices).filter(|d| !d.is_empty());
        payload.software_version = Some(product.software_version);
        // The registration can replace the instance, which frees its seats.
        if then.is_none() {
            self.record.keep_seats(&self.record.borrowed());
            self.dir.save(&self.record)?;
        }
        self.renewals = None;
        let answer = self.exchange(&key, None, payload).await?;
        answer.map_or(Ok(()), |answer| self.registered(answer, new_key, then))
    }

    fn registered(&mut self, answer: Answer<'static>, new_key: bool, then: Option<Wanted>) -> Result<(), AgentError> {
        let key = if new_key { self.dir.next_key()? } else { self.dir.key()? };
        let AnswerBody::Registered(registered) = answer.body else { return Err(AgentError::unexpected("register")) };
        let certificate = self.record.trust.id_certificate(&registered.certificate, &key.public_key(), self.now())?;
        if new_key {
            self.dir.promote_next_key()?;
        }
        self.record.registering = None;
        self.record.written.clear();
        self.record.registration = Some(Registration {
            instance: registered.instance.into_owned(),
            account: registered.account.into_owned(),
            virtual_account: registered.virtual_account.into_owned(),
            registered: answer.time,
            export_controlled: registered.export_controlled,
            certificate,
        });
        if registered.repeated {
            self.record.number = self.record.number.max(registered.number.unwrap_or_default());
        } else {
            self.record.number = 0;
            // A product that comes back to a restored server must still know its seats.
            if then.is_none() {
                (self.record.authorization, self.record.wanted) = (None, None);
            }
        }
        self.record.pending = then.map(|wanted| {
            self.record.number += 1;
            Pending { number: self.record.number, wanted }
        });
        self.record.contacted(answer.time);
        self.dir.save(&self.record)
    }

    /// Requests exactly these counts. A license that is not in the list is released. The server can refuse single
    /// licenses: see [`Status::refused`].
    ///
    /// # Errors
    /// When the server refuses, or no server answers in time. The last authorization then stays valid.
    pub async fn request(&mut self, licenses: Vec<LicenseCount>) -> Result<(), AgentError> {
        self.authorize(licenses, None).await
    }

    /// As [`Agent::request`], for use without a network. The vendor can allow fewer `days`: see
    /// [`LicenseLine::borrowed_until`]. [`Agent::release`] gives the licenses back early.
    ///
    /// # Errors
    /// As [`Agent::request`].
    pub async fn borrow(&mut self, licenses: Vec<LicenseCount>, days: u64) -> Result<(), AgentError> {
        // The server may free them on this date, even if its answer gets lost.
        let until = self.now().plus(days.saturating_mul(Millis::DAY)).0;
        if let Some(held) = self.record.authorization.as_mut().filter(|_| days > 0) {
            for license in held.licenses.iter_mut().filter(|license| license.lease_seconds.is_none()) {
                license.borrowed_until.get_or_insert(until.min(held.expires));
            }
        }
        self.authorize(licenses, Some(days)).await
    }

    async fn authorize(&mut self, licenses: Vec<LicenseCount>, borrow_days: Option<u64>) -> Result<(), AgentError> {
        self.registration()?;
        let before = self.record.wanted.replace(licenses.clone());
        let result = self.numbered(Wanted::Authorize { licenses, borrow_days }).await;
        // A request that was refused as a whole would spoil all renewals.
        if result.as_ref().is_err_and(AgentError::is_refusal) && self.record.registration.is_some() {
            self.record.wanted = before;
            self.dir.save(&self.record)?;
        }
        result
    }

    /// Releases the named licenses, or all licenses if `tags` is empty.
    ///
    /// # Errors
    /// As [`Agent::request`].
    pub async fn release(&mut self, tags: &[String]) -> Result<(), AgentError> {
        let mut wanted = self.record.wanted();
        if let Some(unknown) = tags.iter().find(|tag| !wanted.iter().any(|l| l.tag == **tag)) {
            return Err(AgentError::NotHeld { tag: unknown.clone() });
        }
        wanted.retain(|l| !tags.is_empty() && !tags.contains(&l.tag));
        // The other licenses keep their dates.
        self.authorize(wanted, self.file.is_some().then_some(0)).await
    }

    /// Renews the authorization. Seats and refused licenses are requested again.
    ///
    /// # Errors
    /// As [`Agent::request`].
    pub async fn renew(&mut self) -> Result<(), AgentError> {
        let borrows = self.file.is_some() || !self.record.borrowed().is_empty();
        let named = !self.record.user.is_empty() || !self.record.label.is_empty();
        match named || borrows || self.record.lacks() || self.record.renew_every().is_some() {
            true => self.numbered(Wanted::authorize(self.record.wanted())).await,
            false => self.numbered(Wanted::RenewAuthorization).await,
        }
    }

    /// Renews the ID certificate; with `new_key`, for a new key.
    ///
    /// # Errors
    /// As [`Agent::request`].
    pub async fn renew_id(&mut self, new_key: bool) -> Result<(), AgentError> {
        let key = if new_key { self.dir.next_key()? } else { self.dir.key()? };
        let name = self.registration()?.instance.clone();
        let csr = STANDARD.encode(csr(&key, &name)?);
        self.numbered(Wanted::RenewId { csr, new_key }).await
    }

    /// Ends the registration. Its licenses are free at once.
    ///
    /// # Errors
    /// As [`Agent::request`].
    pub async fn deregister(&mut self) -> Result<(), AgentError> {
        self.numbered(Wanted::Deregister).await
    }

    /// The status that the product can show to its user. It is read from disk, without asking a server.
    #[must_use]
    pub fn status(&self) -> Status {
        Status::of(&self.record, self.now())
    }

    /// Renews the authorization, the seats and the certificate in time until `shutdown`. Calls `report` after every
    /// attempt. Without a newer report, a seat ends after [`LicenseLine::lease_seconds_left`].
    ///
    /// # Errors
    /// When the state cannot be written. If a server refuses or does not answer, this is
    /// reported and tried again later.
    pub async fn run(
        &mut self,
        shutdown: &CancellationToken,
        mut report: impl FnMut(&Status, Option<&AgentError>),
    ) -> Result<(), AgentError> {
        let mut retry = Retry::new(*RUN_RETRY.start(), *RUN_RETRY.end());
        let leased_before = self.record.leased.clone();
        loop {
            // A product without a battery for its clock must remember how long it has used what it has borrowed.
            let clock = (self.clock)();
            if clock > self.record.time.read.plus(10 * Millis::MINUTE) && !self.record.borrowed().is_empty() {
                self.record.time.tick(clock);
                self.dir.save(&self.record)?;
            }
            let now = self.record.time.estimate(clock);
            // A product that starts asks at once for what it lacks.
            let starts = self.record.leased == leased_before && self.record.lacks();
            let open = self.record.pending.is_some() || self.record.registering.is_some();
            let due = starts || open || self.authorization_due(now) || self.id_due(now);
            let renews = self.record.until_renewal() == Some(Duration::ZERO);
            let wait = if due || renews || self.record.usage.take_turn(now, self.record.registration.is_some()) {
                // A report must not delay the next renewal.
                let limit =
                    self.record.until_renewal().filter(|_| !due && !renews).unwrap_or(self.record.until_lease_ends());
                let attempt = async {
                    if due {
                        self.refresh(now).await
                    } else if renews {
                        self.renew_seats().await
                    } else {
                        self.report(None).await
                    }
                };
                let attempt = shutdown.run_until_cancelled(tokio::time::timeout(limit, attempt));
                let Some(result) = attempt.await else { return Ok(()) };
                let result =
                    result.unwrap_or_else(|_| Err(AgentError::NotRenewed("no answer within the lease".into())));
                report(&self.status(), result.as_ref().err());
                match result {
                    Ok(()) => {
                        retry.reset();
                        Duration::ZERO
                    }
                    Err(error @ AgentError::State { .. }) => return Err(error),
                    Err(_) => {
                        retry.next_wait(None).min(self.record.renew_every().map_or(Duration::MAX, |every| every / 4))
                    }
                }
            } else {
                // Timers stop while the machine sleeps, but leases do not.
                self.until_due(now)
                    .min(self.record.until_renewal().map_or(*RUN_RETRY.end(), |left| left.min(LEASE_CHECK)))
            };
            tokio::select! {
                () = shutdown.cancelled() => return Ok(()),
                () = tokio::time::sleep(wait) => {}
            }
        }
    }

    async fn refresh(&mut self, now: Millis) -> Result<(), AgentError> {
        if let Some((token, new_key)) = self.record.registering.clone() {
            return self.enrol(&token, new_key).await;
        }
        // An open request that gave seats back is replaced by one that takes them again.
        let current =
            |wanted: &Wanted| matches!(wanted, Wanted::Authorize { licenses, .. } if *licenses == self.record.wanted());
        if let Some(pending) = self
            .record
            .pending
            .clone()
            .filter(|p| p.wanted.must_be_settled() || current(&p.wanted) || !self.record.lacks())
        {
            return self.numbered(pending.wanted).await;
        }
        if self.id_due(now) {
            return self.renew_id(false).await;
        }
        self.renew().await
    }

    fn authorization_due(&self, now: Millis) -> bool {
        self.record.registration.is_some() && self.record.next_contact() <= now.0
    }

    fn id_due(&self, now: Millis) -> bool {
        self.record.registration.as_ref().is_some_and(|r| now.0 >= r.certificate.not_before + RENEW_ID_AFTER_MS)
    }

    /// The time until the next contact is due, plus a random part of up to a tenth, so that not all
    /// products connect at once.
    fn until_due(&self, now: Millis) -> Duration {
        let due = self.record.next_contact();
        let wait = due.saturating_sub(now.0).saturating_add(1);
        let spread = u64::from(u32::from_le_bytes(random::bytes())) % (wait / 10 + 1);
        Duration::from_millis(wait.saturating_add(spread))
    }

    fn registration(&self) -> Result<&Registration, AgentError> {
        self.record.registration.as_ref().ok_or(AgentError::NotRegistered)
    }

    /// Sends a numbered request until it has an outcome. Before that, it settles an earlier request if necessary.
    async fn numbered(&mut self, wanted: Wanted) -> Result<(), AgentError> {
        self.registration()?;
        if let Some(earlier) = self.record.pending.clone()
            && earlier.wanted.must_be_settled()
            && earlier.wanted != wanted
        {
            if self.file.is_some() {
                let what = format!("the {} request has no answer yet", earlier.wanted.name());
                return Err(AgentError::Invalid { what, why: "import its answer first, or write it again".into() });
            }
            self.settle(earlier).await?;
            self.registration()?;
        }
        match &wanted {
            Wanted::Authorize { licenses, .. } => self.record.keep_seats(licenses),
            Wanted::Deregister => self.record.keep_seats(&[]),
            Wanted::RenewAuthorization | Wanted::RenewId { .. } => {}
        }
        self.renewals = None;
        let pending = match self.record.pending.clone() {
            Some(same) if same.wanted == wanted => same,
            _ => {
                self.record.number += 1;
                Pending { number: self.record.number, wanted }
            }
        };
        self.record.pending = Some(pending.clone());
        self.dir.save(&self.record)?;
        self.settle(pending).await
    }

    fn accept(&mut self, wanted: &Wanted, time: u64, body: AnswerBody<'static>) -> Result<(), AgentError> {
        match (wanted, body) {
            (Wanted::Authorize { .. } | Wanted::RenewAuthorization, AnswerBody::Authorized(answer)) => {
                if let Some(registration) = &mut self.record.registration {
                    registration.account = answer.account.to_string();
                    registration.virtual_account = answer.virtual_account.to_string();
                    registration.export_controlled = answer.export_controlled;
                }
                let key = answer.seat_key.as_deref().and_then(SeatKey::read);
                self.renewals = key.map(|key| Renewals { key, counter: 0 });
                self.record.leased = self.sent.clone();
                self.record.authorization = Some(Authorization::from(answer));
            }
            (Wanted::RenewId { new_key, .. }, AnswerBody::IdRenewed(answer)) => {
                let key = if *new_key { self.dir.next_key()? } else { self.dir.key()? };
                let certificate =
                    self.record.trust.id_certificate(&answer.certificate, &key.public_key(), self.now())?;
                if *new_key {
                    self.dir.promote_next_key()?;
                }
                if let Some(registration) = &mut self.record.registration {
                    registration.certificate = certificate;
                }
            }
            (Wanted::Deregister, AnswerBody::Deregistered(_)) => self.record.forget_registration(),
            (wanted, _) => return Err(AgentError::unexpected(wanted.name())),
        }
        self.record.pending = None;
        self.record.contacted(time);
        self.dir.save(&self.record)
    }
}
