//! What a server sends so that central can recover records that it has lost or released.

use super::{Body, Der, Digest, DocumentError, Proof, SignedRequest, Unverified, VERSION, text};
use license::{Account, AccountKeys, MAX_CHAIN, Millis};
use pki::jws::{Header, Jwk, Jws, SigningKey};
use pki::registration::RegistrationCode;
use pki::{PkiError, ca, chain};
use serde::{Deserialize, Serialize};

/// An account's statement of who it is, valid for one request of one server.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AccountClaim {
    version: u32,
    request: Digest,
    server_key: Jwk,
    /// A certificate from the account CA. Its path to the vendor root shows that central has certified that CA.
    signer_cert: Der,
    ca_chain: Vec<Der>,
    pub signer_key: Jwk,
    pub smart_account: String,
    pub virtual_account: String,
}

impl Body for AccountClaim {
    const TYP: &'static str = "licraft-account-claim";
    const IS_REQUEST: bool = false;
}

impl AccountClaim {
    #[must_use]
    pub fn new(request: &SignedRequest, account: &Account, keys: &AccountKeys, signer_key: Jwk) -> Self {
        Self {
            version: VERSION,
            request: request.digest(),
            server_key: request.by.key.clone(),
            signer_cert: Der(keys.signer_cert.clone()),
            ca_chain: keys.ca_chain.iter().cloned().map(Der).collect(),
            signer_key,
            smart_account: account.smart_account.clone(),
            virtual_account: account.virtual_account.clone(),
        }
    }
}

/// A request to accept an account again. The key of its CA proves the right to the account id, and a new registration
/// code proves the right to the virtual account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reconnection {
    /// An [`AccountClaim`], signed with the key of the account CA.
    claim: Jws,
    /// Made over [`Self::proven`].
    pub proof: Proof,
}

impl Reconnection {
    /// # Errors
    /// When signing fails.
    pub fn new(claim: &AccountClaim, ca_key: &SigningKey, code: &RegistrationCode) -> Result<Self, PkiError> {
        let claim = sign_claim(claim, ca_key)?;
        Ok(Self { proof: Proof::new(code, &claim.payload), claim })
    }

    /// The text that the proof of the code covers.
    #[must_use]
    pub fn proven(&self) -> &str {
        &self.claim.payload
    }

    /// Returns the claim, and the certificate of the account CA that has signed it.
    ///
    /// # Errors
    /// When no CA below `root` has signed the claim, or it is for another request or server key.
    pub fn verify(
        &self,
        request: &SignedRequest,
        root: &[u8],
        at: Millis,
    ) -> Result<(AccountClaim, Der), DocumentError> {
        verify_claim(&self.claim, request, root, at)
    }
}

/// What lets a restored central accept an account again without a code. The key of its CA proves the right to the
/// account id, and central's own attestation proves the right to the virtual account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credentials {
    /// An [`AccountClaim`], signed with the key of the account CA.
    claim: Jws,
    /// A signed [`super::Attestation`].
    pub attestation: String,
}

impl Credentials {
    /// # Errors
    /// When signing fails.
    pub fn new(claim: &AccountClaim, ca_key: &SigningKey, attestation: String) -> Result<Self, PkiError> {
        Ok(Self { claim: sign_claim(claim, ca_key)?, attestation })
    }

    /// As [`Reconnection::verify`].
    ///
    /// # Errors
    /// When no CA below `root` has signed the claim, or it is for another request or server key.
    pub fn verify(
        &self,
        request: &SignedRequest,
        root: &[u8],
        at: Millis,
    ) -> Result<(AccountClaim, Der), DocumentError> {
        verify_claim(&self.claim, request, root, at)
    }
}

fn sign_claim(claim: &AccountClaim, ca_key: &SigningKey) -> Result<Jws, PkiError> {
    Jws::sign(ca_key, Header::typ(AccountClaim::TYP), text(claim).as_bytes())
}

fn verify_claim(
    claim: &Jws,
    request: &SignedRequest,
    root: &[u8],
    at: Millis,
) -> Result<(AccountClaim, Der), DocumentError> {
    let document = Unverified { header: claim.header()?, jws: claim.clone() };
    let AccountClaim { signer_cert, ca_chain, .. } = document.claims()?;
    let path: Vec<_> = ca_chain.into_iter().take(MAX_CHAIN).map(|der| der.0).collect();
    let ca_cert = chain::issuer(&signer_cert.0, &path, &[root.to_vec()], at, chain::Use::DocumentSigner)?;
    let ca_cert = ca_cert.ok_or_else(|| DocumentError::Invalid("claim has no account CA".into()))?;
    let claim = document.verify::<AccountClaim>(&ca::certificate_key(&ca_cert)?)?.body;
    if claim.request != request.digest() || claim.server_key != request.by.key {
        return Err(DocumentError::Invalid("claim belongs to another request".into()));
    }
    Ok((claim, Der(ca_cert)))
}
