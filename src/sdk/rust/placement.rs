//! Where a checkout keeps its state. Only the server knows whether its licenses are counted by run, so it starts at the
//! likely place, and moves if it was wrong. `src/sdk/processes.md` has the rules.

use crate::default_folder::default_folder;
use crate::environment::{Connections, vendor_mark};
use crate::folder::{BORROWER, Folder, Lock, LockMode, RUN_LOCK};
use crate::{Client, Clock, Inner, Opened, has_all, identity};
use agent::{AgentError, Call, Core, Peek, Setup, root_mark};
use std::path::{Path, PathBuf};

/// A vendor can change the counting while a checkout moves, but not for ever.
const MAX_MOVES: u32 = 4;

pub(super) struct Placement {
    /// The product's state directory. `None` without a home directory.
    directory: Option<PathBuf>,
    setup: Setup,
    place: Place,
    /// Since the checkout last had its licenses.
    moves: u32,
    /// Another run is using what this one could have had offline.
    is_borrowed_elsewhere: bool,
    /// Held until the first result, by the checkout that asks the server for all that start at once.
    first: Option<Lock>,
}

enum Place {
    /// In the product's directory, with its other processes.
    Shared,
    /// In memory, as a job.
    Run,
    /// Alone in a directory with borrowed licenses. A directory that cannot be written has no lock.
    Borrower { path: PathBuf, lock: Option<Lock> },
}

/// The directories of runs that have borrowed, in order. They are never removed, only reused.
pub(super) fn borrowers(directory: &Path) -> impl Iterator<Item = PathBuf> {
    (1..).map(move |number: u64| directory.join(format!("{BORROWER}{number}")))
}

/// A state that cannot be read, or that is another vendor's, is like none. Opening it reports why.
pub(super) fn own_state(path: &Path, setup: &Setup) -> Option<Vec<u8>> {
    let state = Folder { path: path.into() }.state().ok()??;
    let own = setup.settings.root.as_ref().and_then(root_mark);
    (own.is_none() || vendor_mark(None, Some(path)).ok().flatten() == own).then_some(state)
}

/// Whether a product or one of its runs has a state in `directory`.
#[doc(hidden)]
#[must_use]
pub fn has_state(directory: &Path) -> bool {
    Client::exists(directory) || borrowers(directory).next().is_some_and(|first| Client::exists(&first))
}

impl Placement {
    /// Chooses the first place, and opens the state there. An empty `folder` stands for the default directory.
    pub fn open(folder: &Path, mut setup: Setup, clock: &Clock) -> Result<(Self, Opened), AgentError> {
        setup.local.run.is_without_job_token = true;
        let directory = if folder.as_os_str().is_empty() { default_folder(&setup).ok() } else { Some(folder.into()) };
        let directory = directory.map(std::path::absolute).transpose();
        let directory = directory.map_err(|error| AgentError::invalid("the state directory", error))?;
        let mut placement =
            Self { directory, setup, place: Place::Shared, moves: 0, is_borrowed_elsewhere: false, first: None };
        placement.place = placement.likely_place(clock);
        let mut opened = placement.open_at(&placement.place, clock);
        if matches!(placement.place, Place::Shared) && placement.is_useless(&opened, clock) && placement.can_run(clock)
        {
            drop(opened);
            placement.place = Place::Run;
            opened = placement.open_at(&Place::Run, clock);
        }
        Ok((placement, opened?))
    }

    fn likely_place(&mut self, clock: &Clock) -> Place {
        if let Some(borrower) = self.free_borrower(clock) {
            return borrower;
        }
        let product = self.directory.as_ref().map(|directory| self.peek(directory, clock)).unwrap_or_default();
        let is_run = match product {
            Peek { is_registered: true, counts_runs, is_due, has_borrowed_all, .. } => {
                counts_runs && (!is_due || has_borrowed_all)
            }
            _ => self.has_token() && !self.setup.local.run.must_remember_server,
        };
        // Runs that start at once must not all queue in the directory, only to learn that they are runs.
        let can_run = self.has_token() || product.is_registered;
        if is_run || can_run && !product.has_licenses && !self.becomes_first() { Place::Run } else { Place::Shared }
    }

    /// False if another checkout has been faster. Opening the state reports a directory that cannot be written.
    fn becomes_first(&mut self) -> bool {
        let Some(directory) = &self.directory else { return true };
        let Ok(lock) = Folder::open(directory).and_then(|folder| folder.try_lock(RUN_LOCK, LockMode::Exclusive)) else {
            return true;
        };
        self.first = lock;
        self.first.is_some()
    }

    /// A directory that has borrowed the licenses, or else one that only needs to end its registration.
    fn free_borrower(&mut self, clock: &Clock) -> Option<Place> {
        let directory = self.directory.clone()?;
        let paths = borrowers(&directory).take_while(|path| path.exists()).chain([directory.clone()]);
        let is_usable = |path: &Path, state: Peek| {
            let is_left_over = path != directory && !state.has_borrowed;
            state.is_registered && state.counts_runs && (state.has_borrowed_all || is_left_over)
        };
        let mut candidates = Vec::from_iter(paths.map(|path| (self.peek(&path, clock), path)));
        candidates.retain(|(state, path)| is_usable(path, *state));
        candidates.sort_by_key(|(state, _)| !state.has_borrowed_all);
        for (state, path) in candidates {
            match (Folder { path: path.clone() }).try_lock(RUN_LOCK, LockMode::Exclusive) {
                Ok(None) => self.is_borrowed_elsewhere |= state.has_borrowed_all,
                // The last holder of the lock may have changed the state.
                Ok(lock) if is_usable(&path, self.peek(&path, clock)) => return Some(Place::Borrower { path, lock }),
                // A failed disk must not cost a traveller the license.
                Err(_) if state.has_borrowed_all => return Some(Place::Borrower { path, lock: None }),
                _ => {}
            }
        }
        None
    }

    fn peek(&self, path: &Path, clock: &Clock) -> Peek {
        let state = own_state(path, &self.setup);
        state.and_then(|state| Peek::new(&state, &self.setup.local.run.licenses, clock()).ok()).unwrap_or_default()
    }

    const fn has_token(&self) -> bool {
        self.setup.connection.is_some() && self.setup.product.is_some()
    }

    /// The directory of the product, if it is registered.
    fn product(&self, clock: &Clock) -> Option<&Path> {
        self.directory.as_deref().filter(|directory| self.peek(directory, clock).is_registered)
    }

    fn can_run(&self, clock: &Clock) -> bool {
        self.has_token() || self.product(clock).is_some()
    }

    /// Whether the product's directory can give the checkout nothing, although a run might get its licenses.
    fn is_useless(&self, opened: &Result<Opened, AgentError>, clock: &Clock) -> bool {
        match opened {
            Ok(Opened { sharing, core, .. }) => {
                let reads_only = sharing.as_ref().is_some_and(crate::Sharing::reads_only);
                reads_only && !has_all(&core.status(clock()), &self.setup.local.run.licenses)
            }
            Err(error) => matches!(error, AgentError::State(_)) || self.directory.is_none(),
        }
    }

    fn open_at(&self, place: &Place, clock: &Clock) -> Result<Opened, AgentError> {
        let mut setup = self.setup.clone();
        let is_product = match place {
            Place::Shared => true,
            Place::Run => false,
            Place::Borrower { path, .. } => Some(path) == self.directory.as_ref(),
        };
        // A run with the product's serial number would replace the product.
        if !is_product && let Some(product) = &mut setup.product {
            product.sn.clear();
            product.devices.clear();
            setup.settings.device = None;
        }
        match (place, self.product(clock)) {
            (Place::Shared, _) => Opened::new(self.directory.as_deref().unwrap_or(Path::new("")), setup, clock),
            (Place::Borrower { path, .. }, _) => {
                setup.local.run.is_alone = true;
                Opened::new(path, setup, clock)
            }
            (Place::Run, Some(product)) => {
                let connections = Connections::for_product(&setup, Some(product))?;
                let state = (Folder { path: product.into() }).state().map_err(AgentError::State)?;
                identity::add_default_names(&mut setup)?;
                Opened::of_job(Core::open_run_of(&state.unwrap_or_default(), setup, clock())?, connections, clock)
            }
            (Place::Run, None) => {
                setup.ephemeral = true;
                Opened::new(Path::new(""), setup, clock)
            }
        }
    }

    /// Locks a directory for a run that is about to borrow.
    fn new_borrower(&self, clock: &Clock) -> Result<(Folder, Lock), AgentError> {
        let directory = self.directory.clone().map_or_else(|| default_folder(&self.setup), Ok)?;
        Folder::open(&directory).map_err(AgentError::State)?;
        for path in borrowers(&directory) {
            let folder = Folder::open(&path).map_err(AgentError::State)?;
            if let Some(lock) = folder.try_lock(RUN_LOCK, LockMode::Exclusive).map_err(AgentError::State)?
                && folder.state().map_err(AgentError::State)?.is_none_or(|state| is_vacant(&state, clock))
            {
                return Ok((folder, lock));
            }
        }
        unreachable!("the directories of borrowers never end")
    }
}

fn is_vacant(state: &[u8], clock: &Clock) -> bool {
    Peek::new(state, &[], clock()).is_ok_and(|state| !state.is_registered)
}

/// For the checkout and `licraft agent run`.
#[doc(hidden)]
impl Client {
    /// Moves to another place if the `result` of a registration or request calls for that, and returns whether the
    /// caller must start again. `give_back` releases what the checkout has got in the product's directory.
    ///
    /// # Errors
    /// When the licenses cannot be given back, or the directory cannot be used.
    pub fn relocate(
        &self,
        result: &Result<(), AgentError>,
        give_back: impl FnOnce() -> Result<(), AgentError>,
    ) -> Result<bool, AgentError> {
        let Some(placement) = &self.placement else { return Ok(false) };
        let _first = placement.lock().first.take();
        let is_turned_away = self.status().instance.is_none()
            && matches!(result, Err(AgentError::Refused { .. } | AgentError::Unsigned(_)));
        let must_become_run = result.is_ok() && self.read_core(Core::must_become_run);
        let place = match &mut *placement.lock() {
            Placement { moves: MAX_MOVES.., .. } => None,
            Placement { place: Place::Run, .. } if is_turned_away => Some(Place::Shared),
            Placement { place: Place::Shared, .. } if must_become_run => Some(Place::Run),
            _ => None,
        };
        let Some(place) = place else {
            placement.lock().moves = 0;
            return Ok(false);
        };
        if matches!(place, Place::Run) {
            // Nobody else may renew the ID certificate of a product that only has runs.
            self.call(Call::Maintain)?;
            give_back()?;
        }
        let _calling = self.calling.lock();
        let placement = &mut *placement.lock();
        let opened = placement.open_at(&place, &self.inner.lock().clock);
        match opened {
            Ok(opened) => self.replace(opened),
            // A better directory would not cure a token that has expired, for example.
            Err(_) if result.as_ref().is_err_and(|error| error.code().starts_with("token-")) => return Ok(false),
            Err(error) => return Err(error),
        }
        placement.place = place;
        placement.moves += 1;
        Ok(true)
    }

    /// Gives a run a directory of its own, because what it borrows outlives its process.
    ///
    /// # Errors
    /// When no directory can be written.
    pub fn prepare_to_borrow(&self) -> Result<(), AgentError> {
        let Some(placement) = &self.placement else { return Ok(()) };
        let _calling = self.calling.lock();
        let placement = &mut *placement.lock();
        if !matches!(placement.place, Place::Run) {
            return Ok(());
        }
        let inner = self.inner.lock();
        let (folder, lock) = placement.new_borrower(&inner.clock)?;
        folder.save(0, &inner.core.state()?).map_err(AgentError::State)?;
        let place = Place::Borrower { path: folder.path, lock: Some(lock) };
        placement.setup.settings.keeps_seats = true;
        let opened = placement.open_at(&place, &inner.clock)?;
        drop(inner);
        self.replace(opened);
        placement.place = place;
        Ok(())
    }

    /// Whether the registration exists only for this checkout, which must end it.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        let is_borrower = self.placement.as_ref().is_some_and(|placement| {
            let placement = placement.lock();
            matches!(&placement.place, Place::Borrower { path, .. } if Some(path) != placement.directory.as_ref())
        });
        let has_borrowed = || !self.borrowed().is_empty() || self.read_core(|core, _| core.is_borrowing());
        self.read_core(|core, _| core.is_job()) || is_borrower && !has_borrowed()
    }

    /// Whether it registers without a token.
    #[must_use]
    pub fn is_run_of_product(&self) -> bool {
        self.read_core(|core, _| core.is_run_of_product())
    }

    /// Whether another run has the borrowed licenses that this one would have used.
    pub(super) fn is_borrowed_elsewhere(&self) -> bool {
        self.placement.as_ref().is_some_and(|placement| {
            let placement = placement.lock();
            placement.is_borrowed_elsewhere && !matches!(placement.place, Place::Borrower { .. })
        })
    }

    /// Leaves the directory and its borrowed licenses to the next run.
    pub(super) fn unlock_directory(&self) {
        let Some(placement) = &self.placement else { return };
        let placement = &mut *placement.lock();
        placement.first = None;
        if let Place::Borrower { lock, .. } = &mut placement.place {
            *lock = None;
        }
    }

    /// The transport stays, so that its connection serves the next request.
    fn replace(&self, Opened { sharing, mut core, .. }: Opened) {
        let Inner { core: former, sharing: former_sharing, seat_files, .. } = &mut *self.inner.lock();
        core.take_over_from(former);
        *former = core;
        *former_sharing = sharing;
        seat_files.start_over();
    }
}
