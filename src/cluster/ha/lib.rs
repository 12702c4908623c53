//! How the cluster stays up. `node` decides when each part runs. A task gets the few things that it needs, and an
//! operation gets the [`member::LocalMember`].
//!
//! Each module is a subject, and uses only the subjects that are declared before it.

mod judge;

pub mod commands;
pub mod identity;

pub mod observation;
pub mod timing;

pub mod addresses;
pub mod epoch;
pub mod probing;
pub mod twins;

pub mod member;

pub mod keys;
pub mod membership;

pub mod joining;
pub mod recovery;

pub mod failover;
pub mod status;
pub mod upgrade;
