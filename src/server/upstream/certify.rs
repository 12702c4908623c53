//! The keys of accounts and of the server, and the certificates of the accounts. They are replaced before they expire,
//! and when the keys may be known to others.

use super::client::{Result, Upstream, UpstreamError, status};
use super::deadlines::Deadlines;
use documents::{DocumentError, FormerKey};
use license::{
    Account, AccountCertificates, AccountId, AccountKeys, CERTIFICATE_BACKDATE, Command, Millis, ServerKey, UPKEEP,
};
use pki::ca;
use pki::ca::{Authority, Leaf, Purpose};
use pki::jws::{Algorithm, SigningKey};
use pki::{chain, random};

/// As long as the account CA. Both are renewed together.
const SIGNER_DAYS: u64 = 10 * 365;
/// An account CA is renewed this long before its certificate ends. The ID certificates that it issues are valid for a
/// year, and its site may be without a connection to central for just as long.
const ACCOUNT_CA_RENEWAL: u64 = 2 * 365 * Millis::DAY;
/// An account CA that would expire before the account's proofs is renewed at this age. Any synchronization may be the
/// last one, and should leave most of the certificate's life.
const ACCOUNT_CA_REFRESH: u64 = 365 * Millis::DAY;

impl Upstream {
    /// Renews the certificates of account CAs that end soon. The next synchronization requests them for the same keys,
    /// so everything that these CAs have issued stays valid.
    ///
    /// # Errors
    /// When a certificate cannot be read, or a change cannot be committed.
    pub async fn renew_certificates(&self, actor: &str) -> Result<()> {
        let (state, now) = (self.ledger().state(), self.now());
        for account in state.accounts_of(self.vendor) {
            let Some(keys) = account.keys.as_ref().filter(|keys| !keys.ca_chain.is_empty()) else { continue };
            let expires = ca::not_after(&keys.ca_chain[0])?;
            let outlasts = |license| Deadlines::of_license(license).proof_expires > Some(expires);
            let limits_proofs = now >= ca::not_before(&keys.ca_chain[0])?.plus(ACCOUNT_CA_REFRESH)
                && state.licenses(account.id).any(outlasts);
            if (now.plus(ACCOUNT_CA_RENEWAL) >= expires || limits_proofs)
                && !account.sync.renew_keys
                && account.next_keys.is_none()
            {
                let keys = AccountKeys { ca_chain: Vec::new(), signer_cert: Vec::new(), ..keys.clone() };
                self.commit(actor, Command::RenewAccountKeys { account: account.id, keys }).await?;
            }
        }
        Ok(())
    }

    /// Creates new keys for an account. Central certifies them when it answers the next synchronization.
    pub(super) async fn renew_keys(&self, id: AccountId) -> Result<()> {
        let account = self.account(id)?;
        if account.sync.renew_keys && account.next_keys.is_none() {
            let keys = self.make_keys(&account)?;
            self.commit(UPKEEP, Command::RenewAccountKeys { account: id, keys }).await?;
        }
        Ok(())
    }

    pub(super) fn make_keys(&self, account: &Account) -> Result<AccountKeys> {
        // With P-256, products need no Ed25519.
        let ca_key = SigningKey::generate(Algorithm::Es256)?;
        let signer_key = SigningKey::generate(Algorithm::EdDsa)?;
        Ok(AccountKeys {
            ca_csr: ca::csr(&ca_key, &account.name)?,
            ca_key: self.sealer.seal(AccountKeys::CA_KEY_CONTEXT, &ca_key.to_pkcs8_der()?),
            signer_key: self.sealer.seal(AccountKeys::SIGNER_KEY_CONTEXT, &signer_key.to_pkcs8_der()?),
            ca_chain: Vec::new(),
            signer_cert: Vec::new(),
        })
    }

    /// The certificates for the next keys of the account, made with this chain of its CA.
    pub(super) fn certification(&self, account: &Account, ca_chain: Vec<Vec<u8>>) -> Result<AccountCertificates> {
        let keys = account.next_keys.as_ref().ok_or_else(|| status(account, "it has no new keys"))?;
        let ca_key = self.open(AccountKeys::CA_KEY_CONTEXT, &keys.ca_key)?;
        let signer_key = self.open(AccountKeys::SIGNER_KEY_CONTEXT, &keys.signer_key)?;
        let signer_cert = self.certify_signer(account, &ca_chain, &ca_key, &signer_key)?;
        Ok(AccountCertificates { ca_chain, signer_cert })
    }

    /// Certifies the account's signer with its CA. The check of the chain also proves that
    /// central has certified our key.
    pub(super) fn certify_signer(
        &self,
        account: &Account,
        ca_chain: &[Vec<u8>],
        ca_key: &SigningKey,
        signer_key: &SigningKey,
    ) -> Result<Vec<u8>> {
        let [ca_cert, intermediates @ ..] = ca_chain else {
            return Err(DocumentError::Invalid("chain is empty".into()).into());
        };
        if ca::certificate_key(ca_cert)? != ca_key.public_key() {
            return Err(DocumentError::Invalid("account CA certificate is for another key".into()).into());
        }
        // Central's clock may be ahead of this one.
        let now = self.now().max(ca::not_before(ca_cert)?);
        let leaf = Leaf {
            // With a space: Java takes one word for a host name, which the account CA may not certify.
            common_name: format!("{} answers", account.name),
            purpose: Purpose::DocumentSigner,
            hosts: Vec::new(),
            uris: vec![format!("licraft:server:{}", self.ledger().state().meta().server_uid)],
            crl: None,
            serial: random::bytes(),
            not_before: Millis(now.0.saturating_sub(CERTIFICATE_BACKDATE)),
            not_after: now.plus(SIGNER_DAYS * Millis::DAY).min(ca::not_after(ca_cert)?),
        };
        let authority = Authority::from_parts(ca_cert.clone(), ca_key.to_pkcs8_der()?)?;
        let cert =
            authority.issue_leaf(&ca::csr(&signer_key.for_answers(ca_key.algorithm())?, &leaf.common_name)?, &leaf)?;
        let path: Vec<Vec<u8>> = std::iter::once(ca_cert).chain(intermediates).cloned().collect();
        chain::verify(&cert, &path, &[self.vendor_root().der().to_vec()], now, chain::Use::DocumentSigner)
            .map_err(DocumentError::from)?;
        Ok(cert)
    }
}

/// The former keys of the server. Central may know any of them.
pub(super) fn before(own: &ServerKey) -> Result<Vec<FormerKey>> {
    let read = own.before.iter().map(|former| serde_json::from_slice(former));
    let read = read.collect::<std::result::Result<_, _>>();
    read.map_err(|error| UpstreamError::Refused(format!("the record of the server's former keys is damaged: {error}")))
}
