//! A host name that the network assigns, and the directories that older agents have named after one.
//! `src/sdk/processes.md` has the rules.

use crate::folder::{Folder, STATE};
use crate::{now, system};
use agent::Peek;
use std::path::{Path, PathBuf};

const MACHINE: &str = "machine-";
/// The magic numbers of ext2 to ext4, XFS, Btrfs, ZFS, F2FS, eCryptfs, overlay and tmpfs.
const LOCAL_FILE_SYSTEMS: [u32; 8] =
    [0xEF53, 0x5846_5342, 0x9123_683E, 0x2FC1_2FC1, 0xF2F5_2010, 0xF15F, 0x794C_7630, 0x0102_1994];

/// What stands for the host in the name of a directory, if the network assigns the host name.
pub(super) fn substitute() -> Option<String> {
    let file = std::fs::read_to_string("/etc/hostname").unwrap_or_default();
    let mut names = file.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let is_static = names.any(|name| !["localhost", "localhost.localdomain"].contains(&name));
    // A diskless host gets a new ID at each boot, so its name is the better choice.
    if is_static || Path::new("/run/machine-id").exists() {
        return None;
    }
    let code = crypto::machine_code::of(&system::machine_id()?).to_ascii_lowercase();
    Some(format!("{MACHINE}{}", code.get(..9)?))
}

/// The host name in the directory that `folder` has taken over.
pub(super) fn former_name(folder: &Path) -> Option<String> {
    let target = folder.read_link().unwrap_or_else(|_| folder.into());
    let (_, name) = target.file_name()?.to_str()?.rsplit_once('@')?;
    (!name.starts_with(MACHINE)).then(|| name.into())
}

/// The directory to use for `folder`, which has the [`substitute`]. `present` has the present host name instead.
pub(super) fn take_over(folder: PathBuf, present: &Path) -> PathBuf {
    if folder.exists() {
        return folder;
    }
    // A user who starts afresh deletes the directory, and leaves the link. If this fails, opening it reports why.
    if folder.is_symlink() {
        _ = std::fs::remove_file(&folder);
    }
    let Some(former) = best_candidate(present) else { return folder };
    let linked = std::os::unix::fs::symlink(former.file_name().unwrap_or_default(), &folder);
    // Another process may have been faster.
    if linked.is_ok() || folder.exists() { folder } else { former }
}

fn best_candidate(present: &Path) -> Option<PathBuf> {
    let parent = present.parent()?;
    let (product, _) = present.file_name()?.to_str()?.rsplit_once('@')?;
    let is_local = LOCAL_FILE_SYSTEMS.contains(&(rustix::fs::statfs(parent).ok()?.f_type as u32));
    let is_candidate = |path: &PathBuf| {
        let name = path.file_name().and_then(|name| name.to_str()?.rsplit_once('@'));
        let has_host_name = name.is_some_and(|(other, host)| other == product && !host.starts_with(MACHINE));
        // In a shared home directory, the others belong to other hosts.
        has_host_name && (is_local || path == present) && crate::has_state(path)
    };
    let candidates = parent.read_dir().ok()?.flatten().map(|entry| entry.path()).filter(is_candidate);
    candidates.max_by_key(|path| {
        let runs = crate::placement::borrowers(path).take_while(|run| run.exists());
        let has_borrowed = runs.chain([path.clone()]).any(|directory| peek(directory).has_borrowed);
        let saved = path.join(STATE).metadata().and_then(|about| about.modified()).ok();
        (has_borrowed, peek(path.clone()).is_registered, path == present, saved)
    })
}

/// A state that cannot be read is like none.
fn peek(path: PathBuf) -> Peek {
    let state = Folder { path }.state().ok().flatten();
    state.and_then(|state| Peek::new(&state, &[], now()).ok()).unwrap_or_default()
}
