//! A folder with one backup for each day.

use crate::BackupError;
use crate::sealed::OpenReader;
use crate::visibility::{PRIVATE_DIRECTORY, is_private_directory};
use std::fmt::Display;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A label starts with its day, as in `2030-12-31`.
const DAY_LEN: usize = 10;

/// The backup of one day.
#[derive(Debug)]
pub struct Daily {
    pub file: PathBuf,
    folder: PathBuf,
    prefix: String,
}

impl Daily {
    /// How often the folder is checked while the settings stay the same.
    pub const AGAIN: Duration = Duration::from_mins(10);

    /// Servers that share a folder differ in `prefix`.
    pub fn new(folder: impl Into<PathBuf>, prefix: String, day: impl Display) -> Self {
        let folder: PathBuf = folder.into();
        Self { file: folder.join(format!("{prefix}{day}.backup")), folder, prefix }
    }

    /// # Errors
    /// When no file can be written there.
    pub fn try_folder(folder: &str) -> io::Result<()> {
        fs::metadata(folder).and_then(|_| tempfile::tempfile_in(folder)).map(drop)
    }

    /// Whether `passphrase` opens the file that was written last on this day. It derives a key, and so blocks.
    pub fn newest_opens_with(&self, passphrase: &str) -> Result<bool, BackupError> {
        let mut of_this_day = Vec::new();
        for file in self.all()?.into_iter().filter(|file| self.day_of(file) == self.day_of(&self.file)) {
            of_this_day.push((fs::metadata(&file)?.modified()?, file));
        }
        let Some((_, newest)) = of_this_day.into_iter().max() else { return Ok(false) };
        match OpenReader::new(File::open(newest)?, passphrase) {
            Err(BackupError::Io(error)) => Err(error.into()),
            opened => Ok(opened.is_ok()),
        }
    }

    /// Gives the file its name when it is on the disk, and then deletes all but the newest `keep`.
    ///
    /// # Errors
    /// When the folder does not exist, cannot be written, or is private to the service.
    pub fn save(&self, keep: usize, write: impl FnOnce(&File) -> Result<(), BackupError>) -> Result<(), BackupError> {
        let Self { file, folder, .. } = self;
        // The setting may have been checked outside the sandbox, or on another node.
        if is_private_directory(folder) {
            return Err(io::Error::other(PRIVATE_DIRECTORY).into());
        }
        fs::metadata(folder)?;
        let part = tempfile::NamedTempFile::new_in(folder)?;
        write(part.as_file())?;
        part.as_file().sync_all()?;
        part.persist(file).map_err(io::Error::from)?;
        File::open(folder)?.sync_all()?;
        Ok(self.prune(keep)?)
    }

    /// Deletes all backups but the newest `keep`.
    pub(crate) fn prune(&self, keep: usize) -> io::Result<()> {
        self.all()?.iter().rev().skip(keep).try_for_each(fs::remove_file)
    }

    /// The backups in the folder, oldest first. One with a later day than this one was written earlier, under another
    /// clock, and must not take the place of today's backups until that day comes.
    pub(crate) fn all(&self) -> io::Result<Vec<PathBuf>> {
        let mut files = fs::read_dir(&self.folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
        files.retain(|file| self.label_of(file).is_some());
        let today = self.day_of(&self.file);
        files.sort_by_key(|file| (self.day_of(file) <= today, *file == self.file, file.clone()));
        Ok(files)
    }

    fn label_of<'a>(&self, file: &'a Path) -> Option<&'a str> {
        file.file_name()?.to_str()?.strip_circumfix(self.prefix.as_str(), ".backup")
    }

    fn day_of<'a>(&self, file: &'a Path) -> Option<&'a str> {
        self.label_of(file)?.get(..DAY_LEN)
    }
}
