//! The errors of an agent. They tell a refusal by the server from a problem in the network.

use crate::message::RefusedAnswer;
use crypto::PkiError;
use std::path::PathBuf;

/// Why a call of the agent failed. The last authorization stays valid, unless a variant says otherwise.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// The server refused and signed the refusal, so it is authoritative.
    #[error("{}", crate::cause::refusal_text(code, title, detail))]
    Refused { code: String, title: String, detail: String, number: Option<u64> },
    /// Something on the way answered without a signature, so it is only a hint.
    #[error("{0}; this answer has no signature")]
    Unsigned(RefusedAnswer<'static>),
    /// No server answered in time.
    #[error(
        "no license server answered within {seconds} s; check the network or VPN, or ask your license administrator ({last})"
    )]
    Unreachable { seconds: u64, attempts: u32, last: String },
    /// Waiting does not help: a wrong name or issuer of a certificate, another root, or a wrong password of the proxy.
    #[error("the settings do not fit the server: {0}")]
    Mismatch(String),
    /// An answer with a wrong signature, from an untrusted key, or for another request.
    #[error("an answer that cannot be trusted: {0}")]
    Untrusted(String),
    /// The state cannot be read or written.
    #[error("the licensing state: {0}")]
    State(String),
    /// Another process has the state directory and cannot share it, so this one only reads it.
    #[error("another agent is using {}, so this one only reads: the other has an older SDK, or another user, label, product, version or vendor root; make the change there, or stop it first", path.display())]
    Locked { path: PathBuf },
    #[error("this product is not registered; register it with a token first")]
    NotRegistered,
    #[error("{what} is missing; give it on the first call, later ones remember it")]
    Incomplete { what: &'static str },
    #[error("the license {tag} is not in use, so it cannot be released")]
    NotHeld { tag: String },
    #[error("{what}: {why}")]
    Invalid { what: String, why: String },
    #[error(transparent)]
    Pki(#[from] PkiError),
}

/// Begins `what` in the errors of [`AgentError::needs_connection`]. Callers match [`AgentError`] exhaustively, so it
/// can get no variant for them.
const NO_CONNECTION: &str = "no connection string";
/// The same for a call of an agent without any URL.
pub(super) const SERVER_URL: &str = "the URL of the license server";

impl AgentError {
    /// The error of a product without a connection string. `details` completes "no connection string".
    #[doc(hidden)]
    #[must_use]
    pub fn no_connection(details: &str, advice: &str) -> Self {
        Self::invalid(format!("{NO_CONNECTION} {details}"), advice)
    }

    /// Whether the product has no connection string yet, so that it should ask its user for one. The code is `invalid`.
    #[must_use]
    pub fn needs_connection(&self) -> bool {
        match self {
            Self::Invalid { what, .. } => what.starts_with(NO_CONNECTION),
            Self::Incomplete { what } => *what == SERVER_URL,
            _ => false,
        }
    }

    pub fn invalid(what: impl ToString, why: impl ToString) -> Self {
        Self::Invalid { what: what.to_string(), why: why.to_string() }
    }

    /// A word for programs: the code of the server, or one of the agent.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            Self::Refused { code, .. } => code,
            Self::Unsigned(problem) => &problem.code,
            Self::Unreachable { .. } => "unreachable",
            Self::Mismatch(_) | Self::Untrusted(_) => "untrusted",
            Self::State(_) => "storage",
            Self::Locked { .. } => "locked",
            Self::NotRegistered => "unregistered",
            Self::Incomplete { .. } | Self::NotHeld { .. } | Self::Invalid { .. } | Self::Pki(_) => "invalid",
        }
    }

    /// Whether the server has refused. False when the server was not reached.
    #[must_use]
    pub const fn is_refusal(&self) -> bool {
        matches!(self, Self::Refused { .. })
    }

    /// Whether the same call can succeed later, without a change by anybody.
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Unreachable { .. })
    }

    /// Whether the server refused with this code.
    #[must_use]
    pub fn refused_as(&self, wanted: &str) -> bool {
        matches!(self, Self::Refused { code, .. } if code == wanted)
    }

    /// Whether the server does not know the product by its ID and key, as after the server was set up anew.
    #[doc(hidden)]
    #[must_use]
    pub fn is_unknown_product(&self) -> bool {
        matches!(self.code(), "instance-unknown" | "wrong-key")
    }
}
