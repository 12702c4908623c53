//! What the customer owns, and what is free. Unlike a checkout, the question takes no seat and records no denial.

use crate::checkout::{add_defaults, choose_connection};
use crate::default_folder::default_folder;
use crate::environment::{Connections, is_registered};
use crate::folder::Folder;
use crate::license_files::LicenseFiles;
use crate::opened::Opened;
use crate::placement::{borrowers, own_state};
use crate::seat_files::SeatFiles;
use crate::{Client, Clock, identity, now, support};
use agent::pools::Detail;
use agent::{AgentError, Availability, Core, Now, Setup};
use std::path::Path;
use std::time::Duration;

/// The licenses that the customer owns, by tag, from license files, borrowed seats and the server. It takes the
/// settings of a [`Checkout`](crate::Checkout), and waits for a server up to `timeout_ms`, or `server_wait_ms` if that
/// is shorter.
///
/// # Errors
/// When the server refuses or does not respond, or there is none, unless a license is in a file or borrowed.
pub fn available(folder: Option<&Path>, setup: Setup) -> Result<Vec<Availability>, AgentError> {
    support::note_settings(&setup);
    setup.check()?;
    list(folder, setup, None)
}

/// `registered` asks the server in place of a new client.
pub(super) fn list(
    folder: Option<&Path>,
    mut setup: Setup,
    registered: Option<&Client>,
) -> Result<Vec<Availability>, AgentError> {
    add_defaults(&mut setup);
    let folder = folder.filter(|folder| !folder.as_os_str().is_empty());
    let directory = folder.map(Path::to_owned).or_else(|| default_folder(&setup).ok());
    let server_wait = setup.server_wait_ms.map_or(Duration::MAX, Duration::from_millis);
    let mut files = LicenseFiles::find(&setup);
    let (coverage, now) = files.coverage();
    let mut all = coverage.available(now);
    let from_server = match registered {
        Some(client) => client.available_within(server_wait),
        None => choose_connection(&mut setup, folder).and_then(|()| {
            let without_server = || coverage.first_denial(now).unwrap_or_else(|| coverage.no_connection(None));
            ask_server(directory.as_deref(), setup.clone(), server_wait, without_server)
        }),
    };
    // A job cannot use what the product has borrowed.
    if let Some(directory) = &directory
        && !setup.ephemeral
    {
        all.extend(borrowed(directory, &setup, now));
    }
    match from_server {
        Ok(licenses) => all.extend(licenses),
        Err(error) if all.is_empty() => return Err(error),
        Err(error) => support::note("available", || error.to_string()),
    }
    // A checkout takes each license from one source, so the better one counts.
    all.sort_by(|one, other| one.tag.cmp(&other.tag));
    all.dedup_by(|later, earlier| {
        let is_same = later.tag == earlier.tag;
        if is_same {
            earlier.owned = earlier.owned.max(later.owned);
            earlier.free = earlier.free.max(later.free);
        }
        is_same
    });
    Ok(all)
}

/// What the product and its runs have borrowed. A state that cannot be read is like none.
fn borrowed(directory: &Path, setup: &Setup, now: Now) -> Vec<Availability> {
    let paths = borrowers(directory).take_while(|path| path.exists()).chain([directory.into()]);
    let states = paths.filter_map(|path| own_state(&path, setup));
    states.flat_map(|state| Availability::borrowed(&state, now).unwrap_or_default()).collect()
}

fn ask_server(
    directory: Option<&Path>,
    setup: Setup,
    server_wait: Duration,
    without_server: impl FnOnce() -> AgentError,
) -> Result<Vec<Availability>, AgentError> {
    // A registration outlasts its token.
    if let Some(path) = directory
        && !setup.ephemeral
        && is_registered(path)?
    {
        match Client::reading(Folder { path: path.into() }, setup.clone())?.available_within(server_wait) {
            Err(error) if error.is_unknown_product() && setup.connection.is_some() => {}
            result => return result,
        }
    }
    let has_token = setup.connection.is_some();
    let client = Client::open_job(setup)?;
    if has_token {
        return client.available_within(server_wait);
    }
    let error = without_server();
    Err(if error.needs_connection() { client.connections.all_skipped().unwrap_or(error) } else { error })
}

impl Client {
    /// With a copy of the state in `folder`, which stays as it is.
    fn reading(folder: Folder, mut setup: Setup) -> Result<Self, AgentError> {
        identity::add_default_names(&mut setup)?;
        let state = folder.state().map_err(AgentError::State)?;
        let clock: Clock = Box::new(now);
        let opened = Opened::of_job(Core::open_with(state.as_deref(), setup, now())?, Connections::default(), &clock)?;
        Ok(Self::new(opened, None, SeatFiles::default(), clock))
    }

    /// The licenses of the server that the customer owns.
    ///
    /// # Errors
    /// When the server refuses, or no server responds in time.
    pub fn available(&self) -> Result<Vec<Availability>, AgentError> {
        self.available_within(Duration::MAX)
    }

    fn available_within(&self, limit: Duration) -> Result<Vec<Availability>, AgentError> {
        let token = self.read_core(|core, _| core.query_token());
        let pools = self.query(token.as_deref(), Detail::Summary, limit)?.pools;
        Ok(pools.into_iter().map(Availability::from).filter(|license| license.owned > 0).collect())
    }
}
