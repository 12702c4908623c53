//! Central, the vendor's server: a [`Service`] with a [`Store`] and [`Keys`]. [`serve`] opens its HTTPS port.

mod access;
pub mod admin;
mod api;
mod backups;
mod caller;
mod customers;
mod events;
mod expiry;
mod founding;
mod hosting;
pub mod import;
mod issuing;
mod jobs;
mod keys;
mod license_files;
mod local_copies;
mod metrics;
mod open;
mod ownership;
mod pages;
mod public_url;
mod refusal;
mod rest;
mod restore;
mod root_key;
mod root_key_copies;
mod sales;
pub mod serve;
mod servers;
mod service;
mod settings;
mod shared;
mod store;
mod upgrade;
mod warnings;
mod worklists;

pub use backups::take_backup;
pub use founding::is_unfinished;
pub use keys::Keys;
pub use open::restore_from_root;
pub use public_url::{DEFAULT_PORT, PublicHost};
pub use refusal::{CentralError, Refusal};
pub use restore::{BackupSummary, check_backup, read_copy, restore_backup};
pub use root_key::{RootKeyError, read_root_key};
pub use service::Service;
pub use store::{Batch, Store, StoreError};

/// The format of the store that this version writes.
pub const STORE_FORMAT: u32 = store::Meta::FORMAT;

/// Only for `tests/suites/central/parts`.
#[doc(hidden)]
pub mod internals {
    pub use crate::expiry::warnings;
    pub use crate::pages::Sessions;
    pub use crate::restore::unpack;
    pub use crate::sales::EntitlementRecord;
    pub use crate::store::{
        AccountRecord, CentralEvent, Meta, Order, Registration, ServerRecord, SmartAccount, TlsIssuer, TokenRecord,
        UNFINISHED, UserRecord, VirtualAccount, key,
    };
}
