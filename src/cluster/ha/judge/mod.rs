//! The judge of the cluster. From the facts that a node knows, it decides about the status, how many failures are
//! tolerated, which node could take over, which commands are allowed, and what the leader does next.
//!
//! The status, the pages, the alerts and the metrics use it, and so does every command before it changes anything. No
//! other code counts majorities. All of it are pure functions of [`Facts`], so that every small cluster can be
//! tested: see `exhaustive`.

mod alone;
mod facts;
mod ingress;
mod loss;
mod pair;
mod problem;
mod reach;
mod self_report;
mod service;
mod voters;

pub(super) use alone::Stakes;
#[cfg(test)]
pub(super) use facts::CATCH_UP_ENTRIES;
pub(super) use facts::{Facts, Member, names};
pub(super) use ingress::{MAX_NAMES, name_subject};
pub(super) use problem::Problem;
pub(super) use reach::Reach;
pub(super) use self_report::{Holder, PairReport, SelfReport, Standing};
pub(super) use voters::Step;

#[cfg(test)]
pub(super) mod exhaustive;
#[cfg(test)]
mod tests;
