//! Reads the content of a data directory without changes, for `licraft doctor`.

use super::dir::{self, DIR_FORMAT};
use super::error::StoreError;
use super::image::{Image, Position};
use super::log::{LogReport, report};
use super::snapshot::newest;
use super::types::SnapshotMeta;
use std::fmt;
use std::fs::{self, File};
use std::path::Path;

/// The result of [`inspect`]. Each part is checked separately, so that damage in one part does not hide the others.
#[derive(Debug)]
pub struct Inspection {
    /// A node uses this directory now, so only file names were read.
    pub in_use: bool,
    pub log: Option<Result<LogReport, StoreError>>,
    /// The position of the image. `None` if there is no image.
    pub image: Option<Result<Option<ImageReport>, String>>,
    /// The newest undamaged snapshot and its size.
    pub snapshot: Option<(SnapshotMeta, u64)>,
}

/// The image of a stopped node.
#[derive(Debug)]
pub struct ImageReport {
    pub position: Position,
    /// The errors in totals and indexes.
    pub faults: Vec<String>,
}

/// Reads the data in `root`. It opens a copy of the image in the directory for temporary files, because sled writes
/// when it opens.
///
/// # Errors
/// When `root` is not a data directory, or cannot be read.
pub fn inspect(root: &Path) -> Result<Inspection, StoreError> {
    if dir::read_format(root)?.is_none() {
        return Err(StoreError::NoFormat { path: root.to_owned(), found: "no FORMAT file".into() });
    }
    let path = root.join("LOCK");
    let lock = File::open(&path).map_err(StoreError::io("open", &path))?;
    let free = dir::try_lock(&lock, rustix::fs::FlockOperation::NonBlockingLockShared);
    let in_use = !free.map_err(StoreError::io("lock", &path))?;
    let snapshot = newest(&root.join("snapshots"))?;
    if in_use {
        return Ok(Inspection { in_use, log: None, image: None, snapshot });
    }
    let image = image(&root.join("image")).map_err(|error| error.to_string());
    Ok(Inspection { in_use, log: Some(report(&root.join("log"))), image: Some(image), snapshot })
}

fn image(root: &Path) -> Result<Option<ImageReport>, Box<dyn std::error::Error>> {
    let copy = tempfile::tempdir()?;
    copy_tree(root, copy.path())?;
    let Some((image, position, state)) = Image::open(copy.path(), 1 << 20)? else { return Ok(None) };
    image.close();
    Ok(Some(ImageReport { position, faults: license::former::check(&state) }))
}

fn copy_tree(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let to = to.join(entry.file_name());
        if entry.path().extension().is_some_and(|extension| extension == "damaged") {
            continue;
        }
        if entry.file_type()?.is_dir() {
            copy_tree(&entry.path(), &to)?;
        } else {
            fs::copy(entry.path(), to)?;
        }
    }
    Ok(())
}

impl fmt::Display for Inspection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "data format  {DIR_FORMAT}")?;
        if self.in_use {
            writeln!(f, "in use       a node runs on it; stop it to examine log and image")?;
        }
        match &self.log {
            Some(Ok(log)) => writeln!(f, "{log}")?,
            Some(Err(error)) => writeln!(f, "log          {error}")?,
            None => {}
        }
        match &self.image {
            Some(Ok(Some(ImageReport { position, faults }))) => {
                writeln!(f, "image        at {}, {} faults", shown(position.applied.as_ref()), faults.len())?;
                faults.iter().try_for_each(|fault| writeln!(f, "             {fault}"))?;
            }
            Some(Ok(None)) => writeln!(f, "image        none")?,
            Some(Err(error)) => writeln!(f, "image        {error}")?,
            None => {}
        }
        match &self.snapshot {
            Some((meta, size)) => write!(f, "snapshot     at {}, {size} bytes", shown(meta.last_log_id.as_ref())),
            None => write!(f, "snapshot     none"),
        }
    }
}

pub(super) fn shown(value: Option<&impl fmt::Display>) -> String {
    value.map_or_else(|| "nothing".to_owned(), ToString::to_string)
}
