//! Notices two running copies of one product instance.
//!
//! Each answer has a new link, which the next request names. So the links form a tree. One product stays on one line of
//! it: a lost answer leaves a link that is never named, and a restored backup goes back on the line. Two named links
//! that are not on one line prove two products.

use super::{MAX_FORKS, Udi};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// The value in an answer. It has its place in the tree, so the server does not need to keep it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// See [`Chain::id`].
    chain: u64,
    /// The number of the link that the request named. 0: none.
    parent: u64,
    /// Counts the answers of the chain.
    number: u64,
}

/// The line of links that one device has named.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chain {
    /// Never used again, even after a restore of the server.
    pub(crate) id: u64,
    /// The number of the newest link, and of the one that was named last.
    issued: u64,
    head: u64,
    /// `None`: the device that registered.
    pub(crate) device: Option<Arc<Udi>>,
    /// The links between these two numbers are not on the line.
    forks: Box<[(u64, u64)]>,
}

/// What a named link shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Straight,
    /// One side of a fork goes on.
    Fork,
    /// Both sides of a fork go on.
    Duplicate,
}

impl Chain {
    pub(crate) fn new(id: u64, device: Option<Arc<Udi>>) -> Self {
        Self { id, device, ..Self::default() }
    }

    /// Whether the product knows more of the chain than the server, whose data must be old.
    pub(crate) const fn is_behind(&self, named: Link) -> bool {
        named.chain == self.id && named.number > self.issued
    }

    /// Takes the link that a request names, and returns the one for the answer.
    pub(crate) fn follow(&mut self, named: Link) -> (Step, Link) {
        let Link { parent, number, .. } = if named.chain == self.id { named } else { Link::default() };
        let left = self.forks.iter().any(|(from, to)| *from < number && number < *to);
        let step = if left || (parent < self.head && self.head < number) {
            self.forks = [(parent, number)].into();
            Step::Duplicate
        } else if self.head < number && parent.saturating_add(1) < number {
            let kept = &self.forks[self.forks.len().saturating_sub(MAX_FORKS - 1)..];
            self.forks = [kept, &[(parent, number)]].concat().into();
            Step::Fork
        } else {
            Step::Straight
        };
        (self.head, self.issued) = (number, self.issued + 1);
        (step, Link { chain: self.id, parent: number, number: self.issued })
    }
}

impl Link {
    /// Whether a product that has named `earlier` can name this next: it has lost the answer, or received it.
    #[must_use]
    pub fn continues(self, earlier: Self) -> bool {
        self == earlier || (self.chain, self.parent) == (earlier.chain, earlier.number)
    }

    /// Reads a link from a request. Another text is the start of a chain.
    #[must_use]
    pub fn read(text: &str) -> Self {
        let mut parts = text.split('-').map(|part| u64::from_str_radix(part, 16).ok());
        let mut read = || Some(Self { chain: parts.next()??, parent: parts.next()??, number: parts.next()?? });
        read().unwrap_or_default()
    }
}

impl fmt::Display for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}-{:x}-{:x}", self.chain, self.parent, self.number)
    }
}
