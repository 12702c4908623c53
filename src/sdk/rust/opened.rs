//! Opens the state of a client: in a directory, or for a job in memory.

use crate::default_folder::default_folder;
use crate::environment::Connections;
use crate::folder::Folder;
use crate::sharing::Sharing;
use crate::transport::Transport;
use crate::{Clock, identity, support};
use agent::{AgentError, Core, Setup};
use std::path::Path;

/// A state, and the way to its server.
pub(super) struct Opened {
    pub sharing: Option<Sharing>,
    pub core: Core,
    pub transport: Transport,
    pub connections: Connections,
}

impl Opened {
    /// An empty path stands for the default directory.
    pub fn new(folder: &Path, mut setup: Setup, clock: &Clock) -> Result<Self, AgentError> {
        let has_default = folder.as_os_str().is_empty() && !setup.ephemeral;
        let folder = &if has_default { default_folder(&setup)? } else { folder.into() };
        let connections = Connections::for_product(&setup, Some(folder))?;
        let folder = (!setup.ephemeral).then(|| Folder::open(folder)).transpose().map_err(AgentError::State)?;
        support::note("directory", || {
            folder.as_ref().map_or("none".into(), |folder| folder.path.display().to_string())
        });
        if let Some(connection) = connections.own()? {
            let urls = connection.urls.clone();
            setup.connection = match &folder {
                Some(folder) => folder.adapt(connection).map_err(AgentError::State)?,
                None => Some(connection),
            };
            if setup.connection.is_none() {
                setup.local.spare_urls = urls;
            }
        }
        identity::add_default_names(&mut setup)?;
        let Some(folder) = folder else {
            return Self::of_job(Core::open_with(None, setup, clock())?, connections, clock);
        };
        let (sharing, core, transport) = Sharing::open(folder, setup, clock, Transport::new)?;
        Ok(Self { sharing: Some(sharing), core, transport, connections })
    }

    pub fn of_job(mut core: Core, connections: Connections, clock: &Clock) -> Result<Self, AgentError> {
        core.adopt_login_name(clock());
        Ok(Self { sharing: None, transport: Transport::new(&core)?, core, connections })
    }
}
