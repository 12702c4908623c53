//! Hosts customers on the vendor's own cluster, through the admin API of that cluster.

mod account;
mod cluster;
mod records;

pub use account::*;
pub use cluster::*;
pub use records::*;
