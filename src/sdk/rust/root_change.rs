//! Protects a state directory from a wrong vendor root on the command line.
//!
//! An agent that is opened with another root stores it and drops its licenses, because a root that is built into a
//! product must win over a state that the customer can edit. A root that an operator types can be a mistake.

use crate::folder::Folder;
use crate::sharing::MUTEX_PATIENCE;
use agent::{AgentError, RootPin};
use std::path::Path;

/// A root that a state directory has not pinned yet, and the state from before.
#[non_exhaustive]
pub struct RootChange {
    /// The product is registered, and its server has proven another root.
    pub ends_registration: bool,
    folder: Folder,
    root: RootPin,
    before: Option<Vec<u8>>,
}

impl RootChange {
    /// `None` if this root is pinned already, or stands for any vendor.
    pub fn find(directory: &Path, root: &RootPin) -> Result<Option<Self>, AgentError> {
        Self::read(Folder { path: directory.into() }, root).map_err(AgentError::State)
    }

    fn read(folder: Folder, root: &RootPin) -> Result<Option<Self>, String> {
        let Some(root) = root.fingerprint().map(RootPin::Fingerprint) else { return Ok(None) };
        if !crate::Client::exists(&folder.path) {
            return Ok(Some(Self { ends_registration: false, folder, root, before: None }));
        }
        let pinned = folder.pinned_root()?;
        if pinned.as_ref() == Some(&root) {
            return Ok(None);
        }
        let ends_registration = pinned.is_some() && folder.is_root_confirmed()? && folder.registered_urls()?.is_some();
        let before = folder.state()?;
        Ok(Some(Self { ends_registration, folder, root, before }))
    }

    /// Restores the state after a registration has failed. Its agent must be closed.
    pub fn undo(&self) -> Result<(), String> {
        let folder = &self.folder;
        if !crate::Client::exists(&folder.path) || folder.pinned_root()?.as_ref() != Some(&self.root) {
            return Ok(());
        }
        let _mutex = folder.mutex(MUTEX_PATIENCE)?;
        let Some(slot) = folder.take_slot()? else { return Ok(()) };
        // The token is sent after a response has confirmed the root. From then on, the server may know the new key.
        if folder.is_root_confirmed()? || !folder.others(&slot)?.is_empty() {
            return Ok(());
        }
        match &self.before {
            Some(state) => folder.save(0, state),
            None => folder.remove_state(),
        }
    }
}
