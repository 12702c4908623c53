//! One backup a day, and one after each change of the keys or the passphrase, into a directory of the active node.

use super::backup_keys::{LastBackup, keys_id};
use crate::Caller;
use crate::service::Service;
use crate::settings::{number, value};
use anyhow::Result;
use backup::Daily;
use license::{
    Action, AlertKind, AlertValues, EventValues, NewAlert, Place, Rights, Role, Sealed, Settings, Severity, Text,
    UPKEEP,
};
use net::{AdminError, Kind};
use std::path::PathBuf;
use std::time::Instant;

/// The first backup of a day, and a passphrase.
type Opens = (PathBuf, Option<Sealed>);

impl Service {
    pub(crate) async fn refuse_private_directory(_: &crate::Permit, directory: String) -> Result<(), AdminError> {
        let checked = tokio::task::spawn_blocking(move || backup::is_private_directory(directory.as_ref()));
        if !checked.await.map_err(|error| AdminError::new(Kind::Internal, error.to_string()))? {
            return Ok(());
        }
        Err(AdminError::new(Kind::Invalid, "no backup can be saved in this directory")
            .because(backup::PRIVATE_DIRECTORY)
            .hint("use /var/backups/licraft")
            .at("backup-folder"))
    }

    /// # Errors
    /// When this node cannot write a file into the folder, or only this service would see it.
    pub async fn try_backup_folder(permit: &crate::Permit, folder: String) -> Result<(), AdminError> {
        Self::refuse_private_directory(permit, folder.clone()).await?;
        let tried = tokio::task::spawn_blocking(move || Daily::try_folder(&folder));
        let Err(error) = tried.await.unwrap_or_else(|error| Err(error.into())) else { return Ok(()) };
        let missing = error.kind() == std::io::ErrorKind::NotFound;
        Err(AdminError::new(Kind::Invalid, "no backup can be saved in this directory")
            .because(if missing { "it does not exist on the active node".to_owned() } else { error.to_string() })
            .hint("create it on each data node, and let licraft write there")
            .at("backup-folder"))
    }

    pub(super) async fn back_up_daily(&self) {
        let mut last_backup = LastBackup::default();
        let mut last_attempt: Option<(Instant, _)> = None;
        let mut current = None;
        loop {
            self.next_turn().await;
            let inputs = (self.state().settings().clone(), last_backup.lacks_keys(&self.state()));
            if last_attempt.as_ref().is_some_and(|(at, then)| at.elapsed() < Daily::AGAIN && *then == inputs) {
                continue;
            }
            let (settings, new_keys) = &inputs;
            let saved = self.back_up(settings, new_keys.is_some(), &mut current).await;
            let failed = saved.err().map(|error| failure_alert(&error));
            let outdated = last_backup
                .lacks_keys(&self.state())
                .map(|_| NewAlert::new("server keys", Severity::Minor, AlertValues::BackupOutdated {}));
            self.keep_alerts(AlertKind::BackupFailed, failed.into_iter().chain(outdated).collect()).await;
            last_attempt = Some((Instant::now(), inputs));
        }
    }

    /// `current` is the last passphrase that was found to open the newest backup, which takes a while to find out.
    async fn back_up(&self, settings: &Settings, has_new_keys: bool, current: &mut Option<Opens>) -> Result<()> {
        let prefix = format!("licraft-daily-{:.8}-", self.state().meta().server_uid);
        let (folder, day) = (value(settings, "backup-folder"), machine::date(self.state().time(self.now())));
        if folder.is_empty() {
            return Ok(());
        }
        let passphrase = self.secret(settings, "backup-passphrase")?;
        let mut daily = Daily::new(folder, prefix.clone(), &day);
        if tokio::fs::try_exists(&daily.file).await? {
            let opens = Some((daily.file.clone(), settings.secrets.get("backup-passphrase").cloned()));
            if !has_new_keys && *current != opens {
                let tried = passphrase.clone();
                let is_current = tokio::task::spawn_blocking(move || daily.newest_opens_with(&tried)).await??;
                *current = if is_current { opens.clone() } else { None };
            }
            if !has_new_keys && *current == opens {
                return Ok(());
            }
            // The first backup of the day stays, because it may predate a mistake.
            let cause = if has_new_keys { "new-keys" } else { "new-passphrase" };
            daily = Daily::new(folder, prefix, format!("{day}_{cause}"));
        }
        let node = Caller::new(UPKEEP.to_owned(), Rights::on_server(Role::SystemAdministrator));
        let backup = self.cluster(&node.permit(Action::ManageCluster, Place::Server, &self.state())?).backup().await?;
        let saved = EventValues::DailyBackupSaved {
            file: Text::new(daily.file.display().to_string()),
            node: Text::new(&backup.manifest.node),
            keys: keys_id(&backup.state),
        };
        let keep = usize::try_from(number(settings, "backup-keep"))?;
        tokio::task::spawn_blocking(move || daily.save(keep, |file| backup.write(&passphrase, file))).await??;
        let event = saved.command(Severity::Informational);
        Ok(self.upkeep(event).await?)
    }
}

fn failure_alert(error: &anyhow::Error) -> NewAlert {
    NewAlert::new(
        "automatic backups",
        Severity::Major,
        AlertValues::BackupFailed { diagnosis: Text::new(error.to_string()) },
    )
}
