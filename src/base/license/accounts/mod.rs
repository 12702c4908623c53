//! Vendors and accounts.

mod apply;
mod records;
mod vendors;

pub use apply::DEFAULT_VIRTUAL_ACCOUNT;
pub use records::{Account, AccountCertificates, AccountKeys, AccountRequest, AccountStatus, VirtualAccount};
pub use vendors::{StoredVendor, Vendor};
