//! The outcomes of commands.

use super::{InstanceId, LicenseId, Millis, VirtualAccountId};
use crate::products::{IdCertificate, Link};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The result of [`crate::State::apply`]. It is the same on every replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// Done, with no other result.
    Done,
    /// Done. This is the id of the new account, virtual account, token, …
    Created(u64),
    SyncBegun {
        seq: u64,
    },
    Registered(Registered),
    Authorized(Authorization),
    CertificateRenewed {
        instance: InstanceId,
    },
    Deregistered,
    Refused(Refusal),
}

/// The facts of a new or repeated registration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registered {
    pub instance: InstanceId,
    pub va: VirtualAccountId,
    /// The registration already existed, with the same token and key. Only the time of the last contact was changed.
    pub repeated: bool,
    pub export_controlled: bool,
    /// The stored certificate. A repeated registration keeps the serial number and dates of the first one.
    pub certificate: IdCertificate,
}

/// The state of an instance's licenses after an authorization.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authorization {
    pub instance: InstanceId,
    /// The state time of the authorization.
    pub at: Millis,
    pub licenses: Vec<LicenseStatus>,
    /// When the product should contact the server again: after 30 days, or 12 hours if it is out of compliance.
    pub next_contact: Millis,
    /// When the authorization expires without contact (after 90 days).
    pub expires: Millis,
    /// 90 days after the licenses first were out of compliance. From then on, the product may restrict its functions.
    pub enforce_from: Option<Millis>,
    pub export_controlled: bool,
    /// Requested licenses that the product did not receive. If it already had some, it keeps them.
    pub refused: Vec<RefusedLicense>,
    /// What the next request must name.
    pub link: Option<Link>,
}

impl Authorization {
    /// Whether there are enough licenses of each kind.
    #[must_use]
    pub fn in_compliance(&self) -> bool {
        self.licenses.iter().all(|l| l.in_compliance)
    }
}

/// One license of an authorization.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LicenseStatus {
    pub tag: String,
    pub name: String,
    pub count: u64,
    pub in_compliance: bool,
    /// See [`crate::Seat`]. 0: it is not a seat.
    pub lease_seconds: u64,
    /// See [`crate::Policy::attributes`].
    pub attributes: BTreeMap<String, String>,
    pub borrowed_until: Option<Millis>,
    /// `None`: it is perpetual.
    pub paid_until: Option<Millis>,
    /// The end of its grace, if the product must stop using it then.
    pub valid_until: Option<Millis>,
}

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
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reserved => "others are reserved for a label; ask an administrator (`licraft seat rules`)",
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

/// A refusal: a stable reason, and a sentence with the problem and the solution.
#[derive(Clone, Debug, Eq, Serialize, Deserialize)]
pub struct Refusal {
    pub reason: Reason,
    pub message: String,
    /// The field of the request, or the setting, whose value is wrong. It is no part of the state.
    #[serde(skip)]
    pub field: &'static str,
}

impl PartialEq for Refusal {
    fn eq(&self, other: &Self) -> bool {
        self.reason == other.reason && self.message == other.message
    }
}

impl Refusal {
    pub(crate) fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self { reason, message: message.into(), field: "" }
    }

    pub(crate) fn at(self, field: &'static str) -> Self {
        Self { field, ..self }
    }

    /// The record has changed since the caller read it.
    #[must_use]
    pub fn changed() -> Self {
        let message = "It was changed after you read it, and your change was not made; read it again, then repeat the \
                       change if it is still right.";
        Self::new(Reason::Changed, message)
    }
}

/// Stable reasons. The product protocol and the APIs use their `as_str` form.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Reason {
    /// A value is empty, too long, out of range or malformed.
    Invalid,
    NotFound,
    /// The name or the binding is already in use.
    Exists,
    /// The state of the record does not allow this.
    State,
    /// It is still in use.
    NotEmpty,
    /// A limit is reached.
    Limit,
    TokenUnknown,
    TokenExpired,
    TokenExhausted,
    /// The device is registered with another key, and the token does not allow the product to replace it.
    DeviceRegistered,
    TokenRevoked,
    AccountInactive,
    LicenseUnknown,
    ExportControlled,
    InstanceUnknown,
    /// The request number is lower than the last one. Has the current number.
    StaleRequest {
        current: u64,
    },
    /// The same request number, but another payload.
    RequestMismatch {
        current: u64,
    },
    CertificateExpired,
    NotInitialized,
    /// An administrative request has the id of another one.
    RequestIdReused,
    /// The record has changed since the caller read it.
    Changed,
}
