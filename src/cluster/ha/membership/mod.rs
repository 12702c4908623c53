//! Changes which nodes are members, and which of them vote.

pub mod deploy;
pub mod keeper;
pub mod leave;
pub mod name_checks;
pub mod preflight;
pub mod stop;
pub mod tiebreaker;
