//! The passphrase of a backup, from a file or the terminal.

use super::error::CliError;
use super::files;
use super::terminal::{ask_secret, is_interactive};
use backup::{NO_PASSPHRASE, check_passphrase, is_local_copy};
use std::io::BufRead;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

#[derive(clap::Args, Debug)]
pub(super) struct PassphraseFile {
    /// File with the passphrase; - for standard input. Default: prompt on the terminal.
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<PathBuf>,
}

impl PassphraseFile {
    /// Reads and checks the passphrase for a new backup.
    pub(super) fn new_passphrase(&self) -> Result<Zeroizing<String>, CliError> {
        let passphrase = self.passphrase(true)?;
        check_passphrase(&passphrase)
            .map_err(|e| CliError::usage("this passphrase cannot be used for a backup").because(e.to_string()))?;
        Ok(passphrase)
    }

    /// The passphrase for the backup in `file`, at whose start `input` stays. A local copy needs none.
    pub(super) fn for_backup(&self, file: &Path, input: &mut impl BufRead) -> Result<Zeroizing<String>, CliError> {
        if self.passphrase_file.is_none() && is_local_copy(input.fill_buf().map_err(|e| files::unusable(file, e))?) {
            return Ok(Zeroizing::new(NO_PASSPHRASE.to_owned()));
        }
        self.passphrase(false)
    }

    /// Reads the passphrase. A `new` one is asked two times, because a typing error would make the file useless.
    pub(super) fn passphrase(&self, new: bool) -> Result<Zeroizing<String>, CliError> {
        if let Some(file) = &self.passphrase_file {
            let reader = if new { input::secret::phrase } else { input::secret::verbatim };
            return files::read(file, input::secret::MAX_FILE, reader);
        }
        if !is_interactive() {
            return Err(
                CliError::usage("there is no terminal to ask for the passphrase").hint("use --passphrase-file FILE")
            );
        }
        let first = ask_secret("Passphrase: ")?;
        if new && ask_secret("Repeat the passphrase: ")? != first {
            return Err(CliError::failed("the two passphrases differ").hint("run the command again"));
        }
        Ok(first)
    }
}
