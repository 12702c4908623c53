//! Accepts an account again that central has lost in a restore or has released, or whose keys it does not know.
//!
//! The account sends its usual synchronization, with a claim that its CA has signed. It keeps the id in the certificate
//! of that CA, because its products pin the id. Its right to the virtual account comes from a new registration code, or
//! after a restore from central's own attestation.

use super::{
    Sender, account_closed, account_exists, admit_new_account, attested_site, bind, check_key, check_sync,
    end_reconnection_wait, keep_closed, let_reconnection_wait, names_match, new_server, refuse_dropped,
    release_account, require_resumed, signer, take_sync, use_code,
};
use crate::caller::Caller;
use crate::refusal::{CentralError, Result, check_name, refused};
use crate::service::Service;
use crate::store::{
    AccountRecord, Binding, Change, Line, RegisteredBy, Registration, ServerRecord, Snapshot, VirtualAccount, key,
};
use documents::{
    AccountClaim, Attestation, Credentials, Der, Digest, DocumentError, Reconnection, RefusalReason, SignedRequest,
    SyncRequest, Unverified, Verified,
};
use license::Millis;
use pki::ca;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A released account. Its id stays reserved for its server and its customer.
#[derive(Serialize, Deserialize)]
struct Released {
    account: AccountRecord,
    smart_account_id: u64,
    virtual_account_id: u64,
}

impl Released {
    fn key(id: u64) -> String {
        key(&["released-account", &id.to_string()])
    }
}

pub fn remember_released(snapshot: &Snapshot, account: &AccountRecord, change: &mut Change) -> Result<()> {
    // The customer of a closed account may be gone.
    let (smart_account_id, virtual_account_id) = match account.closed {
        Some(_) => (0, 0),
        None => (
            snapshot.smart_account(&account.smart_account)?.id,
            snapshot.virtual_account(&account.smart_account, &account.virtual_account)?.id,
        ),
    };
    change
        .batch
        .put(&Released::key(account.id), &Released { account: account.clone(), smart_account_id, virtual_account_id });
    Ok(())
}

/// What gives an account the right to its virtual account.
enum Right {
    Code(Reconnection),
    Attestation(Credentials),
}

impl Right {
    fn of(snapshot: &Snapshot, request: &SignedRequest) -> Result<Option<Self>> {
        let was_restored = snapshot.meta()?.lost.is_some();
        Ok(match (request.reconnection.clone(), request.credentials.clone()) {
            // The restore may have lost the code, too.
            (Some(with_code), _) if snapshot.bytes(&Registration::key(&with_code.proof.code))?.is_some() => {
                Some(Self::Code(with_code))
            }
            (_, Some(credentials)) if was_restored => Some(Self::Attestation(credentials)),
            (with_code, _) => with_code.map(Self::Code),
        })
    }
}

/// `refusal` says why central does not recognize the account. It stands unless the request has a right to reconnect.
pub fn reconnect(service: &Service, document: &Unverified, refusal: CentralError, caller: &Caller) -> Result<Vec<u8>> {
    let snapshot = &service.snapshot()?;
    let signed = document.signed_request()?;
    let Some(right) = Right::of(snapshot, &signed)? else { return Err(refusal) };
    let request = Verified { body: document.claims::<SyncRequest>()?, digest: signed.digest() };
    let body = &request.body;
    check_name("server", &body.server)?;
    check_name("account", &body.account)?;
    check_sync(body)?;
    let mut change = service.begin(&caller.actor)?;
    let root = snapshot.signing_keys().root();
    let (claim, ca_cert) = match &right {
        Right::Code(reconnection) => reconnection.verify(&signed, root, change.now)?,
        Right::Attestation(credentials) => credentials.verify(&signed, root, change.now)?,
    };
    let id = account_id(&ca_cert, &mut change)?;
    let mut account = claimed_account(id, &request, claim, ca_cert, change.now);
    signer(&account, document, body)?;
    let place = match &right {
        Right::Code(reconnection) => permitted_place(snapshot, &account, reconnection, caller, &mut change)?,
        Right::Attestation(credentials) => {
            let attestation = Attestation::verify(&credentials.attestation, root, change.now)?;
            let is_own = attestation.account_id == id && attestation.server == body.server;
            // A release is the vendor's decision, which only a new code takes back.
            if !is_own || snapshot.bytes(&Released::key(id))?.is_some() {
                return Err(refusal);
            }
            account.registered = attestation.registered;
            let place = attested_place(service, &account, &attestation, caller)?;
            if release_predecessor(service, &place, &account)? {
                return reconnect(service, document, refusal, caller);
            }
            place
        }
    };
    account.smart_account = place.smart_account;
    account.virtual_account = place.name;
    end_reconnection_wait(&account, &mut change);
    inherit(snapshot, &mut account, body, &mut change)?;

    let sender = Sender::new(&signed, caller)?;
    let binding = Binding { server: body.server.clone(), account: body.account.clone() };
    bind(snapshot, (&account.smart_account, &account.virtual_account), binding, &mut change)?;
    let known = snapshot.get::<ServerRecord>(&ServerRecord::key(&body.server))?;
    let mut server = known.unwrap_or_else(|| new_server(&body.server, body.life, sender.by.key.clone(), change.now));
    check_key(&server, &sender.by)?;
    server.offline_days = server.offline_days.max(place.offline_days);
    refuse_dropped(service, Some(&server))?;
    admit_new_account(service, &mut server, (body.life, &body.account, request.digest), true)?;
    server.key = Some(sender.by.key.clone());

    let message =
        format!("account {} reconnected to {}/{}", account.name, account.smart_account, account.virtual_account);
    change.note_account("account-reconnected", &account, message);
    if caller.is_person() {
        change.audit("answer", &format!("reconnection of account {} of server {}", body.account, body.server));
    }
    let response = take_sync(snapshot, &request, &sender, server, account, &mut change)?;
    service.finish(change)?;
    Ok(response)
}

/// The id in the certificate of an account CA. A CA from `37524fa` has none, so its products accept a new one.
fn account_id(ca_cert: &Der, change: &mut Change) -> Result<u64> {
    let uris = ca::uris(&ca_cert.0).map_err(DocumentError::from)?;
    let certified = uris.iter().find_map(|uri| uri.strip_prefix(ca::ACCOUNT_URI)?.parse().ok());
    let id = certified.unwrap_or(change.meta.last_id + 1);
    change.meta.last_id = change.meta.last_id.max(id);
    Ok(id)
}

/// The account as it describes itself. Central knows none of its synchronizations yet.
fn claimed_account(
    id: u64,
    request: &Verified<SyncRequest>,
    claim: AccountClaim,
    ca_cert: Der,
    now: Millis,
) -> AccountRecord {
    let body = &request.body;
    AccountRecord {
        id,
        server: body.server.clone(),
        name: body.account.clone(),
        smart_account: claim.smart_account,
        virtual_account: claim.virtual_account,
        registered: now,
        registration: request.digest,
        ca_cert,
        signer_key: claim.signer_key,
        former_signers: Vec::new(),
        line: Line {
            life: body.life,
            seq: 0,
            request: request.digest,
            response: Digest::default(),
            previous: body.previous,
            reopened: None,
            restored: None,
        },
        instances: 0,
        synchronized: None,
        closed: None,
        counts_runs: false,
        sharing_products: BTreeMap::new(),
    }
}

/// Uses the code, and returns its virtual account. A mixed-up code is refused, because it would replace all licenses
/// of the account, and so discard its transfers.
fn permitted_place(
    snapshot: &Snapshot,
    account: &AccountRecord,
    reconnection: &Reconnection,
    caller: &Caller,
    change: &mut Change,
) -> Result<VirtualAccount> {
    let current = snapshot.account(&account.server, &account.name)?.filter(|known| known.id == account.id);
    let released = snapshot.get::<Released>(&Released::key(account.id))?;
    let former =
        released.map(|released| snapshot.virtual_account_by_id(released.virtual_account_id)).transpose()?.flatten();
    let fits = |code: &Registration| {
        let is_for = |smart: &str, name: &str| code.smart_account == smart && code.virtual_account == name;
        match &current {
            Some(current) => is_for(&current.smart_account, &current.virtual_account),
            None => {
                names_match(code, &account.smart_account, &account.virtual_account)
                    || former.as_ref().is_some_and(|former| is_for(&former.smart_account, &former.name))
            }
        }
    };
    let key = Digest(ca::certificate_key(&account.ca_cert.0)?.hash());
    let by = RegisteredBy { key, server: account.server.clone(), account: account.name.clone() };
    let code = use_code(snapshot, (&reconnection.proof, reconnection.proven()), by, fits, change)?;
    caller.require(&code.smart_account)?;
    // The billing system hosts a customer after it has replayed that customer's sales.
    if !code.is_for_hosting {
        require_resumed(snapshot)?;
    }
    let place = snapshot.get(&VirtualAccount::key(&code.smart_account, &code.virtual_account))?;
    let message = "the virtual account of this code does not exist; ask the vendor to create it and enter its orders";
    place.ok_or_else(|| refused(RefusalReason::NotFound, message))
}

/// The virtual account of an account that has only its attestation.
fn attested_place(
    service: &Service,
    account: &AccountRecord,
    attestation: &Attestation,
    caller: &Caller,
) -> Result<VirtualAccount> {
    let snapshot = &service.snapshot()?;
    let place = match snapshot.account(&account.server, &account.name)? {
        // The restore has lost only its newest keys.
        Some(known) if known.id == account.id && known.closed.is_none() => {
            Some(snapshot.virtual_account(&known.smart_account, &known.virtual_account)?)
        }
        _ => attested_site(snapshot, attestation)?,
    };
    caller.require(place.as_ref().map_or(&attestation.smart_account, |place| &place.smart_account))?;
    let Some(place) = place else { return Err(let_reconnection_wait(service, attestation, &account.name)?) };
    require_resumed(snapshot)?;
    Ok(place)
}

/// Releases the account that holds `place`, if `account` was registered later: the restore has lost that the vendor
/// replaced the one with the other. Returns whether it has changed the store.
fn release_predecessor(service: &Service, place: &VirtualAccount, account: &AccountRecord) -> Result<bool> {
    let snapshot = &service.snapshot()?;
    let Some(bound) = &place.bound else { return Ok(false) };
    let holder = snapshot.account(&bound.server, &bound.account)?;
    if holder.is_none_or(|holder| holder.id == account.id || holder.registered >= account.registered) {
        return Ok(false);
    }
    refuse_dropped(service, snapshot.get(&ServerRecord::key(&account.server))?.as_ref())?;
    let mut change = service.begin("")?;
    release_account(snapshot, &bound.server, &bound.account, &mut change)?;
    service.finish(change)?;
    Ok(true)
}

/// Continues what central still knows under the id or the name of `account`. Refuses if it belongs to another account.
fn inherit(snapshot: &Snapshot, account: &mut AccountRecord, body: &SyncRequest, change: &mut Change) -> Result<()> {
    let taken = || {
        let message = "central knows this account with another server, another customer or newer keys. Reconnect the \
                       server that used it last, with a code for the same customer";
        refused(RefusalReason::AccountExists, message)
    };
    match snapshot.account(&account.server, &account.name)?.filter(|other| other.id != account.id) {
        Some(other) if other.closed.is_some() => keep_closed(snapshot, &other, change)?,
        Some(other) => return Err(account_exists(&other.server, &other.name)),
        None => {}
    }
    let mut known = match snapshot.get::<Released>(&Released::key(account.id))? {
        Some(released) => {
            // The vendor may have renamed the customer, or deleted it and created it again.
            let same_id = snapshot.smart_account(&account.smart_account)?.id == released.smart_account_id;
            if !same_id && released.account.smart_account != account.smart_account {
                return Err(taken());
            }
            change.batch.remove(&Released::key(account.id));
            released.account
        }
        None => {
            // Only a valid code leads to this search, so it needs no index.
            let mut all = snapshot.scan::<AccountRecord>(&["account"])?.into_iter().chain(snapshot.scan(&["closed"])?);
            let Some(known) = all.find(|known| known.id == account.id) else { return Ok(()) };
            known
        }
    };
    let repeats_new_keys = body.keys.as_ref().is_some_and(|keys| keys.signer_key == known.signer_key);
    let has_older_ca = ca::not_before(&account.ca_cert.0)? < ca::not_before(&known.ca_cert.0)?;
    let has_old_keys = (has_older_ca || known.former_signers.contains(&account.signer_key)) && !repeats_new_keys;
    if known.server != account.server || known.name != account.name || has_old_keys {
        return Err(taken());
    }
    if known.closed.is_some() {
        return Err(account_closed(&known));
    }
    known.go_on_with(account.signer_key.clone());
    account.former_signers = known.former_signers;
    account.registered = known.registered;
    account.line = known.line;
    Ok(())
}
