//! The requests of a server to central. They are made only from committed state, so every node
//! always makes the same bytes.

use super::certify::before;
use super::client::{Result, Upstream, UpstreamError, status};
use documents::{
    AccountClaim, CertificateRequest, Credentials, Der, DeviceRecords, Digest, FormerKey, Life, NewKeys, OldQuestion,
    Proof, Reconnection, RegistrationRequest, SignedRequest, SyncRequest, TagUsage,
};
use license::{Account, AccountKeys, AccountStatus, ServerCertificate, ServerNames, ServerRequest, SyncOutstanding};
use pki::jws::SigningKey;
use pki::registration::RegistrationCode;
use pki::sha256;

impl Upstream {
    /// Made only from committed state, so every node always makes the same bytes. Returns it with the key that signs
    /// the document.
    pub(super) fn signed_registration(&self, account: &Account) -> Result<(SignedRequest, SigningKey)> {
        let (AccountStatus::Approved, Some(keys)) = (account.status, &account.keys) else {
            return Err(status(account, "only an approved account is registered with central"));
        };
        let ca_key = self.open(AccountKeys::CA_KEY_CONTEXT, &keys.ca_key)?;
        let signer_key = self.open(AccountKeys::SIGNER_KEY_CONTEXT, &keys.signer_key)?;
        let state = self.ledger().state();
        let meta = state.meta();
        let body = RegistrationRequest {
            version: documents::VERSION,
            // The keys are random, so the digest of their request is unique and cannot be guessed.
            id: hex::encode(&sha256(&keys.ca_csr)[..16]),
            server: meta.server_uid.clone(),
            life: Life { incarnation: meta.incarnation, since: meta.incarnation_since.0 },
            account: account.name.clone(),
            smart_account: account.smart_account.clone(),
            virtual_account: account.virtual_account.clone(),
            requested_by: account.requested_by.clone(),
            time: account.changed_at.0,
            ca_csr: Der(keys.ca_csr.clone()),
            signer_key: signer_key.public_key().to_jwk(),
            certificate: account.server.as_ref().map(certificate_request),
        };
        let request = documents::text(&body);
        let proof = self.code(account)?.map(|code| Proof::new(&code, &request));
        Ok((self.signed(request, proof)?, ca_key))
    }

    /// Made only from the stored record of the synchronization, so every node always makes the same request. Returns it
    /// with the key that signs the document.
    pub(super) fn signed_sync(
        &self,
        account: &Account,
        outstanding: &SyncOutstanding,
    ) -> Result<(SignedRequest, SigningKey)> {
        let keys = account.keys.as_ref().ok_or_else(|| status(account, "it has no keys yet"))?;
        let mut signer = self.open(AccountKeys::SIGNER_KEY_CONTEXT, &keys.signer_key)?;
        let mut new_keys = None;
        if let Some(next) = account.next_keys.as_ref().filter(|_| outstanding.renews_keys) {
            let next_signer = self.open(AccountKeys::SIGNER_KEY_CONTEXT, &next.signer_key)?;
            let signer_key = next_signer.public_key().to_jwk();
            let before = FormerKey::new(&signer, &signer_key)?;
            new_keys = Some(NewKeys { ca_csr: Der(next.ca_csr.clone()), signer_key, before });
            signer = next_signer;
        }
        let usage = |(tag, in_use, substitution): &(String, u64, i64)| TagUsage {
            tag: tag.clone(),
            in_use: *in_use,
            substitution: *substitution,
        };
        let state = self.ledger().state();
        if state.account(account.id).and_then(|account| account.sync.outstanding.as_ref()) != Some(outstanding) {
            return Err(status(account, "its synchronization has just ended; try again"));
        }
        let senders = state.reporters(account.id).filter(|reporter| reporter.sent().next().is_some());
        let sent =
            senders.map(|sender| DeviceRecords { udi: sender.udi.clone(), records: sender.sent().cloned().collect() });
        let resent = state
            .resent_usage(account.id)
            .map(|kept| DeviceRecords { udi: kept.udi.clone(), records: kept.records.clone() });
        let freed = state.licenses(account.id).filter(|license| license.freed_early_sent > 0);
        let shortfalls =
            state.licenses(account.id).filter_map(|license| Some((license.tag.clone(), license.shortfall_sent?)));
        let lacking = state.licenses(account.id).filter(|license| license.shortfall_sent.is_some());
        let advice = lacking.filter_map(|license| Some((license.tag.clone(), state.sent_advice(license.id)?.clone())));
        let shared = state.licenses(account.id).filter(|license| !license.sharing_products_sent.is_empty());
        let body = SyncRequest {
            version: documents::VERSION,
            server: state.meta().server_uid.clone(),
            life: Life { incarnation: outstanding.incarnation, since: outstanding.incarnation_since.0 },
            account: account.name.clone(),
            seq: outstanding.seq,
            previous: Digest(outstanding.previous),
            cut: outstanding.begun.0,
            instances: outstanding.instances,
            usage: outstanding.usage.iter().map(usage).collect(),
            keys: new_keys,
            certificate: outstanding.server.as_ref().map(certificate_request),
            closing: outstanding.closing,
            freed_early: freed.map(|license| (license.tag.clone(), license.freed_early_sent)).collect(),
            reports: sent.chain(resent).collect(),
            conversions: outstanding
                .conversions
                .iter()
                .map(|&(old, convert)| OldQuestion { old: Digest(old), convert })
                .collect(),
            shortfalls: shortfalls.collect(),
            advice: advice.collect(),
            counts_runs: outstanding.counts_runs,
            sharing_products: shared
                .map(|license| (license.tag.clone(), license.sharing_products_sent.clone()))
                .collect(),
        };
        Ok((self.signed(documents::text(&body), None)?, signer))
    }

    /// The payload of a request document, with what central needs if it has lost the account or the TLS issuer.
    pub(super) fn payload(&self, account: &Account, mut request: SignedRequest) -> Result<String> {
        let state = self.ledger().state();
        if let Some(keys) = account.keys.as_ref().filter(|keys| !keys.ca_chain.is_empty()) {
            let ca_key = self.open(AccountKeys::CA_KEY_CONTEXT, &keys.ca_key)?;
            let signer = self.open(AccountKeys::SIGNER_KEY_CONTEXT, &keys.signer_key)?;
            let claim = AccountClaim::new(&request, account, keys, signer.public_key().to_jwk());
            if let Some(code) = self.code(account)? {
                request.reconnection = Some(Reconnection::new(&claim, &ca_key, &code)?);
            }
            // Each request has them, because a file cannot be asked for more.
            if let Some(kept) = state.attestation(account.id) {
                request.credentials = Some(Credentials::new(&claim, &ca_key, kept.document.clone())?);
            }
        }
        let certificate = account.sync.outstanding.as_ref().map_or(&account.server, |outstanding| &outstanding.server);
        let needs_issuer = certificate.is_some() || request.reconnection.is_some();
        if needs_issuer && state.server_certificate().is_issued_by(self.vendor) {
            request.tls_issuer = state.server_certificate().issuer().map(|der| Der(der.to_vec()));
        }
        Ok(request.payload())
    }

    fn code(&self, account: &Account) -> Result<Option<RegistrationCode>> {
        let Some(sealed) = &account.code else { return Ok(None) };
        let code = self.sealer.open(Account::CODE_CONTEXT, sealed)?;
        Ok(Some(RegistrationCode::parse(&String::from_utf8_lossy(&code))?))
    }

    /// Signs the text of a request with the server's own key.
    fn signed(&self, request: String, proof: Option<Proof>) -> Result<SignedRequest> {
        let state = self.ledger().state();
        let own = state.server_certificate().own_key.as_ref();
        let own = own.ok_or_else(|| UpstreamError::Refused("the server has no key of its own".to_owned()))?;
        let key = self.open(ServerCertificate::OWN_KEY_CONTEXT, &own.key)?;
        Ok(SignedRequest::new(request, proof, &key, before(own)?)?)
    }
}

fn certificate_request(asked: &ServerRequest) -> CertificateRequest {
    let ServerNames { common_name, hosts } = asked.names.clone();
    CertificateRequest { common_name, hosts, csr: Der(asked.csr.clone()) }
}
