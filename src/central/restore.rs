//! Checks a backup of central, and makes a central from it.

use crate::backups::{Files, capture, refusal};
use crate::founding::{Founding, need_finished};
use crate::keys::Keys;
use crate::refusal::Result;
use crate::sales::ORDER_TABLE;
use crate::service::Service;
use crate::store::{Batch, Meta, Store, StoreError, key};
use crate::upgrade::Header;
use backup::CentralBackup;
use machine::Clock;
use pki::ca;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// What a backup of central contains.
pub struct BackupSummary {
    pub vendor: String,
    /// That of the vendor root.
    pub fingerprint: String,
    pub customers: u64,
    pub orders: u64,
    pub servers: u64,
    pub has_root_key: bool,
    /// An earlier release has written it.
    pub has_older_format: bool,
}

/// Checks that this version can read the backup, and that it has the keys with which central signs.
pub fn check_backup(backup: &CentralBackup) -> Result<BackupSummary> {
    let header = header(backup)?;
    let file = |path: &Path| backup.files.iter().find(|(name, _)| path == Path::new(name)).map(|(_, content)| content);
    let require = |path: &Path| file(path).ok_or_else(|| refusal(format!("it lacks {}", path.display())));
    for path in Keys::file_names(header.issuing) {
        require(&path)?;
    }
    let roots = ca::certificates_from_pem(require(&Keys::root_file(Path::new("")))?)?;
    let count = |table: &str| {
        let prefix = key(&[table, ""]);
        backup.records.iter().filter(|(key, _)| key.starts_with(&prefix)).count() as u64
    };
    Ok(BackupSummary {
        has_older_format: header.format < Meta::FORMAT,
        vendor: header.name,
        fingerprint: ca::fingerprint(roots.first().ok_or_else(|| refusal("it lacks the vendor root"))?),
        customers: count("smart-account"),
        orders: count(ORDER_TABLE),
        servers: count("server"),
        has_root_key: file(&Keys::root_key_file(Path::new(""))).is_some(),
    })
}

fn header(backup: &CentralBackup) -> Result<Header> {
    Header::read(backup.records.iter().rfind(|(key, _)| key == Meta::KEY).map(|(_, meta)| meta.as_slice()))
}

/// Reads the unencrypted copy that releases up to 0.7.0 have written, or the directory of a stopped central.
///
/// # Errors
/// When it is incomplete, damaged or in use.
pub fn read_copy(dir: &Path) -> Result<CentralBackup> {
    need_finished(dir)?;
    let store = Store::open(dir)?;
    capture(&store.reader()?, dir, Files::All).map_err(refusal)
}

/// Makes a central in the new or empty directory `dir`. An older store keeps its format until central next opens it, so
/// that the release which has written it can take over.
///
/// # Errors
/// As [`Service::create`] and [`Service::open`].
pub fn restore_backup(backup: CentralBackup, dir: &Path, clock: Clock) -> Result<BackupSummary> {
    let summary = check_backup(&backup)?;
    unpack(backup, dir)?;
    if summary.has_older_format {
        crate::open::complete_directory(dir)?;
    } else {
        Service::open(dir, clock)?;
    }
    Ok(summary)
}

/// Until it has finished, central does not start from `dir`.
pub fn unpack(backup: CentralBackup, dir: &Path) -> Result<()> {
    let founding = Founding::begin(dir, None)?;
    for (name, content) in backup.files {
        let path = dir.join(name);
        let mode = if path == Keys::root_file(dir) { 0o644 } else { 0o600 };
        let file = File::options().write(true).create(true).truncate(true).mode(mode).open(&path);
        file.and_then(|mut file| file.write_all(&content).and_then(|()| file.sync_all()))
            .map_err(|source| StoreError::Io { what: format!("writing {}", path.display()), source })?;
    }
    let mut batch = Batch::default();
    backup.records.into_iter().for_each(|(key, value)| batch.put_bytes(&key, value));
    Store::create(dir)?.commit(batch)?;
    founding.finish()
}
