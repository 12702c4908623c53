//! Handles request documents at central. It checks everything first, then commits one batch, and then sends the
//! response. If a response is lost, the repeated request receives the same bytes.

use super::admin::Caller;
use super::admission::{check_key, signer};
use super::change::Change;
use super::founding::{Founding, need_finished};
use super::keys::{self, Keys};
use super::records::*;
use super::refusal::*;
use super::store::{Batch, Store, StoreError, decode};
use crate::sales::Shortfalls;
use arc_swap::ArcSwap;
use documents::{
    Body, CertificateRequest, Der, Digest, DocumentError, FullSyncRequest, NewKeys, RefusalReason, RegistrationRequest,
    RegistrationResponse, SyncRequest, SyncResponse, Unverified, Verified,
};
use license::{MAX_SERVER_HOSTS, Millis};
use machine::Clock;
use parking_lot::Mutex;
use pki::ca::Authority;
use pki::jws::{Header, Jwk};
use pki::{PkiError, ca};
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The vendor's authority, with its store and its keys.
pub struct Service {
    pub(super) store: Store,
    /// The current keys. A new issuing CA replaces all of them together.
    keys: ArcSwap<Keys>,
    pub(super) dir: PathBuf,
    pub(super) clock: Clock,
    /// One change at a time: each one reads, decides and commits.
    pub(super) writer: Mutex<()>,
    upgraded: Option<String>,
}

impl fmt::Debug for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Service")
    }
}

impl Service {
    /// Creates keys and an empty store in `dir`, which must not exist or must be empty. The key of the vendor root goes
    /// to the new file `root_key`, or without one into `dir`.
    ///
    /// # Errors
    /// When the folder is not empty or cannot be written, or the file already exists.
    pub fn create(dir: &Path, name: &str, root_key: Option<&Path>, caller: &Caller, clock: Clock) -> Result<Self> {
        check_name("name", name)?;
        let now = clock();
        let root_key = root_key.map_or_else(|| Keys::root_key_file(dir), Path::to_owned);
        let founding = Founding::begin(dir, &root_key)?;
        let keys = Keys::create(dir, &root_key, name, now)?;
        let store = Store::create(dir)?;
        let meta = Meta {
            format: Meta::FORMAT,
            name: name.to_owned(),
            last_id: 0,
            last_event: 0,
            last_order: 0,
            last_audit: 0,
            audit_head: Digest::default(),
            issuing: Keys::FIRST,
            copy: false,
            last_order_number: 0,
            tidied: now,
        };
        let mut change = Change { batch: Batch::default(), meta, now, actor: caller.actor.clone() };
        change.audit("init", &format!("{name}, vendor root {}", keys.fingerprint()));
        let service = Self {
            store,
            keys: ArcSwap::from_pointee(keys),
            dir: dir.to_owned(),
            clock,
            writer: Mutex::new(()),
            upgraded: None,
        };
        service.finish(change)?;
        founding.finish()?;
        Ok(service)
    }

    /// Opens a central that [`Service::create`] has made. The key of the vendor root is not needed.
    ///
    /// # Errors
    /// When it does not exist, is damaged, is of a newer version, or is in use.
    pub fn open(dir: &Path, clock: Clock) -> Result<Self> {
        /// What every version has. The format is read first, so that a newer store is not called damaged.
        #[derive(serde::Deserialize)]
        struct Start {
            format: u32,
            #[serde(default)]
            issuing: u32,
        }
        need_finished(dir)?;
        let store = Store::open(dir)?;
        let damaged = |why: &str| StoreError::Damaged { key: Meta::KEY.into(), why: why.into() };
        let meta = store.bytes(Meta::KEY)?.ok_or_else(|| damaged("it is missing"))?;
        let Start { format, issuing } = decode(Meta::KEY, &meta)?;
        if format > Meta::FORMAT {
            return Err(StoreError::Newer(format!("format {format}, this version knows {}", Meta::FORMAT)).into());
        } else if format == 0 {
            return Err(damaged("it has no format").into());
        }
        let keys = Keys::load(dir, issuing).map_err(|error| match error {
            PkiError::Io { .. } => CentralError::from(error),
            error => {
                StoreError::Unsound { path: dir.to_owned(), why: format!("keys and certificates: {error}") }.into()
            }
        })?;
        let keys = ArcSwap::from_pointee(keys);
        let mut service = Self { store, keys, dir: dir.to_owned(), clock, writer: Mutex::new(()), upgraded: None };
        service.upgraded = service.bring_up_to_date(&meta)?;
        Ok(service)
    }

    /// What the operator must know, if [`Service::open`] has just converted the data of an older version.
    #[must_use]
    pub fn upgraded(&self) -> Option<&str> {
        self.upgraded.as_deref()
    }

    /// The current keys.
    #[must_use]
    pub fn keys(&self) -> Arc<Keys> {
        self.keys.load_full()
    }

    pub(super) fn set_keys(&self, keys: Keys) {
        self.keys.store(Arc::new(keys));
    }

    /// Answers a request document with a response document. A repeated request receives the same bytes again.
    ///
    /// # Errors
    /// [`CentralError::Refused`] when the request is wrong. All others are errors of central.
    pub fn answer(&self, request: &[u8]) -> Result<Vec<u8>> {
        self.answer_for(&Caller::on_prem(), request)
    }

    /// As [`Self::answer`], for a file that a user has uploaded. The user must be allowed to see its smart account.
    pub(super) fn answer_for(&self, caller: &Caller, request: &[u8]) -> Result<Vec<u8>> {
        let document = Unverified::parse(request)?;
        let _one_at_a_time = self.writer.lock();
        self.tidy_if_due()?;
        match document.typ() {
            RegistrationRequest::TYP => self.register(&document, caller),
            SyncRequest::TYP => self.synchronize(&document, caller),
            other => Err(refused(
                RefusalReason::Invalid,
                format!(
                    "a document of type {other:?} is not a request; send the file that the on-prem server exported"
                ),
            )),
        }
    }

    fn register(&self, document: &Unverified, caller: &Caller) -> Result<Vec<u8>> {
        let claims: RegistrationRequest = document.claims()?;
        let ca_key = ca::csr_public_key(&claims.ca_csr.0).map_err(DocumentError::from)?;
        let request: Verified<RegistrationRequest> = document.verify(&ca_key)?;
        let signed = document.signed_request()?;
        let body = &request.body;
        check_registration(body)?;
        caller.require(&body.smart_account)?;
        let mut change = self.begin(&caller.actor)?;
        let account = self.account(&body.server, &body.account)?;
        // A client that has not proved its right must not learn what exists here.
        if account.as_ref().is_none_or(|account| account.registration != request.digest) {
            self.permit(body, &signed, &ca_key, &mut change)?;
        }
        let by = signed.by;
        let mut server = self.store.get::<ServerRecord>(&ServerRecord::key(&body.server))?;
        server.iter().try_for_each(|server| check_key(server, &by))?;
        self.refuse_dropped(server.as_ref())?;
        let same_keys = |a: &AccountRecord| Ok::<_, CentralError>(ca::certificate_key(&a.ca_cert.0)? == ca_key);
        match &account {
            Some(account) if account.closed.is_some() => {
                if same_keys(account)? {
                    return Err(account_closed(account));
                }
                self.keep_closed(account, &mut change)?;
            }
            Some(account) if account.registration == request.digest => {
                return self.stored(&AccountRecord::registration_blob(&body.server, &body.account));
            }
            // The same keys are accepted before the first synchronization: this is a new life of a server that
            // never received the response.
            Some(account) if account.line.seq > 0 || !same_keys(account)? => return Err(account_exists(body)),
            _ => {}
        }
        let known = account.filter(|account| account.closed.is_none()).map(|account| account.id);
        if let Some(server) = &mut server {
            self.admit_registration(server, &request, known.is_some())?;
            server.key = Some(by.key.clone());
        }
        let server = server.unwrap_or_else(|| new_server(body, by.key, change.now));
        let signed = self.certify_registration(&request, known, server, &mut change)?;
        if caller.is_person() {
            change.audit("answer", &format!("registration of account {} of server {}", body.account, body.server));
        }
        self.finish(change)?;
        Ok(signed)
    }

    /// Changes all records for an accepted registration, and returns the response. `known` is the number of the
    /// account if it already has one.
    fn certify_registration(
        &self,
        request: &Verified<RegistrationRequest>,
        known: Option<u64>,
        mut server: ServerRecord,
        change: &mut Change,
    ) -> Result<Vec<u8>> {
        let (body, now) = (&request.body, change.now);
        let (smart_account, virtual_account) = self.bind(body, change)?;
        let id = known.unwrap_or(change.meta.last_id + 1);
        change.meta.last_id = change.meta.last_id.max(id);
        let chain = self.keys().certify_account(&body.ca_csr.0, id, &body.account, now)?;
        let (certificate, delegate) = self.certify_server(&body.server, body.certificate.as_ref(), change)?;
        let book = self.book_of(virtual_account)?;
        let (entitlements, proofs) = self.deliver(&book, &chain[0], now)?;
        let response = documents::text(&RegistrationResponse {
            version: documents::version_for(&entitlements),
            request: request.digest,
            server: body.server.clone(),
            account: body.account.clone(),
            smart_account_id: smart_account,
            virtual_account_id: book.account.id,
            ca_chain: chain.iter().cloned().map(Der).collect(),
            entitlements,
            certificate,
            delegate,
            time: now.0,
            proofs,
        });
        let signed = self.sign::<RegistrationResponse>(&response)?;
        let record = new_account(request, id, &chain, &response, now);
        change.batch.put(&AccountRecord::key(&body.server, &body.account), &record);
        change.batch.put_bytes(&AccountRecord::registration_blob(&body.server, &body.account), signed.clone());
        server.heard(now);
        change.batch.put(&ServerRecord::key(&body.server), &server);
        let message =
            format!("account {} registered for {}/{}", body.account, body.smart_account, body.virtual_account);
        change.note_account("account-registered", &record, message);
        Ok(signed)
    }

    /// Binds the virtual account, and creates it if necessary. Returns it after the id of its smart account.
    fn bind(&self, body: &RegistrationRequest, change: &mut Change) -> Result<(u64, VirtualAccount)> {
        let (smart, name) = (&body.smart_account, &body.virtual_account);
        let binding = Binding { server: body.server.clone(), account: body.account.clone() };
        let smart_account = self.store.get::<SmartAccount>(&SmartAccount::key(smart))?.ok_or_else(|| {
            refused(
                RefusalReason::SmartAccountUnknown,
                format!("there is no smart account {smart:?}; check its spelling with the vendor"),
            )
        })?;
        let key = VirtualAccount::key(smart, name);
        let mut account = match self.store.get::<VirtualAccount>(&key)? {
            Some(account) => account,
            None => self.new_virtual_account(change, smart, name)?,
        };
        if let Some(other) = account.bound.as_ref().filter(|b| **b != binding) {
            return Err(refused(
                RefusalReason::VirtualAccountBound,
                format!(
                    "virtual account {name:?} of {smart:?} is bound to account {:?} of another on-prem registration \
                     (server {}); choose another virtual account, or ask the vendor to release this one",
                    other.account, other.server
                ),
            ));
        }
        account.bound = Some(binding);
        change.batch.put(&key, &account);
        Ok((smart_account.id, account))
    }

    pub(super) fn new_virtual_account(
        &self,
        change: &mut Change,
        smart_account: &str,
        name: &str,
    ) -> Result<VirtualAccount> {
        let known = self.store.names(&["virtual-account", smart_account])?;
        let account = change.new_virtual_account(smart_account, name, known.len())?;
        check_distinct("virtual account", name, &known)?;
        let about = CentralEvent::about("virtual-account-created", smart_account, Some(&account.name));
        change.announce(CentralEvent { message: format!("Created virtual account {smart_account}/{name}."), ..about });
        Ok(account)
    }

    /// Moves an ended account to the history, because a new account has its name.
    fn keep_closed(&self, account: &AccountRecord, change: &mut Change) -> Result<()> {
        change.meta.last_id += 1;
        let kept = self.store.keys(&["closed", &account.server])?;
        if kept.len() >= AccountRecord::MAX_CLOSED
            && let Some(oldest) = kept.first()
        {
            change.batch.remove(oldest);
        }
        change.batch.put(&AccountRecord::closed_key(&account.server, change.meta.last_id), account);
        change.batch.remove(&AccountRecord::sync_blob(&account.server, &account.name));
        Ok(())
    }

    fn synchronize(&self, document: &Unverified, caller: &Caller) -> Result<Vec<u8>> {
        let FullSyncRequest { request: claims, shortfalls, .. } = document.claims()?;
        let unknown = || account_unknown(&claims);
        let mut account = self.account(&claims.server, &claims.account)?.ok_or_else(unknown)?;
        let signer = signer(&account, document, &claims)?;
        let signed = document.signed_request()?;
        let (request, by) = (Verified { body: claims, digest: signed.digest() }, signed.by);
        caller.require(&account.smart_account)?;
        let key = ServerRecord::key(&request.body.server);
        let mut server = self.store.get::<ServerRecord>(&key)?.ok_or_else(|| account_unknown(&request.body))?;
        self.admit_keys(&server, &mut account, &request, (&by, signer))?;
        self.refuse_dropped(Some(&server))?;
        check_sync(&request.body)?;
        if request.body.seq == account.line.seq && request.digest == account.line.request {
            return self.stored(&AccountRecord::sync_blob(&server.uid, &account.name));
        }
        if account.closed.is_some() && !request.body.closing {
            return Err(account_closed(&account));
        }
        self.admit_life(&mut server, request.body.life, &request.body.account, request.digest)?;
        self.admit_sequence(&server, &account, &request)?;
        server.key = Some(by.key);

        let mut change = self.begin(&caller.actor)?;
        if caller.is_person() {
            let (seq, name) = (request.body.seq, &account.name);
            change.audit("answer", &format!("synchronization {seq} of account {name} of server {}", server.uid));
        }
        server.heard(change.now);
        change.batch.put(&ServerRecord::key(&server.uid), &server);
        let signed = self.take_sync(&request, shortfalls, account, &mut change)?;
        self.finish(change)?;
        Ok(signed)
    }

    /// Changes all records of the account for an accepted synchronization, and returns the response.
    fn take_sync(
        &self,
        request: &Verified<SyncRequest>,
        shortfalls: Shortfalls,
        mut account: AccountRecord,
        change: &mut Change,
    ) -> Result<Vec<u8>> {
        let (body, now) = (&request.body, change.now);
        let (certificate, delegate) = self.certify_server(&account.server, body.certificate.as_ref(), change)?;
        let ca_chain = body.keys.as_ref().map(|keys| self.take_keys(&mut account, keys, now)).transpose()?;
        let totals = self.count_records(&account, &body.reports, change)?;
        let (mut conversions, mut delivered) = Default::default();
        // The virtual account of a closed account may be gone, or belong to another one.
        if account.closed.is_none() {
            let mut book = self.book(&account.smart_account, &account.virtual_account)?;
            self.note_freed_early(&account, &book, &body.freed_early, change)?;
            self.note_shortfalls(&book, shortfalls, change)?;
            conversions = self.convert(&mut book, &body.conversions, change)?;
            if !body.closing {
                delivered = self.deliver(&book, &account.ca_cert.0, now)?;
            }
        }
        let (entitlements, proofs) = delivered;
        let response = documents::text(&SyncResponse {
            version: documents::version_for(&entitlements),
            request: request.digest,
            server: account.server.clone(),
            account: account.name.clone(),
            seq: body.seq,
            entitlements,
            certificate,
            delegate,
            ca_chain: ca_chain.unwrap_or_default(),
            receipts: license::Receipts { conversions, totals },
            proofs,
            time: now.0,
        });
        let signed = self.sign::<SyncResponse>(&response)?;
        change.batch.put_bytes(&AccountRecord::sync_blob(&account.server, &account.name), signed.clone());
        account.line = Line {
            life: body.life,
            seq: body.seq,
            request: request.digest,
            response: Digest::of(response.as_bytes()),
            previous: body.previous,
            reopened: None,
            restored: None,
        };
        account.instances = body.instances;
        account.synchronized = Some(now);
        change.batch.put(&AccountRecord::usage_blob(&account.server, &account.name), &body.usage);
        // A later life of the server may repeat this, but an account ends only once.
        if body.closing && account.closed.is_none() {
            account.closed = Some(now);
            self.unbind(&account, change)?;
            let message = format!("account {} ended; its virtual account is free again", account.name);
            change.note_account("account-closed", &account, message);
        }
        change.batch.put(&AccountRecord::key(&account.server, &account.name), &account);
        Ok(signed)
    }

    /// Frees the virtual account of this account.
    pub(super) fn unbind(&self, account: &AccountRecord, change: &mut Change) -> Result<()> {
        let key = VirtualAccount::key(&account.smart_account, &account.virtual_account);
        let binding = Binding { server: account.server.clone(), account: account.name.clone() };
        if let Some(known) = self.store.get::<VirtualAccount>(&key)?
            && known.bound == Some(binding)
        {
            change.batch.put(&key, &VirtualAccount { bound: None, ..known });
        }
        Ok(())
    }

    /// Issues the certificate of a server for products, with the names that the server requests. The site may choose
    /// any names, because only its own products trust the issuer.
    fn certify_server(
        &self,
        uid: &str,
        asked: Option<&CertificateRequest>,
        change: &mut Change,
    ) -> Result<(Vec<Der>, Option<Der>)> {
        let Some(asked) = asked else { return Ok(Default::default()) };
        if asked.hosts.is_empty() || asked.hosts.len() > MAX_SERVER_HOSTS {
            let message =
                format!("a server's certificate has 1 to {MAX_SERVER_HOSTS} names, not {}", asked.hosts.len());
            return Err(refused(RefusalReason::Invalid, message));
        }
        let (issuer, above) = match self.store.get::<TlsIssuer>(&TlsIssuer::key(uid))? {
            Some(TlsIssuer { certificate, key, above }) => (Authority::from_parts(certificate.0, key.0.into())?, above),
            None => {
                let issuer = keys::tls_issuer(uid, change.now)?;
                let (certificate, key) = (Der(issuer.cert_der().to_vec()), Der(issuer.key_pkcs8().to_vec()));
                change.batch.put(&TlsIssuer::key(uid), &TlsIssuer { certificate, key, above: None });
                (issuer, None)
            }
        };
        let chain = keys::certify_server(&issuer, &asked.csr.0, &asked.common_name, &asked.hosts, change.now);
        let chain =
            chain.map_err(|error| refused(RefusalReason::Invalid, format!("the server's certificate: {error}")))?;
        let [leaf, issuer, delegate] = chain.map(Der);
        Ok(([leaf, issuer].into_iter().chain(above).collect(), Some(delegate)))
    }

    /// Makes these the keys of the account. Requests with the former keys are then refused. The new certificate of the
    /// CA has the same account number, by which products identify the account.
    fn take_keys(&self, account: &mut AccountRecord, keys: &NewKeys, now: Millis) -> Result<Vec<Der>> {
        let invalid = |error: PkiError| refused(RefusalReason::Invalid, format!("the account CA's request: {error}"));
        ca::csr_public_key(&keys.ca_csr.0).map_err(invalid)?;
        let chain = self.keys().certify_account(&keys.ca_csr.0, account.id, &account.name, now)?;
        account.ca_cert = Der(chain[0].clone());
        account.go_on_with(keys.signer_key.clone());
        Ok(chain.into_iter().map(Der).collect())
    }

    pub(super) fn meta(&self) -> Result<Meta> {
        let missing = || StoreError::Damaged { key: Meta::KEY.into(), why: "it is missing".into() };
        Ok(self.store.get(Meta::KEY)?.ok_or_else(missing)?)
    }

    pub(super) fn account(&self, server: &str, name: &str) -> Result<Option<AccountRecord>> {
        Ok(self.store.get(&AccountRecord::key(server, name))?)
    }

    fn stored(&self, blob: &str) -> Result<Vec<u8>> {
        let missing = || StoreError::Damaged { key: blob.replace('\0', "/"), why: "it is missing".into() };
        Ok(self.store.bytes(blob)?.ok_or_else(missing)?)
    }

    fn sign<T: Body>(&self, payload: &str) -> Result<Vec<u8>> {
        let keys = self.keys();
        let (key, chain) = keys.signer();
        Ok(documents::sign::<T>(payload, key, Header::default().with_chain(chain))?)
    }
}

fn new_server(body: &RegistrationRequest, key: Jwk, now: Millis) -> ServerRecord {
    ServerRecord {
        uid: body.server.clone(),
        key: Some(key),
        life: body.life,
        chosen: false,
        retired: Vec::new(),
        revoked: false,
        registered: now,
        last_contact: now,
        refused: Vec::new(),
        readopted: None,
        silence_noted: false,
    }
}

fn new_account(
    request: &Verified<RegistrationRequest>,
    id: u64,
    chain: &[Vec<u8>],
    response: &str,
    now: Millis,
) -> AccountRecord {
    let body = &request.body;
    AccountRecord {
        id,
        server: body.server.clone(),
        name: body.account.clone(),
        smart_account: body.smart_account.clone(),
        virtual_account: body.virtual_account.clone(),
        registered: now,
        registration: request.digest,
        ca_cert: Der(chain[0].clone()),
        signer_key: body.signer_key.clone(),
        former_signers: Vec::new(),
        line: Line {
            life: body.life,
            seq: 0,
            request: request.digest,
            response: Digest::of(response.as_bytes()),
            previous: Digest::default(),
            reopened: None,
            restored: None,
        },
        instances: 0,
        synchronized: None,
        closed: None,
    }
}
