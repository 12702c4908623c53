//! Finds the state directories of products, and reads them for `licraft agent status`. It writes and locks nothing,
//! because a product may be running there, under another account too.

use crate::folder::{BORROWER, Folder, LEASES};
use crate::{Client, environment, now, system};
use agent::{AgentError, Core, Leases, Setup, Status};
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// The directory below the user's state home in which the SDKs keep the directories of products.
const PARENT: &str = "licraft";
/// The state file of the SDKs for Go and Java, each of which has its own format.
const OTHER_STATE: &str = "state.json";
/// A service account can have a home directory such as /nonexistent, /dev/null or that of root.
const WITHOUT_HOME: [ErrorKind; 3] = [ErrorKind::NotFound, ErrorKind::NotADirectory, ErrorKind::PermissionDenied];

/// A directory with the state of a product, or of a run that has borrowed.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StateDirectory {
    pub path: PathBuf,
    /// False for the SDKs for Go and Java.
    pub is_readable: bool,
}

impl StateDirectory {
    fn at(path: PathBuf) -> Option<Self> {
        let is_readable = Client::exists(&path);
        (is_readable || path.join(OTHER_STATE).exists()).then_some(Self { path, is_readable })
    }

    /// Whether a run has returned what it had borrowed. Reading the directory reports a state that is damaged.
    fn is_vacant(&self) -> bool {
        self.is_readable && matches!(environment::is_registered(&self.path), Ok(false))
    }
}

/// `product` itself if it has a state, and the directories in which its runs have borrowed.
#[must_use]
pub fn directories_of(product: &Path) -> Vec<StateDirectory> {
    let runs = (1..).map(|number: u64| product.join(format!("{BORROWER}{number}"))).take_while(|run| run.exists());
    let runs = runs.filter_map(StateDirectory::at).filter(|run| !run.is_vacant());
    StateDirectory::at(product.into()).into_iter().chain(runs).collect()
}

/// The same for all products of this user that name no directory.
///
/// # Errors
/// When their parent directory exists, but cannot be listed.
pub fn default_directories() -> Result<Vec<StateDirectory>, AgentError> {
    let Some(parent) = system::state_home().map(|home| home.join(PARENT)) else { return Ok(Vec::new()) };
    let mut products = match entries(&parent) {
        Ok(products) => products,
        Err(error) if WITHOUT_HOME.contains(&error.kind()) => Vec::new(),
        Err(error) => return Err(AgentError::State(format!("listing {}: {error}", parent.display()))),
    };
    // A takeover leaves a link beside its target.
    products.sort_by_cached_key(|path| (path.is_symlink(), path.clone()));
    let mut targets = BTreeSet::new();
    products.retain(|path| path.canonicalize().is_ok_and(|target| targets.insert(target)));
    Ok(products.iter().flat_map(|product| directories_of(product)).collect())
}

fn entries(directory: &Path) -> io::Result<Vec<PathBuf>> {
    directory.read_dir()?.map(|entry| Ok(entry?.path())).collect()
}

/// Whether a checkout has chosen this path by itself, for any user.
#[must_use]
pub fn belongs_to_checkout(directory: &Path) -> bool {
    let is_chosen = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_run = name.strip_prefix(BORROWER).is_some_and(|number| number.parse::<u64>().is_ok());
        let is_product = name.contains('@') && path.parent().and_then(Path::file_name) == Some(OsStr::new(PARENT));
        is_run || is_product
    };
    [std::path::absolute(directory), directory.canonicalize()].iter().flatten().any(is_chosen)
}

/// The status of the product in `directory`, with the seats of its running processes.
///
/// # Errors
/// When the state cannot be read, or a setting is wrong.
pub fn status(directory: &Path, setup: Setup) -> Result<Status, AgentError> {
    let folder = Folder { path: directory.into() };
    let gone = || AgentError::State(format!("the state in {} is gone", directory.display()));
    let state = folder.state().map_err(AgentError::State)?.ok_or_else(gone)?;
    let leases: Option<Leases> = folder.published(LEASES).map_err(AgentError::State)?;
    // The clock is read last: a lease that starts in the future is not valid.
    let now = now();
    let mut core = Core::open_with(Some(state.as_slice()), setup, now)?;
    if let Some(leases) = leases {
        core.follow_leases(&leases, now);
    }
    Ok(core.status(now))
}
