//! Finds and reads the license files of this machine, and stores their clock records.

use crate::folder::Folder;
use crate::{now, support, system};
use agent::license_file::{self, Block, ClockRecord, Coverage, MAX_FILE, Source};
use agent::{AgentError, Now, RootPin, Setup};
use std::path::{Path, PathBuf};

/// Lists files and directories, as `PATH` lists directories.
pub const LICENSE_VARIABLE: &str = "LICRAFT_LICENSE";
/// A product that keeps running finds a renewal after this many milliseconds.
const READ_AGAIN: u64 = 600_000;

/// The code of this machine, for which a vendor issues a license file. It is the same for every user and product.
///
/// # Errors
/// When the machine has no ID, as in some containers.
pub fn machine_code() -> Result<String, AgentError> {
    let why = "this machine has no machine ID; in a container, mount /etc/machine-id of the host";
    let id = system::machine_id().ok_or_else(|| AgentError::invalid("the machine code", why))?;
    Ok(crypto::machine_code::of(&id))
}

/// The license files that one product has read.
pub struct LicenseFiles {
    coverage: Coverage,
    /// The fingerprint of the product's vendor root. `None` for any vendor.
    root: Option<[u8; 32]>,
    places: Vec<PathBuf>,
    /// An uptime.
    read_at: u64,
}

impl LicenseFiles {
    /// The files that a checkout with this setup uses.
    #[must_use]
    pub fn find(setup: &Setup) -> Self {
        // Vendors can use the same tags.
        Self::read_for(setup, setup.settings.root != Some(RootPin::Any))
    }

    /// With `reads_standard_directory`, also the files of the whole machine.
    #[must_use]
    pub fn read_for(setup: &Setup, reads_standard_directory: bool) -> Self {
        let mut files = Self {
            coverage: Coverage::new(setup, machine_code().ok()),
            root: setup.settings.root.as_ref().and_then(RootPin::fingerprint),
            places: places(reads_standard_directory),
            read_at: 0,
        };
        if reads_standard_directory {
            files.coverage.directory = system::license_directory().map(|path| path.display().to_string());
        }
        files.read();
        files
    }

    /// What the files give at the returned time.
    pub fn coverage(&mut self) -> (&Coverage, Now) {
        if now().uptime.saturating_sub(self.read_at) >= READ_AGAIN {
            self.read();
        }
        let now = now();
        self.advance_clocks(now, false);
        (&self.coverage, now)
    }

    /// Adds the blocks that are new.
    pub fn read(&mut self) {
        let now = now();
        self.read_at = now.uptime;
        self.coverage.unusable.clear();
        let standard = system::license_directory();
        for place in self.places.clone() {
            match files_at(&place) {
                // Only a path that the user has named must exist.
                Ok(_) if Some(&place) == standard.as_ref() && !place.exists() => {}
                Ok(paths) => paths.iter().for_each(|path| self.add(path, now)),
                Err(error) => self.note_unreadable(&place, &error),
            }
        }
        self.advance_clocks(now, true);
    }

    fn add(&mut self, path: &Path, now: Now) {
        let content = match input::file::bytes(path, MAX_FILE) {
            Ok(content) => content,
            Err(error) => return self.note_unreadable(path, &error),
        };
        let path = path.display().to_string();
        for block in license_file::read(&content) {
            support::note(&format!("license file {path}"), || match &block {
                Ok(block) => {
                    let Block { customer, machine, issued, .. } = block;
                    let tags = Vec::from_iter(block.tags()).join(", ");
                    let root = crypto::certificate::fingerprint_of_hash(&block.root);
                    format!("{tags} for {customer} on {machine}, issued {} below the root {root}", agent::date(*issued))
                }
                Err(why) => format!("damaged: {why}"),
            });
            match block {
                Err(_) => self.coverage.unusable.push(format!(
                    "The license file {path} has been changed, or is incomplete. Save it again from the vendor's message."
                )),
                Ok(block) if self.root.is_some_and(|root| root != block.root) => self.coverage.foreign = Some(path.clone()),
                Ok(block) if self.coverage.sources.iter().any(|known| known.block.id == block.id) => {}
                Ok(block) => {
                    let clock = stored_clock(&block, now);
                    self.coverage.sources.push(Source { path: path.clone(), block, clock });
                }
            }
        }
    }

    fn note_unreadable(&mut self, path: &Path, why: &dyn std::fmt::Display) {
        let path = path.display();
        support::note(&format!("license file {path}"), || why.to_string());
        self.coverage.unusable.push(format!(
            "The license file {path} cannot be read ({why}). Check its path, and let every user read it."
        ));
    }

    fn advance_clocks(&mut self, now: Now, must_save: bool) {
        let Coverage { sources, machine_code, .. } = &mut self.coverage;
        for Source { block, clock, .. } in sources {
            let is_due = clock.advance(block, now) || must_save;
            if is_due && block.needs_clock_record() && block.is_for(machine_code.as_deref()) {
                // A read-only home directory must not cost a paid license.
                if let Err(why) = save_clock(&block.id, clock) {
                    support::note("clock record", || why);
                }
            }
        }
    }
}

/// The files and directories in which to look.
pub(super) fn places(with_standard_directory: bool) -> Vec<PathBuf> {
    let variable = std::env::var_os(LICENSE_VARIABLE).unwrap_or_default();
    let mut places = Vec::from_iter(std::env::split_paths(&variable).filter(|path| !path.as_os_str().is_empty()));
    if with_standard_directory {
        places.extend(system::license_directory());
    }
    // The product may change its working directory.
    places.into_iter().map(|path| std::path::absolute(&path).unwrap_or(path)).collect()
}

/// A record that cannot be read is like a new one.
pub(super) fn stored_clock(block: &Block, now: Now) -> ClockRecord {
    let stored = clock_directory().and_then(|directory| directory.published(&block.id).ok()?);
    stored.unwrap_or_else(|| ClockRecord::new(block, now))
}

fn clock_directory() -> Option<Folder> {
    Some(Folder { path: system::state_home()?.join("licraft").join("license-clocks") })
}

fn save_clock(id: &str, clock: &ClockRecord) -> Result<(), String> {
    Folder::open(&clock_directory().ok_or("this user has no home directory")?.path)?.publish(id, clock)
}

/// The file itself, or the license files in a directory. Notepad adds `.txt` to a name.
pub(super) fn files_at(place: &Path) -> std::io::Result<Vec<PathBuf>> {
    if !place.is_dir() {
        return Ok(vec![place.into()]);
    }
    let mut paths = place.read_dir()?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<Vec<_>>>()?;
    paths.retain(|path| {
        let name = path.to_string_lossy().to_ascii_lowercase();
        [".lic", ".lic.txt"].iter().any(|ending| name.ends_with(ending))
    });
    paths.sort();
    Ok(paths)
}
