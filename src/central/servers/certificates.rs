//! The certificates that central issues to servers and their accounts.

use super::{Sender, create_issuer, find_issuer};
use crate::keys::certify_server;
use crate::refusal::{Result, refused};
use crate::store::{AccountRecord, Change, Snapshot, TlsIssuer};
use documents::{CertificateRequest, Der, NewKeys, RefusalReason};
use license::{MAX_SERVER_HOSTS, Millis};
use pki::ca::Authority;
use pki::{PkiError, ca};

/// Issues the certificate of a server for products, with the names that the server requests. The site may choose
/// any names, because only its own products trust the issuer.
pub fn issue_server_certificate(
    snapshot: &Snapshot,
    uid: &str,
    sender: &Sender,
    asked: Option<&CertificateRequest>,
    change: &mut Change,
) -> Result<(Vec<Der>, Option<Der>)> {
    let issuer = find_issuer(snapshot, uid, sender, change)?;
    let Some(asked) = asked else { return Ok(Default::default()) };
    if asked.hosts.is_empty() || asked.hosts.len() > MAX_SERVER_HOSTS {
        let message = format!("a server's certificate has 1 to {MAX_SERVER_HOSTS} names, not {}", asked.hosts.len());
        return Err(refused(RefusalReason::Invalid, message));
    }
    let TlsIssuer { certificate, key, above } = match issuer {
        Some(issuer) => issuer,
        None => create_issuer(snapshot, uid, sender, change)?,
    };
    let issuer = Authority::from_parts(certificate.0, key.0.into())?;
    let chain = certify_server(&issuer, &asked.csr.0, &asked.common_name, &asked.hosts, change.now);
    let chain = chain.map_err(|error| refused(RefusalReason::Invalid, format!("the server's certificate: {error}")))?;
    let [leaf, issuer, delegate] = chain.map(Der);
    Ok(([leaf, issuer].into_iter().chain(above).collect(), Some(delegate)))
}

/// Makes these the keys of the account. Requests with the former keys are then refused. The new certificate of the
/// CA has the same account number, by which products identify the account.
pub fn take_keys(snapshot: &Snapshot, account: &mut AccountRecord, keys: &NewKeys, now: Millis) -> Result<Vec<Der>> {
    let invalid = |error: PkiError| refused(RefusalReason::Invalid, format!("the account CA's request: {error}"));
    ca::csr_public_key(&keys.ca_csr.0).map_err(invalid)?;
    let chain = snapshot.signing_keys().certify_account(&keys.ca_csr.0, account.id, &account.name, now)?;
    account.ca_cert = Der(chain[0].clone());
    account.go_on_with(keys.signer_key.clone());
    Ok(chain.into_iter().map(Der).collect())
}
