//! The TLS issuer of each server. Products pin it, so it must outlive a restore of central and a release by mistake.
//!
//! Its key is derived from central's keys, which each backup has, and from the server's own key. So central recovers
//! an issuer that the backup lacks, and only for the server that it was created for.

use crate::caller::Caller;
use crate::keys::tls_issuer;
use crate::refusal::{Result, refused};
use crate::store::{Change, ServerRecord, Snapshot, TlsIssuer, key};
use documents::{Der, Digest, DocumentError, RefusalReason, ServerSignature, SignedRequest};
use license::{MAX_BLOB, MAX_SERVER_KEYS_BEFORE};
use pki::ca::{self, Authority};
use pki::hmac_sha256;
use pki::jws::{Jwk, PublicKey};
use serde::{Deserialize, Serialize};

/// The table with the seed of each restored backup.
const SEEDS: &str = "tls-issuer-seed";

/// What a request says about the server that sends it.
pub struct Sender {
    pub by: ServerSignature,
    /// A person has brought the request, so the server may have no way to central.
    pub by_file: bool,
    /// The certificate of the issuer that its products trust.
    trusted: Option<Der>,
}

impl Sender {
    pub fn new(request: &SignedRequest, caller: &Caller) -> Result<Self> {
        let trusted = request.tls_issuer.clone();
        if trusted.as_ref().is_some_and(|der| der.0.len() > MAX_BLOB || ca::certificate_key(&der.0).is_err()) {
            return Err(refused(RefusalReason::Invalid, "the TLS issuer in the request is not a certificate"));
        }
        Ok(Self { by: request.by.clone(), by_file: caller.is_person(), trusted })
    }
}

/// The issuer of a server whose last account was released.
#[derive(Serialize, Deserialize)]
struct ReleasedIssuer {
    issuer: TlsIssuer,
    server_key: Option<Jwk>,
}

impl ReleasedIssuer {
    fn key(uid: &str, certificate: &Der) -> String {
        key(&["released-tls-issuer", uid, &Digest::of(&certificate.0).to_string()])
    }
}

fn seed(snapshot: &Snapshot) -> Result<Digest> {
    let (signer, _) = snapshot.signing_keys().signer();
    Ok(Digest(hmac_sha256(&signer.to_pkcs8_der()?, b"licraft tls issuers")))
}

fn secret(seed: Digest, uid: &str, server_key: &Jwk) -> Result<[u8; 32]> {
    let server_key = PublicKey::from_jwk(server_key).map_err(DocumentError::from)?;
    Ok(hmac_sha256(&seed.0, &[&server_key.hash(), uid.as_bytes()].concat()))
}

fn record(issuer: &Authority) -> TlsIssuer {
    TlsIssuer { certificate: Der(issuer.cert_der().to_vec()), key: Der(issuer.key_pkcs8().to_vec()), above: None }
}

/// Keeps the seed of a restored backup, because the issuing CA may be replaced before all servers are back.
pub fn keep_issuer_seed(snapshot: &Snapshot, change: &mut Change) -> Result<()> {
    change.batch.put(&key(&[SEEDS, &change.meta.issuing.to_string()]), &seed(snapshot)?);
    Ok(())
}

/// Sets the issuer aside for the present key of the server. Products still trust it, so another key must not get it.
pub fn release_issuer(snapshot: &Snapshot, server: &ServerRecord, change: &mut Change) -> Result<()> {
    if let Some(issuer) = snapshot.get::<TlsIssuer>(&TlsIssuer::key(&server.uid))? {
        let key = ReleasedIssuer::key(&server.uid, &issuer.certificate);
        change.batch.put(&key, &ReleasedIssuer { issuer, server_key: server.key.clone() });
        change.batch.remove(&TlsIssuer::key(&server.uid));
    }
    Ok(())
}

pub fn create_issuer(snapshot: &Snapshot, uid: &str, sender: &Sender, change: &mut Change) -> Result<TlsIssuer> {
    let issuer = record(&tls_issuer(uid, &secret(seed(snapshot)?, uid, &sender.by.key)?, change.now)?);
    change.batch.put(&TlsIssuer::key(uid), &issuer);
    Ok(issuer)
}

/// The issuer that the server's products trust, if central has it or can recover it. Otherwise the stored one.
pub fn find_issuer(snapshot: &Snapshot, uid: &str, sender: &Sender, change: &mut Change) -> Result<Option<TlsIssuer>> {
    let stored = snapshot.get::<TlsIssuer>(&TlsIssuer::key(uid))?;
    let Some(trusted) = &sender.trusted else { return Ok(stored) };
    if stored.as_ref().is_some_and(|stored| stored.certificate == *trusted || stored.above.is_some()) {
        return Ok(stored);
    }
    let Some(issuer) = recover(snapshot, uid, trusted, &sender.by)? else {
        let message = format!(
            "the TLS issuer of server {uid} cannot be recovered; with its next certificate, its products need a new `--ca`"
        );
        change.note("tls-issuer-lost", uid, "", message);
        return Ok(stored);
    };
    change.batch.remove(&ReleasedIssuer::key(uid, trusted));
    change.batch.put(&TlsIssuer::key(uid), &issuer);
    Ok(Some(issuer))
}

fn recover(snapshot: &Snapshot, uid: &str, certificate: &Der, by: &ServerSignature) -> Result<Option<TlsIssuer>> {
    if let Some(ReleasedIssuer { issuer, server_key }) = snapshot.get(&ReleasedIssuer::key(uid, certificate))? {
        return Ok(server_key.is_some_and(|key| by.follows(&key).is_ok()).then_some(issuer));
    }
    for seed in snapshot.scan::<Digest>(&[SEEDS])?.into_iter().chain([seed(snapshot)?]) {
        let former_keys = by.before.iter().take(MAX_SERVER_KEYS_BEFORE).map(|former| &former.key);
        for server_key in former_keys.chain([&by.key]) {
            let issuer = Authority::recovered(&secret(seed, uid, server_key)?, &certificate.0);
            if let Some(issuer) = issuer.map_err(DocumentError::from)? {
                return Ok(by.follows(server_key).is_ok().then(|| record(&issuer)));
            }
        }
    }
    Ok(None)
}
