//! Answers a synchronization. It checks everything first, then commits one batch, and then sends the response. If a
//! response is lost, the repeated request receives the same bytes.

use super::{
    Delivery, Sender, account_closed, account_unknown, admit_keys, admit_life, admit_sequence, attest, check_sync,
    count_records, deliver, issue_server_certificate, note_freed_early, note_sharing, note_shortfalls, reconnect,
    refuse_dropped, signer, take_keys, unbind,
};
use crate::caller::Caller;
use crate::public_url::location;
use crate::refusal::Result;
use crate::sales::{convert_old_licenses, load_book};
use crate::service::Service;
use crate::store::{AccountRecord, Change, Line, ServerRecord, Snapshot, StoreError};
use documents::{Body, Digest, Owner, SyncRequest, SyncResponse, Unverified, Verified};
use pki::jws::Header;

pub fn synchronize(service: &Service, document: &Unverified, caller: &Caller) -> Result<Vec<u8>> {
    let snapshot = &service.snapshot()?;
    let claims: SyncRequest = document.claims()?;
    let known = snapshot.account(&claims.server, &claims.account)?.ok_or_else(account_unknown);
    let recognized = known.and_then(|account| Ok((signer(&account, document, &claims)?, account)));
    // A code counts only for an account that central does not recognize, so it overrides no rule against copies.
    let (signer, mut account) = match recognized {
        Ok(recognized) => recognized,
        Err(refusal) => return reconnect(service, document, refusal, caller),
    };
    let signed = document.signed_request()?;
    let request = Verified { body: claims, digest: signed.digest() };
    caller.require(&account.smart_account)?;
    let key = ServerRecord::key(&request.body.server);
    let mut server = snapshot.get::<ServerRecord>(&key)?.ok_or_else(account_unknown)?;
    admit_keys(service, &server, &mut account, &request, (&signed.by, signer))?;
    refuse_dropped(service, Some(&server))?;
    check_sync(&request.body)?;
    if request.body.seq == account.line.seq && request.digest == account.line.request {
        return stored(snapshot, &AccountRecord::sync_blob(&server.uid, &account.name));
    }
    if account.closed.is_some() && !request.body.closing {
        return Err(account_closed(&account));
    }
    admit_life(service, &mut server, request.body.life, &request.body.account, request.digest)?;
    admit_sequence(service, &server, &account, &request)?;
    server.key = Some(signed.by.key.clone());
    let sender = Sender::new(&signed, caller)?;

    let mut change = service.begin(&caller.actor)?;
    if caller.is_person() {
        let (seq, name) = (request.body.seq, &account.name);
        change.audit("answer", &format!("synchronization {seq} of account {name} of server {}", server.uid));
    }
    let signed = take_sync(snapshot, &request, &sender, server, account, &mut change)?;
    service.finish(change)?;
    Ok(signed)
}

/// Changes all records of the account and its server for an accepted synchronization, and returns the response.
pub fn take_sync(
    snapshot: &Snapshot,
    request: &Verified<SyncRequest>,
    sender: &Sender,
    mut server: ServerRecord,
    mut account: AccountRecord,
    change: &mut Change,
) -> Result<Vec<u8>> {
    let (body, now) = (&request.body, change.now);
    let (certificate, delegate) =
        issue_server_certificate(snapshot, &account.server, sender, body.certificate.as_ref(), change)?;
    let ca_chain = body.keys.as_ref().map(|keys| take_keys(snapshot, &mut account, keys, now)).transpose()?;
    let totals = count_records(snapshot, &account, &body.reports, change)?;
    let (mut conversions, mut delivered) = (Vec::new(), Delivery::default());
    let mut owner = None;
    // The virtual account of a closed account may be gone, or belong to another one.
    if account.closed.is_none() {
        let mut book = load_book(snapshot, &account.smart_account, &account.virtual_account)?;
        let customer = snapshot.smart_account(&account.smart_account)?;
        note_freed_early(snapshot, &account, &book, &body.freed_early, change)?;
        note_shortfalls(snapshot, &book, body, change)?;
        conversions = convert_old_licenses(snapshot, &mut book, &body.conversions, change)?;
        if !body.closing {
            note_sharing(&mut account, &book, body, change);
            delivered = deliver(snapshot, &book, &account.ca_cert.0, sender, now)?;
        }
        owner = Some(Owner {
            smart_account_id: customer.id,
            smart_account: customer.name,
            virtual_account_id: book.account.id,
            virtual_account: book.account.name,
            offline_days: book.account.offline_days.or(delivered.file_days),
        });
    }
    let Delivery { licenses: entitlements, proofs, file_days, term_ends } = delivered;
    server.answered(&account.name, file_days, now);
    change.batch.put(&ServerRecord::key(&server.uid), &server);
    let attested =
        owner.as_ref().map(|owner| attest(snapshot, &account.server, (account.id, account.registered), owner));
    let response = SyncResponse {
        version: documents::version_for(&entitlements),
        request: request.digest,
        server: account.server.clone(),
        account: account.name.clone(),
        seq: body.seq,
        entitlements,
        certificate,
        delegate,
        ca_chain: ca_chain.unwrap_or_default(),
        receipts: license::Receipts { conversions, totals },
        proofs,
        time: now.0,
        owner,
        term_ends,
        lost_after: lost_after(&account.line, body),
        attestation: attested.transpose()?,
        location: location(snapshot)?,
    };
    let response = documents::text(&response);
    let signed = sign::<SyncResponse>(snapshot, &response)?;
    change.batch.put_bytes(&AccountRecord::sync_blob(&account.server, &account.name), signed.clone());
    account.line = Line {
        life: body.life,
        seq: body.seq,
        request: request.digest,
        response: Digest::of(response.as_bytes()),
        previous: body.previous,
        reopened: None,
        restored: None,
    };
    account.instances = body.instances;
    account.synchronized = Some(now);
    change.batch.put(&AccountRecord::usage_blob(&account.server, &account.name), &body.usage);
    // A later life of the server may repeat this, but an account ends only once.
    if body.closing && account.closed.is_none() {
        account.closed = Some(now);
        unbind(snapshot, &account, change)?;
        let message = format!("account {} ended; its virtual account is free again", account.name);
        change.note_account("account-closed", &account, message);
    }
    change.batch.put(&AccountRecord::key(&account.server, &account.name), &account);
    Ok(signed)
}

/// The last synchronization that central knows, if the server has applied a response that central does not know. That
/// happens after a restore. The server then repeats the later usage records, and those that central has count once.
fn lost_after(line: &Line, request: &SyncRequest) -> Option<u64> {
    if request.previous == line.response {
        return None;
    }
    // A restored server uses sequence numbers again.
    let has_same_numbers = request.life.restore_mark() == line.life.restore_mark();
    Some(if has_same_numbers { line.seq } else { 0 })
}

pub fn stored(snapshot: &Snapshot, blob: &str) -> Result<Vec<u8>> {
    let missing = || StoreError::Damaged { key: blob.replace('\0', "/"), why: "it is missing".into() };
    Ok(snapshot.bytes(blob)?.ok_or_else(missing)?)
}

pub fn sign<T: Body>(snapshot: &Snapshot, payload: &str) -> Result<Vec<u8>> {
    let keys = snapshot.signing_keys();
    let (key, chain) = keys.signer();
    Ok(documents::sign::<T>(payload, key, Header::default().with_chain(chain))?)
}
