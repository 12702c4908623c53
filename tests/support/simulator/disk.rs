//! The disk of a host: real files, with a simulated latency, free space and write cache.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::time::Duration;

pub struct Disk {
    pub latency: Duration,
    pub free_space: u64,
    /// By inode.
    unsynced: BTreeMap<u64, UndoLog>,
}

/// What a file contained at its last sync.
struct UndoLog {
    file: File,
    length: u64,
    overwritten: Vec<(u64, Vec<u8>)>,
}

impl Default for Disk {
    fn default() -> Self {
        Self { latency: Duration::ZERO, free_space: 1 << 40, unsynced: BTreeMap::new() }
    }
}

impl Disk {
    pub fn before_write(&mut self, path: &Path, offset: u64, length: usize) -> io::Result<()> {
        let metadata = path.metadata()?;
        let log = match self.unsynced.entry(metadata.ino()) {
            Entry::Occupied(log) => log.into_mut(),
            Entry::Vacant(entry) => {
                let file = File::options().read(true).write(true).open(path)?;
                entry.insert(UndoLog { file, length: metadata.len(), overwritten: Vec::new() })
            }
        };
        if offset < log.length {
            let mut old = vec![0; length];
            let read = log.file.read_at(&mut old, offset)?;
            old.truncate(read);
            log.overwritten.push((offset, old));
        }
        Ok(())
    }

    /// Returns whether there was room. As with delayed allocation, a full disk shows only here.
    pub fn sync(&mut self, path: &Path) -> io::Result<bool> {
        let metadata = path.metadata()?;
        let in_place = self.unsynced.get(&metadata.ino()).is_some_and(|log| metadata.len() <= log.length);
        let fits = self.free_space > 0 || in_place || metadata.is_dir();
        if fits {
            self.unsynced.remove(&metadata.ino());
        }
        Ok(fits)
    }

    pub fn lose_power(&mut self) -> io::Result<()> {
        for log in std::mem::take(&mut self.unsynced).into_values() {
            for (offset, old) in log.overwritten.iter().rev() {
                log.file.write_all_at(old, *offset)?;
            }
            log.file.set_len(log.length)?;
        }
        Ok(())
    }
}
