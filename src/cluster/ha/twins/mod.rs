//! Twins: a cluster, and a server that was restored from its backup, running at the same time for the same products.
//!
//! They have different cluster ids, so Raft keeps them apart. They find each other on the product port, and know each
//! other by the sealing key in the backup. One stops serving while the other one is active, until `ha resolve` discards
//! either.
//!
//! A node that was restored from an old disk image is a twin too, if the image is older than the cluster's last change of
//! members. It has the cluster's id, but does not know its peers, or was removed. It always yields.

mod card;
mod discovery;

pub(super) use discovery::remember_origin;
pub use discovery::{MAX_MESSAGE, PATH, respond, watch};
pub(crate) use discovery::{ask, set};

use crate::identity::NodeIdentity;
use crate::observation::health::Health;
use crate::probing::ingress::Ingress;
use card::Card;
use config::Config;
use license::State;
use machine::Clock;
use operations::RESTORE_CONFLICT;
use parking_lot::Mutex;
use raft::Replica;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use tokio::sync::watch::Sender;

/// The values of `ha resolve --keep`. Node names can be the same on both sides.
pub(super) const RESTORED: &str = "restored";
pub(super) const ORIGINAL: &str = "original";

/// What a data node knows about a twin of its cluster.
#[derive(Default)]
pub struct Twins {
    current: Mutex<Option<Twin>>,
    /// Each request of a product reads this.
    yields: AtomicBool,
    /// Product ports that a twin has named, and when.
    leads: Mutex<BTreeMap<String, Instant>>,
    /// The id of the twin's cluster, when an administrator there has chosen to keep it.
    pub kept: Sender<Option<String>>,
}

impl Twins {
    /// Whether products are left to the twin.
    #[must_use]
    pub fn yields(&self) -> bool {
        self.yields.load(Ordering::Relaxed)
    }

    /// The product ports of the twin to which this node yields.
    #[must_use]
    pub fn preferred_places(&self) -> Option<Vec<String>> {
        self.current.lock().as_ref().filter(|twin| twin.we_yield).map(|twin| twin.card.places.clone())
    }

    pub(super) fn current(&self) -> Option<Twin> {
        self.current.lock().clone()
    }
}

/// The parts of a data node with which it finds a twin, and describes itself to one.
pub struct Side<'a> {
    pub(crate) twins: &'a Twins,
    pub(crate) config: &'a Config,
    pub(crate) clock: &'a Clock,
    pub(crate) identity: &'a NodeIdentity,
    pub(crate) replica: &'a Replica,
    pub(crate) ingress: &'a Ingress,
    pub(crate) health: &'a Health,
}

impl Side<'_> {
    fn state(&self) -> Arc<State> {
        self.replica.ledger().state()
    }
}

/// The active node of a twin, as it was last seen.
#[derive(Clone, Debug)]
pub(super) struct Twin {
    pub card: Card,
    /// The product port at which it has answered.
    pub place: String,
    seen: Instant,
    /// Whether the restored one of the two runs from an old disk image, and not from a backup.
    pub is_image: bool,
    /// Whether it is the restored one of the two.
    is_restored: bool,
    /// Whether it accepts this node's decision.
    pub trusts_us: bool,
    we_yield: bool,
    it_yields: bool,
    we_have_active_node: bool,
}

impl Twin {
    pub fn node(&self) -> &str {
        &self.card.node
    }

    /// A cluster without an active node leaves the products to its twin in any case.
    pub fn given(self, has_active_node: bool) -> Self {
        if self.is_image {
            return self;
        }
        Self { we_yield: self.we_yield || !has_active_node, we_have_active_node: has_active_node, ..self }
    }

    pub const fn sides(&self) -> (&'static str, &'static str) {
        if self.is_restored { (ORIGINAL, RESTORED) } else { (RESTORED, ORIGINAL) }
    }

    /// Whether it has missed a round, and may be gone.
    pub fn is_silent(&self) -> bool {
        self.seen.elapsed() > discovery::FRESH
    }

    /// The values of `--keep` that this node can carry out. The side that serves comes first.
    pub fn choices(&self) -> Vec<&'static str> {
        let (ours, theirs) = self.sides();
        if self.is_image {
            return Vec::from_iter((theirs == ORIGINAL || self.trusts_us).then_some(ORIGINAL));
        }
        let all = if self.we_yield { [theirs, ours] } else { [ours, theirs] };
        all.into_iter().filter(|side| *side == theirs || self.trusts_us && self.we_have_active_node).collect()
    }

    pub fn describe(&self) -> String {
        let (ours, theirs) = self.sides();
        let serving = match (self.we_yield, self.it_yields) {
            (true, _) => format!("Only the {theirs} server serves licenses"),
            (_, true) => format!("Only the {ours} server serves licenses"),
            _ => "Both serve licenses".to_owned(),
        };
        let Card { node, public_address, .. } = &self.card;
        if self.is_image {
            let (old, newer) = (format!("{node} at {public_address}"), "this cluster".to_owned());
            let (old, newer) = if self.is_restored { (old, newer) } else { ("This node".to_owned(), old) };
            let serving =
                if self.we_yield || self.it_yields { "The old copy serves no licenses" } else { "Both serve licenses" };
            return format!(
                "{old} runs from an old copy of its disk, and {newer} has newer data (split-brain). {serving}."
            );
        }
        format!(
            "{RESTORE_CONFLICT} This is the {ours} server; the {theirs} one is {node} at {public_address}. {serving}."
        )
    }

    pub fn instruction(&self) -> String {
        let (ours, theirs) = self.sides();
        if self.is_image && self.choices().is_empty() {
            let host = &self.card.public_address;
            return format!("Stop licraft on {host} now. To use that host again, let it join with --replace.");
        }
        if self.is_image {
            return format!(
                "Run `licraft ha resolve --keep {ORIGINAL}` to set the old data aside. That host can then join again."
            );
        }
        let place = match self {
            Self { we_have_active_node: false, .. } => " after this side has an active node again".to_owned(),
            Self { trusts_us: false, .. } => format!(" on {}", self.card.public_address),
            _ => String::new(),
        };
        format!(
            "Nothing is deleted. Choose whose data to keep: run `licraft ha resolve --keep {theirs}`, or run \
             `licraft ha resolve --keep {ours}`{place}."
        )
    }
}
