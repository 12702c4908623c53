//! The names of the cluster, and the addresses of its nodes.

mod advertised;
pub mod moved;
pub mod names;
pub mod redirects;
