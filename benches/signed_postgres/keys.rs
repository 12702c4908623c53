//! The service's certificates and signatures, with the algorithms that licraft uses.

use agent::message::{ANSWER_TYP, Answer, Proofs, thumbprint};
use anyhow::Result;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD as B64};
use license::Millis;
use pki::ca::{self, Authority, Leaf, Purpose};
use pki::jws::{Algorithm, Header, PublicKey, SigningKey};
use pki::tls::Identity;
use std::time::UNIX_EPOCH;

const VALID_DAYS: u64 = 2;
/// licraft attaches the vendor's proof of purchase, which the client has to parse. Filler of this size replaces it.
const PROOF_BYTES: usize = 500;

/// One root for TLS and for responses, and the keys of one account.
pub struct Keys {
    root: Authority,
    account: Authority,
    signer: SigningKey,
    thumbprint: String,
    /// The parts of a response that never change are encoded once.
    header: String,
    header_with_chain: String,
    proofs: String,
}

impl Keys {
    pub fn generate() -> Result<Self> {
        let root = Authority::self_signed("Root", VALID_DAYS, now()?)?;
        let account_key = SigningKey::generate(Algorithm::Es256)?;
        let account = root.issue_account_ca(&ca::csr(&account_key, "Account")?, "Account", 1, now()?, VALID_DAYS)?;
        let account = Authority::from_parts(account, account_key.to_pkcs8_der()?)?;
        let signer = SigningKey::generate(Algorithm::Es256)?;
        let certificate = account.issue_for_key(&signer.public_key(), &leaf(Purpose::DocumentSigner)?)?;
        let chain = [&certificate, account.cert_der(), root.cert_der()];
        let thumbprint = thumbprint(&certificate);
        let header = Header { alg: "ES256".into(), ..Header::typ(ANSWER_TYP).with_kid(&thumbprint) };
        let proofs = Proofs {
            chain: chain[..2].iter().map(|der| STANDARD.encode(der)).collect(),
            licenses: [("BASE".to_owned(), "A".repeat(PROOF_BYTES))].into(),
        };
        Ok(Self {
            header: B64.encode(serde_json::to_vec(&header)?),
            header_with_chain: B64.encode(serde_json::to_vec(&header.with_chain(chain))?),
            proofs: serde_json::to_string(&proofs)?,
            root,
            account,
            signer,
            thumbprint,
        })
    }

    pub fn root_pem(&self) -> String {
        ca::certificates_pem([self.root.cert_der()])
    }

    pub fn tls_identity(&self, host: &str) -> Result<Identity> {
        let key = SigningKey::generate(Algorithm::Es256)?;
        let leaf = Leaf { hosts: vec![host.to_owned()], ..leaf(Purpose::Server)? };
        let chain = vec![self.root.issue_for_key(&key.public_key(), &leaf)?, self.root.cert_der().to_vec()];
        Ok(Identity { chain, key_pkcs8: key.to_pkcs8_der()? })
    }

    pub fn id_certificate(&self, key: &PublicKey) -> Result<String> {
        Ok(STANDARD.encode(self.account.issue_for_key(key, &leaf(Purpose::Client)?)?))
    }

    /// The body of a response. It includes the chain unless the product already knows the signer.
    pub fn sign(&self, response: &Answer<'_>, known_signer: Option<&str>) -> Result<String> {
        let header = if known_signer == Some(&self.thumbprint) { &self.header } else { &self.header_with_chain };
        let payload = B64.encode(serde_json::to_vec(response)?);
        // `Jws::sign` would use deterministic ECDSA, which is slower.
        let signature = B64.encode(self.signer.sign([header, ".", &payload].concat().as_bytes())?);
        let proofs = &self.proofs;
        Ok(format!(r#"{{"protected":"{header}","payload":"{payload}","signature":"{signature}","proofs":{proofs}}}"#))
    }
}

pub fn now() -> Result<Millis> {
    Ok(Millis(UNIX_EPOCH.elapsed()?.as_millis().try_into()?))
}

fn leaf(purpose: Purpose) -> Result<Leaf> {
    let now = now()?;
    Ok(Leaf {
        common_name: format!("{purpose:?}"),
        purpose,
        hosts: Vec::new(),
        uris: Vec::new(),
        crl: None,
        serial: pki::random::bytes(),
        not_before: now,
        not_after: now.plus(VALID_DAYS * Millis::DAY),
    })
}
