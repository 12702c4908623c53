//! Tells each account whose it is, and reads that statement again when a restore has lost the account.

use super::sign;
use crate::refusal::{CentralError, Result, refused};
use crate::sales::book_of;
use crate::service::Service;
use crate::store::{AccountRecord, Change, SmartAccount, Snapshot, VirtualAccount, key};
use documents::{Attestation, Owner, RefusalReason};
use license::Millis;

/// The signed attestation for a response.
pub fn attest(snapshot: &Snapshot, server: &str, (id, registered): (u64, Millis), owner: &Owner) -> Result<String> {
    let attestation = Attestation {
        version: documents::VERSION,
        server: server.to_owned(),
        account_id: id,
        registered,
        virtual_account_id: owner.virtual_account_id,
        smart_account: owner.smart_account.clone(),
        virtual_account: owner.virtual_account.clone(),
        external_id: snapshot.smart_account(&owner.smart_account)?.details.external_id,
    };
    let signed = sign::<Attestation>(snapshot, &documents::text(&attestation))?;
    Ok(String::from_utf8_lossy(&signed).into_owned())
}

/// The virtual account that an attestation means, if the vendor has entered it again with its licenses. An account
/// that reconnected to an empty one would lose its licenses.
pub fn attested_site(snapshot: &Snapshot, attestation: &Attestation) -> Result<Option<VirtualAccount>> {
    let site = match snapshot.virtual_account_by_id(attestation.virtual_account_id)? {
        Some(site) => Some(site),
        None => match attested_customer(snapshot, attestation)? {
            Some(customer) => snapshot.get(&VirtualAccount::key(&customer.name, &attestation.virtual_account))?,
            None => None,
        },
    };
    let Some(site) = site else { return Ok(None) };
    let book = book_of(snapshot, site.clone())?;
    Ok((!book.licenses(snapshot.now).is_empty()).then_some(site))
}

/// A replay may give a customer another name, and its old name to another company. So the external ID decides.
fn attested_customer(snapshot: &Snapshot, attestation: &Attestation) -> Result<Option<SmartAccount>> {
    let named = snapshot.get::<SmartAccount>(&SmartAccount::key(&attestation.smart_account))?;
    let Some(id) = &attestation.external_id else { return Ok(named) };
    Ok(snapshot.smart_account_by_external_id(id)?.or(named.filter(|named| named.details.external_id.is_none())))
}

/// The record that an event has told the vendor about this account.
fn waiting_key(account_id: u64) -> String {
    key(&["reconnection-waits", &account_id.to_string()])
}

/// Tells the vendor once which customer is missing, and returns the refusal for its server.
pub fn let_reconnection_wait(service: &Service, attestation: &Attestation, account: &str) -> Result<CentralError> {
    let Attestation { server, account_id, smart_account, virtual_account, external_id, .. } = attestation;
    if service.snapshot()?.bytes(&waiting_key(*account_id))?.is_none() {
        let mut change = service.begin("")?;
        let id = external_id.as_ref().map(|id| format!(" (external ID {id})")).unwrap_or_default();
        let message = format!(
            "server {server} has the licenses of {smart_account}/{virtual_account}{id}, which the restore has lost. \
             It reconnects after you have entered them again"
        );
        change.note("reconnection-waits", server, account, message);
        change.batch.put(&waiting_key(*account_id), &());
        service.finish(change)?;
    }
    let message = "central was restored, and the vendor has not entered your licenses again yet. This server keeps \
                   them, and reconnects automatically. If this lasts, ask the vendor for a new invitation";
    Ok(refused(RefusalReason::AccountUnknown, message))
}

pub fn end_reconnection_wait(account: &AccountRecord, change: &mut Change) {
    change.batch.remove(&waiting_key(account.id));
}
