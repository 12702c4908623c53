//! `licraft central root-key`, and the place of a new root key. Commands handle that file, because the service must not.

use super::super::backup::unusable;
use super::super::console::errln;
use super::super::error::CliError;
use super::super::files;
use super::super::output::Format;
use super::super::passphrase::PassphraseFile;
use super::print::done;
use super::{ask, caller, failed};
use central::admin::{Reply, Request};
use central::{Keys, RootKeyError, Service};
use pki::ca::Authority;
use rustix::fs::{Access, access};
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

/// Keep the private key of the vendor root away from the service, and in two places.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central root-key move
  licraft central root-key confirm /media/safe/root-key.pem")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(clap::Subcommand, Debug)]
enum Verb {
    /// Move the root key out of central's directory, where the service can read it.
    #[command(after_help = "Examples:\n  licraft central root-key move")]
    Move {
        /// New file for the key. Default: DIR-root-key.pem, beside central's directory.
        file: Option<PathBuf>,
    },
    /// Check a copy of the root key that you keep off this host. Central warns until you have done this.
    #[command(after_help = "Examples:\n  licraft central root-key confirm /media/safe/root-key.pem")]
    Confirm {
        /// The copy, such as on a removable drive; - for standard input, such as through ssh.
        copy: PathBuf,
        #[command(flatten)]
        passphrase: PassphraseFile,
    },
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    // Without a central that answers, no file may change.
    ask(dir, Request::ShowIssuing).await?;
    let reply = match args.verb {
        Verb::Move { file } => move_out(dir, file).await?,
        Verb::Confirm { copy, passphrase } => confirm(dir, &copy, &passphrase).await?,
    };
    done(format, reply)
}

/// Creates a central, and returns it with the file of its root key.
pub fn create_central(dir: &Path, name: &str, root_key: Option<&Path>) -> Result<(Service, PathBuf), CliError> {
    let is_new = !Keys::root_file(dir).exists() && !central::is_unfinished(dir);
    if let Some(saved) = root_key
        && is_new
        && saved.exists()
    {
        let restore = format!("licraft central restore {}", input::shell::word(saved.to_string_lossy()));
        let error = CliError::failed(format!("{} already exists", saved.display()));
        return Err(error.hint(format!("to replace a lost central, run `{restore}`; for a new one, name a new file")));
    }
    // Without a place outside, central starts anyway, and warns until the key is moved.
    let file = root_key.map(Path::to_owned).or_else(|| place_beside(dir)).unwrap_or_else(|| Keys::root_key_file(dir));
    let service = Service::create(dir, name, Some(&file), &caller(), machine::wall_clock()).map_err(|e| failed(&e))?;
    let first = file.with_file_name(format!("{}-root-key.pem", dir.file_name().unwrap_or_default().display()));
    if first != file && first.exists() {
        errln!(
            "Warning: {} belongs to an earlier central, and its products do not trust this new one. To continue that \
             central, delete {} and run `licraft central restore`.",
            first.display(),
            dir.display()
        );
    }
    Ok((service, file))
}

/// The default file for the root key. `None` if this user cannot write beside `dir`, or the file would not last there.
fn place_beside(dir: &Path) -> Option<PathBuf> {
    let dir = dir.canonicalize().or_else(|_| std::path::absolute(dir)).ok()?;
    let name = dir.file_name()?.to_string_lossy();
    let parent = dir.ancestors().skip(1).find(|ancestor| ancestor.exists())?;
    // What surrounds the volume of a container is deleted with the container.
    let is_volume = dir.exists() && !is_same_disk(&dir, parent) && !super::service::has_systemd();
    if is_volume || access(parent, Access::WRITE_OK).is_err() {
        return None;
    }
    // The key of an earlier central in this place stays, because products may still trust it.
    let numbers = std::iter::once(String::new()).chain((2..).map(|number| format!("-{number}")));
    let mut files = numbers.map(|number| dir.with_file_name(format!("{name}-root-key{number}.pem")));
    files.find(|file| file.symlink_metadata().is_err() || Keys::root_authority(&dir, file).is_ok())
}

fn is_same_disk(one: &Path, other: &Path) -> bool {
    matches!((one.metadata(), other.metadata()), (Ok(one), Ok(other)) if one.dev() == other.dev())
}

async fn move_out(dir: &Path, file: Option<PathBuf>) -> Result<Reply, CliError> {
    if !Keys::root_key_file(dir).exists() {
        return Ok(Reply::Done(format!("The root key is already outside {}, so nothing was moved.", dir.display())));
    }
    let to = write_outside(dir, file)?;
    let reply = ask(dir, Request::RootKeyMoved { to: to.to_string_lossy().into_owned() }).await.map_err(|error| {
        error.hint("the key is in both places; restart central if it runs an older release, and repeat this command")
    })?;
    delete_inside(dir)?;
    Ok(reply)
}

/// An older backup may contain the root key. Returns the line that says where it is.
pub fn move_after_restore(dir: &Path) -> String {
    if !Keys::root_key_file(dir).exists() {
        return String::new();
    }
    match write_outside(dir, None).and_then(|to| delete_inside(dir).map(|()| to)) {
        Ok(to) => format!("The root key is in {}.\n", to.display()),
        Err(error) => format!("The root key is still in that directory: {}.\n", error.what),
    }
}

/// Copies the key from `dir`, and returns the real path of the copy. After an interruption, it can be repeated.
fn write_outside(dir: &Path, file: Option<PathBuf>) -> Result<PathBuf, CliError> {
    const OTHER_FILE: &str = "name a new file outside central's directory: `licraft central root-key move FILE`";
    let no_place = || CliError::failed(format!("no file can be kept beside {}", dir.display())).hint(OTHER_FILE);
    let to = file.or_else(|| place_beside(dir)).ok_or_else(no_place)?;
    let cannot = |why: &dyn ToString| unusable(&to, &why.to_string()).hint(OTHER_FILE);
    let real_dir = dir.canonicalize().map_err(|error| files::unusable(dir, error))?;
    let absolute = std::path::absolute(&to).map_err(|error| cannot(&error))?;
    if absolute.ancestors().find_map(|path| path.canonicalize().ok()).is_some_and(|real| real.starts_with(real_dir)) {
        return Err(cannot(&"it is in central's directory"));
    }
    let key = Zeroizing::new(files::bytes(&Keys::root_key_file(dir), input::pem::MAX_FILE)?);
    let is_written = to.is_file() && Zeroizing::new(files::bytes(&absolute, input::pem::MAX_FILE)?) == key;
    if !is_written {
        pki::seal::write_secret(&to, &key).map_err(|error| cannot(&error))?;
    }
    to.canonicalize().map_err(|error| cannot(&error))
}

fn delete_inside(dir: &Path) -> Result<(), CliError> {
    let file = Keys::root_key_file(dir);
    fs::remove_file(&file)
        .and_then(|()| File::open(dir)?.sync_all())
        .map_err(|error| CliError::failed(format!("{} cannot be deleted", file.display())).because(error.to_string()))
}

async fn confirm(dir: &Path, copy: &Path, passphrase: &PassphraseFile) -> Result<Reply, CliError> {
    let content = Zeroizing::new(files::bytes(copy, input::pem::MAX_FILE)?);
    let root = files::certificates(&Keys::root_file(dir))?.pop();
    decrypt(&content, root, passphrase)?.map_err(|error| unusable(copy, &error))?;
    let is_piped = copy == Path::new("-");
    if !is_piped && is_same_disk(copy, dir) {
        return Err(unusable(copy, &"it is on the same disk as central, and would be lost with it").hint(
            "name a copy on a removable drive, or run this where you keep it: `ssh HOST licraft central root-key \
             confirm - <COPY`",
        ));
    }
    let to = copy.canonicalize().unwrap_or_else(|_| copy.to_owned());
    ask(dir, Request::RootKeyCopied { to: to.to_string_lossy().into_owned() }).await
}

/// Reads a root key, and asks for the passphrase only if it has one.
pub fn decrypt(
    content: &[u8],
    certificate: Option<Vec<u8>>,
    passphrase: &PassphraseFile,
) -> Result<Result<Authority, RootKeyError>, CliError> {
    Ok(match central::read_root_key(content, "", certificate.clone()) {
        Err(RootKeyError::Encrypted) => central::read_root_key(content, &passphrase.passphrase(false)?, certificate),
        root => root,
    })
}
