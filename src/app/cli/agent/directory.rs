//! The data directory of an agent that runs without `--dir`.

use super::FOLDER;
use rustix::fs::{Access, access};
use std::path::{Path, PathBuf};

/// The directory to use for `--dir`. A user who cannot create the default directory gets one in the home directory, so
/// that the command printed with a token works without root.
pub fn resolve(dir: &Path) -> PathBuf {
    let Some(personal) = personal(dir) else { return dir.to_owned() };
    let use_personal = if dir.exists() {
        // A user's registration stays in use when root registers another product later.
        personal.exists() && !is_writable(dir)
    } else {
        !dir.parent().is_some_and(is_writable)
    };
    if use_personal { personal } else { dir.to_owned() }
}

/// As [`resolve`], but a user who cannot read the machine's registration also gets a directory of their own.
pub fn resolve_for_first_use(dir: &Path) -> PathBuf {
    let is_closed = dir.exists() && !is_writable(dir) && access(dir.join("agent.json"), Access::READ_OK).is_err();
    match personal(dir) {
        Some(personal) if is_closed => personal,
        _ => resolve(dir),
    }
}

/// The user's alternative to the default directory.
fn personal(dir: &Path) -> Option<PathBuf> {
    let home = std::env::home_dir().filter(|home| dir == Path::new(FOLDER) && is_writable(home))?;
    Some(home.join(".local/state/licraft-agent"))
}

fn is_writable(dir: &Path) -> bool {
    access(dir, Access::WRITE_OK).is_ok()
}
