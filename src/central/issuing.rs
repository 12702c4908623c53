//! Changes the issuing CA. The new one signs at once. The signatures of the old one have the same vendor root, and
//! stay valid until they expire.

use crate::keys::Keys;
use crate::refusal::{Result, refused};
use crate::service::Service;
use crate::settings::{BACKUP_FOLDER, load_settings};
use crate::store::{Change, Snapshot};
use documents::RefusalReason;
use license::Millis;
use pki::ca;
use serde::{Deserialize, Serialize};

pub const ISSUING_CA_CHANGED: &str = "issuing-ca-changed";

/// The current issuing CA.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IssuingRow {
    pub number: u32,
    /// The vendor's name, which the certificates of the next issuing CA need.
    pub vendor: String,
    pub fingerprint: String,
    pub not_after: Millis,
    pub root_fingerprint: String,
}

pub fn show_issuing(snapshot: &Snapshot) -> Result<IssuingRow> {
    let (meta, keys) = (snapshot.meta()?, snapshot.signing_keys());
    Ok(IssuingRow {
        number: meta.issuing,
        vendor: meta.name,
        fingerprint: ca::fingerprint(keys.issuing()),
        not_after: ca::not_after(keys.issuing())?,
        root_fingerprint: keys.fingerprint(),
    })
}

/// The keys must be in central's folder. [`Keys::issue`] creates them on the machine with the root key.
pub fn use_issuing(service: &Service, number: u32, mut change: Change) -> Result<String> {
    let old = change.meta.issuing;
    if number != old + 1 {
        let message = format!("number {old} is in use, so the next one is {}, not {number}", old + 1);
        return Err(refused(RefusalReason::Invalid, message));
    }
    let checked = Keys::load(&service.dir, number).and_then(|keys| keys.check(change.now).map(|()| keys));
    let keys = checked.map_err(|error| refused(RefusalReason::Invalid, format!("the new keys: {error}")))?;
    if keys.root() != service.keys().root() {
        return Err(refused(RefusalReason::Invalid, "the new keys belong to another vendor root"));
    }
    let fingerprint = ca::fingerprint(keys.issuing());
    let backup = match BACKUP_FOLDER.value(&load_settings(&service.snapshot()?)?) {
        "" => "Older backups lack the new keys, so run `licraft central backup FILE` now.".to_owned(),
        directory => format!("The running central saves a backup with the new keys in {directory}."),
    };
    let old_expiry = ca::not_after(service.keys().issuing())?.day();
    change.meta.issuing = number;
    change.note(ISSUING_CA_CHANGED, "", "", format!("issuing CA {number} signs from now on"));
    change.audit("issuing-ca-rollover", &format!("number {number}, {fingerprint}"));
    service.finish(change)?;
    service.set_keys(keys);
    // These keys sign nothing any more. If they cannot be removed, this is a risk but not an error.
    if let Err(error) = Keys::forget(&service.dir, old) {
        tracing::warn!(%error, "private keys of the old issuing CA could not be removed");
    }
    Ok(format!(
        "Issuing CA {number} signs from now on. Its fingerprint: {fingerprint}\n\
         Servers and products trust issuing CA {old} until {old_expiry}. If its key was stolen, they need a new vendor \
         root.\n{backup}"
    ))
}
