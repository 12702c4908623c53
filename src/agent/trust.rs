//! Decides which answers an agent trusts: the chain of the signer must end at the pinned vendor root.

use super::AgentError;
use super::record::CertificateRecord;
use crate::message::{ANSWER_TYP, Answer, AnswerBody, LicenseAnswer, SignedAnswer, thumbprint};
use crate::proof::Genuine;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD as B64};
use crypto::certificate::{ACCOUNT_URI, certificate_key, certificates_from_pem, fingerprint, uris, validity};
use crypto::chain::{Use, issuer};
use crypto::jws::{Header, Jws, PublicKey};
use crypto::sha256;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// How the agent knows the vendor root.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RootPin {
    /// The root itself, as DER.
    Certificate(Vec<u8>),
    /// SHA-256 of the root's DER. The first answer contains the root, and it must match.
    Fingerprint([u8; 32]),
    /// The root of the first answer is pinned, and no license needs a proof. The product then also runs on licenses from
    /// a central that the customer has started.
    Any,
}

impl RootPin {
    /// Reads a fingerprint, PEM whose last certificate is the root, or the word `any`.
    ///
    /// # Errors
    /// When it is none of these.
    pub fn read(text: &str) -> Result<Self, AgentError> {
        match text {
            "" => Err(missing_root()),
            "any" => Ok(Self::Any),
            _ if text.contains("-----BEGIN") => {
                Ok(Self::Certificate(certificates_from_pem(text.as_bytes())?.pop().unwrap_or_default()))
            }
            _ => input::typed::fingerprint(text).map(Self::Fingerprint).ok_or_else(|| {
                let why =
                    "expected the text of vendor-root.pem, its SHA-256 fingerprint or \"any\", not the name of a file";
                AgentError::invalid("the vendor root", why)
            }),
        }
    }

    /// The SHA-256 of the root. `None` for any vendor.
    #[doc(hidden)]
    #[must_use]
    pub fn fingerprint(&self) -> Option<[u8; 32]> {
        match self {
            Self::Certificate(der) => Some(sha256(der)),
            Self::Fingerprint(fingerprint) => Some(*fingerprint),
            Self::Any => None,
        }
    }

    /// Reads a fingerprint of 64 hexadecimal digits, with or without colons.
    ///
    /// # Errors
    /// When the text is not a fingerprint.
    pub fn from_fingerprint(text: &str) -> Result<Self, AgentError> {
        input::typed::fingerprint(text).map(Self::Fingerprint).ok_or_else(|| AgentError::Invalid {
            what: "the root fingerprint".into(),
            why: "expected SHA-256 as 64 hexadecimal digits, not the name of a file".into(),
        })
    }
}

pub(super) fn missing_root() -> AgentError {
    AgentError::invalid(
        "the vendor root is missing",
        "build the text of your vendor-root.pem into the product as the setting `root`, or set it to \"any\" \
         (`RootPin::Any` in Rust) to accept the licenses of every vendor",
    )
}

/// The pinned root and the newest signer.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Trust {
    /// base64 of the root's DER. `None` before the first answer if the agent has only a fingerprint or nothing.
    root: Option<Arc<str>>,
    /// The required SHA-256 of the root, in hexadecimal digits.
    fingerprint: Option<String>,
    /// The chain of the signer, base64 of DER, leaf first.
    pub chain: Arc<[String]>,
    /// The account of this product, from the certificate of the account's CA. Other accounts below the
    /// same root are not trusted.
    account: Option<String>,
    /// The result of the last check of `chain`.
    #[serde(skip)]
    checked: Option<Arc<Signer>>,
    #[cfg(feature = "simulation")]
    #[serde(skip)]
    pub skips_signature: bool,
}

#[derive(Debug)]
struct Signer {
    kid: String,
    key: PublicKey,
    account: Option<String>,
    valid: std::ops::Range<u64>,
}

impl Trust {
    /// Pins a root. If it differs from the old one, the signer is also forgotten.
    pub(super) fn pin(&mut self, pin: RootPin) -> Result<(), AgentError> {
        let (root, fingerprint) = match pin {
            RootPin::Certificate(der) => {
                certificate_key(&der)?;
                (Some(STANDARD.encode(&der).into()), hex::encode(sha256(&der)))
            }
            RootPin::Fingerprint(hash) => (None, hex::encode(hash)),
            RootPin::Any => return Ok(()),
        };
        // The stored root and the stored fingerprint can each have been changed.
        let fits = |stored: &str| decode(stored).is_ok_and(|der| hex::encode(sha256(&der)) == fingerprint);
        if self.fingerprint.as_ref() != Some(&fingerprint) || !self.root.as_deref().is_none_or(fits) {
            *self = Self { root, fingerprint: Some(fingerprint), ..Self::default() };
        }
        Ok(())
    }

    /// The same root, without the account of this product.
    pub(super) fn for_any_account(&self) -> Self {
        Self { account: None, ..self.clone() }
    }

    /// The vendor mark of the pinned root.
    pub(super) fn mark(&self) -> Option<String> {
        input::typed::fingerprint(self.fingerprint.as_deref()?).map(|fingerprint| crate::mark::mark(&fingerprint))
    }

    /// The fingerprint of the root in use.
    pub(super) fn root_fingerprint(&self) -> Option<String> {
        Some(fingerprint(&decode(self.root.as_deref()?).ok()?))
    }

    /// The SHA-256 of the root in hexadecimal digits. A fingerprint gives it even before the first response.
    pub(super) fn root_hash(&self) -> Option<String> {
        self.fingerprint.clone().or_else(|| Some(self.root_fingerprint()?.replace(':', "")))
    }

    /// The thumbprint of the known signer. The request contains it, so that the server can leave out the chain.
    pub(super) fn signer(&self) -> Option<String> {
        self.checked
            .as_ref()
            .map(|signer| signer.kid.clone())
            .or_else(|| decode(self.chain.first()?).ok().map(|der| thumbprint(&der)))
    }

    /// Reads the answer if a trusted signer signed it and it answers the request whose payload has the
    /// SHA-256 `request`. A `newcomer` sends the token of an account, so it accepts any account as the signer.
    /// Certificates must be valid at the time in the answer, or at `newest` if that is later.
    pub(super) fn verify(
        &mut self,
        jws: &Jws,
        request: &[u8; 32],
        newcomer: bool,
        newest: u64,
    ) -> Result<Answer<'static>, AgentError> {
        let mut accepted = self.clone();
        let (answer, signer) = accepted.read(jws, newcomer, newest)?;
        if answer.request != B64.encode(request) {
            return Err(untrusted("it answers another request"));
        }
        // A product that registered with format 1 learns its account with an authorization.
        let learns = self.account.is_none() && matches!(answer.body, AnswerBody::Authorized(_));
        if learns || matches!(answer.body, AnswerBody::Registered(_) | AnswerBody::Reported(_)) {
            accepted.account.clone_from(&signer.account);
        }
        // The product keeps the signer of its own account until another one has accepted it.
        if accepted.account.is_none() || accepted.account == signer.account {
            *self = accepted;
        }
        Ok(answer)
    }

    /// Reads a stored answer again, at its own time. Also returns the trust with its signer.
    pub(super) fn verify_stored(
        &self,
        jws: &Jws,
        chain: &Arc<[String]>,
    ) -> Result<(Answer<'static>, Self), AgentError> {
        let mut then = Self { chain: chain.clone(), checked: None, ..self.clone() };
        Ok((then.read(jws, false, 0)?.0, then))
    }

    /// Checks the proofs in the answer that was verified last. Nothing can be proven for a signer without an account.
    pub(super) fn proofs(&self, body: &SignedAnswer, licenses: &[LicenseAnswer<'_>]) -> Result<Genuine, AgentError> {
        let account = self.checked.as_ref().and_then(|signer| signer.account.as_deref());
        match (&body.proofs, self.root.as_deref(), account) {
            (Some(proofs), Some(root), Some(account)) => proofs.genuine(licenses, &decode(root)?, account),
            _ => Ok(Genuine::new()),
        }
    }

    /// Checks who has signed an answer, and takes that signer even if a later check fails.
    fn read(&mut self, jws: &Jws, newcomer: bool, newest: u64) -> Result<(Answer<'static>, Arc<Signer>), AgentError> {
        let header = jws.header()?;
        if header.typ.as_deref() != Some(ANSWER_TYP) {
            return Err(untrusted(format!("its typ is not {ANSWER_TYP}")));
        }
        let answer: Answer<'static> = serde_json::from_slice(&jws.payload_unverified()?)
            .map_err(|e| untrusted(format!("its payload is not an answer: {e}")))?;
        let known = self.chain.clone();
        let signer = self.accept_chain(header.x5c.as_deref().unwrap_or(&known), newest.max(answer.time))?;
        if header.kid.as_ref() != Some(&signer.kid) {
            return Err(untrusted("it is signed by another signer than its certificates show"));
        }
        if !newcomer && self.account.is_some() && self.account != signer.account {
            return Err(untrusted("it comes from another account than the one of this product"));
        }
        self.check_signature(jws, &header, &signer.key)?;
        Ok((answer, signer))
    }

    fn check_signature(&self, jws: &Jws, header: &Header, key: &PublicKey) -> Result<(), AgentError> {
        #[cfg(feature = "simulation")]
        if self.skips_signature {
            return Ok(());
        }
        jws.check(header, key).map_err(untrusted)
    }

    /// Accepts the chain if it ends at the pinned root. Without a pin, it pins the root of the first chain
    /// (trust on first use): a server that is forged at that moment, TLS included, is trusted from then on.
    fn accept_chain(&mut self, texts: &[String], time: u64) -> Result<Arc<Signer>, AgentError> {
        if let Some(known) = self.checked.as_ref().filter(|known| *self.chain == *texts && known.valid.contains(&time))
        {
            return Ok(known.clone());
        }
        let chain = texts.iter().map(decode).collect::<Result<Vec<_>, _>>()?;
        let [signer, .., last] = &chain[..] else { return Err(untrusted("it names a signer but shows no chain")) };
        let root = self.root.as_deref().map_or_else(|| Ok(last.clone()), decode)?;
        let other = self.fingerprint.as_ref().is_some_and(|pinned| *pinned != hex::encode(sha256(last)));
        let issuer = issuer(signer, &chain[1..], std::slice::from_ref(&root), time, Use::DocumentSigner);
        if other && (self.root.is_none() || self.chain.is_empty() && issuer.is_err()) {
            return Err(AgentError::Mismatch(format!(
                "its vendor root is {}, not the trusted one; check the product's root, or use a connection string of \
                 its vendor",
                fingerprint(last)
            )));
        }
        let names = issuer.map_err(untrusted)?.map_or(Ok(Vec::new()), |issuer| uris(&issuer))?;
        let account = names.into_iter().find(|name| name.starts_with(ACCOUNT_URI));
        // An agent of format 1 has accepted chains that name no account. The one that it has stored goes on.
        if account.is_none() && *self.chain != *texts {
            return Err(untrusted("its signer belongs to no account"));
        }
        let end = chain.iter().try_fold(u64::MAX, |end, der| validity(der).map(|[_, own]| end.min(own)))?;
        let signer = Signer { kid: thumbprint(signer), key: certificate_key(signer)?, account, valid: time..end };
        (self.root, self.fingerprint) = (Some(STANDARD.encode(&root).into()), Some(hex::encode(sha256(&root))));
        self.chain = texts.into();
        Ok(self.checked.insert(signer.into()).clone())
    }
}

/// Reads the ID certificate of a trusted answer. It must be for our key.
pub(super) fn id_certificate(text: &str, key: &PublicKey) -> Result<CertificateRecord, AgentError> {
    let der = decode(text)?;
    if certificate_key(&der)? != *key {
        return Err(untrusted("the ID certificate is for another key"));
    }
    let [not_before, not_after] = validity(&der)?;
    Ok(CertificateRecord { der: text.to_owned(), not_before, not_after })
}

pub(super) fn untrusted(why: impl ToString) -> AgentError {
    AgentError::Untrusted(why.to_string())
}

pub(super) fn decode(text: impl AsRef<[u8]>) -> Result<Vec<u8>, AgentError> {
    STANDARD.decode(text).map_err(|_| AgentError::Untrusted("a certificate is not base64".into()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::RegisteredAnswer;
    use license::Millis;
    use pki::ca::{Authority, Leaf, Purpose, csr};
    use pki::jws::{Algorithm, SigningKey};

    const NOW: Millis = Millis(1_760_000_000_000);

    /// The key that signs the answers of an account, with its chain up to the root.
    struct Signer(SigningKey, Vec<Vec<u8>>);

    impl Signer {
        fn of(root: &Authority, account: u64) -> Self {
            let [ca_key, key] = [Algorithm::EdDsa; 2].map(|algorithm| SigningKey::generate(algorithm).unwrap());
            let cert = root.issue_account_ca(&csr(&ca_key, "CA").unwrap(), "Account", account, NOW, 1_000).unwrap();
            let ca = Authority::from_parts(cert.clone(), ca_key.to_pkcs8_der().unwrap()).unwrap();
            let leaf = Leaf {
                common_name: "answers".into(),
                purpose: Purpose::DocumentSigner,
                hosts: Vec::new(),
                uris: Vec::new(),
                crl: None,
                serial: [1; 16],
                not_before: NOW,
                not_after: NOW.plus(Millis::DAY),
            };
            let signer = ca.issue_leaf(&csr(&key, "x").unwrap(), &leaf).unwrap();
            Self(key, vec![signer, cert, root.cert_der().to_vec()])
        }

        fn answer(&self, body: AnswerBody<'_>) -> Jws {
            let answer = serde_json::to_vec(&Answer::new(&sha256(b"asked"), NOW.0, body)).unwrap();
            let header = Header::typ(ANSWER_TYP).with_kid(thumbprint(&self.1[0]));
            let header = header.with_chain(self.1.iter().map(Vec::as_slice));
            Jws::sign(&self.0, header, &answer).unwrap()
        }
    }

    fn registered() -> AnswerBody<'static> {
        let (text, certificate) = (|text: &'static str| text.into(), "".into());
        let (instance, account, virtual_account) = (text("1"), text("A"), text("Default"));
        let (repeated, export_controlled) = (false, false);
        AnswerBody::Registered(RegisteredAnswer {
            instance,
            repeated,
            number: None,
            account,
            virtual_account,
            export_controlled,
            certificate,
        })
    }

    #[test]
    fn each_vector_is_refused_at_its_step() {
        let vectors: serde_json::Value =
            serde_json::from_str(include_str!("../../tests/data/vectors/product/verification.json")).unwrap();
        let text = |name: &str| vectors[name].as_str().unwrap().to_owned();
        for vector in vectors["answers"].as_array().unwrap() {
            let mut trust =
                Trust { root: Some(text("vendor_root").into()), account: Some(text("account")), ..Trust::default() };
            let (request, newest) =
                (sha256(text("request_payload").as_bytes()), vectors["newest_time"].as_u64().unwrap());
            let said = trust
                .verify(&Jws::deserialize(&vector["jws"]).unwrap(), &request, false, newest)
                .map_or_else(|error| error.to_string(), |_| "accepted".into());
            let expected = match vector["refuse"].as_str() {
                None => "accepted",
                Some("typ") => "its typ",
                Some("kid") => "another signer",
                Some("chain") => "UnknownIssuer",
                Some("dates") => "a clock is wrong",
                Some("usage") => "Eku",
                Some("alg") => "says alg",
                Some("signature") => "signature does not match",
                Some(other) => &format!("another {other}"),
            };
            assert!(said.contains(expected), "{}: {said}", vector["description"]);
        }
    }

    #[test]
    fn another_account_below_the_same_root_is_trusted_only_with_its_token() {
        let root = Authority::self_signed("Vendor Root", 7_300, NOW).unwrap();
        let (own, other) = (Signer::of(&root, 1), Signer::of(&root, 2));
        let mut trust = Trust::default();
        trust.pin(RootPin::Certificate(root.cert_der().to_vec())).unwrap();
        let mut hears = |signer: &Signer, newcomer| {
            trust.verify(&signer.answer(registered()), &sha256(b"asked"), newcomer, NOW.0 + 1).map(drop)
        };
        hears(&own, true).unwrap();
        hears(&own, false).unwrap();
        assert!(hears(&other, false).unwrap_err().to_string().contains("another account"));

        // It does not help to send the certificate of the right CA together with the path of the other one.
        let mut path = other.1.clone();
        path.insert(1, own.1[1].clone());
        hears(&Signer(SigningKey::from_pkcs8_der(&other.0.to_pkcs8_der().unwrap()).unwrap(), path), false).unwrap_err();

        // Another key of the same account.
        hears(&Signer::of(&root, 1), false).unwrap();
        // The operator has given a token of the other account.
        hears(&other, true).unwrap();
        hears(&own, false).unwrap_err();
    }
}
