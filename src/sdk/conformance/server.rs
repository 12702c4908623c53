//! The real rules and the real product port of a server, in memory, with a clock that can be moved.

use crate::vendor::{Vendor, central};
use agent::message::{ANSWER_TYP, PATHS, Proofs, SignedAnswer, thumbprint};
use anyhow::{Context, Result, bail, ensure};
use ledger::{Ledger, MemoryLedger};
use license::{
    AccountId, AccountKeys, AccountRequest, Billing, CaLink, ClusterCa, Command, Entitlement, MAX_FORMER_CAS, Member,
    Meter, Millis, Outcome, OverUse, Policy, Receipts, Resealed, Role, ServerCertificate, State, Term, TermEnds, Token,
    User,
};
use pki::PkiError;
use pki::ca::{Authority, Leaf, Purpose, csr};
use pki::jws::{Algorithm, Header, Jws, SigningKey};
use pki::seal::{Sealer, fresh_key};
use product::{ProductContext, Serving};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use tower::ServiceExt;

pub const TOKEN: &str = "the-token-of-the-conformance-run";
pub(crate) const JOB_TOKEN: &str = "the-token-for-jobs";
/// The lease of SEAT and VIEWER, in milliseconds. BASE and EXTRA are plain licenses, and TRAFFIC has a meter.
pub const LEASE: u64 = 60 * Millis::MINUTE;

/// Applies a command. Returns the id or the number that it has made, or 0.
pub fn must(memory: &MemoryLedger, command: Command) -> Result<u64> {
    match memory.apply(command) {
        Outcome::Refused(refusal) => bail!("the server of the run has refused a command: {}", refusal.message),
        Outcome::Created(id) | Outcome::SyncBegun { seq: id } => Ok(id),
        _ => Ok(0),
    }
}

/// An authority with its own key, certified from its request.
pub fn authority(algorithm: Algorithm, certify: impl FnOnce(&[u8]) -> Result<Vec<u8>, PkiError>) -> Result<Authority> {
    let key = SigningKey::generate(algorithm)?;
    Ok(Authority::from_parts(certify(&csr(&key, "CA")?)?, key.to_pkcs8_der()?)?)
}

/// A certificate that is valid from a day before `now`, for 2,000 days.
#[must_use]
pub fn leaf(purpose: Purpose, hosts: &[&str], now: Millis) -> Leaf {
    Leaf {
        common_name: format!("TEST {purpose:?}"),
        purpose,
        hosts: hosts.iter().map(ToString::to_string).collect(),
        uris: Vec::new(),
        crl: None,
        serial: pki::random::bytes(),
        not_before: Millis(now.0 - Millis::DAY),
        not_after: now.plus(2_000 * Millis::DAY),
    }
}

/// What a server has after a restore from `backup`.
#[must_use]
pub fn restored(backup: &State, now: Millis) -> State {
    let member = Member {
        node_id: 1,
        name: "restored".into(),
        public_address: "127.0.0.1".into(),
        cluster_address: "127.0.0.1:7441".into(),
        witness: false,
        key_hash: [1; 32],
        joined: Millis(0),
        retired: None,
    };
    backup.clone().restored(now, 1, member)
}

/// A key that signs answers, with its chain up to the root.
pub(crate) struct Signer {
    pub key: SigningKey,
    pub ca: Authority,
    pub chain: Vec<Vec<u8>>,
    /// The vendor's proofs of all licenses of its account.
    pub proofs: Proofs,
}

impl Signer {
    pub fn new(root: &Authority, account: u64, algorithm: Algorithm, leaf: &Leaf) -> Result<Self> {
        let (now, key) = (machine::now(), SigningKey::generate(algorithm)?);
        let issuing = authority(Algorithm::Es256, |csr| root.issue_ca(csr, "Issuing CA", now, 3_000, 1))?;
        let ca = authority(algorithm, |csr| issuing.issue_account_ca(csr, "Account CA", account, now, 3_000))?;
        let own = ca.issue_leaf(&csr(&key, "signer")?, leaf)?;
        let chain = [&own, ca.cert_der(), issuing.cert_der(), root.cert_der()].map(<[u8]>::to_vec).into();
        Ok(Self { key, ca, chain, proofs: Vendor::new(root, &central())?.proves_all(account, &entitlements())? })
    }

    pub fn header(&self) -> Header {
        Header::typ(ANSWER_TYP).with_kid(thumbprint(&self.chain[0])).with_chain(self.chain.iter().map(Vec::as_slice))
    }

    pub fn sign(&self, payload: &Value) -> Result<Reply> {
        self.sign_with(self.header(), payload)
    }

    pub fn sign_with(&self, header: Header, payload: &Value) -> Result<Reply> {
        let jws = Jws::sign(&self.key, header, payload.to_string().as_bytes())?;
        let proofs = (payload["type"] == "authorized").then(|| self.proofs.clone());
        let body = serde_json::to_vec(&SignedAnswer { jws, proofs })?;
        Ok(Reply { status: payload["status"].as_u64().unwrap_or(200).try_into()?, body })
    }
}

#[derive(Clone, Debug)]
pub struct Reply {
    pub status: u16,
    pub body: Vec<u8>,
}

impl Reply {
    /// An unsigned error.
    pub(crate) fn problem(status: u16, code: &str) -> Self {
        let problem = serde_json::json!({"type": format!("urn:licraft:problem:{code}"), "title": code, "status": status, "detail": "a test", "code": code});
        Self { status, body: problem.to_string().into() }
    }

    /// The payload, or the unsigned error.
    pub(crate) fn json(&self) -> Value {
        let mut body: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        if let Some(fields) = body.as_object_mut() {
            fields.remove("authorized");
            fields.remove("proofs");
        }
        let payload = serde_json::from_value::<Jws>(body.clone()).ok().and_then(|jws| jws.payload_unverified().ok());
        payload.map_or(body, |payload| serde_json::from_slice(&payload).unwrap_or_default())
    }

    /// The response to the request that a registration has carried.
    pub(crate) fn authorized(&self) -> Option<Self> {
        let body: Value = serde_json::from_slice(&self.body).ok()?;
        Some(Self { status: self.status, body: body.get("authorized")?.to_string().into() })
    }

    /// As a changed server sends it.
    pub(crate) fn without_proofs(&self) -> Result<Self> {
        let mut body: Value = serde_json::from_slice(&self.body)?;
        if let Some(fields) = body.as_object_mut() {
            fields.remove("proofs");
        }
        Ok(Self { status: self.status, body: body.to_string().into() })
    }

    pub(crate) fn with_authorized(&self, authorized: &Self) -> Result<Self> {
        let mut body: Value = serde_json::from_slice(&self.body)?;
        body["authorized"] = serde_json::from_slice(&authorized.body)?;
        Ok(Self { status: self.status, body: body.to_string().into() })
    }
}

pub struct Server {
    pub memory: Arc<MemoryLedger>,
    pub(crate) root: Authority,
    pub(crate) signer: Signer,
    pub(crate) account: AccountId,
    /// A token with the mark of `root`.
    pub(crate) marked_token: String,
    context: ProductContext,
    router: axum::Router,
    runtime: tokio::runtime::Runtime,
}

impl Server {
    /// A server with one account and its [`TOKEN`].
    pub fn new() -> Result<Self> {
        let (memory, sealer, now) = (MemoryLedger::new(Arc::new(machine::now), ()), Sealer::generate(), machine::now());
        let password = sealer.seal(User::PASSWORD_CONTEXT, b"no password has this hash");
        let administrator = User::new("admin".into(), Role::SystemAdministrator, password, false);
        must(
            &memory,
            Command::Initialize { server_uid: "00".repeat(16), administrator, data_version: license::DATA_VERSION },
        )?;
        let request = AccountRequest {
            name: "TEST".into(),
            smart_account: "Customer".into(),
            virtual_account: "Site".into(),
            ..AccountRequest::default()
        };
        let account = AccountId(must(&memory, Command::RequestAccount(request))?);

        let root = Authority::self_signed("Vendor Root", 3_000, now)?;
        let signer = Signer::new(&root, account.0, Algorithm::Es256, &leaf(Purpose::DocumentSigner, &[], now))?;
        let keys = AccountKeys {
            ca_csr: vec![1],
            ca_key: sealer.seal(AccountKeys::CA_KEY_CONTEXT, signer.ca.key_pkcs8()),
            signer_key: sealer.seal(AccountKeys::SIGNER_KEY_CONTEXT, &signer.key.to_pkcs8_der()?),
            ca_chain: Vec::new(),
            signer_cert: Vec::new(),
        };
        must(&memory, Command::ApproveAccount { account, keys })?;
        let Proofs { chain, licenses } = signer.proofs.clone();
        let activate = Command::ActivateAccount {
            account,
            ca_chain: signer.chain[1..].into(),
            signer_cert: signer.chain[0].clone(),
            entitlements: entitlements(),
            response: [0; 32],
            signed: None,
            proofs: license::Proofs { chain, licenses },
            term_ends: Default::default(),
        };
        must(&memory, activate)?;
        let va = memory.state().account(account).context("no account")?.default_va;
        let token = |text: &str, is_for_jobs| Command::CreateToken {
            va,
            hash: product::token_hash(text),
            sealed: sealer.seal(Token::CONTEXT, text.as_bytes()),
            description: String::new(),
            expires_days: 365,
            max_uses: 0,
            export_controlled: false,
            replaces: None,
            is_for_jobs,
            never_expires: false,
            user: String::new(),
            group: None,
        };
        must(&memory, token(TOKEN, false))?;
        must(&memory, token(JOB_TOKEN, true))?;
        let marked_token = agent::marked_token(root.cert_der(), &"m".repeat(43));
        must(&memory, token(&marked_token, false))?;

        let clock = memory.clone();
        let context = ProductContext {
            ledger: memory.clone(),
            serving: Arc::new(Serving::Active),
            sealer,
            metrics: Arc::default(),
            clock: Arc::new(move || clock.now()),
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
        Ok(Self {
            memory,
            root,
            signer,
            account,
            marked_token,
            router: product::router(context.clone()),
            context,
            runtime,
        })
    }

    /// The vendor adds these licenses to the usual ones, or changes them, and the server synchronizes.
    pub(crate) fn sell(&mut self, more: Vec<Entitlement>) -> Result<()> {
        let account = self.account;
        let entitlements = [entitlements(), more].concat();
        self.signer.proofs = Vendor::new(&self.root, &central())?.proves_all(account.0, &entitlements)?;
        let Proofs { chain, licenses } = self.signer.proofs.clone();
        let seq = must(&self.memory, Command::BeginSync { account })?;
        let complete = Command::CompleteSync {
            account,
            seq,
            entitlements,
            response: pki::random::bytes(),
            signed: None,
            certified: None,
            receipts: Receipts::default(),
            proofs: license::Proofs { chain, licenses },
            term_ends: TermEnds::default(),
            lost_after: None,
        };
        must(&self.memory, complete).map(drop)
    }

    /// Another node takes over, with this state.
    pub fn continue_from(&mut self, state: Arc<State>) {
        self.memory.replace(state);
        self.router = product::router(self.context.clone());
    }

    /// Replaces the keys as a cluster does. Returns the TLS CA that follows `former`.
    pub(crate) fn rotate_keys(&self, former: &Authority) -> Result<Authority> {
        let sealer = &self.context.sealer;
        let previous = sealer.in_force();
        let key = sealer.add(fresh_key());
        ensure!(sealer.put_in_force(key), "the server of the run has lost its new key");

        let now = machine::now();
        let ca = Authority::self_signed(&format!("TLS CA {}", hex::encode(key)), 3_000, now)?;
        let link = former.cross_sign(&ca, now, 3_000, u8::try_from(MAX_FORMER_CAS)?)?;
        let cluster_ca = ClusterCa {
            certificate: ca.cert_der().into(),
            bridges: Vec::new(),
            key: sealer.seal(ServerCertificate::CA_KEY_CONTEXT, ca.key_pkcs8()),
        };
        let ca_link = Some(CaLink { former: former.cert_der().into(), link: link.clone() });
        must(
            &self.memory,
            Command::BeginResealing {
                key,
                previous,
                cluster_ca,
                server_key: None,
                node_keys: BTreeMap::new(),
                ca_link,
            },
        )?;

        let mut secrets = Vec::new();
        for (place, old) in self.state().sealed_before() {
            let new = sealer.seal(place.context(), &sealer.open(place.context(), old)?);
            secrets.push(Resealed { place, old: old.clone(), new });
        }
        must(&self.memory, Command::Reseal { secrets })?;
        must(&self.memory, Command::EndResealing { key })?;
        Ok(Authority::from_parts(link, ca.key_pkcs8().to_vec().into())?)
    }

    pub fn answer(&self, body: &[u8]) -> Result<Reply> {
        self.runtime.block_on(async {
            let request = axum::http::Request::post(PATHS[0]).body(axum::body::Body::from(body.to_vec()))?;
            let (head, body) = self.router.clone().oneshot(request).await?.into_parts();
            Ok(Reply { status: head.status.into(), body: axum::body::to_bytes(body, usize::MAX).await?.into() })
        })
    }

    pub(crate) fn answer_file(&self, file: &[u8]) -> Result<Reply> {
        match self.runtime.block_on(product::Files::new(self.context.clone(), "admin", None).answer(file)) {
            Ok(answer) => Ok(Reply { status: 200, body: answer.document.into() }),
            Err(problem) => bail!("the server does not take the file: {}", problem.detail),
        }
    }

    #[must_use]
    pub fn state(&self) -> Arc<State> {
        self.memory.state()
    }

    #[must_use]
    pub fn in_use(&self, tag: &str) -> u64 {
        let state = self.state();
        let pool = || state.pool(state.account(self.account)?.default_va, state.license_by_tag(self.account, tag)?.id);
        pool().map_or(0, |pool| pool.in_use)
    }
}

fn entitlements() -> Vec<Entitlement> {
    let meter = Meter { unit: "GB".into(), period: Default::default(), first_report_days: 30, report_days: 30 };
    let policies = [
        ("BASE", Policy { attributes: [("edition".into(), "pro".into())].into(), ..Policy::default() }),
        ("EXTRA", Policy::default()),
        (
            "SEAT",
            Policy {
                over_use: OverUse::Refuse,
                lease_seconds: LEASE / 1_000,
                borrow_days: Some(7),
                ..Policy::default()
            },
        ),
        ("VIEWER", Policy { lease_seconds: LEASE / 1_000, ..Policy::default() }),
        ("TRAFFIC", Policy { meter: Some(meter), ..Policy::default() }),
    ];
    policies.map(|(tag, policy)| entitlement(tag, 10, policy)).into()
}

/// A perpetual license.
pub(crate) fn entitlement(tag: &str, quantity: u64, policy: Policy) -> Entitlement {
    Entitlement {
        tag: tag.into(),
        name: tag.into(),
        export_controlled: false,
        terms: vec![Term { quantity, start: Millis(0), end: None, billing: Billing::Prepaid, series: 0 }],
        covered_by: Vec::new(),
        policy,
    }
}
