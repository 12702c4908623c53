//! Creates and opens the directory of a central.

use crate::caller::Caller;
use crate::founding::{Founding, need_finished};
use crate::keys::Keys;
use crate::ownership::give_to_owner;
use crate::refusal::*;
use crate::root_key::ROOT_SUFFIX;
use crate::root_key_copies::note_place;
use crate::service::Service;
use crate::settings::create_sealing_key;
use crate::store::{Change, Meta, Store, StoreError};
use crate::upgrade::{Header, bring_up_to_date};
use arc_swap::ArcSwap;
use documents::Digest;
use license::Millis;
use machine::Clock;
use parking_lot::Mutex;
use pki::PkiError;
use pki::ca::{self, Authority};
use std::path::Path;
use tokio::sync::Notify;

impl Service {
    /// Creates keys and an empty store in `dir`, which must not exist or must be empty. The key of the vendor root goes
    /// to the new file `root_key`, or without one into `dir`.
    ///
    /// # Errors
    /// When the folder is not empty or cannot be written, or the file already exists.
    pub fn create(dir: &Path, name: &str, root_key: Option<&Path>, caller: &Caller, clock: Clock) -> Result<Self> {
        check_name("name", name)?;
        let now = clock();
        let root_key = root_key.map_or_else(|| Keys::root_key_file(dir), Path::to_owned);
        let founding = Founding::begin(dir, Some(&root_key))?;
        let keys = Keys::create(dir, &root_key, name, now)?;
        let mut change = Change::new(first_meta(name, now), now, &caller.actor);
        note_place(&root_key.canonicalize().unwrap_or(root_key).to_string_lossy(), &mut change);
        let service = Self::with_new_store(dir, keys, change, clock)?;
        founding.finish()?;
        Ok(service)
    }

    /// Commits `change` as the first one of a new store.
    fn with_new_store(dir: &Path, keys: Keys, mut change: Change, clock: Clock) -> Result<Self> {
        change.audit("init", &format!("{}, vendor root {}", change.meta.name, keys.fingerprint()));
        let service = Self::new(Store::create(dir)?, keys, dir, clock);
        service.finish(change)?;
        complete_directory(dir)?;
        Ok(service)
    }

    fn new(store: Store, keys: Keys, dir: &Path, clock: Clock) -> Self {
        Self {
            store,
            keys: ArcSwap::from_pointee(keys),
            dir: dir.to_owned(),
            clock,
            writer: Mutex::new(()),
            upgraded: None,
            touched: Mutex::default(),
            committed: Notify::new(),
        }
    }

    /// Opens a central that [`Service::create`] has made. The key of the vendor root is not needed.
    ///
    /// # Errors
    /// When it does not exist, is damaged, is of a newer version, or is in use.
    pub fn open(dir: &Path, clock: Clock) -> Result<Self> {
        need_finished(dir)?;
        let store = Store::open(dir)?;
        let Header { format, issuing, .. } = Header::read(store.bytes(Meta::KEY)?.as_deref())?;
        let keys = Keys::load(dir, issuing).map_err(|error| match error {
            PkiError::Io { .. } => CentralError::from(error),
            error => {
                StoreError::Unsound { path: dir.to_owned(), why: format!("keys and certificates: {error}") }.into()
            }
        })?;
        let mut service = Self::new(store, keys, dir, clock);
        service.upgraded = bring_up_to_date(&service, format)?;
        complete_directory(dir)?;
        Ok(service)
    }
}

/// Creates the last file that a request could need, and gives all files to the owner of the directory, and to nobody
/// else. So no later step needs to know who runs it.
pub fn complete_directory(dir: &Path) -> Result<()> {
    create_sealing_key(dir)?;
    if let Err(error) = backup::restrict_to_owner(dir) {
        tracing::warn!(%error, directory = %dir.display(), "other users can enter central's directory");
    }
    let what = format!("giving the files in {} to its owner", dir.display());
    Ok(give_to_owner(dir).map_err(|source| StoreError::Io { what, source })?)
}

/// Creates a central without any records below an existing vendor root, in the new or empty directory `dir`. It starts
/// as the restore of a backup that is as old as the root.
///
/// # Errors
/// When the directory is not empty or cannot be written.
pub fn restore_from_root(dir: &Path, root: &Authority, caller: &Caller, clock: Clock) -> Result<Service> {
    let now = clock();
    let subject = ca::subject(root.cert_der())?;
    let name = subject.strip_suffix(ROOT_SUFFIX).unwrap_or(&subject);
    let meta = Meta { copy: true, ..first_meta(name, ca::not_before(root.cert_der())?) };
    let founding = Founding::begin(dir, None)?;
    let keys = Keys::create_below(dir, root, name, now)?;
    drop(Service::with_new_store(dir, keys, Change::new(meta, now, &caller.actor), clock.clone())?);
    founding.finish()?;
    Service::open(dir, clock)
}

fn first_meta(name: &str, created: Millis) -> Meta {
    Meta {
        format: Meta::FORMAT,
        name: name.to_owned(),
        last_id: 0,
        last_event: 0,
        last_order: 0,
        last_audit: 0,
        forgotten_audit: 0,
        audit_head: Digest::default(),
        issuing: Keys::FIRST,
        copy: false,
        last_order_number: 0,
        tidied: created,
        announced_ends: String::new(),
        lost: None,
    }
}
