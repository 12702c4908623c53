//! `licraft central backup`. This command writes the backup, because the service has its own view of the file system.

use super::super::backup::{Partial, not_written};
use super::super::error::CliError;
use super::super::output::Format;
use super::super::passphrase::PassphraseFile;
use super::print::done;
use super::{caller, failed, nobody_serves, open, serve_failed};
use backup::CentralBackup;
use central::admin::Reply;
use central::{CentralError, StoreError, serve};
use std::path::{Path, PathBuf};

/// Save an encrypted backup of central with its keys, even while central runs.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central backup central.backup
  licraft central backup central-$(date +%F).backup --passphrase-file passphrase.txt")]
pub struct Args {
    /// New file for the backup.
    to: PathBuf,
    #[command(flatten)]
    passphrase: PassphraseFile,
}

pub async fn run(dir: &Path, args: &Args, format: Format) -> Result<(), CliError> {
    let to = std::path::absolute(&args.to)
        .map_err(|error| CliError::usage("this is not a valid path").because(error.to_string()))?;
    done(format, Reply::Done(save_file(dir, &to, &args.passphrase).await?))
}

async fn save_file(dir: &Path, file: &Path, passphrase: &PassphraseFile) -> Result<String, CliError> {
    if file.is_dir() {
        let error = CliError::usage(format!("{} is a directory", file.display()));
        return Err(error.hint("name a new file in it, such as central.backup"));
    }
    if file.exists() {
        return Err(CliError::failed(format!("{} already exists", file.display())).hint("use a new file name"));
    }
    let passphrase = passphrase.new_passphrase()?;
    let backup = receive(dir, file).await?;
    let partial = Partial::create(file)?;
    backup.write(&passphrase, partial.file()).map_err(|error| not_written(file, &error))?;
    partial.keep()?;
    Ok(format!(
        "{} contains central with its keys.\nCopy the file to another host, and store the passphrase in a different \
         place. Without the passphrase, nobody can open the file.",
        file.display()
    ))
}

async fn receive(dir: &Path, destination: &Path) -> Result<CentralBackup, CliError> {
    let destination = destination.to_string_lossy();
    match open(dir).await {
        Ok(service) => central::take_backup(&service, &caller(), &destination).map_err(|error| failed(&error)),
        Err(CentralError::Store(StoreError::Locked(_))) if !nobody_serves(dir) => {
            serve::receive_backup(dir, &destination).await.map_err(serve_failed)
        }
        Err(error) => Err(failed(&error)),
    }
}
