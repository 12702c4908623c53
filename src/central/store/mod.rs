//! Central's database: its records, consistent snapshots for reading, and atomic changes.

mod change;
mod database;
mod details;
mod former_names;
mod hosting;
mod index;
mod new_customer;
mod reader;
mod records;
mod snapshot;
mod status;
mod touched;

pub use change::{Change, new_virtual_account};
pub use database::{
    Batch, FILE, RECORDS, SEPARATOR, Store, StoreError, UNFINISHED, database_error, decode, is_store, key,
};
pub use details::CustomerDetails;
pub use former_names::FormerName;
pub use hosting::{HostedConnection, HostingCluster, PendingDelivery};
pub use index::{INDEXED, Index, ascending, descending, natural, write_indexed};
pub use new_customer::{changed_details, create_account, look_alikes};
pub use reader::{Page, Reader, Window};
pub use records::{
    AccountRecord, Audit, BOOKS_KEPT, Binding, CentralEvent, FirstSale, Line, Meta, Order, RESUME, RefusedTwin,
    RegisteredBy, Registration, Restored, ServerRecord, SmartAccount, TlsIssuer, TokenRecord, UserRecord,
    VirtualAccount,
};
pub use snapshot::Snapshot;
pub use status::{RegistrationStatus, ServerStatus};
pub use touched::Touched;
