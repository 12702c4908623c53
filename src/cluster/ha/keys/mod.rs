//! Renews the certificates of the nodes, and rotates the keys of the cluster.

pub mod certify;
pub mod renewal;
pub mod sealing;
