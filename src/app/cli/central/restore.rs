//! `licraft central restore`.

use super::super::backup::{open, unusable};
use super::super::error::CliError;
use super::super::files;
use super::super::output::Format;
use super::super::passphrase::PassphraseFile;
use super::print::done;
use super::root_key;
use super::{DEFAULT_DIR, caller, failed};
use backup::CentralBackup;
use central::RootKeyError;
use central::admin::Reply;
use machine::wall_clock;
use pki::ca::Authority;
use std::io::BufRead;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

const ROOT_SOURCES: &str =
    "add --vendor-root with your vendor-root.pem, or with a file that contains an invitation of release 0.6.0";

/// Restore central from a backup, or else from its root key, into a new or empty directory.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central restore central.backup --passphrase-file passphrase.txt
  licraft central restore root-key.pem

The root key brings back no customers or sales, but servers and products trust the new central.")]
pub struct Args {
    /// A backup, a local copy, the file with the root key, or a directory that release 0.7.0 or older has saved.
    file: PathBuf,
    #[command(flatten)]
    passphrase: PassphraseFile,
    /// The certificate of the vendor root, or an invitation, for a root key that release 0.6.0 or older has written.
    #[arg(long, value_name = "FILE")]
    vendor_root: Option<PathBuf>,
}

const ROLLBACK: &str =
    "The data has an older format. To roll back, install the release that has written it before step 1.\n";

enum Source {
    Backup(CentralBackup),
    RootKey(Box<Authority>),
}

pub fn run(dir: &Path, args: &Args, format: Format) -> Result<(), CliError> {
    let mut rollback = "";
    let (restored, missing) = match read(args)? {
        Source::Backup(backup) => (
            central::restore_backup(backup, dir, wall_clock()).map(|restored| {
                if restored.has_older_format {
                    rollback = ROLLBACK;
                }
                restored.fingerprint
            }),
            "Enter the sales and revocations since the backup, or let the billing system replay them.",
        ),
        Source::RootKey(root) => (
            central::restore_from_root(dir, &root, &caller(), wall_clock()).map(|central| central.keys().fingerprint()),
            "Create your users, tokens and catalog. Enter all subscriptions, or let the billing system replay them.",
        ),
    };
    let fingerprint = restored.map_err(|error| failed(&error))?;
    let root_key = root_key::move_after_restore(dir);
    let mut option = String::new();
    if dir != Path::new(DEFAULT_DIR) {
        option = format!(" --dir {}", input::shell::word(dir.to_string_lossy()));
    }
    let message = format!(
        "Central is restored in {}.\nVendor root fingerprint: {fingerprint}\n{root_key}{rollback}\
         1. Run `licraft central start --host HOST{option}` with its old host name, and point that name at this host.\n\
         2. {missing}\n\
         3. Run `licraft central server resume{option}`. Until then, servers keep the licenses that they have.",
        dir.display()
    );
    done(format, Reply::Done(message))
}

fn read(args: &Args) -> Result<Source, CliError> {
    let file = &args.file;
    if file.is_dir() {
        let hint = "name one backup file, or the directory of a copy";
        return central::read_copy(file).map(Source::Backup).map_err(|error| unusable(file, &error).hint(hint));
    }
    // The file may be a pipe, so it is opened only once. A root key fits into the buffer.
    let mut input = open(file)?;
    let start = Zeroizing::new(input.fill_buf().map_err(|error| unusable(file, &error))?.to_vec());
    if start.is_empty() {
        return Err(unusable(file, &"it is empty"));
    }
    let is_pem = match input::pem::blocks(&start) {
        Ok(blocks) => !blocks.is_empty(),
        Err(error) => matches!(error, input::Unusable::Pem(_)),
    };
    if is_pem {
        return Ok(Source::RootKey(read_root_key(&start, args)?.into()));
    }
    let passphrase = args.passphrase.for_backup(file, &mut input)?;
    CentralBackup::read(&passphrase, input).map(Source::Backup).map_err(|error| unusable(file, &error))
}

fn read_root_key(content: &[u8], args: &Args) -> Result<Authority, CliError> {
    let read_certificate = |file: &PathBuf| {
        let text = files::read(file, input::pem::MAX_FILE, input::pem::or_text)?;
        if let Ok(invitation) = text.parse::<documents::Invitation>() {
            return invitation
                .root
                .ok_or_else(|| unusable(file, &"this invitation has only the root's fingerprint").hint(ROOT_SOURCES));
        }
        pki::bundle::root(text.as_bytes()).map_err(|error| unusable(file, &error))
    };
    let certificate = args.vendor_root.as_ref().map(read_certificate).transpose()?;
    root_key::decrypt(content, certificate, &args.passphrase)?.map_err(|error| match error {
        RootKeyError::NoCertificate => unusable(&args.file, &error).hint(ROOT_SOURCES),
        error => unusable(&args.file, &error).hint("use the root key that central created with your vendor root"),
    })
}
