//! Product instances.

mod apply;
mod chain;
mod records;
mod revocation;

pub(crate) use apply::copies::speaker;
pub(crate) use apply::instance_name;
pub(crate) use apply::marks::Faults;
pub use chain::{Chain, Link};
pub use records::{
    Claim, Device, Duplicate, Holder, IdCertificate, Instance, LastAnswer, LastRequest, OverUsed, Readmitted, Seat,
    Token, TokenRejection, Udi, Unreturned,
};
pub use revocation::{Revocation, RevocationList, RevocationReason, RevokedBlock};
