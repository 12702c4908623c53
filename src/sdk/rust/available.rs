//! What the customer owns, and what is free. Unlike a checkout, the question takes no seat and records no denial.

use crate::checkout::{add_defaults, choose_connection};
use crate::default_folder::default_folder;
use crate::environment::{Connections, is_registered};
use crate::folder::Folder;
use crate::license_files::LicenseFiles;
use crate::opened::Opened;
use crate::seat_files::SeatFiles;
use crate::{Client, Clock, identity, now, support};
use agent::pools::Detail;
use agent::{AgentError, Availability, Core, Setup};
use std::path::Path;
use std::time::Duration;

/// The licenses that the customer owns, by tag, from the license files and from the server. It takes the settings of a
/// [`Checkout`](crate::Checkout), and waits for a server up to `timeout_ms`, or `server_wait_ms` if that is shorter.
///
/// # Errors
/// When the server refuses or does not respond, or there is none, unless a license file has a license.
pub fn available(folder: Option<&Path>, mut setup: Setup) -> Result<Vec<Availability>, AgentError> {
    support::note_settings(&setup);
    setup.check()?;
    add_defaults(&mut setup);
    let mut files = LicenseFiles::find(&setup);
    let from_server = ask_server(folder, setup, &mut files);
    with_files(from_server, &mut files)
}

fn ask_server(
    folder: Option<&Path>,
    mut setup: Setup,
    files: &mut LicenseFiles,
) -> Result<Vec<Availability>, AgentError> {
    let folder = folder.filter(|folder| !folder.as_os_str().is_empty());
    choose_connection(&mut setup, folder)?;
    let server_wait = setup.server_wait_ms.map_or(Duration::MAX, Duration::from_millis);
    let directory =
        if setup.ephemeral { None } else { folder.map(Path::to_owned).or_else(|| default_folder(&setup).ok()) };
    // A registration outlasts its token.
    if let Some(path) = directory
        && is_registered(&path)?
    {
        match Client::reading(Folder { path }, setup.clone())?.available_within(server_wait) {
            Err(error) if error.is_unknown_product() && setup.connection.is_some() => {}
            result => return result,
        }
    }
    let has_token = setup.connection.is_some();
    let client = Client::open_job(setup)?;
    if !has_token {
        return Err(client.connections.all_skipped().unwrap_or_else(|| files.coverage().0.no_connection(None)));
    }
    client.available_within(server_wait)
}

/// A checkout takes each license from one source, so the better one counts.
pub(super) fn with_files(
    from_server: Result<Vec<Availability>, AgentError>,
    files: &mut LicenseFiles,
) -> Result<Vec<Availability>, AgentError> {
    let (coverage, now) = files.coverage();
    let mut all = coverage.available(now);
    match from_server {
        Ok(licenses) => all.extend(licenses),
        Err(error) if all.is_empty() => return Err(error),
        Err(error) => support::note("available", || error.to_string()),
    }
    all.sort_by(|one, other| one.tag.cmp(&other.tag).then(other.free.cmp(&one.free)));
    all.dedup_by(|later, earlier| later.tag == earlier.tag);
    Ok(all)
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

    pub(super) fn available_within(&self, limit: Duration) -> Result<Vec<Availability>, AgentError> {
        let token = self.read_core(|core, _| core.query_token());
        let pools = self.query(token.as_deref(), Detail::Summary, limit)?.pools;
        Ok(pools.into_iter().map(Availability::from).filter(|license| license.owned > 0).collect())
    }
}
