//! The old data of a node. It is kept when the node is provisioned again, promoted, or gives way to another one.

use crate::identity::{self, IdentityError, NodeFile};
use license::Millis;
use machine::rfc3339;
use proto::admin::SetAside;
use serde::{Deserialize, Serialize};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// The folder for it, in the data directory.
pub(crate) const FOLDER: &str = "set-aside";
/// The file with the reason, in its folder.
const WHY: &str = "why.txt";
/// The file with the [`Label`], beside [`WHY`].
const LABEL: &str = "label.json";
/// The folder of the store, in the data directory.
pub const STORE: &str = "raft";
/// The ending of a name while the data is not yet completely moved or copied.
const UNFINISHED: &str = ".unfinished";
const COPYING: &str = ".copying";
/// The endings of a name while the data is being restored: before and after the present data was set aside.
const RESTORING: &str = ".restoring";
const RETURNING: &str = ".returning";
const ENDS: [&str; 4] = [UNFINISHED, COPYING, RESTORING, RETURNING];

/// The name of data from a backup while it is being restored.
pub const BACKUP: &str = "backup";
/// The same for the converted data of an older version.
pub const UPGRADE: &str = "upgrade";

/// The kind of set-aside data, which decides how the node treats it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// Another node has every change of this data, so it may be deleted.
    Redundant,
    /// An operator has kept another copy of this server.
    Discarded,
    #[serde(other)]
    Other,
}

/// The stored [`Kind`] of the data with this name.
#[derive(Serialize, Deserialize)]
struct Label {
    name: String,
    kind: Kind,
}

impl Kind {
    fn save(self, folder: &Path, name: &str) -> io::Result<()> {
        identity::write_whole(folder, LABEL, &Label { name: name.to_owned(), kind: self }).map_err(io::Error::other)
    }

    fn load(data_dir: &Path, aside: &SetAside) -> io::Result<Self> {
        let path = data_dir.join(FOLDER).join(&aside.name).join(LABEL);
        Ok(match identity::read_whole::<Label>(&path).map_err(io::Error::other)? {
            // An older release restores the label with the data, and may then set it aside under another name.
            Some(label) if label.name == aside.name => label.kind,
            // Releases up to 0.5.0 stored only these sentences.
            _ if aside.why.ends_with("; it has every change of this data") => Self::Redundant,
            _ if aside.why == "another copy of this server was kept" => Self::Discarded,
            _ => Self::Other,
        })
    }
}

/// What happens to the store. The other files are copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Keep {
    Copy,
    Move,
}

/// Moves everything in `data_dir` into a new folder, and returns this folder. `None` if there was nothing. After a
/// crash, the next call moves the rest.
///
/// # Errors
/// When something cannot be moved. The moved files are in the unfinished folder.
pub fn set_aside(data_dir: &Path, now: Millis, why: &str) -> io::Result<Option<PathBuf>> {
    set_some_aside(data_dir, now, why, Kind::Other, |_| true)
}

/// As [`set_aside`], for data of the kind [`Kind::Discarded`].
pub fn discard(data_dir: &Path, now: Millis, why: &str) -> io::Result<()> {
    set_some_aside(data_dir, now, why, Kind::Discarded, |_| true).map(drop)
}

/// Completes a [`set_aside`] that a crash has interrupted. The node must have no identity.
pub fn finish(data_dir: &Path, now: Millis, why: &str) -> io::Result<()> {
    named(&data_dir.join(FOLDER), UNFINISHED)?.map_or(Ok(()), |_| set_aside(data_dir, now, why).map(drop))
}

pub(crate) fn set_some_aside(
    data_dir: &Path,
    now: Millis,
    why: &str,
    kind: Kind,
    some: fn(&Path) -> bool,
) -> io::Result<Option<PathBuf>> {
    let keep = data_dir.join(FOLDER);
    let unfinished = named(&keep, UNFINISHED)?;
    // On a volume of its own, that folder belongs to root and cannot be moved.
    let moves = |path: &PathBuf| *path != keep && !path.ends_with("lost+found") && some(path);
    let mut entries: Vec<PathBuf> = entries(data_dir)?.into_iter().filter(moves).collect();
    // After a crash, the rest must not look like a node.
    entries.sort_by_key(|path| !path.ends_with(identity::NODE_FILE));
    if entries.is_empty() && unfinished.is_none() {
        return Ok(None);
    }
    let unfinished = match unfinished {
        Some(unfinished) => unfinished,
        None => keep.join(free_name(data_dir, now) + UNFINISHED),
    };
    fs::create_dir_all(&unfinished)?;
    move_all(entries, &unfinished)?;
    fs::write(unfinished.join(WHY), why)?;
    let name = without(&unfinished, UNFINISHED);
    kind.save(&unfinished, &name_of(&name))?;
    sync([unfinished.as_path()])?;
    fs::rename(&unfinished, &name)?;
    sync([keep.as_path(), data_dir])?;
    Ok(Some(name))
}

/// A new name for set-aside data: the time, which people can read.
pub(crate) fn free_name(data_dir: &Path, now: Millis) -> String {
    let taken =
        |name: &String| ENDS.iter().chain(&[""]).any(|end| data_dir.join(FOLDER).join(format!("{name}{end}")).exists());
    let time = rfc3339(now);
    let mut names = std::iter::once(time.clone()).chain((2..).map(|n| format!("{time}-{n}")));
    names.find(|name| !taken(name)).unwrap_or(time)
}

/// Sets aside everything in `data_dir` under `name`, except the files in `without`. The originals stay, except a store
/// that is moved. After a crash, it can run again and does the rest. If it was already completed, it does nothing.
///
/// # Errors
/// When something cannot be copied. Then nothing has changed.
pub(crate) fn keep(
    data_dir: &Path,
    name: &str,
    why: &str,
    kind: Option<Kind>,
    store: Keep,
    without: &[&str],
) -> io::Result<()> {
    let keep = data_dir.join(FOLDER);
    let (copying, done) = (keep.join(format!("{name}{COPYING}")), keep.join(name));
    if done.exists() {
        return Ok(());
    }
    fs::create_dir_all(&copying)?;
    for from in entries(data_dir)? {
        let left = |name: &&OsStr| *name == FOLDER || without.iter().any(|without| *name == *without);
        let Some(name) = from.file_name().filter(|name| !left(name)) else { continue };
        let moved = name == STORE && store == Keep::Move;
        let to = copying.join(name);
        if moved { fs::rename(&from, &to)? } else { copy(&from, &to)? }
    }
    fs::write(copying.join(WHY), why)?;
    if let Some(kind) = kind {
        kind.save(&copying, name)?;
    }
    sync([copying.as_path()])?;
    fs::rename(&copying, &done)?;
    sync([keep.as_path(), data_dir])
}

/// The size of the store in `data_dir` in bytes, which a copy of it needs.
pub(crate) fn store_bytes(data_dir: &Path) -> io::Result<u64> {
    bytes(&data_dir.join(STORE))
}

/// All complete set-aside data, oldest first.
pub fn list(data_dir: &Path) -> io::Result<Vec<SetAside>> {
    let keep = data_dir.join(FOLDER);
    if !keep.exists() {
        return Ok(Vec::new());
    }
    let mut paths = entries(&keep)?;
    paths.retain(|path| path.join(WHY).exists() && !ENDS.iter().any(|end| path.to_string_lossy().ends_with(end)));
    paths.sort();
    let describe = |path: PathBuf| {
        let node = NodeFile::load(&path).ok();
        Ok(SetAside {
            name: name_of(&path),
            node: node.as_ref().map(|node| node.name.clone()).unwrap_or_default(),
            epoch: node.map_or(0, |node| node.epoch_counter),
            bytes: bytes(&path)?,
            why: fs::read_to_string(path.join(WHY))?,
        })
    };
    paths.into_iter().map(describe).collect()
}

/// The names of the set-aside data of this kind, oldest first.
pub fn of_kind(data_dir: &Path, kind: Kind) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for aside in list(data_dir)? {
        if Kind::load(data_dir, &aside)? == kind {
            names.push(aside.name);
        }
    }
    Ok(names)
}

/// Whether there is set-aside data with this name.
pub fn is_kept(data_dir: &Path, name: &str) -> bool {
    list(data_dir).is_ok_and(|all| all.iter().any(|kept| kept.name == name))
}

/// Whether a node can run with this set-aside data. The data of a removed node has no keys.
pub fn has_keys(data_dir: &Path, name: &str) -> bool {
    identity::has_keys(&data_dir.join(FOLDER).join(name))
}

/// The node to which this set-aside data belongs.
pub fn node(data_dir: &Path, name: &str) -> Result<NodeFile, IdentityError> {
    NodeFile::load(&data_dir.join(FOLDER).join(name))
}

/// Deletes set-aside data, which must exist ([`is_kept`]).
pub fn delete(data_dir: &Path, name: &str) -> io::Result<()> {
    fs::remove_dir_all(data_dir.join(FOLDER).join(name))
}

/// Deletes the redundant set-aside data, except the newest `kept`.
pub(crate) fn delete_redundant(data_dir: &Path, kept: usize) -> io::Result<()> {
    of_kind(data_dir, Kind::Redundant)?.iter().rev().skip(kept).try_for_each(|name| delete(data_dir, name))
}

/// Deletes the keys in the set-aside data of the member `retired`. This machine may be another member now.
pub fn forget_keys(data_dir: &Path, retired: &NodeFile) -> Result<(), IdentityError> {
    let folder = data_dir.join(FOLDER);
    let kept = if folder.exists() { entries(&folder) } else { Ok(Vec::new()) };
    let kept = kept.map_err(|source| IdentityError::Io { what: "reading", path: folder, source })?;
    let is_it = |node: NodeFile| (node.cluster_id, node.node_id) == (retired.cluster_id.clone(), retired.node_id);
    let of_it = |path: &&PathBuf| NodeFile::load(path).is_ok_and(is_it);
    kept.iter().filter(of_it).try_for_each(|path| identity::forget_keys(path))
}

/// Decides to restore set-aside data, which must exist ([`is_kept`]). [`finish_restore`] does the work.
///
/// # Errors
/// When this fails. Then nothing has changed.
pub fn begin_restore(data_dir: &Path, name: &str) -> io::Result<()> {
    let keep = data_dir.join(FOLDER);
    fs::rename(keep.join(name), keep.join(format!("{name}{RESTORING}")))?;
    sync([keep.as_path()])
}

/// Creates an empty folder for new data with this `name`, which [`begin_restore_of_staged`] then restores. An old
/// folder from before a crash is deleted.
pub(crate) fn stage(data_dir: &Path, name: &str) -> io::Result<PathBuf> {
    let staged = data_dir.join(FOLDER).join(format!("{name}{COPYING}"));
    if staged.exists() {
        fs::remove_dir_all(&staged)?;
    }
    fs::create_dir_all(&staged)?;
    Ok(staged)
}

/// Decides to restore the data in the folder from `stage`. [`finish_restore`] does the
/// work and returns `name`.
///
/// # Errors
/// When this fails. Then nothing has changed.
pub fn begin_restore_of_staged(data_dir: &Path, name: &str) -> io::Result<()> {
    let keep = data_dir.join(FOLDER);
    let staged = keep.join(format!("{name}{COPYING}"));
    sync([staged.as_path()])?;
    fs::rename(&staged, keep.join(format!("{name}{RESTORING}")))?;
    sync([keep.as_path(), data_dir])
}

/// Restores the data that [`begin_restore`] has named, and sets the present data aside. Returns the name. `None` if
/// there is nothing to restore. After a crash, it continues where it stopped.
pub fn finish_restore(data_dir: &Path, now: Millis) -> io::Result<Option<String>> {
    let keep = data_dir.join(FOLDER);
    if let Some(restoring) = named(&keep, RESTORING)? {
        if without(&restoring, RESTORING).ends_with(UPGRADE) {
            // Nobody has asked for this, so a node file or a socket in the folder must stay.
            let is_data = |path: &Path| legacy::folder::FILES.iter().any(|name| path.ends_with(name));
            set_some_aside(
                data_dir,
                now,
                "the data of an older version of licraft was converted",
                Kind::Other,
                is_data,
            )?;
        } else {
            set_aside(data_dir, now, "other data was restored")?;
        }
        let name = without(&restoring, RESTORING).to_string_lossy().into_owned();
        fs::rename(&restoring, format!("{name}{RETURNING}"))?;
        sync([keep.as_path()])?;
    }
    let Some(returning) = named(&keep, RETURNING)? else { return Ok(None) };
    let back = entries(&returning)?.into_iter().filter(|path| !path.ends_with(WHY) && !path.ends_with(LABEL)).collect();
    move_all(back, data_dir)?;
    sync([data_dir])?;
    fs::remove_dir_all(&returning)?;
    sync([keep.as_path()])?;
    Ok(Some(name_of(&without(&returning, RETURNING))))
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect()
}

/// The entry in `folder` whose name has this ending.
fn named(folder: &Path, end: &str) -> io::Result<Option<PathBuf>> {
    if !folder.exists() {
        return Ok(None);
    }
    Ok(entries(folder)?.into_iter().find(|path| path.to_string_lossy().ends_with(end)))
}

fn without(path: &Path, end: &str) -> PathBuf {
    let path = path.to_string_lossy();
    PathBuf::from(path.strip_suffix(end).unwrap_or(&path))
}

fn move_all(entries: Vec<PathBuf>, to: &Path) -> io::Result<()> {
    for from in entries {
        if let Some(name) = from.file_name() {
            fs::rename(&from, to.join(name))?;
        }
    }
    Ok(())
}

/// Copies a file or a folder, and syncs it. Others, such as sockets, are skipped.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let kind = fs::symlink_metadata(from)?.file_type();
    if kind.is_dir() {
        fs::create_dir_all(to)?;
        for entry in entries(from)? {
            copy(&entry, &to.join(entry.file_name().unwrap_or_default()))?;
        }
        return sync([to]);
    }
    if kind.is_file() {
        fs::copy(from, to)?;
        return File::open(to)?.sync_all();
    }
    Ok(())
}

fn bytes(path: &Path) -> io::Result<u64> {
    let data = fs::symlink_metadata(path)?;
    if data.is_dir() { entries(path)?.iter().map(|path| bytes(path)).sum() } else { Ok(data.len()) }
}

fn sync<'a>(folders: impl IntoIterator<Item = &'a Path>) -> io::Result<()> {
    folders.into_iter().try_for_each(|folder| File::open(folder)?.sync_all())
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Millis = Millis(1_700_000_000_000);

    #[test]
    fn all_files_are_moved_and_found_again() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(set_aside(dir.path(), NOW, "test").unwrap(), None);
        fs::create_dir(dir.path().join("raft")).unwrap();
        fs::write(dir.path().join("raft/log"), "entries").unwrap();
        fs::write(dir.path().join("node.json"), "{}").unwrap();
        let kept = set_aside(dir.path(), NOW, "test").unwrap().unwrap();
        assert_eq!(fs::read_to_string(kept.join("raft/log")).unwrap(), "entries");
        assert!(kept.ends_with("set-aside/2023-11-14T22:13:20.000Z") && !dir.path().join("node.json").exists());
        // A second time: the data that was set aside before does not change.
        fs::write(dir.path().join("node.json"), "{}").unwrap();
        let second = set_aside(dir.path(), Millis(NOW.0 + 1_000), "test").unwrap().unwrap();
        assert!(second != kept && kept.join("raft/log").exists() && second.join("node.json").exists());
    }

    #[test]
    fn an_interrupted_move_is_completed() {
        let dir = tempfile::tempdir().unwrap();
        let half = dir.path().join("set-aside/2023-11-14T22:13:20.000Z.unfinished");
        fs::create_dir_all(&half).unwrap();
        fs::write(half.join("node.json"), "{}").unwrap();
        fs::write(dir.path().join("node.key"), "key").unwrap();
        let kept = set_aside(dir.path(), Millis(NOW.0 + 1_000), "test").unwrap().unwrap();
        assert!(kept.ends_with("2023-11-14T22:13:20.000Z"));
        assert!(kept.join("node.json").exists() && kept.join("node.key").exists() && !half.exists());
    }

    /// A data directory in which every file contains `what`.
    fn fill(dir: &Path, what: &str) {
        fs::create_dir_all(dir.join("raft/log")).unwrap();
        fs::write(dir.join("raft/log/1.wal"), what).unwrap();
        fs::write(dir.join("node.key"), what).unwrap();
    }

    fn says(dir: &Path) -> (String, String) {
        let read = |name: &str| fs::read_to_string(dir.join(name)).unwrap_or_default();
        (read("raft/log/1.wal"), read("node.key"))
    }

    fn both(what: &str) -> (String, String) {
        (what.into(), what.into())
    }

    #[test]
    fn a_copy_is_complete_and_does_not_move_the_data() {
        let dir = tempfile::tempdir().unwrap();
        fill(dir.path(), "old");
        let name = free_name(dir.path(), NOW);
        fs::write(dir.path().join("decision"), "go").unwrap();
        // An incomplete copy from before a crash does not matter.
        fs::create_dir_all(dir.path().join(format!("set-aside/{name}{COPYING}/raft"))).unwrap();
        keep(dir.path(), &name, "why", None, Keep::Copy, &["decision"]).unwrap();
        fill(dir.path(), "new");
        keep(dir.path(), &name, "why", None, Keep::Copy, &["decision"]).unwrap();
        assert_eq!(says(&dir.path().join("set-aside").join(&name)), both("old"));
        assert!(!dir.path().join("set-aside").join(&name).join("decision").exists());
        assert_eq!(says(dir.path()), both("new"));
        // A second copy in the same second gets another name. The store may be moved.
        let second = free_name(dir.path(), NOW);
        assert_ne!(second, name);
        keep(dir.path(), &second, "why", None, Keep::Move, &[]).unwrap();
        assert_eq!(says(&dir.path().join("set-aside").join(&second)), both("new"));
        assert_eq!(says(dir.path()), (String::new(), "new".into()));
        let listed = list(dir.path()).unwrap();
        assert_eq!(listed.iter().map(|kept| kept.name.as_str()).collect::<Vec<_>>(), [name.as_str(), &second]);
        delete(dir.path(), &name).unwrap();
        assert!(!is_kept(dir.path(), &name) && is_kept(dir.path(), &second) && !is_kept(dir.path(), ".."));
    }

    #[test]
    fn the_label_decides_what_is_deleted_and_words_only_without_one() {
        let dir = tempfile::tempdir().unwrap();
        let redundant = "another node was promoted: a, to epoch 2; it has every change of this data";
        let put = |name, why, kind| keep(dir.path(), name, why, kind, Keep::Copy, &[]).unwrap();
        put("1", redundant, None);
        put("2", "another copy of this server was kept", None);
        put("3", redundant, Some(Kind::Other));
        put("4", "reworded", Some(Kind::Redundant));
        put("5", "reworded", Some(Kind::Redundant));
        // As after an older release has restored this data, and has set it aside again.
        fs::copy(dir.path().join("set-aside/5").join(LABEL), dir.path().join(LABEL)).unwrap();
        put("0", "promoted", None);
        delete_redundant(dir.path(), 1).unwrap();
        discard(dir.path(), NOW, "reworded").unwrap();
        assert_eq!(of_kind(dir.path(), Kind::Redundant).unwrap(), ["5"]);
        assert_eq!(of_kind(dir.path(), Kind::Discarded).unwrap(), ["2", &rfc3339(NOW)]);
        assert_eq!(of_kind(dir.path(), Kind::Other).unwrap(), ["0", "3"]);
    }

    #[test]
    fn data_is_restored_after_a_crash_at_any_point() {
        for crash in 0..4 {
            let dir = tempfile::tempdir().unwrap();
            let keeping = dir.path().join("set-aside");
            fill(dir.path(), "old");
            keep(dir.path(), "kept", "why", None, Keep::Copy, &["decision"]).unwrap();
            fill(dir.path(), "new");
            begin_restore(dir.path(), "kept").unwrap();
            if crash > 0 {
                set_aside(dir.path(), NOW, "test").unwrap();
            }
            if crash > 1 {
                fs::rename(keeping.join("kept.restoring"), keeping.join("kept.returning")).unwrap();
            }
            if crash > 2 {
                fs::rename(keeping.join("kept.returning/raft"), dir.path().join("raft")).unwrap();
            }
            let at = Millis(NOW.0 + 1_000);
            assert_eq!(finish_restore(dir.path(), at).unwrap(), Some("kept".into()), "crash {crash}");
            assert_eq!(finish_restore(dir.path(), at).unwrap(), None);
            assert_eq!(says(dir.path()), both("old"), "crash {crash}");
            let listed = list(dir.path()).unwrap();
            let [other] = listed.as_slice() else { panic!("crash {crash}: {listed:?}") };
            assert_eq!(says(&keeping.join(&other.name)), both("new"), "crash {crash}");
        }
    }
}
