//! Probes that take the way of a product: to this node, to the other nodes, and through the names of the cluster.

pub(crate) mod holder;
pub mod ingress;
pub(crate) mod name_check;
pub mod outside;
pub mod probe;
