//! Central's encrypted backups: one for a caller on request, and a file each day.

use crate::caller::Caller;
use crate::events::events_after;
use crate::issuing::ISSUING_CA_CHANGED;
use crate::keys::Keys;
use crate::refusal::{CentralError, Result, invalid};
use crate::service::Service;
use crate::settings::{BACKUP_FOLDER, SEALING_KEY, load_sealer};
use crate::store::{Meta, Reader, Snapshot, is_store};
use backup::{CentralBackup, Daily};
use connectors::settings::{BACKUP_KEEP, BACKUP_PASSPHRASE, unseal};
use license::{Millis, Sealed, Settings};
use serde::{Deserialize, Serialize};
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

/// How the daily backups go.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct LastBackup {
    pub saved: Option<Millis>,
    pub failure: Option<String>,
    /// The passphrase of the newest backup that this central has saved.
    passphrase: Option<Sealed>,
}

impl LastBackup {
    const KEY: &str = "last-backup";
}

/// Which files of central's directory a backup contains.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Files {
    /// Also a root key that is still there, of which this may be the only other copy.
    All,
    /// What central needs to run. This leaves out the root key under any name.
    Needed,
}

/// The files in `dir` and these records, marked as a copy. The caller must keep others from changing the keys.
pub fn capture(records: &Reader, dir: &Path, wanted: Files) -> anyhow::Result<CentralBackup> {
    // A copy can have any format, so this changes only the one field.
    let mut meta: serde_json::Map<String, serde_json::Value> = records.require(Meta::KEY)?;
    // The prototype's store is recognized by the lack of that field.
    if !legacy::central::is_older(&serde_json::to_vec(&meta)?) {
        meta.insert("copy".to_owned(), true.into());
    }
    let mut records = records.under("")?;
    // A later record replaces an earlier one.
    records.push((Meta::KEY.to_owned(), serde_json::to_vec(&meta)?));
    let mut files = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_wanted = match wanted {
            Files::All => !is_store(&entry.path()) && !name.ends_with(".backup"),
            Files::Needed => is_needed(&name),
        };
        if is_wanted && entry.file_type()?.is_file() {
            match fs::read(entry.path()) {
                Ok(content) => files.push((name, content)),
                // Such as a note that root has left there.
                Err(error) if error.kind() == ErrorKind::PermissionDenied && !is_needed(&name) => {
                    tracing::info!(name, "the backup leaves out a file that central neither needs nor may read");
                }
                Err(error) => anyhow::bail!("{} cannot be read: {error}", entry.path().display()),
            }
        }
    }
    Ok(CentralBackup { files, records })
}

fn is_needed(name: &str) -> bool {
    name == SEALING_KEY || Keys::is_needed(name)
}

/// As an error of the store, a full or missing disk of a backup would stop central.
pub fn refusal(error: impl ToString) -> CentralError {
    invalid("", error.to_string())
}

/// A backup for a caller who stores it at `destination`, which central itself may be unable to see.
///
/// # Errors
/// When a file or a record cannot be read.
pub fn take_backup(service: &Service, caller: &Caller, destination: &str) -> Result<CentralBackup> {
    let _one_at_a_time = service.writer.lock();
    let backup = capture(&*service.snapshot()?, &service.dir, Files::All).map_err(refusal)?;
    let mut change = service.begin(&caller.actor)?;
    change.audit("backup", destination);
    service.finish(change)?;
    Ok(backup)
}

pub fn last_backup(snapshot: &Snapshot) -> Result<LastBackup> {
    Ok(snapshot.get(LastBackup::KEY)?.unwrap_or_default())
}

pub fn back_up_daily(service: &Service, settings: &Settings) -> Result<()> {
    let before = last_backup(&service.snapshot()?)?;
    let saved = save_if_due(service, settings, &before);
    let _one_at_a_time = service.writer.lock();
    let mut change = service.begin("")?;
    let mut last = LastBackup { failure: None, ..before.clone() };
    match saved {
        Ok(None) => {}
        // A backup lacks the record of itself.
        Ok(Some((_, false))) => {
            let today = Millis(change.now.0 / Millis::DAY * Millis::DAY);
            last.saved = last.saved.max(Some(today));
        }
        Ok(Some((daily, true))) => {
            last.saved = Some(change.now);
            last.passphrase = settings.secrets.get(BACKUP_PASSPHRASE.key).cloned();
            change.note("backup-saved", "", "", format!("{} was saved", daily.file.display()));
        }
        Err(error) => {
            tracing::error!(%error, "the daily backup failed");
            let why = format!("no backup could be saved in {}: {error}", BACKUP_FOLDER.value(settings));
            change.note("backup-failed", "", "", why.clone());
            // One event is enough until it works again.
            last.failure = before.failure.clone().or(Some(why));
        }
    }
    change.batch.put(LastBackup::KEY, &last);
    if last == before { Ok(()) } else { service.finish(change) }
}

/// Today's backup, and whether it is new. `None` if backups are off.
fn save_if_due(service: &Service, settings: &Settings, last: &LastBackup) -> anyhow::Result<Option<(Daily, bool)>> {
    let prefix = format!("licraft-central-{:.8}-", service.keys().fingerprint().replace(':', ""));
    let folder = BACKUP_FOLDER.value(settings);
    if folder.is_empty() {
        return Ok(None);
    }
    let now = (service.clock)();
    let label = backup_label(&service.snapshot()?, now)?;
    let sealer = load_sealer(&service.snapshot()?)?;
    let open = |sealed| unseal(&sealer, BACKUP_PASSPHRASE.context(), sealed);
    let passphrase = open(settings.secrets.get(BACKUP_PASSPHRASE.key))?;
    let mut daily = Daily::new(folder, prefix.clone(), &label);
    if daily.file.try_exists()? {
        if open(last.passphrase.as_ref())? == passphrase {
            return Ok(Some((daily, false)));
        }
        // Today's file has another passphrase, or is that of a lost central. It stays, because it may predate a mistake.
        daily = Daily::new(folder, prefix, format!("{label}_{:08}", now.0 % Millis::DAY));
    }
    let snapshot = {
        let _one_at_a_time = service.writer.lock();
        capture(&*service.snapshot()?, &service.dir, Files::All)?
    };
    daily.save(BACKUP_KEEP.value(settings).parse()?, |file| snapshot.write(&passphrase, file))?;
    Ok(Some((daily, true)))
}

/// The end of the name of today's backup. A rollover needs a further backup, because the TLS issuers of new servers are
/// derived from its keys. The earlier backup of that day stays, because it may predate a mistake.
pub fn backup_label(snapshot: &Snapshot, now: Millis) -> Result<String> {
    let today = machine::date(now);
    let issuing = snapshot.meta()?.issuing;
    let has_new_keys = issuing > 1
        && events_after(snapshot, 0, u64::MAX)?
            .iter()
            .any(|event| event.kind == ISSUING_CA_CHANGED && machine::date(event.at) == today);
    Ok(if has_new_keys { format!("{today}_issuing-ca-{issuing:02}") } else { today })
}
