//! Verifies a response of central, and turns it into commands.

use super::{Result, Upstream, UpstreamError, status};
use crate::later_changes::{self, LaterChange};
use crate::vendor_root::VendorRoot;
use documents::{
    Attestation, Der, Digest, DocumentError, Owner, RegistrationResponse, Response, SyncResponse, Unverified, Verified,
};
use license::{
    Account, AccountId, AccountKeys, AccountStatus, Command, Entitlement, EntitlementChange, Millis, ServerRequest,
    SignedCertificate,
};
use pki::{ca, chain};

/// The name of central in events, as the one that confirms the clock or changes names.
pub(super) const CENTRAL: &str = "central";

/// A verified response of central.
struct Checked {
    command: Command,
    /// Central's time, and the state time of the request.
    time: Millis,
    requested: Millis,
    owner: Option<Owner>,
    attestation: Option<String>,
}

impl Upstream {
    /// The account that a response names. The full check of the response comes later.
    ///
    /// # Errors
    /// When it is no response, or there is no such account.
    pub fn addressee(state: &license::State, response: &[u8]) -> Result<AccountId> {
        let name = documents::addressee(response)?;
        let account = state.account_by_name(&name).map(|account| account.id);
        account.ok_or_else(|| {
            UpstreamError::Refused(format!("the response is for account {name:?}, which does not exist here"))
        })
    }

    /// Applies central's response, from the network or from a file, to the outstanding request of the account that it
    /// names. On a dry run, it only checks the response. Returns the account and the changes of its entitlements.
    ///
    /// # Errors
    /// When it does not answer that request, or does not come from central. Then nothing has changed.
    pub async fn import(
        &self,
        response: &[u8],
        dry_run: bool,
        actor: &str,
    ) -> Result<(AccountId, Vec<EntitlementChange>)> {
        let id = Self::addressee(&self.ledger.state(), response)?;
        let turn = self.turn(id);
        let _turn = turn.lock().await;
        let checked = self.check_response(id, response)?;
        let changes = match &checked.command {
            Command::ActivateAccount { entitlements, .. } | Command::CompleteSync { entitlements, .. } => {
                self.ledger.state().entitlement_changes(id, entitlements, self.now())
            }
            _ => Vec::new(),
        };
        if !dry_run {
            self.keep_root(actor).await?;
            self.apply(id, checked, actor).await?;
        }
        Ok((id, changes))
    }

    /// The root that a response brings to a vendor that awaits the one with this hash.
    ///
    /// # Errors
    /// When it brings none, or another one.
    pub fn offered_root(response: &[u8], hash: &[u8; 32]) -> Result<VendorRoot> {
        let offered = documents::offered_root(response)?;
        offered.and_then(|der| VendorRoot::with_hash(&der, hash)).ok_or_else(|| {
            UpstreamError::Refused("the response is not from the vendor that has made the invitation".to_owned())
        })
    }

    /// Stores the root if the vendor has only its hash so far.
    async fn keep_root(&self, actor: &str) -> Result<()> {
        let state = self.ledger.state();
        let Some(vendor) = state.vendor(self.vendor).filter(|vendor| vendor.awaited_root.is_some()) else {
            return Ok(());
        };
        self.commit(actor, self.root.arrival(&state, vendor, "")).await.map(drop)
    }

    /// What a response that is not imported yet would change in the future.
    ///
    /// # Errors
    /// As [`Self::import`].
    pub fn later_changes(&self, id: AccountId, response: &[u8]) -> Result<Vec<LaterChange>> {
        Ok(match &self.check_response(id, response)?.command {
            Command::ActivateAccount { entitlements, .. } | Command::CompleteSync { entitlements, .. } => {
                later_changes::between(&self.ledger.state(), id, entitlements, self.now())
            }
            _ => Vec::new(),
        })
    }

    pub(super) async fn take(&self, id: AccountId, response: &[u8], actor: &str) -> Result<()> {
        self.apply(id, self.check_response(id, response)?, actor).await
    }

    async fn apply(&self, id: AccountId, checked: Checked, actor: &str) -> Result<()> {
        self.confirm_time(checked.time, checked.requested).await?;
        self.commit(actor, checked.command).await?;
        self.confirm_clock(checked.time).await;
        let Some(Owner { smart_account, virtual_account, offline_days, .. }) = checked.owner else { return Ok(()) };
        let state = self.ledger.state();
        let is_renamed = state
            .account(id)
            .is_some_and(|old| old.smart_account != smart_account || old.virtual_account != virtual_account);
        let names = is_renamed.then_some(Command::SetCentralNames { account: id, smart_account, virtual_account });
        let period = offline_days.map(|days| Command::SetOfflinePeriod { account: id, days });
        let attestation = checked.attestation.and_then(|document| self.new_attestation(id, document));
        for command in names.into_iter().chain(period).chain(attestation) {
            if let Err(error) = self.commit(CENTRAL, command).await {
                tracing::warn!(account = id.0, %error, "the account's details could not be stored; the next response repeats them");
            }
        }
        Ok(())
    }

    /// The command that stores an attestation, unless the server already has it.
    fn new_attestation(&self, account: AccountId, document: String) -> Option<Command> {
        if self.ledger.state().attestation(account).is_some_and(|kept| kept.document == document) {
            return None;
        }
        let verified = Attestation::verify(&document, self.root.der(), (self.clock)());
        let attestation =
            verified.inspect_err(|error| tracing::warn!(%error, "central's attestation is ignored")).ok()?;
        Some(Command::KeepAttestation { account, external_id: attestation.external_id.unwrap_or_default(), document })
    }

    /// This comes before the terms of a response, so that they are not placed at a wrong time.
    async fn confirm_time(&self, time: Millis, requested: Millis) -> Result<()> {
        let state = self.ledger.state();
        if state.meta().unconfirmed > 0 || state.meta().clock_behind > 0 {
            self.commit(CENTRAL, Command::ConfirmTime { time, requested }).await?;
        }
        Ok(())
    }

    /// If a clock that is in doubt agrees with central's time, it is right.
    async fn confirm_clock(&self, time: Millis) {
        if self.ledger.state().meta().clock_ahead == 0 {
            return;
        }
        // The state refuses a time that differs from the clock, because an old response may be sent again.
        if let Err(error) = self.commit(CENTRAL, Command::AcceptClock { time }).await {
            tracing::info!(%error, "central's time does not confirm the clock");
        }
    }

    /// The command that applies `response` to the outstanding request of the account.
    fn check_response(&self, id: AccountId, response: &[u8]) -> Result<Checked> {
        match self.account(id)?.status {
            AccountStatus::Approved => self.check_registration(id, response),
            _ => self.check_sync(id, response),
        }
    }

    fn check_registration(&self, id: AccountId, response: &[u8]) -> Result<Checked> {
        let account = self.account(id)?;
        let (request, ca_key) = self.signed_registration(&account)?;
        let (body, digest) = self.verify::<RegistrationResponse>(&account, response, request.digest())?;
        let ca_chain: Vec<Vec<u8>> = body.ca_chain.into_iter().map(|c| c.0).collect();
        let keys = account.keys.as_ref().ok_or_else(|| status(&account, "it has no keys yet"))?;
        let signer_key = self.open(AccountKeys::SIGNER_KEY_CONTEXT, &keys.signer_key)?;
        let signer_cert = self.certify_signer(&account, &ca_chain, &ca_key, &signer_key)?;
        let entitlements = body.entitlements.into_iter().map(Entitlement::from).collect();
        let response = digest.0;
        let signed = self.check_certificate(account.server.as_ref(), body.certificate, body.delegate)?;
        let RegistrationResponse { proofs, term_ends, owner, attestation, .. } = body;
        let command = Command::ActivateAccount {
            account: id,
            ca_chain,
            signer_cert,
            entitlements,
            response,
            signed,
            proofs,
            term_ends,
        };
        let time = Millis(body.time);
        let requested = account.requested_at;
        Ok(Checked { command, time, requested, owner, attestation })
    }

    fn check_sync(&self, id: AccountId, response: &[u8]) -> Result<Checked> {
        let (account, outstanding) = self.outstanding(id)?;
        let (request, _) = self.signed_sync(&account, &outstanding)?;
        let (body, digest) = self.verify::<SyncResponse>(&account, response, request.digest())?;
        let seq = outstanding.seq;
        if body.seq != seq {
            let (found, expected) = (body.seq.to_string(), seq.to_string());
            return Err(DocumentError::Mismatch { what: "sequence number", found, expected }.into());
        }
        let signed = self.check_certificate(outstanding.server.as_ref(), body.certificate, body.delegate)?;
        let chain = body.ca_chain.into_iter().map(|der| der.0).collect();
        let certified = outstanding.renews_keys.then(|| self.certification(&account, chain)).transpose()?;
        let entitlements = body.entitlements.into_iter().map(Entitlement::from).collect();
        let response = digest.0;
        let SyncResponse { receipts, proofs, term_ends, owner, lost_after, attestation, .. } = body;
        let command = Command::CompleteSync {
            account: id,
            seq,
            entitlements,
            response,
            signed,
            certified,
            receipts,
            proofs,
            term_ends,
            lost_after,
        };
        let time = Millis(body.time);
        Ok(Checked { command, time, requested: outstanding.begun, owner, attestation })
    }

    /// Checks everything in a response that can be checked before a command is proposed.
    fn verify<T: Response>(&self, account: &Account, response: &[u8], request: Digest) -> Result<(T, Digest)> {
        let document = Unverified::parse(response)?;
        let Verified { body, digest } = {
            let verified = document.verify_central::<T>(self.root.der(), (self.clock)())?;
            verified.expect(&self.ledger.state().meta().server_uid, &account.name, request)?;
            verified
        };
        Ok((body, digest))
    }

    /// The certificate for the product port, if it was requested. It must be for our key, and the issuer in the
    /// response must have issued it.
    fn check_certificate(
        &self,
        asked: Option<&ServerRequest>,
        chain: Vec<Der>,
        delegate: Option<Der>,
    ) -> Result<Option<SignedCertificate>> {
        let Some(asked) = asked.filter(|_| !chain.is_empty()) else { return Ok(None) };
        let chain: Vec<Vec<u8>> = chain.into_iter().map(|der| der.0).collect();
        let ([leaf, issuer] | [leaf, issuer, _]) = chain.as_slice() else {
            return Err(DocumentError::Invalid(
                "certificate chain must contain exactly the server's certificate and its issuer's".into(),
            )
            .into());
        };
        if ca::certificate_key(leaf)? != ca::csr_public_key(&asked.csr)? {
            return Err(DocumentError::Invalid("certificate of the server is for another key".into()).into());
        }
        chain::verify(leaf, &[], std::slice::from_ref(issuer), (self.clock)(), chain::Use::Server)
            .map_err(DocumentError::from)?;
        if self.ledger.state().serves_others_than(self.vendor) {
            let has_names = asked.names.hosts.iter().all(|host| pki::import::covers(leaf, host));
            let mut all = chain.iter().chain(delegate.iter().map(|der| &der.0));
            if !has_names || all.any(|der| ca::certificate_key(der).is_err()) {
                tracing::warn!("central's certificate for products is not used: it would not work for all products");
                return Ok(None);
            }
        }
        let not_after = ca::not_after(leaf)?;
        let delegate = delegate.map(|der| der.0);
        // The CA above the issuer has the place after the delegate.
        let above = chain.get(2).filter(|_| delegate.is_some()).cloned();
        let chain = [leaf.clone()].into_iter().chain(delegate).chain(above).chain([issuer.clone()]).collect();
        Ok(Some(SignedCertificate { chain, not_after }))
    }
}
