//! The copies that central keeps in its own directory. They need no passphrase, and never hold the root key.

use crate::backups::{Files, backup_label, capture};
use crate::ownership::give_to_owner;
use crate::refusal::Result;
use crate::service::Service;
use crate::store::{Batch, Snapshot, StoreError};
use backup::{CentralBackup, LocalCopies};
use std::io;

/// The record with the reason why the last daily copy has failed.
const FAILURE: &str = "local-copy-failure";

impl Service {
    /// Saves today's copy unless it exists. If that fails, central goes on with a warning.
    ///
    /// # Errors
    /// When the store fails.
    pub fn keep_local_copy(&self) -> Result<()> {
        let snapshot = self.snapshot()?;
        let failure = save_daily(self, &backup_label(&snapshot, snapshot.now)?).err().map(|error| error.to_string());
        if failure == local_copy_failure(&snapshot)? {
            return Ok(());
        }
        let mut batch = Batch::default();
        match &failure {
            Some(why) => {
                tracing::error!(why, "the local copy was not saved");
                batch.put(FAILURE, why);
            }
            None => batch.remove(FAILURE),
        }
        let _one_at_a_time = self.writer.lock();
        Ok(self.store.commit(batch)?)
    }
}

pub fn local_copy_failure(snapshot: &Snapshot) -> Result<Option<String>> {
    Ok(snapshot.get(FAILURE)?)
}

fn save_daily(service: &Service, label: &str) -> anyhow::Result<()> {
    let copies = LocalCopies::of(&service.dir);
    if copies.has_daily(label) {
        return Ok(());
    }
    let backup = contents(service)?;
    let saved = copies.save_daily(label, &|out| backup.write_local_copy(out));
    // Even a failure may have created the directory.
    give_to_owner(&service.dir)?;
    Ok(saved?)
}

/// Saves the store in its present format.
pub fn save_before_upgrade(service: &Service) -> Result<()> {
    let copies = LocalCopies::of(&service.dir);
    let save = || -> anyhow::Result<()> {
        let backup = contents(service)?;
        let saved = copies.save_before_upgrade(&|out| backup.write_local_copy(out));
        give_to_owner(&service.dir)?;
        Ok(saved?)
    };
    let what = format!("the store was not converted, because {} cannot be saved", copies.before_upgrade().display());
    Ok(save().map_err(|error| StoreError::Io { what, source: io::Error::other(error) })?)
}

fn contents(service: &Service) -> anyhow::Result<CentralBackup> {
    let _one_at_a_time = service.writer.lock();
    capture(&*service.snapshot()?, &service.dir, Files::Needed)
}
