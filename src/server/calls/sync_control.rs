//! Synchronization with central, as the node offers it.

use async_trait::async_trait;
use license::{AccountId, EntitlementChange};
use net::AdminError;
use upstream::{Asked, LaterChange};

/// Synchronization with central, on the active node.
#[async_trait]
pub trait SyncControl: Send + Sync + 'static {
    /// Synchronizes now, and returns when the answer of central is committed. An approved account is registered instead.
    /// If central refuses the account's `code`, `name` or `virtual_account`, the error names that field.
    async fn sync_now(&self, account: AccountId, actor: &str) -> Result<(), AdminError>;

    /// Creates the keys of the account, commits the approval by `actor`, and registers the account with central. If
    /// central does not answer, this is no error: the registration is tried again later.
    async fn approve(&self, account: AccountId, actor: &str) -> Result<(), AdminError>;

    /// As [`Self::approve`], but leaves the registration to [`Self::sync_now`] or [`Self::export_request`].
    async fn approve_locally(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        self.approve(account, actor).await
    }

    /// Informs central that an inactive, empty account is closed. Returns when the answer is committed.
    async fn close(&self, account: AccountId, actor: &str) -> Result<(), AdminError>;

    /// Starts a synchronization, and returns the request for central.
    async fn export_request(&self, account: AccountId, actor: &str) -> Result<Asked, AdminError>;

    /// Imports the answer to this request. `dry_run` only returns the changes.
    async fn import_response(&self, document: &[u8], dry_run: bool, actor: &str) -> Result<Imported, AdminError>;

    /// What a response would change in the future. Call it before the import.
    fn later_changes(&self, _document: &[u8]) -> Result<Vec<LaterChange>, AdminError> {
        Ok(Vec::new())
    }
}

/// The changes by a response of central, or the changes that it would make.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Imported {
    pub account: AccountId,
    pub changes: Vec<EntitlementChange>,
}
