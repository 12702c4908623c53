//! The error that an administrator sees when a call fails: what happened, why, what to do next, and the exit
//! code of the command line.

use license::{Reason, Refusal};
use rustls::CertificateError::{ExpiredContext, NotValidYetContext};
use std::num::NonZeroU64;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Code, Status};

/// Metadata keys of a failed call.
pub const KIND_KEY: &str = "licraft-kind";
pub const EXIT_KEY: &str = "licraft-exit";
pub const FIELD_KEY: &str = "licraft-field-bin";
const WHY_KEY: &str = "licraft-why-bin";
const HINT_KEY: &str = "licraft-hint-bin";
const RESUME_KEY: &str = "licraft-resume-after";

/// gRPC sends an error as headers. Clients reset the stream if those exceed 16 KiB.
const MAX_ENCODED_BYTES: usize = 15_000;
/// The bytes that remain at each end of a text in a larger error.
const KEPT_BYTES: usize = 500;

/// A failed call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct AdminError {
    pub kind: Kind,
    /// What happened, in one sentence.
    pub message: String,
    /// The cause, or empty if it is not known.
    pub why: String,
    /// What to do next, in the words of the command line. It may be empty.
    pub hint: String,
    /// The field of the request, or the setting, whose value is wrong. Empty if it is not one value.
    pub field: &'static str,
    /// The parts of `hint`.
    next: Box<[Next]>,
    /// See [`Self::is_refused_by_central`].
    is_refused_by_central: bool,
    /// See [`Self::events_dropped`].
    pub(crate) resume_after: Option<NonZeroU64>,
}

/// A part of the next step. Commands are without `licraft`. A page shows the page that does the same instead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    Text(String),
    Command(String),
    /// "run COMMAND"
    Run(String),
    /// " with COMMAND"
    With(String),
}

/// Stable kinds of failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A value is malformed or out of range.
    Invalid,
    NotFound,
    Exists,
    /// The object is in a state that does not allow this.
    State,
    NotEmpty,
    Limit,
    /// The request id was used for another request.
    RequestIdReused,
    /// The record has changed since the caller read it.
    Changed,
    /// Events that the caller has asked for are no longer kept.
    EventsDropped,
    /// The caller may not do this.
    Denied,
    /// This version does not have it.
    NotBuilt,
    /// This node is no longer active; repeat the call.
    NotActive,
    NoActiveNode,
    NoQuorum,
    /// The cluster part of this node is stopped.
    NotRunning,
    /// The node has no data yet.
    Uninitialised,
    /// The present state of the cluster does not allow this.
    ClusterState,
    Busy,
    /// The outcome is not known. Repeat the call with the same request id.
    Unknown,
    /// Another machine did not answer, or its answer was wrong.
    Unreachable,
    Internal,
}

impl Kind {
    const ALL: [(Self, &'static str, Code, u8); 21] = [
        (Self::Invalid, "invalid", Code::InvalidArgument, 1),
        (Self::NotFound, "not-found", Code::NotFound, 1),
        (Self::Exists, "exists", Code::AlreadyExists, 1),
        (Self::State, "state", Code::FailedPrecondition, 1),
        (Self::NotEmpty, "not-empty", Code::FailedPrecondition, 1),
        (Self::Limit, "limit", Code::ResourceExhausted, 1),
        (Self::RequestIdReused, "idempotency-key-reused", Code::InvalidArgument, 1),
        (Self::Changed, "changed", Code::Aborted, 1),
        (Self::EventsDropped, "events-dropped", Code::OutOfRange, 1),
        (Self::Denied, "denied", Code::PermissionDenied, 1),
        (Self::NotBuilt, "not-built", Code::Unimplemented, 1),
        (Self::NotActive, "not-active", Code::Unavailable, 3),
        (Self::NoActiveNode, "no-active-node", Code::Unavailable, 3),
        (Self::NoQuorum, "no-quorum", Code::Unavailable, 3),
        (Self::NotRunning, "not-running", Code::FailedPrecondition, 3),
        (Self::Uninitialised, "uninitialised", Code::FailedPrecondition, 3),
        (Self::ClusterState, "cluster-state", Code::FailedPrecondition, 3),
        (Self::Busy, "busy", Code::ResourceExhausted, 1),
        (Self::Unknown, "unknown-outcome", Code::Aborted, 1),
        (Self::Unreachable, "unreachable", Code::Unavailable, 1),
        (Self::Internal, "internal", Code::Internal, 1),
    ];

    fn row(self) -> &'static (Self, &'static str, Code, u8) {
        Self::ALL.iter().find(|(kind, ..)| *kind == self).expect("every kind has a row: a test counts them")
    }

    /// The stable name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.row().1
    }

    /// The exit code of a command that ends with this error: 3 if the state of the cluster forbids it, otherwise 1.
    #[must_use]
    pub fn exit_code(self) -> u8 {
        self.row().3
    }
}

impl AdminError {
    /// An error without cause or hint. [`Self::because`] and [`Self::hint`] add them.
    pub fn new(kind: Kind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            why: String::new(),
            hint: String::new(),
            field: "",
            next: Box::default(),
            is_refused_by_central: false,
            resume_after: None,
        }
    }

    /// The caller has asked for the events after the number `after`, and would miss some. It can continue from the
    /// `newest` event. The oldest one that is kept could be dropped before the next request arrives.
    #[must_use]
    pub fn events_dropped(after: u64, newest: u64) -> Self {
        let error = Self::new(Kind::EventsDropped, format!("some events after number {after} are no longer kept"));
        let hint = format!(
            "list the remaining ones without `after`, read the records that you track again, and then continue with \
             after={newest}"
        );
        Self { resume_after: NonZeroU64::new(newest), ..error.hint(hint) }
    }

    #[must_use]
    pub fn because(self, why: impl Into<String>) -> Self {
        Self { why: why.into(), ..self }
    }

    #[must_use]
    pub fn at(self, field: &'static str) -> Self {
        Self { field, ..self }
    }

    #[must_use]
    pub fn refused_by_central(self) -> Self {
        Self { is_refused_by_central: true, ..self }
    }

    /// Whether central has refused the account itself, so that the same request cannot succeed later. Only the node that
    /// has asked central knows it.
    #[must_use]
    pub const fn is_refused_by_central(&self) -> bool {
        self.is_refused_by_central
    }

    #[must_use]
    pub fn with_kind(self, kind: Kind) -> Self {
        Self { kind, ..self }
    }

    /// Starts the next step anew.
    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: String::new(), next: Box::default(), ..self }.then(hint)
    }

    #[must_use]
    pub fn then(self, text: impl Into<String>) -> Self {
        let text = text.into();
        if text.is_empty() { self } else { self.add(Next::Text(text)) }
    }

    #[must_use]
    pub fn command(self, command: impl Into<String>) -> Self {
        self.add(Next::Command(command.into()))
    }

    #[must_use]
    pub fn run(self, command: impl Into<String>) -> Self {
        self.add(Next::Run(command.into()))
    }

    #[must_use]
    pub fn with(self, command: impl Into<String>) -> Self {
        self.add(Next::With(command.into()))
    }

    fn add(mut self, part: Next) -> Self {
        self.hint += &part.to_string();
        Self { next: self.next.into_iter().chain([part]).collect(), ..self }
    }

    #[must_use]
    pub fn next(&self) -> &[Next] {
        &self.next
    }
}

impl std::fmt::Display for Next {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Text(text) => f.write_str(text),
            Self::Command(command) => write!(f, "`licraft {command}`"),
            Self::Run(command) => write!(f, "run `licraft {command}`"),
            Self::With(command) => write!(f, " with `licraft {command}`"),
        }
    }
}

/// Removes the middle of a long text. The cause usually comes before or after a quoted value.
fn shorten(text: &mut String) {
    if text.len() > 2 * KEPT_BYTES {
        let middle = text.floor_char_boundary(KEPT_BYTES)..text.ceil_char_boundary(text.len() - KEPT_BYTES);
        text.replace_range(middle, "[…]");
    }
}

impl From<AdminError> for Status {
    fn from(mut error: AdminError) -> Self {
        // The message is percent-encoded, and the other texts are in Base64.
        let message_bytes: usize =
            error.message.bytes().map(|byte| if byte.is_ascii_alphanumeric() { 1 } else { 3 }).sum();
        if message_bytes + (error.why.len() + error.hint.len()) * 4 / 3 > MAX_ENCODED_BYTES {
            [&mut error.message, &mut error.why, &mut error.hint].into_iter().for_each(shorten);
        }
        let (_, kind, code, exit) = *error.kind.row();
        let mut metadata = MetadataMap::new();
        metadata.insert(KIND_KEY, MetadataValue::from_static(kind));
        metadata.insert(EXIT_KEY, MetadataValue::from(u16::from(exit)));
        if let Some(number) = error.resume_after {
            metadata.insert(RESUME_KEY, MetadataValue::from(number.get()));
        }
        for (key, text) in [(WHY_KEY, error.why.as_str()), (HINT_KEY, &error.hint), (FIELD_KEY, error.field)] {
            if !text.is_empty() {
                metadata.insert_bin(key, MetadataValue::from_bytes(text.as_bytes()));
            }
        }
        Self::with_metadata(code, error.message, metadata)
    }
}

impl From<Status> for AdminError {
    /// Reads the error from a status. A status that was not made from an [`AdminError`] is an internal error.
    fn from(status: Status) -> Self {
        let kind = status.metadata().get(KIND_KEY).and_then(|v| v.to_str().ok());
        let kind =
            Kind::ALL.iter().find(|(_, word, ..)| Some(*word) == kind).map_or(Kind::Internal, |(kind, ..)| *kind);
        let text = |key| {
            let bytes = status.metadata().get_bin(key).and_then(|v| v.to_bytes().ok());
            bytes.map(|b| String::from_utf8_lossy(&b).into_owned()).unwrap_or_default()
        };
        let resume_after = status.metadata().get(RESUME_KEY).and_then(|value| value.to_str().ok()?.parse().ok());
        Self { resume_after, ..Self::new(kind, status.message()).because(text(WHY_KEY)).hint(text(HINT_KEY)) }
    }
}

impl From<Refusal> for AdminError {
    fn from(refusal: Refusal) -> Self {
        let kind = match refusal.reason {
            Reason::Invalid => Kind::Invalid,
            Reason::NotFound | Reason::LicenseUnknown | Reason::InstanceUnknown | Reason::TokenUnknown => {
                Kind::NotFound
            }
            Reason::Exists => Kind::Exists,
            Reason::NotEmpty => Kind::NotEmpty,
            Reason::Limit => Kind::Limit,
            Reason::RequestIdReused => Kind::RequestIdReused,
            Reason::Changed => Kind::Changed,
            Reason::NotInitialized => Kind::Uninitialised,
            _ => Kind::State,
        };
        Self::new(kind, refusal.message).at(refusal.field)
    }
}

/// An error and its causes on one line.
pub fn causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut below = error.source();
    while let Some(cause) = below {
        let cause_text = cause.to_string();
        // Many errors repeat the text of their cause.
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        below = cause.source();
    }
    with_readable_dates(text, error.source())
}

/// Replaces the Unix times in the `text` of an error that a certificate's dates have caused.
#[must_use]
pub fn with_readable_dates(text: String, cause: Option<&(dyn std::error::Error + 'static)>) -> String {
    match std::iter::successors(cause, |error| wrapped(*error)).find_map(|error| error.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(
            fault @ (ExpiredContext { time, not_after: limit } | NotValidYetContext { time, not_before: limit }),
        )) => text.replace(&fault.to_string(), &pki::chain::outside_validity(*time, *limit)),
        _ => text,
    }
}

/// The source of an I/O error skips the error that it wraps.
fn wrapped<'a>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a (dyn std::error::Error + 'static)> {
    match error.downcast_ref::<std::io::Error>() {
        Some(io) => Some(io.get_ref()?),
        None => error.source(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_dates_of_a_certificate_are_not_unix_times() {
        let at =
            |days: u64| rustls_pki_types::UnixTime::since_unix_epoch(std::time::Duration::from_secs(days * 86_400));
        let fault = rustls::Error::from(NotValidYetContext { time: at(20_000), not_before: at(20_200) });
        let error = std::io::Error::other(std::io::Error::other(fault));
        let text = with_readable_dates(causes(&error), Some(&error));
        assert!(text.contains("starts in 200 days") && !text.contains("UNIX"), "{text}");
    }

    #[test]
    fn every_kind_has_one_row_and_a_unique_name() {
        let mut words: Vec<_> = Kind::ALL.iter().map(|(kind, word, ..)| (kind.as_str(), *word)).collect();
        assert!(words.iter().all(|(a, b)| a == b));
        words.sort_unstable();
        words.dedup();
        assert_eq!(words.len(), Kind::Internal as usize + 1);
    }

    #[test]
    fn a_status_carries_cause_hint_and_exit_code() {
        let error = AdminError::new(Kind::NoQuorum, "no").because("größer").hint("wait");
        let status = Status::from(error.clone());
        assert_eq!(AdminError::from(status.clone()), error);
        assert_eq!(status.metadata().get(KIND_KEY).unwrap(), "no-quorum");
        assert_eq!(status.metadata().get(EXIT_KEY).unwrap(), "3");
        assert_eq!(status.metadata().get_bin(WHY_KEY).unwrap().to_bytes().unwrap(), "größer".as_bytes());
    }
}
