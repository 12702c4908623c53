//! `licraft central settings` and `licraft central restore`.

use super::super::backup::{PassphraseFile, open};
use super::super::error::CliError;
use super::super::output::Format;
use super::print::{done, list};
use super::{ask, failed};
use backup::CentralBackup;
use central::Service;
use central::admin::{AdminReply, OperateRequest};
use std::io::BufReader;
use std::path::{Path, PathBuf};

/// Show and change the settings of central: daily backups, SSO and LDAP login, and outgoing connections.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:\n  licraft central settings get")]
pub struct SettingsArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(clap::Subcommand, Debug)]
enum Verb {
    /// Show one setting or all.
    #[command(after_help = "Examples:\n  licraft central settings get backup-folder")]
    Get {
        /// Name of the setting.
        key: Option<String>,
    },
    /// Change a setting.
    #[command(after_help = "Examples:
  licraft central settings set backup-passphrase @passphrase.txt
  licraft central settings set backup-folder /var/backups/licraft-central")]
    Set {
        /// Name of the setting.
        key: String,
        /// New value. '' clears the setting; @FILE reads the value from a file.
        value: String,
    },
}

/// Restore central from a daily backup into --dir, which must be new or empty.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:\n  licraft central restore central.backup --passphrase-file passphrase.txt")]
pub struct RestoreArgs {
    /// The backup file.
    file: PathBuf,
    #[command(flatten)]
    passphrase: PassphraseFile,
}

pub async fn settings(dir: &Path, args: SettingsArgs, format: Format) -> Result<(), CliError> {
    match args.verb {
        Verb::Get { key } => list(format, ask(dir, OperateRequest::Settings { key }.into()).await?),
        Verb::Set { key, value } => {
            let value = super::super::settings::given(&key, value)?;
            let asked = vec![(key.clone(), value)];
            done(format, ask(dir, OperateRequest::SetSettings(asked).into()).await?)?;
            super::super::settings::note_dependent_secret(&key);
            Ok(())
        }
    }
}

pub fn restore(dir: &Path, RestoreArgs { file, passphrase }: &RestoreArgs, format: Format) -> Result<(), CliError> {
    if file.is_dir() {
        let error = CliError::usage(format!("{} is a directory", file.display()));
        return Err(error.hint("name one backup file; a copy from `licraft central backup` only needs `serve --dir`"));
    }
    let input = BufReader::new(open(file)?);
    let backup = CentralBackup::read(&passphrase.passphrase(false)?, input)
        .map_err(|error| CliError::failed(format!("{} cannot be used", file.display())).because(error.to_string()))?;
    Service::restore(backup, dir, machine::wall_clock()).map_err(|error| failed(&error))?;
    let next = "Start it under its old host name, and repeat the orders and revocations since the backup.\n\
                Then `licraft central server resume` accepts the servers that have synchronized since.";
    done(format, AdminReply::Done(format!("Central is restored in {}.\n{next}", dir.display())))
}
