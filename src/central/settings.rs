//! The settings of central, and the key that seals their secrets.

use crate::caller::Role;
use crate::public_url::{PublicHost, keep_former_host, lines_of, note_removed_hosts, parse_hosts, public_host};
use crate::refusal::{CentralError, Result, invalid, refused};
use crate::store::{Change, HostingCluster, Snapshot, StoreError};
use backup::Daily;
use connectors::directory::rules;
use connectors::login;
use connectors::settings::{
    BACKUP_KEEP, BACKUP_PASSPHRASE, DIRECTORY_CHECK, Group, Input, LDAP, OPENID, OUTGOING, Setting, TRUST,
    check_together, setting,
};
use documents::RefusalReason;
use license::{Sealed, Settings};
use net::AdminError;
use pki::seal::Sealer;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::path::Path;

pub const SEALING_KEY: &str = "sealing.key";

pub const PUBLIC_HOST: Setting = setting(
    "public-host",
    "Public host name",
    Input::Text,
    "",
    "where customers reach central, as HOST or HOST:PORT; empty: the first --host of `serve`",
);
pub const FORMER_HOSTS: Setting = setting(
    "former-hosts",
    "Former host names",
    Input::Lines,
    "",
    "earlier values of public-host, one in each line; they stay in the certificate until you remove them",
);
pub const BACKUP_FOLDER: Setting = setting(
    "backup-folder",
    "Backup directory",
    Input::Text,
    "",
    "central saves a backup there each day, as in /var/backups/licraft-central; empty: off",
);
const ROLES: Setting = setting(
    "directory-roles",
    "Role mappings",
    Input::Lines,
    "",
    "one in each line: `GROUP => operator`, `seller` or `reader`; an LDAP group is its DN",
);

pub const GROUPS: [Group; 7] = [
    ("Address", &[PUBLIC_HOST, FORMER_HOSTS]),
    ("Automatic backups", &[BACKUP_FOLDER, BACKUP_PASSPHRASE, BACKUP_KEEP]),
    OPENID,
    LDAP,
    ("Directory groups", &[ROLES, DIRECTORY_CHECK]),
    OUTGOING,
    TRUST,
];

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SettingRow {
    pub key: String,
    /// For a secret, only whether it is set.
    pub value: String,
    pub description: String,
}

/// The fields of [`Settings`] that central uses.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Stored {
    proxy: String,
    proxy_login: Option<Sealed>,
    named: BTreeMap<String, String>,
    secrets: BTreeMap<String, Sealed>,
}

impl Stored {
    const KEY: &str = "settings";
}

fn all() -> impl Iterator<Item = &'static Setting> {
    GROUPS.into_iter().flat_map(|group| group.1)
}

fn find(key: &str) -> Result<&'static Setting> {
    all().find(|setting| setting.key == key).ok_or_else(|| {
        refused(RefusalReason::NotFound, format!("there is no setting `{key}`; see `licraft central settings get`"))
    })
}

fn refusal(error: AdminError) -> CentralError {
    invalid(error.field, format!("{}: {}", error.message, error.why).trim_end_matches(": "))
}

fn checked(setting: &Setting, text: &str) -> std::result::Result<String, String> {
    let text = setting.checked(input::typed::trim(&input::text::clean(text)))?;
    match setting.key {
        _ if text.is_empty() => {}
        key if key == PUBLIC_HOST.key => return Ok(text.parse::<PublicHost>()?.to_string()),
        key if key == ROLES.key => check_rules(&text)?,
        key if key == BACKUP_PASSPHRASE.key => backup::check_passphrase(&text).map_err(|error| error.to_string())?,
        key if key == BACKUP_FOLDER.key => check_backup_directory(&text)?,
        key if key == FORMER_HOSTS.key => return Ok(lines_of(&parse_hosts(&text)?)),
        _ => {}
    }
    Ok(text)
}

fn check_backup_directory(directory: &str) -> std::result::Result<(), String> {
    const USUAL: &str = "use /var/backups/licraft-central";
    if backup::is_private_directory(directory.as_ref()) {
        return Err(format!("{}; {USUAL}", backup::PRIVATE_DIRECTORY));
    }
    Daily::try_folder(directory).map_err(|error| match error.kind() {
        ErrorKind::NotFound => "it does not exist; create it, and let central write there".to_owned(),
        ErrorKind::ReadOnlyFilesystem => {
            format!("central cannot write there; {USUAL}, or add the directory to ReadWritePaths= of its service")
        }
        kind => format!("central cannot write there ({kind}); allow that, or choose another one"),
    })
}

pub fn load_settings(snapshot: &Snapshot) -> Result<Settings> {
    let Stored { proxy, proxy_login, named, secrets } = snapshot.get(Stored::KEY)?.unwrap_or_default();
    Ok(Settings { proxy, proxy_login, named, secrets, ..Settings::default() })
}

/// The settings, and the key for their secrets.
pub fn settings_with_key(snapshot: &Snapshot) -> Result<(Settings, Sealer)> {
    Ok((load_settings(snapshot)?, load_sealer(snapshot)?))
}

pub fn load_sealer(snapshot: &Snapshot) -> Result<Sealer> {
    // An upgrade needs the key before the directory is complete.
    create_sealing_key(&snapshot.dir)?;
    Ok(Sealer::load(&snapshot.dir.join(SEALING_KEY))?)
}

/// Does nothing if the key exists.
pub fn create_sealing_key(dir: &Path) -> Result<()> {
    let file = dir.join(SEALING_KEY);
    let make = || -> std::io::Result<()> {
        let mut new = tempfile::NamedTempFile::new_in(dir)?;
        let folder = File::open(dir)?;
        new.write_all(&Sealer::generate().to_bytes())?;
        new.as_file().sync_all()?;
        match new.persist_noclobber(&file) {
            Err(failed) if !file.exists() => Err(failed.error),
            _ => folder.sync_all(),
        }
    };
    if !file.exists() {
        make().map_err(|source| StoreError::Io { what: format!("making {}", file.display()), source })?;
    }
    Ok(())
}

pub fn list_settings(snapshot: &Snapshot, key: Option<&str>) -> Result<Vec<SettingRow>> {
    key.map(find).transpose()?;
    let settings = load_settings(snapshot)?;
    let row = |one: &Setting| SettingRow {
        key: one.key.into(),
        value: one.shown(&settings),
        description: one.description.into(),
    };
    Ok(all().filter(|one| key.is_none_or(|key| key == one.key)).map(row).collect())
}

pub fn set_settings(snapshot: &Snapshot, asked: Vec<(String, String)>, change: &mut Change) -> Result<String> {
    let (mut settings, sealer) = settings_with_key(snapshot)?;
    let original = settings.clone();
    for (key, text) in asked {
        let (setting, before) = (find(&key)?, settings.clone());
        let text = checked(setting, &text).map_err(|why| refusal(setting.invalid(why)))?;
        if let Input::Secret(_) = setting.input {
            let sealed = (!text.is_empty()).then(|| sealer.seal(setting.context(), text.as_bytes()));
            setting.put_secret(&mut settings, sealed);
        } else {
            setting.put(&mut settings, text);
        }
        if settings != before {
            change.audit("settings-set", &format!("{key}: {:?}", setting.shown(&settings)));
        }
    }
    check_together(&settings).map_err(refusal)?;
    let new_host = public_host(snapshot, &settings)?;
    keep_former_host(&mut settings, public_host(snapshot, &original)?, new_host.as_ref());
    let note = note_removed_hosts(snapshot, &original, &settings)?;
    save_settings(settings, change);
    Ok(format!("The settings are saved.{note}"))
}

pub fn save_settings(settings: Settings, change: &mut Change) {
    let Settings { proxy, proxy_login, named, secrets, .. } = settings;
    change.batch.put(Stored::KEY, &Stored { proxy, proxy_login, named, secrets });
}

/// Takes the logins out of the URLs that format 6 of the store has accepted.
pub fn move_logins(snapshot: &Snapshot, change: &mut Change) -> Result<()> {
    let mut settings = load_settings(snapshot)?;
    if settings.named.values().any(|text| login::is_in(text)) {
        login::move_named(&mut settings, &load_sealer(snapshot)?);
        save_settings(settings, change);
    }
    // Central has never sent these, because it has an admin identity.
    if let Some(mut cluster) = snapshot.get::<HostingCluster>(HostingCluster::KEY)? {
        cluster.endpoints = cluster.endpoints.iter().map(|url| login::removed(url)).collect();
        change.batch.put(HostingCluster::KEY, &cluster);
    }
    Ok(())
}

fn check_rules(text: &str) -> std::result::Result<(), String> {
    rules(text).try_for_each(|rule| match rule? {
        rule if Role::named(rule.gives).is_some() => Ok(()),
        rule => Err(format!("the role in `{}` is not operator, seller or reader", rule.line)),
    })
}
