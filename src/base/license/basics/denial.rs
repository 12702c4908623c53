//! Why a product did not get a license.

use super::{LicenseId, Millis, names};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A license that a product requested, but did not receive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedLicense {
    pub tag: String,
    /// The requested count.
    pub count: u64,
    pub reason: Denial,
}

/// Why one license was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Denial {
    Unknown,
    ExportControlled,
    /// The policy limits over-use. The product can have `free` more than it has.
    NotEnough {
        free: u64,
    },
    SeatsUnsupported,
    SeatsRecovering,
    SeatFreed,
    NotBorrowable,
    AlreadyBorrowed,
    UserMissing,
    UserCapped {
        cap: u64,
    },
    /// As [`Self::NotEnough`], when other products have not simply taken all.
    Unavailable {
        free: u64,
        cause: Cause,
    },
    BorrowingUnpaid,
    VersionNotAllowed,
    MaintenanceEnded,
    NotASeat,
    Queued {
        place: u64,
    },
    WaitCancelled,
    /// A deny rule matches, or no allow rule does.
    ByRule,
    /// A rule forbids borrowing. The product keeps what it has.
    BorrowingByRule,
    ReleaseDateMissing,
    /// Unlike [`Self::SeatFreed`], it outlasts the agent's own retries. See `seats/apply/freed.rs`.
    FreedByAdministrator {
        /// Whether a response has told the product.
        is_known: bool,
    },
}

/// Why too few licenses are free.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    Reserved,
    HeldAfterTransfer,
    HeldBack,
    Lent,
    Elsewhere,
    Ended(Millis),
    NotStarted(Millis),
    GraceOver,
    Queue,
    NeverEnough,
    QueueFull,
    Deadlock,
    /// Only overage is left, and the product has asked to wait instead.
    Overage,
    NeededByWaiter,
    /// Only this substitute is left, and one of its rules forbids it.
    Substitute(LicenseId),
    Suspended,
    /// Named users have them, whether or not their products run.
    Assigned,
}

/// What a user can do about [`Cause::Assigned`].
const ASK_FOR_NAME: &str = "ask an administrator to free a name (`licraft seat list --named`), or to purchase more";

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reserved => "others are reserved for a label; ask an administrator (`licraft rules list`)",
            Self::HeldAfterTransfer => {
                "products of another virtual account still hold them after a transfer; release or free them there"
            }
            Self::HeldBack => {
                "some are held back for a removed product that may still use them; ask an administrator (`licraft seat \
                 list`)"
            }
            Self::Queue => "others have been waiting for them; wait in the queue, too",
            Self::NeverEnough => {
                "waiting cannot help, because too few are purchased or the rest is reserved; request fewer, or purchase more"
            }
            Self::QueueFull => "the queue is full; try again later",
            Self::Deadlock => {
                "this product and other holders would wait for each other forever; release its seats, then request all at once"
            }
            Self::Overage => "a request that has waited gets only purchased seats; wait again, or purchase more",
            Self::NeededByWaiter => "a waiting product needs them, so they cannot be borrowed now; try again later",
            Self::Substitute(_) => "a rule keeps the license that could replace them from this user or host",
            Self::Lent => "others are used instead of missing licenses of another kind; release or purchase those",
            Self::Elsewhere => "another virtual account has free ones; ask an administrator to transfer them",
            Self::Ended(end) => {
                return write!(
                    f,
                    "an order has ended or was cancelled, with its last day on {}; ask the vendor",
                    end.last_day()
                );
            }
            Self::Suspended => "the vendor has suspended the subscription; ask the vendor",
            Self::Assigned => return write!(f, "the others are assigned to named users; {ASK_FOR_NAME}"),
            Self::NotStarted(start) => return write!(f, "their term starts on {}; try again then", start.day()),
            Self::GraceOver => {
                "they have ended, or were cancelled or transferred, and the grace period is over; ask an administrator"
            }
        })
    }
}

impl fmt::Display for RefusedLicense {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { tag, count, reason } = self;
        match reason {
            Denial::Unknown => {
                write!(f, "License \"{tag}\" is not known to this server; check the entitlement tag, or synchronize.")
            }
            Denial::ExportControlled => write!(
                f,
                "\"{tag}\" is export-controlled; register with a token that allows export-controlled functionality."
            ),
            Denial::NotEnough { free } => write!(
                f,
                "Too few of \"{tag}\" are free (requested: {count}, free: {free}); try again later, or purchase more."
            ),
            Denial::Unavailable { free: 0, cause: Cause::Assigned } => {
                write!(f, "All licenses of \"{tag}\" are assigned to named users; {ASK_FOR_NAME}.")
            }
            Denial::Unavailable { free, cause } => {
                write!(f, "Too few of \"{tag}\" are free (requested: {count}, free: {free}): {cause}.")
            }
            Denial::BorrowingUnpaid => {
                write!(
                    f,
                    "\"{tag}\" cannot be borrowed while more are in use than are purchased; renew or release some."
                )
            }
            Denial::VersionNotAllowed => write!(
                f,
                "\"{tag}\" is not valid for this version of the product; use one that it allows (`licraft license \
                 show`), or purchase an upgrade."
            ),
            Denial::MaintenanceEnded => write!(
                f,
                "This version was released after the maintenance of \"{tag}\" ended; use an older one, or renew the \
                 maintenance."
            ),
            Denial::ReleaseDateMissing => write!(
                f,
                "\"{tag}\" covers only versions that were released during its maintenance, and this version sends no \
                 release date; update the product."
            ),
            Denial::SeatsUnsupported => {
                write!(f, "\"{tag}\" is a floating seat, which this product cannot renew; update the product.")
            }
            Denial::SeatsRecovering => write!(
                f,
                "The server has lost data, and waits one lease for the holders of \"{tag}\"; try again after that."
            ),
            Denial::NotASeat => write!(
                f,
                "\"{tag}\" has no lease, so a job cannot hold it; register with a token that is not ephemeral."
            ),
            Denial::Queued { place } => {
                write!(f, "The request for {count} of \"{tag}\" has entered the queue at place {place}.")
            }
            Denial::WaitCancelled => write!(
                f,
                "An administrator has cancelled the wait for \"{tag}\"; to ask again, release the license first or \
                 start a new job."
            ),
            Denial::ByRule => write!(f, "\"{tag}\" is not allowed for this user or host; ask an administrator."),
            Denial::BorrowingByRule => {
                write!(f, "\"{tag}\" cannot be borrowed; request it over the network, or ask an administrator.")
            }
            Denial::SeatFreed => write!(f, "The seat of \"{tag}\" was freed; request it again."),
            Denial::FreedByAdministrator { .. } => write!(
                f,
                "An administrator has freed the seat of \"{tag}\"; to ask again, release the license first or start a \
                 new job."
            ),
            Denial::NotBorrowable => write!(f, "\"{tag}\" cannot be borrowed; request it over the network."),
            Denial::AlreadyBorrowed => {
                write!(f, "\"{tag}\" is borrowed; borrow the higher count, too, or give it back first.")
            }
            Denial::UserMissing => write!(f, "\"{tag}\" is counted or capped by user; name the user in the request."),
            Denial::UserCapped { cap } => {
                write!(f, "This user can have at most {cap} of \"{tag}\"; give some back, or ask an administrator.")
            }
        }
    }
}

impl Denial {
    /// Whether too few licenses were free, so that a purchase or a transfer would help.
    #[must_use]
    pub const fn is_shortage(self) -> bool {
        matches!(self, Self::NotEnough { .. } | Self::Unavailable { .. })
    }

    /// Whether every start of the product is denied until the vendor changes the license, or somebody the product.
    pub(crate) const fn is_lockout(self) -> bool {
        use Denial::{MaintenanceEnded, NotASeat, SeatsUnsupported, Unknown, UserMissing, VersionNotAllowed};
        matches!(self, Unknown | NotASeat | SeatsUnsupported | UserMissing | VersionNotAllowed | MaintenanceEnded)
            || matches!(self, Self::ReleaseDateMissing)
    }
}

names!(Denial {
    Self::Unknown => "license-unknown",
    Self::ExportControlled => "export-controlled",
    Self::NotEnough { .. } | Self::Unavailable { .. } => "not-enough-licenses",
    Self::SeatsUnsupported => "seats-unsupported",
    Self::SeatsRecovering => "seats-recovering",
    Self::SeatFreed | Self::FreedByAdministrator { .. } => "seat-freed",
    Self::VersionNotAllowed | Self::MaintenanceEnded | Self::ReleaseDateMissing => "version-not-allowed",
    Self::NotBorrowable | Self::BorrowingUnpaid => "not-borrowable",
    Self::AlreadyBorrowed => "already-borrowed",
    Self::UserMissing => "user-missing",
    Self::UserCapped { .. } => "user-capped",
    Self::NotASeat => "not-a-seat",
    Self::Queued { .. } => "queued",
    Self::WaitCancelled => "wait-cancelled",
    Self::ByRule | Self::BorrowingByRule => "denied-by-rule",
});
