//! Who may do what.

mod apply;
mod records;
mod rights;

pub use records::{AdminIdentity, ApiClient, Directory, DirectoryEntry, Preferences, Session, StartPage, Totp, User};
pub use rights::{Action, Place, Rights, Role};
