//! How a node gets its first cluster: it founds one, or it is paired with one.

pub mod discovery;
pub mod formation;
pub mod founder;
pub mod invite;
pub mod join;
pub mod join_service;
pub mod pairing;
