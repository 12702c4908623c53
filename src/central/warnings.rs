//! What an operator must act on to keep central running. The Overview and `licraft central start` show it.

use crate::backups::last_backup;
use crate::events::list_webhooks;
use crate::expiry;
use crate::local_copies::local_copy_failure;
use crate::public_url::former_hosts_warning;
use crate::refusal::Result;
use crate::root_key_copies::root_key_warnings;
use crate::settings::{BACKUP_FOLDER, load_settings};
use crate::store::Snapshot;

/// The two commands share their backticks, so that the web UI shows one link instead.
const ONLY_LOCAL: &str = "No backup leaves this host, so its loss loses all customers and sales. For daily backups that \
                          you can copy elsewhere, run `licraft central settings set backup-passphrase @FILE && \
                          licraft central settings set backup-folder /var/backups/licraft-central`.";

/// Not a warning, because only the operator knows whether the files are copied elsewhere.
pub fn backup_note(snapshot: &Snapshot) -> Result<Option<String>> {
    let settings = load_settings(snapshot)?;
    let directory = BACKUP_FOLDER.value(&settings);
    if directory.is_empty() || backup::is_on_network(directory.as_ref()) {
        return Ok(None);
    }
    Ok(Some(format!("Daily backups go to {directory}. They leave this host only if you copy them.")))
}

pub fn operator_warnings(snapshot: &Snapshot) -> Result<Vec<String>> {
    let mut warnings = expiry::warnings(snapshot.signing_keys(), snapshot.now)?;
    warnings.extend(root_key_warnings(snapshot)?);
    if BACKUP_FOLDER.value(&load_settings(snapshot)?).is_empty() {
        warnings.push(ONLY_LOCAL.to_owned());
    } else if let Some(failure) = last_backup(snapshot)?.failure {
        warnings.push(format!("The daily backup fails: {failure}."));
    }
    warnings.extend(local_copy_failure(snapshot)?.map(|why| format!("The daily local copy fails: {why}.")));
    for hook in list_webhooks(snapshot)? {
        let Some(why) = hook.failure else { continue };
        let name = input::shell::word(&hook.name);
        warnings.push(format!("Webhook {name} fails: {why}; to test it, run `licraft central webhook test {name}`."));
    }
    warnings.extend(crate::servers::hold_warning(snapshot)?);
    warnings.extend(former_hosts_warning(snapshot)?);
    Ok(warnings)
}
