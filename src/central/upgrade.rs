//! Converts the store of an older version when central opens it. Each step is one commit.

use crate::customers::index_looks;
use crate::events::{seal_webhook_secrets, unroll_audit_ring};
use crate::local_copies::save_before_upgrade;
use crate::refusal::Result;
use crate::sales::{ORDER_TABLE, found_catalog, identify_changes, state_what_orders_implied, turn_terms_into_orders};
use crate::servers::begin_copy;
use crate::service::Service;
use crate::settings::move_logins;
use crate::store::{Batch, Change, INDEXED, Meta, ServerRecord, StoreError, TlsIssuer, ascending, decode};
use backup::LocalCopies;
use documents::Der;
use legacy::VERSION;
use orders::OrderRecord;

/// This record exists while a conversion is unfinished. It has the format to which the store is converted.
const CONVERTING: &str = "converting";

/// The part of [`Meta`] that every version has. It is read first, so that a newer store is not called damaged.
#[derive(serde::Deserialize)]
pub struct Header {
    pub format: u32,
    #[serde(default)]
    pub name: String,
    #[serde(default)]
    pub issuing: u32,
}

impl Header {
    /// Fails unless this version can open the store with the record `meta`.
    pub fn read(meta: Option<&[u8]>) -> Result<Self> {
        let damaged = |why: &str| StoreError::Damaged { key: Meta::KEY.into(), why: why.into() };
        let header: Self = decode(Meta::KEY, meta.ok_or_else(|| damaged("it is missing"))?)?;
        match header.format {
            0 => Err(damaged("it has no format").into()),
            1..=Meta::FORMAT => Ok(header),
            format => Err(StoreError::Newer(format!("format {format}, this version knows {}", Meta::FORMAT)).into()),
        }
    }
}

/// Makes a store of this format ready for use. Returns what the operator must know.
pub fn bring_up_to_date(service: &Service, format: u32) -> Result<Option<String>> {
    if format == Meta::FORMAT {
        return convert(service).map(|()| None);
    }
    // After an interruption, the store is half converted, and must not replace the copy of the original.
    if service.store.get(CONVERTING)? != Some(Meta::FORMAT) {
        save_before_upgrade(service)?;
        let mut batch = Batch::default();
        batch.put(CONVERTING, &Meta::FORMAT);
        service.store.commit(batch)?;
    }
    let is_prototype = service.store.bytes(Meta::KEY)?.is_some_and(|meta| legacy::central::is_older(&meta));
    let what = match format {
        _ if is_prototype => upgrade(service)?,
        1 => "The purchased terms are now orders; see `licraft central order book`.".to_owned(),
        _ => "The store was converted to a new format, which older versions cannot open.".to_owned(),
    };
    convert(service)?;
    let mut batch = Batch::default();
    batch.remove(CONVERTING);
    service.store.commit(batch)?;
    Ok(Some(format!("{what} The old data is in {}.", LocalCopies::of(&service.dir).before_upgrade().display())))
}

fn convert(service: &Service) -> Result<()> {
    let Meta { format, copy, .. } = service.snapshot()?.meta()?;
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
        let mut change = service.begin("upgrade")?;
        move_logins(&service.snapshot()?, &mut change)?;
        unroll_audit_ring(&service.snapshot()?, &mut change)?;
        state_what_orders_implied(&service.snapshot()?, &mut change)?;
        change.meta.format = 7;
        service.finish(change)?;
    }
    Ok(())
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
    let message = format!("the data of {VERSION} was converted");
    change.audit("upgrade", &message);
    change.note("upgraded", "", "", message);
    service.finish(change)?;
    Ok(format!(
        "The data of {VERSION} was converted. On-prem servers synchronize again after their own upgrade. A new account \
         now needs a registration code, or your approval."
    ))
}
