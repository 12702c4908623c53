//! Whether backups leave the host, for `doctor` and the Overview.

use crate::settings::value;
use license::{AlertKind, BACKUP_SAVED, Millis, Severity, State};

/// How long a backup that an administrator has saved counts. The shipped Prometheus rule has the same limit.
const RECENT: u64 = 7 * Millis::DAY;

/// How far the backups of a server get.
pub enum BackupReach {
    /// They are known to stay here.
    Nowhere(String),
    /// Only the administrator knows whether the files are copied elsewhere.
    Unknown(String),
    AnotherHost(String),
}

impl BackupReach {
    /// It looks at the backup directory, and so may block.
    #[must_use]
    pub fn of(state: &State) -> Self {
        let is_replicated = state.members().filter(|member| !member.is_retired() && !member.witness).count() > 1;
        let here = if is_replicated { "the cluster's hosts" } else { "this host" };
        let directory = value(state.settings(), "backup-folder");
        if directory.is_empty() {
            let saved = state.events(0).filter(|event| event.kind == BACKUP_SAVED).last();
            return match saved {
                Some(saved) if state.now() < saved.at.plus(RECENT) => Self::Unknown(format!(
                    "The last backup was saved on {}. It leaves {here} only if you copy it.",
                    saved.at.day()
                )),
                _ => Self::Nowhere(format!(
                    "No backup leaves {here}: the local copies are on the same disk as the data. To turn on daily \
                     backups, which you can copy elsewhere, run `licraft settings set` for backup-passphrase and \
                     backup-folder."
                )),
            };
        }
        if state.alerts().any(|alert| alert.key.kind == AlertKind::BackupFailed && alert.severity == Severity::Major) {
            return Self::Nowhere(format!("No backup leaves {here}, because none can be saved in {directory}."));
        }
        if backup::is_on_network(directory.as_ref()) {
            return Self::AnotherHost(format!("Daily backups go to {directory}, which is on another host."));
        }
        Self::Unknown(format!("Daily backups go to {directory}. They leave {here} only if you copy them."))
    }
}
