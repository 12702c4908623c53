//! Reads and writes the files that hand the seats of a job down to its processes.

use crate::ancestry::descends_from;
use crate::folder::optional;
use crate::nesting::Offer;
use crate::system::{self, Existing, open_private};
use crate::{Client, Inner};
use agent::{AgentError, Core, Keeper, Leases, LicenseCount, Now};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

/// Lists the files, as `PATH` lists directories.
pub const SEATS_VARIABLE: &str = "LICRAFT_SEATS";

#[derive(Default)]
pub(super) struct SeatFiles {
    inherited: Vec<PathBuf>,
    /// Those of them that belong to ancestors of this process.
    outer: Vec<OuterFile>,
    /// The checkouts in which this one is nested.
    enclosing: Vec<Weak<Offer>>,
    /// Where this agent hands its own seats down, and the leases that it has written there.
    own: Option<Heirs>,
    written: Option<Leases>,
    pub failure: Option<String>,
}

enum Heirs {
    Processes(PathBuf, Keeper),
    Checkouts(Arc<Offer>),
}

struct OuterFile {
    path: PathBuf,
    content: Vec<u8>,
    keeper: Option<Keeper>,
}

impl OuterFile {
    fn new(path: &Path, content: Vec<u8>) -> Self {
        #[derive(serde::Deserialize)]
        struct Content {
            keeper: Option<Keeper>,
        }
        // The core reports a malformed file, and takes no seats from it.
        let keeper = serde_json::from_slice::<Content>(&content).ok().and_then(|content| content.keeper);
        Self { path: path.into(), content, keeper }
    }
}

impl SeatFiles {
    /// `scope` is that of a checkout.
    pub fn find(scope: Option<&str>) -> Self {
        let enclosing = scope.map(Offer::around).unwrap_or_default();
        // Windows has no `licraft agent run`, so a value there was copied from another host.
        if cfg!(windows) {
            return Self { enclosing, ..Self::default() };
        }
        let paths = std::env::var_os(SEATS_VARIABLE);
        Self { inherited: paths.iter().flat_map(std::env::split_paths).collect(), enclosing, ..Self::default() }
    }

    /// The client has another core, which knows none of the files yet.
    pub fn start_over(&mut self) {
        self.outer.clear();
        self.written = None;
    }

    pub fn refresh(&mut self, core: &mut Core, clock: &dyn Fn() -> Now) {
        let unusable = |why: &dyn std::fmt::Display| format!("the seats in {SEATS_VARIABLE} cannot be used: {why}");
        let mut outer = Vec::new();
        for path in &self.inherited {
            // The file is missing after the job, and on the other hosts to which a scheduler copies the environment.
            match optional(system::read(path)) {
                Ok(content) => outer.extend(content.map(|content| OuterFile::new(path, content))),
                Err(error) => self.failure = Some(unusable(&error)),
            }
        }
        outer.retain(|file| file.keeper.is_none_or(descends_from));
        let offers = self.enclosing.iter().filter_map(Weak::upgrade);
        outer.extend(offers.map(|offer| OuterFile {
            path: PathBuf::new(),
            content: offer.seats.lock().clone(),
            keeper: None,
        }));
        if outer.iter().map(|file| &file.content).ne(self.outer.iter().map(|file| &file.content)) {
            let contents: Vec<_> = outer.iter().map(|file| file.content.clone()).collect();
            self.failure = core.inherit(&contents, clock()).err().map(|error| unusable(&error));
            self.outer = outer;
        }
        self.hand_down(core, clock());
    }

    pub fn hand_down(&mut self, core: &Core, now: Now) {
        let Some(heirs) = &self.own else { return };
        let leases = core.leases();
        if leases == self.written {
            return;
        }
        self.failure = match heirs {
            Heirs::Processes(path, keeper) => {
                let content = core.seat_file(Some(*keeper), now).map_err(io::Error::other);
                let written = content.and_then(|content| replace(path, &content));
                written.err().map(|error| format!("writing the seats to {}: {error}", path.display()))
            }
            Heirs::Checkouts(offer) => {
                core.seat_file(None, now).map(|seats| *offer.seats.lock() = seats).err().map(|error| error.to_string())
            }
        };
        self.written = if self.failure.is_none() { leases } else { None };
    }
}

/// For the checkout and `licraft agent run`.
#[doc(hidden)]
impl Client {
    /// Keeps the seats in this file from now on, for child processes that have it in [`SEATS_VARIABLE`].
    pub fn hand_down(&self, file: &Path, keeper: Keeper) -> Result<(), AgentError> {
        let Inner { core, seat_files, clock, .. } = &mut *self.inner.lock();
        seat_files.own = Some(Heirs::Processes(file.into(), keeper));
        seat_files.failure = None;
        seat_files.hand_down(core, clock());
        seat_files.failure.clone().map_or(Ok(()), |why| Err(AgentError::State(why)))
    }

    /// Lets nested checkouts use the seats, if this is a run. Otherwise they share its directory, or are other jobs.
    pub(super) fn offer_seats(&self, scope: String) {
        let Inner { core, seat_files, clock, .. } = &mut *self.inner.lock();
        if core.counts_runs(clock()) {
            seat_files.own = Some(Heirs::Checkouts(Offer::publish(scope)));
            seat_files.hand_down(core, clock());
        }
    }

    pub(super) fn withdraw_offer(&self) {
        self.inner.lock().seat_files.own = None;
    }

    /// What the jobs in which this process runs do not provide of `licenses`.
    #[must_use]
    pub fn not_inherited(&self, licenses: &[LicenseCount]) -> Vec<LicenseCount> {
        self.with_outer(|core, _, now| core.not_inherited(licenses, now))
    }

    /// The number of those jobs. It drops when one ends.
    #[must_use]
    pub fn outer_jobs(&self) -> usize {
        self.with_outer(|_, outer, _| outer.len())
    }

    /// Whether those jobs stop this process when they no longer have their seats.
    #[must_use]
    pub fn is_supervised(&self) -> bool {
        self.with_outer(|_, outer, _| outer.iter().all(|file| file.keeper.is_some_and(|keeper| !keeper.lets_go)))
    }

    /// The files of those jobs that the children of this process may use.
    #[must_use]
    pub fn files_to_pass_on(&self) -> Vec<PathBuf> {
        self.with_outer(|core, outer, now| {
            let usable = outer.iter().filter(|file| !core.is_for_other_identity(&file.content, now));
            usable.map(|file| file.path.clone()).collect()
        })
    }

    fn with_outer<T>(&self, read: impl FnOnce(&Core, &[OuterFile], Now) -> T) -> T {
        let Inner { core, seat_files, clock, .. } = &mut *self.inner.lock();
        seat_files.refresh(core, clock);
        read(core, &seat_files.outer, clock())
    }
}

/// Without a sync: the file is useless after a reboot.
fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let new = path.with_extension("new");
    optional(std::fs::remove_file(&new))?;
    open_private(&new, Existing::Refuse)?.write_all(content)?;
    std::fs::rename(new, path)
}
