//! The copies that a node and central keep beside their data. They need no passphrase, because the keys in them are on
//! that disk already.

use crate::{BackupError, Daily};
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// They outlast a weekend.
const KEPT_DAILY: usize = 3;
const DAILY: &str = "daily-";
const BEFORE_UPGRADE: &str = "before-upgrade.backup";
/// The end of a file's name until the file is complete.
const UNFINISHED: &str = ".unfinished";
/// The bytes that daily copies leave free. A node alerts at half of this.
const RESERVE: u64 = 256 << 20;

/// Writes the content of a copy. It may be called again after room was made.
type Content<'a> = &'a dyn Fn(&mut dyn Write) -> Result<(), BackupError>;

/// The directory of the local copies.
pub struct LocalCopies {
    directory: PathBuf,
    free_bytes: fn(&Path) -> io::Result<u64>,
}

impl LocalCopies {
    /// Its name in the data directory.
    pub const DIRECTORY: &str = "backups";

    #[must_use]
    pub fn of(data_dir: &Path) -> Self {
        Self { directory: data_dir.join(Self::DIRECTORY), free_bytes }
    }

    /// Whether there is a daily copy with this label, which starts with its day.
    #[must_use]
    pub fn has_daily(&self, label: &str) -> bool {
        self.daily(label).file.exists()
    }

    /// Saves a daily copy, and deletes the oldest ones. On a disk that fills up, all but the newest make room.
    pub fn save_daily(&self, label: &str, content: Content<'_>) -> Result<(), BackupError> {
        let daily = self.daily(label);
        while let Err(error) = self.save(&daily.file, DAILY, RESERVE, content) {
            let is_full = matches!(&error, BackupError::Io(error) if error.kind() == ErrorKind::StorageFull);
            if !is_full {
                return Err(error);
            }
            match daily.all()?.as_slice() {
                [oldest, _, ..] => fs::remove_file(oldest)?,
                _ => return Err(error),
            }
        }
        Ok(daily.prune(KEPT_DAILY)?)
    }

    #[must_use]
    pub fn before_upgrade(&self) -> PathBuf {
        self.directory.join(BEFORE_UPGRADE)
    }

    /// Replaces the copy of the previous upgrade. The upgrade waits for it, so it may use the reserve.
    pub fn save_before_upgrade(&self, content: Content<'_>) -> Result<(), BackupError> {
        self.save(&self.before_upgrade(), BEFORE_UPGRADE, 0, content)
    }

    /// Deletes all copies, if there are any.
    pub fn delete(&self) -> io::Result<()> {
        match fs::remove_dir_all(&self.directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            deleted => deleted,
        }
    }

    fn daily(&self, label: &str) -> Daily {
        Daily::new(&self.directory, DAILY.to_owned(), label)
    }

    /// `kind` starts the name of `file`.
    fn save(&self, file: &Path, kind: &str, reserve: u64, content: Content<'_>) -> Result<(), BackupError> {
        match DirBuilder::new().mode(0o700).create(&self.directory) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            created => created?,
        }
        for entry in fs::read_dir(&self.directory)? {
            let entry = entry?;
            // What a crash has left.
            if entry.file_name().to_str().is_some_and(|name| name.starts_with(kind) && name.ends_with(UNFINISHED)) {
                fs::remove_file(entry.path())?;
            }
        }
        let part = tempfile::Builder::new().prefix(kind).suffix(UNFINISHED).tempfile_in(&self.directory)?;
        // The store needs as much again for its next snapshot.
        let room = (self.free_bytes)(&self.directory)?.saturating_sub(reserve) / 2;
        content(&mut Limited { file: part.as_file(), room })?;
        part.as_file().sync_all()?;
        part.persist(file).map_err(io::Error::from)?;
        Ok(self.directory.ancestors().take(2).try_for_each(|directory| File::open(directory)?.sync_all())?)
    }
}

fn free_bytes(directory: &Path) -> io::Result<u64> {
    let disk = rustix::fs::statvfs(directory)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// A file that takes at most `room` more bytes.
struct Limited<'a> {
    file: &'a File,
    room: u64,
}

impl Write for Limited<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.len() as u64 > self.room {
            return Err(io::Error::new(ErrorKind::StorageFull, "it would leave too little free space on the disk"));
        }
        let written = self.file.write(bytes)?;
        self.room -= written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn on_a_full_disk_older_copies_make_room_and_the_newest_stays() {
        let data = tempfile::tempdir().unwrap();
        // A disk with 350 bytes above the reserve.
        let free_bytes = |directory: &Path| {
            let used: u64 = fs::read_dir(directory)?.map(|file| file.unwrap().metadata().unwrap().len()).sum();
            Ok(RESERVE + 350 - used)
        };
        let copies = LocalCopies { free_bytes, ..LocalCopies::of(data.path()) };
        let save = |day: &str, bytes: usize| copies.save_daily(day, &|out| Ok(out.write_all(&vec![0; bytes])?));
        let days = ["2030-01-01", "2030-01-02", "2030-01-03", "2030-01-04"];
        days[..3].iter().for_each(|day| save(day, 100).unwrap());
        assert_eq!(days.map(|day| copies.has_daily(day)), [false, true, true, false]);
        save(days[3], 200).unwrap_err();
        assert_eq!(days.map(|day| copies.has_daily(day)), [false, false, true, false]);
        assert_eq!(fs::read_dir(&copies.directory).unwrap().count(), 1);
    }
}
