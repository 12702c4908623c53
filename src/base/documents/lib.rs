//! The signed documents: requests of an on-prem server and central's responses, as flattened JWS JSON (RFC 7515,
//! 7.2.2). Signatures and digests are made and checked over the sent bytes, which may have fields of a newer version.

mod attestation;
mod body;
mod introduction;
mod invitation;
mod owner;
mod pasted;
mod recovery;
mod refusal;
mod terms;
mod vendor_string;

pub use attestation::Attestation;
pub use body::*;
pub use introduction::{INTRODUCTION_PATH, Introduction};
pub use invitation::{Invitation, InvitationError};
pub use owner::{Location, Owner};
pub use recovery::{AccountClaim, Credentials, Reconnection};
pub use refusal::RefusalReason;
pub use terms::{BillingKind, LicenseTerms, TermTerms};
pub use vendor_string::VendorString;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use license::{MAX_SERVER_KEYS_BEFORE, MAX_TERMS, Millis, SealingKeyId, ServerCertificate, ServerKey};
use pki::jws::{Algorithm, Header, Jwk, Jws, PublicKey, SigningKey};
use pki::registration::RegistrationCode;
use pki::seal::Sealer;
use pki::{PkiError, ca, chain};
use serde::Deserialize;

/// Central keeps its responses smaller: it refuses an order that would not fit.
pub const MAX_DOCUMENT_BYTES: usize = 4 * 1024 * 1024;
/// The version of documents that every program can read.
pub const VERSION: u32 = 1;
/// Responses with a policy have it, because a server must not ignore one.
const WITH_POLICY: u32 = 2;
/// The newest version: a license has a grace, versions or a maintenance date, or more than [`MAX_TERMS`] terms.
pub const WITH_TIME_RULES: u32 = 3;

/// The version of a response with these licenses.
#[must_use]
pub fn version_for(licenses: &[LicenseTerms]) -> u32 {
    let version = |license: &LicenseTerms| match &license.policy {
        policy if policy.has_time_rules() || license.terms.len() > MAX_TERMS => WITH_TIME_RULES,
        policy if policy.is_default() => VERSION,
        _ => WITH_POLICY,
    };
    licenses.iter().map(version).max().unwrap_or(VERSION)
}

/// The URI name in the certificate with which central signs.
pub const CENTRAL_URI: &str = "licraft:central";

/// The path for documents.
pub const DOCUMENTS_PATH: &str = "/v1/documents";
/// The media type of a document (RFC 7515, 9.2.1: a JWS in a JSON serialisation).
pub const DOCUMENT_TYPE: &str = "application/jose+json";

/// Why a document is refused.
#[derive(Debug, thiserror::Error)]
pub enum DocumentError {
    #[error("the document has {0} bytes; at most {MAX_DOCUMENT_BYTES} are allowed")]
    TooLarge(usize),
    #[error("not a licraft document: {0}")]
    Malformed(String),
    #[error("this is {}, not {}", described(.found), described(.expected))]
    WrongType { found: String, expected: &'static str },
    #[error("the document has version {0}; this program knows versions up to {WITH_TIME_RULES}: update it")]
    Version(u32),
    #[error(
        "an older version of licraft (37524fa) has written the request: upgrade that server, then synchronize again"
    )]
    Older,
    #[error("the document's signature is not valid: {0}")]
    Signature(#[from] PkiError),
    /// The signature is valid, but the document is for another server or answers another request.
    #[error("the document is for another {what}: it says {found}, expected {expected}")]
    Mismatch { what: &'static str, found: String, expected: String },
    #[error("the document's {0}")]
    Invalid(String),
}

/// A document of this type, in words.
fn described(typ: &str) -> String {
    match typ {
        RegistrationRequest::TYP => "a request to register an account".to_owned(),
        RegistrationResponse::TYP => "a response to a registration".to_owned(),
        SyncRequest::TYP => "a synchronization request".to_owned(),
        SyncResponse::TYP => "a response to a synchronization".to_owned(),
        other => format!("a document of type {other:?}"),
    }
}

/// The text of `body`: compact JSON with the fields in their declared order.
///
/// # Panics
/// Never: the bodies are plain structs with string keys.
#[must_use]
pub fn text<T: Body>(body: &T) -> String {
    serde_json::to_string(body).expect("plain structs with string keys always serialise")
}

/// The prefix of a key when its predecessor signs it, so that the signature is valid for nothing else.
const NEXT_KEY: &[u8] = b"licraft next key\0";

fn next_key(key: &Jwk) -> Result<Vec<u8>, PkiError> {
    Ok([NEXT_KEY, &PublicKey::from_jwk(key)?.spki_der()].concat())
}

impl FormerKey {
    /// Signs the next key with `key`.
    ///
    /// # Errors
    /// When signing fails.
    pub fn new(key: &SigningKey, next: &Jwk) -> Result<Self, PkiError> {
        Ok(Self { key: key.public_key().to_jwk(), signature: B64.encode(key.sign(&next_key(next)?)?) })
    }

    /// Checks that this key has signed `next`.
    ///
    /// # Errors
    /// When it has not.
    pub fn check(&self, next: &Jwk) -> Result<(), DocumentError> {
        Ok(PublicKey::from_jwk(&self.key)?.verify(&next_key(next)?, &signature(&self.signature)?)?)
    }
}

impl ServerSignature {
    /// Checks that this key is `known`, or follows from it through a chain of signed keys.
    ///
    /// # Errors
    /// When it does not.
    pub fn follows(&self, known: &Jwk) -> Result<(), DocumentError> {
        if self.key == *known {
            return Ok(());
        }
        if self.before.len() > MAX_SERVER_KEYS_BEFORE {
            return Err(DocumentError::Invalid("it names too many former server keys".into()));
        }
        let from = self.before.iter().position(|former| former.key == *known);
        let from = from.ok_or_else(|| DocumentError::Invalid("server key is another one".into()))?;
        let next = self.before[from + 1..].iter().map(|former| &former.key).chain([&self.key]);
        self.before[from..].iter().zip(next).try_for_each(|(former, next)| former.check(next))
    }
}

fn signature(text: &str) -> Result<Vec<u8>, DocumentError> {
    B64.decode(text).map_err(|_| DocumentError::Invalid("signature is not base64url".into()))
}

impl Proof {
    #[must_use]
    pub fn new(code: &RegistrationCode, text: &str) -> Self {
        Self { code: code.name(), mac: Digest(code.key().proof(text.as_bytes())) }
    }
}

impl SignedRequest {
    /// Signs the text of a request with the server's own key.
    ///
    /// # Errors
    /// When signing fails.
    pub fn new(
        request: String,
        proof: Option<Proof>,
        server: &SigningKey,
        before: Vec<FormerKey>,
    ) -> Result<Self, PkiError> {
        let signature = B64.encode(server.sign(request.as_bytes())?);
        let by = ServerSignature { key: server.public_key().to_jwk(), before, signature };
        Ok(Self { request, proof, by, tls_issuer: None, reconnection: None, credentials: None })
    }

    /// The digest of the request. It stays the same when the server's key is replaced.
    #[must_use]
    pub fn digest(&self) -> Digest {
        Digest::of(self.request.as_bytes())
    }

    /// The payload of the document.
    ///
    /// # Panics
    /// Never: it is a plain struct with string keys.
    #[must_use]
    pub fn payload(&self) -> String {
        serde_json::to_string(self).expect("a plain struct with string keys always serialises")
    }

    fn parse(payload: &[u8]) -> Result<Self, DocumentError> {
        serde_json::from_slice(payload).map_err(|error| match is_older_request(payload) {
            true => DocumentError::Older,
            false => DocumentError::Malformed(format!("a request: {error}")),
        })
    }
}

/// Whether `37524fa` has written the payload of a request. It had no signature of the server around it.
fn is_older_request(payload: &[u8]) -> bool {
    let body = serde_json::from_slice::<serde_json::Value>(payload);
    body.is_ok_and(|body| ["version", "server", "life"].iter().all(|name| body.get(name).is_some()))
}

/// Creates a key that replaces the server key `own`, encrypted with `sealing_key`. Central accepts it as
/// a key of the same server.
///
/// # Errors
/// When the old key cannot be decrypted, or the new one cannot be created.
pub fn next_server_key(own: &ServerKey, sealer: &Sealer, sealing_key: SealingKeyId) -> Result<ServerKey, PkiError> {
    const CONTEXT: &str = ServerCertificate::OWN_KEY_CONTEXT;
    let (old, new) =
        (SigningKey::from_pkcs8_der(&sealer.open(CONTEXT, &own.key)?)?, SigningKey::generate(Algorithm::EdDsa)?);
    let former = FormerKey::new(&old, &new.public_key().to_jwk())?;
    let mut before = own.before.clone();
    before.push(serde_json::to_vec(&former).expect("a few strings always serialise"));
    before.drain(..before.len().saturating_sub(MAX_SERVER_KEYS_BEFORE));
    Ok(ServerKey { key: sealer.seal_with(sealing_key, CONTEXT, &new.to_pkcs8_der()?)?, before })
}

/// Signs `payload` and returns the bytes of the document.
///
/// # Errors
/// When signing fails.
///
/// # Panics
/// Never: a JWS is three strings.
pub fn sign<T: Body>(payload: &str, key: &SigningKey, header: Header) -> Result<Vec<u8>, PkiError> {
    let jws = Jws::sign(key, Header { typ: Some(T::TYP.to_owned()), ..header }, payload.as_bytes())?;
    Ok(serde_json::to_vec(&jws).expect("three strings always serialise"))
}

/// A document with an unchecked signature. Use it only to find the key that must check it.
#[derive(Debug)]
pub struct Unverified {
    jws: Jws,
    header: Header,
}

/// A body with a valid signature, and the digest of its text.
#[derive(Debug)]
pub struct Verified<T> {
    pub body: T,
    pub digest: Digest,
}

/// Reads a document that an editor or a mail program has saved again.
fn resaved(bytes: &[u8]) -> Result<Jws, String> {
    let text = input::text::signed(bytes).map_err(|error| error.to_string())?;
    serde_json::from_str(&text).map_err(|error| {
        let cause = match error.is_eof() {
            true if text.is_empty() => "it is empty",
            true => "it is cut short",
            false => "it has other text than the signed document",
        };
        format!("{cause}; use the whole file as licraft has written it")
    })
}

impl Unverified {
    /// # Errors
    /// When `bytes` is too large, or is not a JWS with a `typ`.
    pub fn parse(bytes: &[u8]) -> Result<Self, DocumentError> {
        if bytes.len() > MAX_DOCUMENT_BYTES {
            return Err(DocumentError::TooLarge(bytes.len()));
        }
        let jws: Jws = serde_json::from_slice(bytes).or_else(|_| resaved(bytes)).map_err(DocumentError::Malformed)?;
        let header = jws.header().map_err(|e| DocumentError::Malformed(e.to_string()))?;
        Ok(Self { jws, header })
    }

    /// The `typ` of the header, or an empty text.
    #[must_use]
    pub fn typ(&self) -> &str {
        self.header.typ.as_deref().unwrap_or_default()
    }

    /// The unchecked content, to find the key that must have signed it.
    ///
    /// # Errors
    /// When it has another type or version, or cannot be parsed.
    pub fn claims<T: Body>(&self) -> Result<T, DocumentError> {
        if self.typ() != T::TYP {
            return Err(DocumentError::WrongType { found: self.typ().to_owned(), expected: T::TYP });
        }
        Ok(read::<T>(self.payload()?)?.body)
    }

    /// The request with the signature of the server that sends it. Only this signature is checked.
    ///
    /// # Errors
    /// When this is not a request, or the signature is wrong.
    pub fn signed_request(&self) -> Result<SignedRequest, DocumentError> {
        let signed = SignedRequest::parse(&self.payload()?)?;
        let by = &signed.by;
        PublicKey::from_jwk(&by.key)?.verify(signed.request.as_bytes(), &signature(&by.signature)?)?;
        Ok(signed)
    }

    fn payload(&self) -> Result<Vec<u8>, DocumentError> {
        self.jws.payload_unverified().map_err(|e| DocumentError::Malformed(e.to_string()))
    }

    /// Checks the signature with `key`.
    ///
    /// # Errors
    /// When the signature is wrong, or the document is not a `T`.
    pub fn verify<T: Body>(&self, key: &PublicKey) -> Result<Verified<T>, DocumentError> {
        if self.typ() != T::TYP {
            return Err(DocumentError::WrongType { found: self.typ().to_owned(), expected: T::TYP });
        }
        read(self.jws.verify(key)?)
    }

    /// Checks that central has signed this. Its certificate must be for documents, must name central, and its issuer
    /// must be certified directly by `root`. An account CA is one level lower, so no site can sign as central.
    ///
    /// # Errors
    /// When one of these checks fails, or the document is not a `T`.
    pub fn verify_central<T: Body>(&self, root: &[u8], at: Millis) -> Result<Verified<T>, DocumentError> {
        let certificates = self.header.chain()?;
        let [leaf, issuing] = certificates.as_slice() else {
            return Err(DocumentError::Malformed(
                "expected two certificates in x5c: central's signer and its issuer".into(),
            ));
        };
        chain::verify(leaf, std::slice::from_ref(issuing), &[root.to_vec()], at, chain::Use::DocumentSigner)?;
        if !ca::uris(leaf)?.iter().any(|uri| uri == CENTRAL_URI) {
            return Err(PkiError::Untrusted("the signer's certificate does not name central".into()).into());
        }
        self.verify(&ca::certificate_key(leaf)?)
    }
}

/// The account for which a response of central says that it is. Only the signature can prove this.
///
/// # Errors
/// When this is not a response.
pub fn addressee(response: &[u8]) -> Result<String, DocumentError> {
    let document = Unverified::parse(response)?;
    match document.typ() == RegistrationResponse::TYP {
        true => Ok(document.claims::<RegistrationResponse>()?.account),
        false => Ok(document.claims::<SyncResponse>()?.account),
    }
}

/// The vendor root that a response to a registration offers. Only its hash can prove that it is the right one.
///
/// # Errors
/// When this is not such a response.
pub fn offered_root(response: &[u8]) -> Result<Option<Vec<u8>>, DocumentError> {
    Ok(Unverified::parse(response)?.claims::<RegistrationResponse>()?.root.map(|root| root.0))
}

impl<T: Response> Verified<T> {
    /// Checks that this answers `request` of this account and server.
    ///
    /// # Errors
    /// When it is for something else. The error says for what.
    pub fn expect(&self, server: &str, account: &str, request: Digest) -> Result<(), DocumentError> {
        let mismatch = |what, found: String, expected: String| Err(DocumentError::Mismatch { what, found, expected });
        let (for_server, for_account) = self.body.audience();
        if for_server != server {
            return mismatch("server", for_server.to_owned(), server.to_owned());
        }
        if for_account != account {
            return mismatch("account", for_account.to_owned(), account.to_owned());
        }
        if self.body.request() != request {
            return mismatch("request", self.body.request().to_string(), request.to_string());
        }
        Ok(())
    }
}

/// Reads the content of a document with this payload.
fn read<T: Body>(payload: Vec<u8>) -> Result<Verified<T>, DocumentError> {
    /// The version is read first, so that a newer document is not reported as malformed.
    #[derive(Deserialize)]
    struct Versioned {
        version: u32,
    }
    let malformed = |e: serde_json::Error| DocumentError::Malformed(format!("{}: {e}", T::TYP));
    let text = if T::IS_REQUEST { SignedRequest::parse(&payload)?.request.into_bytes() } else { payload };
    let versioned: Versioned = serde_json::from_slice(&text).map_err(malformed)?;
    if !(1..=WITH_TIME_RULES).contains(&versioned.version) {
        return Err(DocumentError::Version(versioned.version));
    }
    Ok(Verified { body: serde_json::from_slice(&text).map_err(malformed)?, digest: Digest::of(&text) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use pki::jws::Algorithm;
    use std::assert_matches;

    fn request() -> SyncRequest {
        SyncRequest {
            version: VERSION,
            server: "00ff".into(),
            life: Life { incarnation: 2, since: 1_000 },
            account: "TEST \"1\"".into(),
            seq: 7,
            previous: Digest([0xab; 32]),
            cut: 1_234,
            instances: 2,
            usage: vec![TagUsage { tag: "BASE".into(), in_use: 3, substitution: 0 }],
            certificate: None,
            closing: false,
            reports: vec![],
            conversions: vec![],
            freed_early: Default::default(),
            keys: None,
            shortfalls: Default::default(),
            advice: Default::default(),
            counts_runs: false,
            sharing_products: Default::default(),
        }
    }

    /// A request document. The server and its account have the same key.
    fn document(text: &str, key: &SigningKey) -> Vec<u8> {
        let request = SignedRequest::new(text.to_owned(), None, key, vec![]).unwrap();
        sign::<SyncRequest>(&request.payload(), key, Header::default()).unwrap()
    }

    /// After an update, a node may send a request again that the old version has made. If its bytes changed, central
    /// would treat it as a fork.
    #[test]
    fn the_bytes_of_a_request_are_frozen() {
        let expected = format!(
            r#"{{"version":1,"server":"00ff","life":{{"incarnation":2,"since":1000}},"account":"TEST \"1\"","seq":7,"previous":"{}","cut":1234,"instances":2,"usage":[{{"tag":"BASE","in_use":3}}]}}"#,
            "ab".repeat(32)
        );
        assert_eq!(text(&request()), expected);
        let digest = Digest::of(expected.as_bytes());
        assert_eq!(digest.to_string(), "0312609fc27a2b91e4aa3717d069dbc84935b5acbcb9dca547980d5949e57ac1");
    }

    /// The next request names the digest of a response, so a response keeps the order of its fields, too.
    #[test]
    fn the_later_fields_have_the_order_of_release_0_7() {
        fn check<T: Body>(released: &str) {
            assert_eq!(text(&serde_json::from_str::<T>(released).unwrap()), released);
        }
        let start = format!(r#""version":1,"request":"{}","server":"00ff","account":"A""#, "ab".repeat(32));
        let owner = r#""owner":{"smart_account_id":1,"smart_account":"S","virtual_account_id":2,"virtual_account":"V"},"term_ends":{"T":[]}"#;
        check::<SyncResponse>(&format!(
            r#"{{{start},"seq":1,"entitlements":[],"time":1,{owner},"lost_after":1,"attestation":"a","location":{{"url":"u","former_urls":[]}}}}"#
        ));
        check::<RegistrationResponse>(&format!(
            r#"{{{start},"smart_account_id":1,"virtual_account_id":2,"ca_chain":[],"entitlements":[],"time":1,{owner},"attestation":"a","root":"AA=="}}"#
        ));
        let demand = r#"],"freed_early":{"T":1},"shortfalls":{"T":{"unmet":1,"denials":2,"waits":3}},"advice":{"T":{"to_buy":1,"purchased":2,"reason":"r"}}"#;
        check::<SyncRequest>(&text(&request()).replace(']', demand));
    }

    #[test]
    fn only_what_was_signed_is_read() {
        let key = SigningKey::generate(Algorithm::EdDsa).unwrap();
        let bytes = document(&text(&request()), &key);
        assert_eq!(bytes, document(&text(&request()), &key), "the same request must be the same document");
        let document = Unverified::parse(&bytes).unwrap();
        let verified = document.verify::<SyncRequest>(&key.public_key()).unwrap();
        assert_eq!(verified.body, request());
        assert_eq!(verified.digest, Digest::of(text(&request()).as_bytes()));
        assert_matches!(document.claims::<SyncResponse>(), Err(DocumentError::WrongType { .. }));
        let other = SigningKey::generate(Algorithm::EdDsa).unwrap().public_key();
        assert_matches!(document.verify::<SyncRequest>(&other), Err(DocumentError::Signature(_)));
    }

    #[test]
    fn a_request_proves_which_server_sends_it() {
        let key = SigningKey::generate(Algorithm::EdDsa).unwrap();
        let sent = SignedRequest::new(text(&request()), None, &key, vec![]).unwrap();
        let read = |payload: &str| {
            let bytes = sign::<SyncRequest>(payload, &key, Header::default()).unwrap();
            Unverified::parse(&bytes).unwrap().signed_request()
        };
        assert_eq!(read(&sent.payload()).unwrap(), sent);
        assert_eq!(sent.by.key, key.public_key().to_jwk());
        assert_eq!(sent.digest(), Digest::of(text(&request()).as_bytes()), "the digest does not depend on the key");
        let forged = SignedRequest { request: text(&SyncRequest { cut: 1, ..request() }), ..sent };
        assert_matches!(read(&forged.payload()), Err(DocumentError::Signature(_)));
        assert_matches!(read(&text(&request())), Err(DocumentError::Older), "no server has signed it");
    }

    /// An older central checks fields that it does not know.
    #[test]
    fn a_request_of_a_newer_version_is_checked_as_it_was_sent() {
        let key = SigningKey::generate(Algorithm::EdDsa).unwrap();
        let newer = text(&request()).replacen('{', r#"{"new":{"by":"a \"later\" version"},"#, 1);
        let sent = SignedRequest::new(newer, None, &key, vec![]).unwrap();
        let payload = sent.payload().replacen('{', r#"{"new":1,"#, 1).replace(r#""by":{"#, r#""by":{"new":1,"#);
        let bytes = sign::<SyncRequest>(&payload, &key, Header::default()).unwrap();
        let document = Unverified::parse(&bytes).unwrap();
        assert_eq!(document.signed_request().unwrap(), sent);
        let verified = document.verify::<SyncRequest>(&key.public_key()).unwrap();
        assert_eq!((verified.body, verified.digest), (request(), sent.digest()));
    }

    #[test]
    fn a_server_is_accepted_by_each_of_its_former_keys() {
        let keys: Vec<_> = (0..4).map(|_| SigningKey::generate(Algorithm::EdDsa).unwrap()).collect();
        let jwks: Vec<_> = keys.iter().map(|key| key.public_key().to_jwk()).collect();
        let before: Vec<_> = (0..2).map(|n| FormerKey::new(&keys[n], &jwks[n + 1]).unwrap()).collect();
        let by = ServerSignature { key: jwks[2].clone(), before, signature: String::new() };
        jwks[..3].iter().for_each(|known| by.follows(known).unwrap());
        by.follows(&jwks[3]).unwrap_err();
        // A stolen key cannot sign a new key if it is not in the chain of the known keys.
        let mut forged = by.clone();
        forged.key = jwks[3].clone();
        forged.follows(&jwks[0]).unwrap_err();
        forged.before[1] = FormerKey::new(&keys[3], &jwks[3]).unwrap();
        forged.follows(&jwks[0]).unwrap_err();
    }

    #[test]
    fn newer_versions_have_their_own_error() {
        let key = SigningKey::generate(Algorithm::EdDsa).unwrap();
        let read = |text: &str| {
            Unverified::parse(&document(text, &key)).unwrap().claims::<SyncRequest>().unwrap_err().to_string()
        };
        assert!(read(r#"{"version":4,"what":"ever"}"#).contains("update it"));
        assert!(read("[]").contains("not a licraft document"));
    }

    #[test]
    fn an_oversized_document_is_not_parsed() {
        let error = Unverified::parse(&vec![b'{'; MAX_DOCUMENT_BYTES + 1]).unwrap_err();
        assert_matches!(error, DocumentError::TooLarge(_));
    }
}
