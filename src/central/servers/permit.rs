//! Decides who may register an account: one with a code for its virtual account, or one that the vendor has approved.
//! All others do not learn whether a smart account, a server or an account exists.

use crate::refusal::{Result, refused};
use crate::service::Service;
use crate::store::{Change, Index, RegisteredBy, Registration, SmartAccount};
use documents::{Digest, RefusalReason, RegistrationRequest, SignedRequest};
use license::Millis;
use pki::equal_secrets;
use pki::jws::PublicKey;
use pki::registration::ProofKey;

/// How many digits of its hash the id of a waiting account has.
const SHORT: usize = 32;

/// Refuses an account that has no right to its virtual account. Otherwise records that the
/// account has used its code.
pub fn permit(
    service: &Service,
    body: &RegistrationRequest,
    signed: &SignedRequest,
    ca_key: &PublicKey,
    change: &mut Change,
) -> Result<()> {
    let (server, account) = (body.server.clone(), body.account.clone());
    let by = RegisteredBy { key: Digest(ca_key.hash()), server, account };
    let Some(proof) = &signed.proof else { return approved(service, body, by, change.now) };
    let known = service.snapshot()?.get::<Registration>(&Registration::key(&proof.code))?;
    let holds = |code: &Registration| {
        let right = |key: Digest| ProofKey(key.0).proof(signed.request.as_bytes());
        let key = code.key.is_some_and(|key| equal_secrets(&right(key), &proof.mac.0));
        // The same account may use it again, because the first answer may be lost.
        let free = match &code.account {
            Some(other) => *other == by,
            None => change.now < code.ends,
        };
        let here = (&code.smart_account, &code.virtual_account) == (&body.smart_account, &body.virtual_account);
        key && free && here
    };
    let Some(code) = known.filter(holds) else {
        let message = "the registration code is not valid: it is unknown, used, revoked, expired, or for another \
                       virtual account. Check the code and both names, or ask the vendor for a new code";
        return Err(refused(RefusalReason::CodeInvalid, message));
    };
    let code = Registration { account: Some(by), ..code };
    change.batch.put(&Registration::key(&code.id), &code);
    Ok(())
}

/// An account without a code waits until the vendor approves it.
fn approved(service: &Service, body: &RegistrationRequest, by: RegisteredBy, now: Millis) -> Result<()> {
    let snapshot = &service.snapshot()?;
    // The id is a hash of everything that an operator checks, so that none of it can change before the approval.
    let asked =
        serde_json::json!([by.key, by.server, by.account, body.smart_account, body.virtual_account]).to_string();
    let id = Digest::of(asked.as_bytes()).to_string()[..SHORT].to_owned();
    let waits = |known: &Registration| !known.by.is_empty() || now < known.ends;
    let known = snapshot.get::<Registration>(&Registration::key(&id))?.filter(waits);
    if known.as_ref().is_some_and(|known| !known.by.is_empty()) {
        return Ok(());
    }
    let customer = snapshot.get::<SmartAccount>(&SmartAccount::key(&body.smart_account))?;
    if known.is_none() && customer.is_some() {
        let_wait(service, id.clone(), body, by, now)?;
    }
    let message = format!(
        "account {:?} waits for the vendor's approval, under {id}. With a registration code from the vendor, it \
         needs no approval",
        body.account
    );
    Err(refused(RefusalReason::NotApproved, message))
}

fn let_wait(service: &Service, id: String, body: &RegistrationRequest, by: RegisteredBy, now: Millis) -> Result<()> {
    let mut change = service.begin("")?;
    let mut waiting =
        service.snapshot()?.lookup::<Registration>(Index::RegistrationsByCustomer, &body.smart_account)?;
    waiting.retain(|other| other.by.is_empty());
    let many = waiting.len() >= Registration::MAX_WAITING;
    if let Some(oldest) = waiting.iter().min_by_key(|other| other.created).filter(|_| many) {
        change.batch.remove(&Registration::key(&oldest.id));
    }
    let message = format!(
        "account {} of server {} asks for {}/{}. To allow it, run `licraft central registration approve {id}`",
        by.account, by.server, body.smart_account, body.virtual_account
    );
    // Many requests are a flood, and must not replace other events.
    if !many {
        change.note("registration-waits", &by.server, &by.account, message);
    }
    let (smart_account, virtual_account) = (body.smart_account.clone(), body.virtual_account.clone());
    let (ends, by_nobody) = (now.plus(Registration::WAITS), String::new());
    let waits = Registration {
        id,
        smart_account,
        virtual_account,
        key: None,
        by: by_nobody,
        created: now,
        ends,
        account: Some(by),
        former_names: Vec::new(),
    };
    change.batch.put(&Registration::key(&waits.id), &waits);
    service.finish(change)
}
