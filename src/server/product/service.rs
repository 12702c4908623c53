//! Carries out the requests of products: checks them, commits one command, and signs the answer.

use super::addresses::Arrival;
use super::answer::{Attributed, ReleaseDates, Signed, authorized};
use super::context::{Endpoint, ProductContext, Serving};
use super::copies::{Asker, refusing, withhold};
use super::crl::{RevocationLists, crl_url};
use super::devices::respell_sender;
use super::files::Upload;
use super::in_flight::InFlight;
use super::keyring::{AccountSigner, Keyring};
use super::registration::MAX_REGISTRATIONS_AT_ONCE;
use super::request::{self, Asked, Envelope, Numbered};
use super::runs::Run;
use super::{Code, ID_CERTIFICATE_DAYS, Leases, MAX_CLOCK_SKEW_MS};
use agent::Directory;
use agent::message::{
    ADDRESSES, AnswerBody, DeregisteredAnswer, IdRenewedAnswer, PROTOCOL, RequestPayload, RequestType,
};
use agent::pools::POOL_QUERY_TYP;
use agent::renewal::{RENEWAL_ALG, RENEWAL_TYP, Renewal, wants_addresses};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ledger::ProposeError;
use license::{
    Account, AccountStatus, Authorization, CERTIFICATE_BACKDATE, Command, Digest32, IdCertificate, Instance,
    InstanceAction, InstanceId, Millis, Outcome, Reason, Sender, State, VirtualAccountId,
};
use net::{Closing, Limiter, Problem};
use pki::jws::{Header, Jws};
use pki::{equal_secrets, random};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Mutex, Semaphore};

/// How long a request waits at a standby for the end of a failover. Agents wait 2 s for a response.
const FAILOVER_HOLD: Duration = Duration::from_millis(1_200);
/// The pause before a product asks a standby again, in milliseconds. Agents double it themselves.
const STANDBY_RETRY_MS: u64 = 50;

/// Handles the protocol with a ledger.
pub(super) struct Service {
    pub(super) context: ProductContext,
    pub(super) keyring: Keyring,
    pub(super) limiter: Limiter,
    /// Apart from `limiter`, so that polling does not keep the products of a host from registering.
    pub(super) pool_queries: Limiter,
    /// Held while a summary of the pools is computed, so that summaries never take more than one thread.
    pub(super) summaries: Mutex<()>,
    pub(super) registrations: Semaphore,
    pub(super) in_flight: InFlight,
    pub(super) leases: Arc<Leases>,
    pub(super) lists: RevocationLists,
    /// The request is a file from an administrator.
    pub(super) upload: Option<Upload>,
    /// `None` for files, whose responses name no addresses.
    pub(super) endpoint: Option<Endpoint>,
}

/// What the response to a request for licenses needs to know from before the commit.
pub(super) struct Circumstances {
    pub number: u64,
    pub asker: Option<Asker>,
    pub enforces: bool,
    /// See [`synchronized`].
    pub before: Option<Digest32>,
    pub run: Run,
    pub dates: ReleaseDates,
}

impl Service {
    pub(super) fn new(context: ProductContext) -> Self {
        let keyring = Keyring::new(context.sealer.clone());
        let registrations = Semaphore::new(MAX_REGISTRATIONS_AT_ONCE);
        let leases = Arc::new(Leases::new(context.clone()));
        Self {
            context,
            keyring,
            leases,
            limiter: Limiter::default(),
            pool_queries: Limiter::default(),
            summaries: Mutex::new(()),
            registrations,
            in_flight: InFlight::default(),
            lists: RevocationLists::default(),
            upload: None,
            endpoint: None,
        }
    }

    /// Answers one request from `source`. A [`Problem`] is an unsigned error: nothing has changed, or, with the code
    /// `outcome-unknown`, the outcome is not known.
    pub(super) async fn answer(
        &self,
        body: &[u8],
        source: IpAddr,
        arrival: Arrival<'_>,
        closing: Option<&Closing>,
    ) -> Result<Signed, Problem> {
        if self.check_serving().is_err() {
            self.outwait_failover(closing).await;
            self.check_serving()?;
        }
        let (jws, header) = request::jws(body).map_err(|p| self.charge(source, p))?;
        if header.typ.as_deref() == Some(RENEWAL_TYP) {
            return self.renew_seats(&jws, &header, source, arrival, closing).await;
        }
        if header.typ.as_deref() == Some(POOL_QUERY_TYP) && self.upload.is_none() {
            let envelope = Envelope::of_any_type(jws, header).map_err(|p| self.charge(source, p))?;
            return self.pools(&envelope, source).await;
        }
        let envelope = Envelope::read(jws, header).map_err(|p| self.charge(source, p))?;
        match envelope.header.kid.as_deref() {
            None => self.in_flight.once(body, Box::pin(self.unnumbered(&envelope, source, arrival))).await,
            Some(kid) => {
                let id = kid.parse().map(InstanceId).map_err(|_| {
                    let detail = "the header's kid must be the instance id from the registration answer";
                    self.charge(source, Problem::new(Code::MalformedRequest, detail))
                })?;
                self.numbered(&envelope, id, source, arrival).await
            }
        }
    }

    /// This node may be the next active one. The product then has its response at once, and need not poll.
    async fn outwait_failover(&self, closing: Option<&Closing>) {
        let Some(failover) = self.context.serving.failover() else { return };
        tokio::select! {
            () = failover => {}
            () = Closing::of(closing) => {}
            () = tokio::time::sleep(FAILOVER_HOLD) => {}
        }
    }

    /// All refusals are the same, so that strangers learn nothing.
    async fn renew_seats(
        &self,
        jws: &Jws,
        header: &Header,
        source: IpAddr,
        arrival: Arrival<'_>,
        closing: Option<&Closing>,
    ) -> Result<Signed, Problem> {
        let refused = || {
            let detail =
                "the key or the counter is not valid, or a seat was freed or has changed; send an authorize request";
            self.charge(source, Problem::new(Code::RenewalRefused, detail))
        };
        let id = header.kid.as_deref().filter(|_| header.alg == RENEWAL_ALG).and_then(|kid| kid.parse().ok());
        let id = InstanceId(id.ok_or_else(refused)?);
        let present_key = || {
            let state = self.context.ledger.state();
            let instance = state.instance(id).filter(|known| !state.seats_must_end(known, self.now()));
            let instance = instance.ok_or_else(refused)?;
            let account = account_of(&state, instance.va).filter(|account| account.status == AccountStatus::Active);
            let key = self.signer(account.ok_or_else(refused)?)?.seat_key(&state, instance);
            key.map(|key| (key, instance.number(), instance.leased().next().is_some())).ok_or_else(refused)
        };
        let (key, number, seated) = present_key()?;
        let payload = key.open(jws).ok_or_else(refused)?;
        let Ok(Renewal { protocol: PROTOCOL, counter, wait }) = serde_json::from_slice(&payload) else {
            return Err(Problem::new(
                Code::MalformedRequest,
                format!("a renewal needs protocol {PROTOCOL} and counter"),
            ));
        };
        let idle = super::idle::read(&payload)?;
        // A product that has forgotten its place would keep seats idle.
        let forgot = !wait && self.context.ledger.state().waiter(id).is_some();
        if forgot || !self.leases.advance(id, (number, counter)) {
            return Err(refused());
        }
        self.leases.hear(id).await?;
        // A place grants nothing, so it needs no quorum.
        if seated {
            self.context.ledger.confirm().await.map_err(|error| self.not_committed(error))?;
            if present_key()?.0.0 != key.0 {
                return Err(refused());
            }
            self.leases.copies.renewed(id, number, self.now());
        }
        let reclaim = self.reclaim(id, number, idle).await;
        let waiting = if wait { self.wait(id, closing).await } else { None };
        let learns = wants_addresses(&payload);
        self.note_arrival(id, learns, arrival);
        let directory = if learns { self.directory(&self.context.ledger.state()) } else { Directory::default() };
        Ok(Signed { status: 200, body: key.respond(&id.to_string(), &payload, waiting, &reclaim, &directory) })
    }

    pub(super) fn check_serving(&self) -> Result<(), Problem> {
        match self.context.serving.serving() {
            Serving::Active => Ok(()),
            Serving::Standby { active } => Err(self.standby(active)),
            Serving::Unavailable { why } => {
                let detail = format!("this node does not serve licenses now because {why}");
                Err(Problem::new(Code::Unavailable, detail).retry_after(1_000))
            }
        }
    }

    fn standby(&self, active: Option<String>) -> Problem {
        let state = self.context.ledger.state();
        let settings = state.settings();
        let active = active.map_or_else(String::new, |name| format!("; {name} is Active"));
        let vip = settings.vip.first().map(|vip| format!("the virtual IP {vip}"));
        let place = vip.or_else(|| settings.names().into_iter().next()).unwrap_or_else(|| "the active node".into());
        let detail = format!("this node is Standby{active}; send requests to {place}");
        Problem::new(Code::Standby, detail).retry_after(STANDBY_RETRY_MS)
    }

    /// Counts a failed or unknown attempt of its source. After too many, the answer is 429.
    pub(super) fn charge(&self, source: IpAddr, problem: Problem) -> Problem {
        match self.limiter.take(source, Instant::now()) {
            Ok(()) => problem,
            Err(wait) => too_many(source, wait, &format!("; the last one: {} ({})", problem.title, problem.code)),
        }
    }

    async fn numbered(
        &self,
        envelope: &Envelope,
        id: InstanceId,
        source: IpAddr,
        arrival: Arrival<'_>,
    ) -> Result<Signed, Problem> {
        let state = self.context.ledger.state();
        let Some(instance) = state.instance(id) else { return self.unknown_instance(envelope, id, source).await };
        if !equal_secrets(&envelope.key.hash(), &instance.certificate.key_hash) {
            let detail = format!(
                "the key in the header is not the one that instance {id} is registered with; sign with the key of the \
                 newest ID certificate, or register again"
            );
            return Err(self.charge(source, Problem::new(Code::WrongKey, detail)));
        }
        let bytes = envelope.verify().map_err(|p| self.charge(source, p))?;
        let account = account_of(&state, instance.va).ok_or_else(|| internal("the instance has no account"))?;
        let signer = self.signer(account)?;
        // A file has no address of its own.
        let address = self.upload.is_none().then(|| source.to_canonical());
        let has_moved = address.is_some_and(|address| state.needs_source(instance, address));
        drop(state);
        let mut payload = match request::payload(&bytes) {
            Ok(payload) => payload,
            Err(problem) => {
                let state = self.context.ledger.state();
                return Attributed::new(&signer, &bytes, None, &state, self.now()).refuse_problem(&problem);
            }
        };
        self.note_arrival(id, learns_addresses(&payload), arrival);
        if payload.borrow_days.is_some() {
            self.note_borrower(id);
        }
        let needs_address = has_moved || payload.kind == RequestType::Authorize;
        let address = if needs_address { address } else { None };
        let extensions = request::extensions(&mut payload, &bytes);
        let ask = self.attribute(&signer, &bytes, &payload);
        match payload.kind {
            RequestType::Time => return ask.answer(AnswerBody::Time),
            RequestType::Authorize if self.upload.is_some() => {
                _ = payload.borrow_days.get_or_insert(license::MAX_BORROW_DAYS)
            }
            _ => {}
        }
        if let Err(problem) = self.check_clock(&payload) {
            return ask.refuse_problem(&problem);
        }
        match (request::numbered(payload), extensions) {
            (Ok(numbered), Ok(extensions)) => self.carry_out(&ask, id, numbered, extensions, address).await,
            (Err(problem), _) | (_, Err(problem)) => ask.refuse_problem(&problem),
        }
    }

    async fn carry_out(
        &self,
        ask: &Attributed<'_>,
        id: InstanceId,
        request: Numbered,
        extensions: request::Extensions,
        address: Option<IpAddr>,
    ) -> Result<Signed, Problem> {
        let Numbered { number, digest, mut asked, mut sender, run } = request;
        let request::Extensions { separately, enforce: enforces, host, machine, former_machines, end_borrowing } =
            extensions;
        let dates = ReleaseDates::of(&sender);
        let (asker, may_free, sender, before) = {
            let state = self.context.ledger.state();
            let known = state.instance(id);
            if let (Some(instance), Some(device)) = (known, sender.device.as_deref_mut()) {
                respell_sender(instance, device);
            }
            if let (Some(instance), Asked::Authorize(usage)) = (known, &mut asked) {
                run.leave_to_run(&state, instance, usage);
            }
            sender.run_lease = known.map_or(0, |known| run.lease_of(&state, known));
            let asker = known.and_then(|known| Asker::of(number, &sender, known));
            let may_free = known.is_some_and(|known| state.renews(known));
            (asker, may_free, for_the_log(sender, known), known.and_then(|known| synchronized(&state, known)))
        };
        self.leases.hear(id).await?;
        let (action, key) = match asked {
            Asked::Authorize(usage) if separately => (InstanceAction::AuthorizeSeparately { usage }, None),
            Asked::Authorize(usage) => (InstanceAction::Authorize { usage }, None),
            Asked::RenewAuthorization => (InstanceAction::RenewAuthorization, None),
            Asked::RenewId { key } => {
                let certificate = self.new_certificate(key.hash());
                (InstanceAction::RenewCertificate { certificate }, Some(key))
            }
            Asked::Deregister => (InstanceAction::Deregister, None),
        };
        let state = self.context.ledger.state();
        let host = host.filter(|host| state.needs_host(id, host));
        let machine = machine.filter(|_| needs_machine(&state, id, &action));
        let former_machines = if machine.is_some() { former_machines } else { Vec::new() };
        let address = address.map(|address| address.to_string());
        let sender =
            Sender { address, host, machine, former_machines, enforces, ends_borrowing: end_borrowing, ..sender };
        let command = Command::Numbered { instance: id, number, digest, action, sender };
        drop(state);
        let instance = id.to_string();
        let outcome = self.propose(&format!("instance {id}"), command).await?;
        if may_free {
            self.leases.moved.notify_waiters();
        }
        match (outcome, key) {
            (Outcome::Authorized(authorization), None) => {
                self.authorized(ask, authorization, Circumstances { number, asker, enforces, before, run, dates }).await
            }
            (Outcome::CertificateRenewed { .. }, Some(key)) => {
                let state = self.context.ledger.state();
                // A later request may have replaced the certificate in the meantime. Then this answer would contain a
                // certificate that is no longer valid.
                let known = state.instance(id).filter(|i| i.certificate.key_hash == key.hash());
                let Some(known @ Instance { certificate: record, va, ephemeral, .. }) = known else {
                    return ask.refuse(
                        Code::Refused(Reason::State),
                        "a later request replaced this certificate already",
                        None,
                    );
                };
                let crl = crl_url(&state, *va);
                let binding = state.binding_of(known);
                let certificate = ask.signer.issue(id, *ephemeral, &binding, &key, record, crl).map_err(internal)?;
                let certificate = STANDARD.encode(certificate).into();
                ask.answer(AnswerBody::IdRenewed(IdRenewedAnswer { instance: instance.into(), number, certificate }))
            }
            (Outcome::Deregistered, None) => {
                ask.answer(AnswerBody::Deregistered(DeregisteredAnswer { instance: instance.into(), number }))
            }
            (other, _) => ask.refuse_or_fail(other),
        }
    }

    /// The response to a committed request for licenses.
    pub(super) async fn authorized(
        &self,
        ask: &Attributed<'_>,
        mut authorization: Authorization,
        Circumstances { number, asker, enforces, before, run, dates }: Circumstances,
    ) -> Result<Signed, Problem> {
        let id = authorization.instance;
        let instance = id.to_string();
        if !authorization.refused.is_empty() && self.context.ledger.state().awaits_parallel_jobs(id) {
            tokio::time::sleep(std::time::Duration::from_millis(license::PARALLEL_STARTS)).await;
        }
        let state = self.context.ledger.state();
        let known = state.instance(id);
        let names = known.map_or_else(Default::default, |known| names(&state, known.va));
        let (copies, now) = (&self.leases.copies, self.now());
        let admitted = known.zip(asker).is_none_or(|(known, asker)| copies.admit(&state, known, asker, now));
        let withheld = if admitted { Vec::new() } else { withhold(&mut authorization, now) };
        if enforces && let Some(known) = known {
            state.add_enforced_dates(known, &mut authorization);
        }
        // If the seats or their licenses have changed in the meantime, the product must not receive their key.
        let counts = || authorization.licenses.iter().map(|license| license.count);
        let same = known.filter(|known| {
            admitted
                && state.renews(known)
                && (known.number(), synchronized(&state, known)) == (number, before)
                && known.usage.iter().map(|(_, count)| *count).eq(counts())
        });
        let key = same.and_then(|same| ask.signer.seat_key(&state, same));
        if let Some(waiter) = same
            && state.waiter(id).is_some()
        {
            authorization.next_contact = state.next_contact_in_queue(waiter, authorization.at);
        }
        let proven = if ask.wants_proofs { known } else { None };
        let used = proven.into_iter().flat_map(|known| known.usage.iter());
        let mut response = authorized(&instance, number, &authorization, names, key, &dates, &state);
        response.by_run = run.counted_by_run(&state, &authorization);
        ask.answer(refusing(AnswerBody::Authorized(response), withheld))?
            .with_proofs(used.filter_map(|(license, _)| state.license(*license)))
    }

    /// Answers a product that was deregistered, removed or replaced. The request names the answer signer that the
    /// product knows, so that the answer can be signed. The node that answers may have old data, so it first commits a
    /// command that finds no such instance. This command has the number 0, which changes no instance, because the
    /// sender has not proved its identity.
    async fn unknown_instance(&self, envelope: &Envelope, id: InstanceId, source: IpAddr) -> Result<Signed, Problem> {
        let detail =
            format!("instance {id} is not registered here; it was deregistered, removed or replaced: register again");
        let unsigned = self.charge(source, Problem::new(Code::Refused(Reason::InstanceUnknown), detail));
        if unsigned.status == Code::TooManyRequests.status() {
            return Err(unsigned);
        }
        let bytes = envelope.verify()?;
        let payload = request::payload(&bytes)?;
        let Some(known) = payload.signer.as_deref() else { return Err(unsigned) };
        let signer = self.keyring.by_thumbprint(&self.context.ledger.state(), known).map_err(internal)?;
        let Some(signer) = signer else { return Err(unsigned) };
        let ask = self.attribute(&signer, &bytes, &payload);
        let returns = payload.kind == RequestType::Deregister || payload.licenses == Some(Vec::new());
        let (key, number) = (envelope.key.hash(), payload.number.unwrap_or_default());
        let borrower =
            |removed: &Instance| (removed.id, removed.certificate.key_hash) == (id, key) && removed.number() < number;
        if returns && self.context.ledger.state().unreturned().any(borrower) {
            let command = Command::Numbered {
                instance: id,
                number,
                digest: [0; 32],
                action: InstanceAction::Deregister,
                sender: Sender::default(),
            };
            self.propose("product", command).await?;
            return ask.refuse(
                Code::Refused(Reason::InstanceUnknown),
                &format!("the borrowed licenses are free now; {}", unsigned.detail),
                None,
            );
        }
        let action = InstanceAction::RenewAuthorization;
        // With its own number, the removed product frees what is held back for it.
        let own = self.context.ledger.state().held_back_for(key).any(|kept| kept.instance == id);
        let number = if own { number } else { 0 };
        let look = Command::Numbered { instance: id, number, digest: [0; 32], action, sender: Sender::default() };
        match self.propose("product", look).await? {
            Outcome::Refused(refusal) if refusal.reason == Reason::InstanceUnknown => {
                ask.refuse(Code::Refused(refusal.reason), &unsigned.detail, None)
            }
            _ => Err(Problem::new(Code::OutcomeUnknown, "the instance was registered just now; repeat the request")
                .retry_after(200)),
        }
    }

    pub(super) fn signer(&self, account: &Account) -> Result<Arc<AccountSigner>, Problem> {
        self.keyring.signer(account).map_err(internal)?.ok_or_else(|| {
            let detail = format!(
                "the account {} has not been certified by the vendor's central service yet; synchronize it, then repeat \
                 the request",
                account.name
            );
            Problem::new(Code::AccountNotReady, detail).retry_after(30_000)
        })
    }

    pub(super) fn attribute<'a>(
        &self,
        signer: &'a AccountSigner,
        bytes: &[u8],
        payload: &RequestPayload,
    ) -> Attributed<'a> {
        let state = self.context.ledger.state();
        Attributed::new(signer, bytes, Some(payload), &state, self.now())
            .with_tls_ca(&state)
            .with_directory(self.directory(&state))
    }

    /// The time for answers and certificates. The state time may be slightly ahead of this clock, or far behind it
    /// while the clock is in doubt. All dates use the state time.
    pub(super) fn now(&self) -> Millis {
        self.context.ledger.state().time((self.context.clock)())
    }

    /// While this server's clock is in doubt, a product's clock may agree with the clock or with the state time. It may
    /// also agree with the newest time stamp, because a clock that has just jumped is not yet in doubt.
    pub(super) fn check_clock(&self, payload: &RequestPayload) -> Result<(), Problem> {
        // A file can be on its way for days.
        if self.upload.is_some() {
            return Ok(());
        }
        let times = [(self.context.clock)(), self.context.ledger.state().now()];
        let agrees = |time: &Millis| check_clock(payload, *time).is_ok();
        check_clock(payload, self.now()).or_else(|problem| if times.iter().any(agrees) { Ok(()) } else { Err(problem) })
    }

    /// Creates the serial number and the dates of a certificate. They are replicated with the command.
    pub(super) fn new_certificate(&self, key_hash: Digest32) -> IdCertificate {
        let now = self.now();
        IdCertificate {
            serial: random::bytes(),
            key_hash,
            not_before: Millis(now.0.saturating_sub(CERTIFICATE_BACKDATE)),
            not_after: now.plus(ID_CERTIFICATE_DAYS * Millis::DAY),
        }
    }

    pub(super) async fn propose(&self, actor: &str, command: Command) -> Result<Outcome, Problem> {
        let actor = self.upload.as_ref().map_or(actor, |upload| &upload.actor);
        let request = license::Request { id: None, actor: actor.to_owned(), command };
        self.context.ledger.submit(request).await.map_err(|error| self.not_committed(error))
    }

    pub(super) fn not_committed(&self, error: ProposeError) -> Problem {
        match error {
            ProposeError::NotActive { active } => self.standby(active),
            ProposeError::Busy { retry_after_ms } => {
                let detail = "the server is busy; this request was not started, repeat it later";
                Problem::new(Code::TooManyRequests, detail).retry_after(retry_after_ms)
            }
            ProposeError::Unknown { why } => {
                let detail = format!(
                    "{why}; it is not known whether the request was carried out: repeat the same request under the same \
                     number"
                );
                Problem::new(Code::OutcomeUnknown, detail).retry_after(200)
            }
            ProposeError::Stopped { why } => {
                Problem::new(Code::Unavailable, format!("this node has stopped: {why}; another one will answer"))
                    .retry_after(1_000)
            }
        }
    }
}

pub(super) fn learns_addresses(payload: &RequestPayload) -> bool {
    payload.can.iter().any(|part| part == ADDRESSES)
}

fn needs_machine(state: &State, id: InstanceId, action: &InstanceAction) -> bool {
    let (InstanceAction::Authorize { usage } | InstanceAction::AuthorizeSeparately { usage }) = action else {
        return false;
    };
    let account = state.instance(id).and_then(|instance| account_of(state, instance.va));
    account.is_some_and(|account| state.needs_machine(account.id, usage))
}

/// Leaves out a version that has not changed.
fn for_the_log(mut sender: Sender, known: Option<&Instance>) -> Sender {
    if known.is_some_and(|known| *known.software_version == sender.software_version) {
        sender.software_version.clear();
    }
    sender
}

/// The last response of central for the account of an instance.
fn synchronized(state: &State, instance: &Instance) -> Option<Digest32> {
    Some(account_of(state, instance.va)?.sync.last_response)
}

pub(super) fn account_of(state: &State, va: VirtualAccountId) -> Option<&Account> {
    state.account(state.virtual_account(va)?.account)
}

/// The names of an account and its virtual account. Empty if they were deleted in the meantime.
pub(super) fn names(state: &State, va: VirtualAccountId) -> (&str, &str) {
    let account = account_of(state, va).map_or("", |a| a.name.as_str());
    (account, state.virtual_account(va).map_or("", |v| v.name.as_str()))
}

fn check_clock(payload: &RequestPayload, now: Millis) -> Result<(), Problem> {
    let off = payload.time.abs_diff(now.0);
    if off <= MAX_CLOCK_SKEW_MS {
        return Ok(());
    }
    let direction = if payload.time < now.0 { "behind" } else { "ahead of" };
    let minutes = off / Millis::MINUTE;
    let detail = format!(
        "the product's clock is {} h {} min {direction} the server's, more than the 1 h allowed; set it (NTP), then send \
         the request again",
        minutes / 60,
        minutes % 60
    );
    Err(Problem::new(Code::ClockSkew, detail))
}

pub(super) fn too_many(source: IpAddr, wait: Duration, last: &str) -> Problem {
    let detail = format!("rate limit: too many requests from {source} without a valid registration{last}");
    Problem::too_many(detail, wait)
}

/// An unexpected error. The log has all details, the answer only a short text.
pub(super) fn internal(cause: impl std::fmt::Display) -> Problem {
    tracing::error!(%cause, "a product's request failed inside the server");
    Problem::new(Code::Internal, "the server failed while answering; its log says why. Repeat the same request later")
        .retry_after(5_000)
}
