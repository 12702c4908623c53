//! Central's signer of proofs, and a server that says whatever a rule wants.

use crate::run::Run;
use crate::server::{Reply, authority, leaf};
use agent::message::{PROOF, PROOF_TYP, Proofs, SignedAnswer};
use anyhow::{Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use license::{Entitlement, Millis};
use pki::ca::{Authority, Leaf, Purpose, csr};
use pki::jws::{Algorithm, Header, Jws, SigningKey};
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(crate) struct Vendor {
    pub key: SigningKey,
    pub chain: Vec<Vec<u8>>,
}

/// The certificate with which central signs.
pub(crate) fn central() -> Leaf {
    Leaf { uris: vec!["licraft:central".into()], ..leaf(Purpose::DocumentSigner, &[], machine::now()) }
}

/// `base` with these members added or replaced.
pub(crate) fn with(mut base: Value, members: &Value) -> Value {
    for (name, value) in members.as_object().into_iter().flatten() {
        base[name] = value.clone();
    }
    base
}

impl Vendor {
    pub fn new(root: &Authority, leaf: &Leaf) -> Result<Self> {
        Self::below(
            &authority(Algorithm::Es256, |csr| root.issue_ca(csr, "Issuing CA", machine::now(), 3_000, 1))?,
            leaf,
        )
    }

    pub fn below(ca: &Authority, leaf: &Leaf) -> Result<Self> {
        let key = SigningKey::generate(Algorithm::EdDsa)?;
        Ok(Self { chain: vec![ca.issue_leaf(&csr(&key, "central")?, leaf)?, ca.cert_der().into()], key })
    }

    /// Offers `payload` as the proof of BASE.
    pub fn proves(&self, payload: &Value) -> Result<Proofs> {
        self.signs(PROOF_TYP, payload)
    }

    pub fn signs(&self, typ: &str, payload: &Value) -> Result<Proofs> {
        self.signs_each(typ, [("BASE".to_owned(), payload.clone())])
    }

    /// The proofs of an account that has these licenses for ever.
    pub fn proves_all(&self, account: u64, licenses: &[Entitlement]) -> Result<Proofs> {
        let now = machine::now();
        let claim = |license: &Entitlement| {
            let quantity: u64 = license.terms.iter().map(|term| term.quantity).sum();
            json!({
                "account": format!("licraft:account:{account}"),
                "tag": license.tag,
                "issued": now.0,
                "expires": now.plus(180 * Millis::DAY).0,
                "policy": license.policy,
                "terms": [{"quantity": quantity, "start": 0, "end": null}],
            })
        };
        self.signs_each(PROOF_TYP, licenses.iter().map(|license| (license.tag.clone(), claim(license))))
    }

    fn signs_each(&self, typ: &str, payloads: impl IntoIterator<Item = (String, Value)>) -> Result<Proofs> {
        let mut licenses = BTreeMap::new();
        for (tag, payload) in payloads {
            licenses.insert(tag, Jws::sign(&self.key, Header::typ(typ), payload.to_string().as_bytes())?.compact());
        }
        Ok(Proofs { chain: self.chain.iter().map(|der| STANDARD.encode(der)).collect(), licenses })
    }
}

impl Run {
    /// The first step of each rule that is only for agents with `proof` in `can`.
    pub fn knows_proofs(&mut self) -> Result<()> {
        self.licensed("BASE=1")?;
        self.lacks_part = !self.saw("authorize")?["can"].as_array().is_some_and(|can| can.contains(&PROOF.into()));
        ensure!(!self.lacks_part, "the agent does not name {PROOF:?}");
        Ok(())
    }

    /// The start of a day in UTC. The run has begun on day 0.
    pub fn day(&self, number: i64) -> u64 {
        (self.begun.0 / Millis::DAY).saturating_add_signed(number) * Millis::DAY
    }

    pub fn pass_until(&mut self, time: u64) -> Result<()> {
        self.pass(time.saturating_sub(self.server.memory.now().0))
    }

    /// The payload of a proof: 10 of BASE in the edition `basic` until day `end`, with these changes to the policy.
    pub fn sold(&self, end: Option<i64>, policy: &Value) -> Value {
        let plain = json!({"over_use": "refuse", "attributes": {"edition": "basic"}, "grace_days": null, "later": [1]});
        json!({
            "account": format!("licraft:account:{}", self.server.account.0),
            "tag": "BASE",
            "issued": self.server.memory.now().0,
            "expires": self.day(180),
            "policy": with(plain, policy),
            "terms": [{"quantity": 10, "start": self.day(-400), "end": end.map(|end| self.day(end))}],
        })
    }

    /// A term of a proof that has begun, and whose grace period ends on day `stop`.
    pub fn term(&self, quantity: u64, end: i64, stop: i64) -> Value {
        json!({"quantity": quantity, "start": self.day(-400), "end": self.day(end), "grace_until": self.day(stop)})
    }

    /// A trial that has begun, and ends on day `end`.
    pub fn trial_term(&self, end: i64) -> Value {
        with(self.term(10, end, end), &json!({"trial": true}))
    }

    /// The proof of [`Self::sold`], with these terms.
    pub fn proof_of(&self, terms: &[Value], policy: &Value) -> Result<Option<Proofs>> {
        self.proof(&with(self.sold(None, policy), &json!({"terms": terms})))
    }

    pub fn proof(&self, payload: &Value) -> Result<Option<Proofs>> {
        Vendor::new(&self.server.root, &central())?.proves(payload).map(Some)
    }

    /// Signs `answer` with one license: 1 of BASE in the edition `enterprise`, with these `claims`, and all is well.
    pub fn claim(&self, answer: Value, claims: &Value, proofs: Option<Proofs>) -> Result<Reply> {
        let mut license = json!({"tag": "BASE", "name": "BASE", "count": 1, "status": "in-compliance"});
        license["attributes"] = json!({"edition": "enterprise"});
        let all = json!({"status": "authorized", "expires": self.day(900), "licenses": [with(license, claims)]});
        let SignedAnswer { jws, .. } = serde_json::from_slice(&self.server.signer.sign(&with(answer, &all))?.body)?;
        Ok(Reply { status: 200, body: serde_json::to_vec(&SignedAnswer { jws, proofs })? })
    }

    /// The agent asks for 1 of BASE, and must accept the answer of [`Self::claim`].
    pub fn grant(&mut self, claims: &Value, proofs: Option<Proofs>) -> Result<SignedAnswer> {
        let sent = self.sends("request BASE=1", "authorize")?;
        let answer = self.execute(&sent)?.json();
        let reply = self.claim(answer, claims, proofs)?;
        self.note(format!("  the server claims {claims}"));
        self.reply(sent, &reply);
        ensure!(self.next()?.is_err_and(|line| line.starts_with("ok")), "the answer was not accepted");
        Ok(serde_json::from_slice(&reply.body)?)
    }

    /// The same, with the proofs that the server has, which set no limit.
    pub fn grant_proven(&mut self, claims: &Value) -> Result<SignedAnswer> {
        self.grant(claims, Some(self.server.signer.proofs.clone()))
    }

    /// The same, with the genuine proof of [`Self::sold`].
    pub fn grant_sold(&mut self, claims: &Value, end: Option<i64>, policy: &Value) -> Result<SignedAnswer> {
        self.note(format!("10 are sold until day {end:?}, with {policy}"));
        self.grant(claims, self.proof(&self.sold(end, policy))?)
    }

    /// BASE has this count and status.
    pub fn shows(&mut self, count: u64, status: &str) -> Result<()> {
        self.says("count BASE", &count.to_string())?;
        self.says("license BASE status", status)
    }

    /// BASE has this day as `paidUntil` or `validUntil`.
    pub fn shows_day(&mut self, member: &str, day: i64) -> Result<()> {
        self.says(&format!("license BASE {member}"), &format!("{}T00:00:00Z", Millis(self.day(day)).day()))
    }

    /// BASE was the only license, and gives nothing.
    pub fn shows_ended(&mut self, status: &str) -> Result<()> {
        self.shows(0, status)?;
        ensure!(self.value("attribute BASE edition")?.is_empty(), "a license that has ended shows attributes");
        self.says("state", "expired")?;
        self.says("may-restrict", "true")
    }
}
