//! How a term ends.

use crate::length::Anniversary;
use crate::subscription::BillingPeriod;
use license::Millis;

/// How the term of a line ends. A suspension is no end: it can be lifted, and the term keeps its days.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The licenses are perpetual.
    Never,
    /// The term runs as it was ordered. Its kind decides the grace period for a late renewal.
    Expires(Expiry),
    /// Somebody has chosen to end the term at `at`. If that is not after its start, the term never takes effect.
    Cancelled {
        at: Millis,
        /// The end that applies again if the cancellation is withdrawn. `None`: perpetual.
        ordered: Option<Expiry>,
    },
    /// A later state no longer has the term, usually because its payment has failed. It never takes effect, and the
    /// term before it keeps its grace period. `at` is never after its start.
    Withdrawn { at: Millis, ordered: Option<Expiry> },
}

/// The end of a term as it was ordered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// The first moment after the term.
    pub at: Millis,
    pub kind: TermKind,
    /// Only for a term in months or years.
    pub(crate) anniversary: Option<Anniversary>,
}

/// What a term is, as far as that decides its grace period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TermKind {
    /// It has no grace period.
    Trial,
    /// It has a shorter grace period, unless the policy sets one.
    Monthly,
    Regular,
}

impl TermKind {
    /// That of a paid term. Without a billing period, it has the longer grace period.
    pub(crate) const fn of(period: Option<BillingPeriod>) -> Self {
        if matches!(period, Some(BillingPeriod::Monthly)) { Self::Monthly } else { Self::Regular }
    }
}

impl Expiry {
    pub(crate) const fn new(at: Millis, kind: TermKind) -> Self {
        Self { at, kind, anniversary: None }
    }
}

impl End {
    pub(crate) fn as_ordered(ordered: Option<Expiry>) -> Self {
        ordered.map_or(Self::Never, Self::Expires)
    }

    pub(crate) const fn ordered(self) -> Option<Expiry> {
        match self {
            Self::Never => None,
            Self::Expires(expiry) => Some(expiry),
            Self::Cancelled { ordered, .. } | Self::Withdrawn { ordered, .. } => ordered,
        }
    }

    pub(crate) const fn cancelled_at(self) -> Option<Millis> {
        match self {
            Self::Never | Self::Expires(_) => None,
            Self::Cancelled { at, .. } | Self::Withdrawn { at, .. } => Some(at),
        }
    }
}
