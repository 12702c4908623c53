//! Why a command was not carried out.

use super::names;
use serde::{Deserialize, Serialize};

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

/// A refusal with its message.
pub(crate) fn refuse(reason: Reason, message: impl Into<String>) -> Refusal {
    Refusal::new(reason, message)
}

pub(crate) fn at(field: &'static str) -> impl Fn(Refusal) -> Refusal {
    move |refusal| refusal.at(field)
}

names!(Reason {
    Self::Invalid => "invalid",
    Self::NotFound => "not-found",
    Self::Exists => "exists",
    Self::State => "state",
    Self::NotEmpty => "not-empty",
    Self::Limit => "limit",
    Self::TokenUnknown => "token-unknown",
    Self::TokenExpired => "token-expired",
    Self::TokenExhausted => "token-exhausted",
    Self::TokenRevoked => "token-revoked",
    Self::DeviceRegistered => "device-registered",
    Self::AccountInactive => "account-inactive",
    Self::LicenseUnknown => "license-unknown",
    Self::ExportControlled => "export-controlled",
    Self::InstanceUnknown => "instance-unknown",
    Self::StaleRequest { .. } => "stale-request",
    Self::RequestMismatch { .. } => "request-mismatch",
    Self::CertificateExpired => "certificate-expired",
    Self::NotInitialized => "not-initialized",
    Self::RequestIdReused => "idempotency-key-reused",
    Self::Changed => "changed",
});

pub(crate) fn invalid(message: String) -> Refusal {
    refuse(Reason::Invalid, message)
}
