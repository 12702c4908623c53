//! Checks the data directory at the start. A node that cannot see its data must not mistake itself for a new one.

use anyhow::{Context, Result, bail, ensure};
use rustix::fs::{Access, access};
use rustix::io::Errno;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// # Errors
/// When this process cannot use the directory. A directory that does not exist yet is no error.
pub fn check(directory: &Path) -> Result<()> {
    inspect(directory).with_context(|| format!("this node cannot use its data directory {}", directory.display()))
}

/// Gives an existing directory the mode 700. A node that may not change it still serves.
pub fn restrict(directory: &Path) {
    if let Err(error) = backup::restrict_to_owner(directory)
        && error.kind() != ErrorKind::NotFound
    {
        tracing::warn!(%error, directory = %directory.display(), "other users can enter the data directory");
    }
}

fn inspect(directory: &Path) -> Result<()> {
    let metadata = match std::fs::metadata(directory) {
        Ok(metadata) => metadata,
        Err(error) if error.kind() == ErrorKind::NotFound => {
            ensure!(!directory.is_symlink(), "the target of this link does not exist; check that its disk is mounted");
            return Ok(());
        }
        Err(error) => return Err(error.into()),
    };
    ensure!(metadata.is_dir(), "it is not a directory; correct `data_dir` in the configuration file");
    // Other errors are left to the store. A stopped or retired node can report its status from a read-only disk.
    if access(directory, Access::READ_OK | Access::WRITE_OK | Access::EXEC_OK) == Err(Errno::ACCESS) {
        let user = rustix::process::getuid().as_raw();
        bail!(
            "permission denied: it belongs to uid {} and has mode {:04o}, and the node runs as uid {user}. Run the \
             node as the owner, or correct the directory with `chown -R {user}` and `chmod u+rwx`",
            metadata.uid(),
            metadata.mode() & 0o7777
        );
    }
    Ok(())
}
