//! Converts the store of an older version when central opens it. Each step is one commit.

use crate::customers::index_looks;
use crate::events::{seal_webhook_secrets, unroll_audit_ring};
use crate::refusal::Result;
use crate::sales::{ORDER_TABLE, found_catalog, identify_changes, turn_terms_into_orders};
use crate::servers::begin_copy;
use crate::service::Service;
use crate::store::{Batch, Change, INDEXED, Meta, ServerRecord, StoreError, TlsIssuer, ascending, decode};
use documents::Der;
use legacy::VERSION;
use license::Millis;
use orders::OrderRecord;
use std::fs;
use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;

/// The folder for copies of the old store, and the name of a copy that is not complete.
const SET_ASIDE: &str = "set-aside";
const UNFINISHED: &str = "unfinished";

/// Makes the store with these counters ready for use. Returns what the operator must know.
pub fn bring_up_to_date(service: &Service, meta: &[u8]) -> Result<Option<String>> {
    let mut note = legacy::central::is_older(meta).then(|| upgrade(service)).transpose()?;
    let Meta { format, copy, .. } = service.snapshot()?.meta()?;
    if format < Meta::FORMAT && note.is_none() {
        let what = match format {
            1 => "The purchased terms are now orders; see `licraft central order book`.",
            _ => "The store was converted to a new format, which older versions cannot open.",
        };
        note = Some(format!("{what} The old store is in {}.", set_store_aside(service, (service.clock)())?.display()));
    }
    if copy {
        begin_copy(service)?;
    }
    if format < 2 {
        turn_terms_into_orders(service)?;
    }
    found_catalog(service)?;
    index_looks(service)?;
    if format < 3 {
        convert_to_format_3(service)?;
    }
    if format < 4 {
        // No record changes. The commit creates the new index, and keeps out versions that would ignore a suspension.
        let mut change = service.begin("upgrade")?;
        change.meta.format = 4;
        service.finish(change)?;
    }
    if format < 5 {
        convert_to_format_5(service)?;
    }
    if format < 7 {
        // The number also keeps out versions that would drop what this one stores.
        let mut change = service.begin("upgrade")?;
        unroll_audit_ring(&service.snapshot()?, &mut change)?;
        change.meta.format = 7;
        service.finish(change)?;
    }
    Ok(note)
}

/// Builds the indexes, and adds the ids of the accounts to the list of changes.
fn convert_to_format_3(service: &Service) -> Result<()> {
    let snapshot = &service.snapshot()?;
    let mut change = service.begin("upgrade")?;
    // A record enters the indexes when it is written.
    for table in INDEXED {
        snapshot.each(&[table], |key, value| {
            change.batch.put_bytes(key, value.to_vec());
            Ok(())
        })?;
    }
    identify_changes(snapshot, &mut change)?;
    seal_webhook_secrets(snapshot, &mut change)?;
    change.meta.announced_ends = ascending(change.now.0);
    change.meta.format = 3;
    service.finish(change)
}

/// Sets the fields for facts that older formats have only as words, so these texts must never change. The number also
/// keeps out versions that would drop what this one stores.
fn convert_to_format_5(service: &Service) -> Result<()> {
    let snapshot = &service.snapshot()?;
    let mut change = service.begin("upgrade")?;
    for mut server in snapshot.scan::<ServerRecord>(&["server"])? {
        for twin in &mut server.refused {
            twin.is_ahead = twin.why == "it has synchronized after the backup of central";
        }
        if server.refused.iter().any(|twin| twin.is_ahead) {
            change.batch.put(&ServerRecord::key(&server.uid), &server);
        }
    }
    snapshot.each(&[ORDER_TABLE], |key, value| {
        let order: OrderRecord = decode(key, value)?;
        if order.history.first().is_some_and(|event| event.what.starts_with("converts")) {
            change.batch.put(key, &OrderRecord { is_conversion: true, ..order });
        }
        Ok(())
    })?;
    change.meta.format = 5;
    service.finish(change)
}

/// Converts the records of `37524fa` to format 1.
fn upgrade(service: &Service) -> Result<String> {
    let now = (service.clock)();
    let older = |source| StoreError::Older { dir: service.dir.clone(), source };
    let changed = legacy::central::convert(&service.snapshot()?.under("")?).map_err(older)?;
    let meta = changed.iter().find(|(key, _)| key == Meta::KEY).map_or(&[][..], |(_, meta)| meta);
    let mut change = Change::new(decode(Meta::KEY, meta)?, now, "");
    for (key, value) in changed {
        if key.starts_with(&ServerRecord::key("")) {
            let ServerRecord { uid, .. } = decode(&key, &value)?;
            let (issuer, above) = service.keys().tls_issuer_below_root(&uid, now)?;
            let (certificate, key) = (Der(issuer.cert_der().to_vec()), Der(issuer.key_pkcs8().to_vec()));
            change.batch.put(&TlsIssuer::key(&uid), &TlsIssuer { certificate, key, above: Some(Der(above)) });
        }
        change.batch.put_bytes(&key, value);
    }
    let kept = set_store_aside(service, now)?;
    let message = format!("the data of {VERSION} was converted");
    change.audit("upgrade", &message);
    change.note("upgraded", "", "", message);
    service.finish(change)?;
    Ok(format!(
        "The data of {VERSION} was converted; the old store is in {}. On-prem servers synchronize again after their \
         own upgrade. A new account now needs a registration code, or your approval.",
        kept.display()
    ))
}

/// Copies the store into a new folder. The keys do not change, so they are not copied.
fn set_store_aside(service: &Service, now: Millis) -> Result<PathBuf> {
    let folder = service.dir.join(SET_ASIDE);
    let io = |source| StoreError::Io { what: format!("setting the store aside in {}", folder.display()), source };
    let (unfinished, kept) = (folder.join(UNFINISHED), folder.join(machine::rfc3339(now)));
    if unfinished.exists() {
        fs::remove_dir_all(&unfinished).map_err(io)?;
    }
    DirBuilder::new().recursive(true).mode(0o700).create(&unfinished).map_err(io)?;
    service.store.copy(&unfinished, Batch::default())?;
    let keep = || {
        fs::rename(&unfinished, &kept)?;
        [&folder, &service.dir].into_iter().try_for_each(|path| File::open(path)?.sync_all())
    };
    keep().map_err(io)?;
    Ok(kept)
}
