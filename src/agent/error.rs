//! The errors of an agent. They tell a refusal by the server from a problem in the network.

use crate::message::RefusedAnswer;
use pki::PkiError;
use std::path::PathBuf;

/// Why a call of the agent failed. The last authorization stays valid, unless a variant says otherwise.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// The server refused and signed the refusal, so it is authoritative.
    #[error("refused by the license server: {title}: {detail} ({code})")]
    Refused { code: String, title: String, detail: String, number: Option<u64> },
    /// Something on the way answered without a signature, so it is only a hint.
    #[error("an answer without signature, which is only a hint: {0}")]
    Unsigned(RefusedAnswer<'static>),
    /// No server answered in time.
    #[error("no license server answered within {seconds} s, {attempts} attempts; the last one: {last}")]
    Unreachable { seconds: u64, attempts: u32, last: String },
    #[error("the seats were not renewed: {0}")]
    NotRenewed(String),
    /// An answer with a wrong signature, from an untrusted key, or for another request.
    #[error("an answer that cannot be trusted: {0}")]
    Untrusted(String),
    /// The state folder cannot be read or written.
    #[error("the state in {}: {why}", path.display())]
    State { path: PathBuf, why: String },
    /// Another process has the state folder open.
    #[error("another agent is using {}; stop it first", path.display())]
    Locked { path: PathBuf },
    #[error("this product is not registered; register it with a token first (`licraft agent register`)")]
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

impl AgentError {
    pub(super) fn unexpected(request: &str) -> Self {
        Self::Untrusted(format!("it is signed, but not an answer to a {request} request"))
    }

    /// Whether the server has refused. False when the server was not reached.
    #[must_use]
    pub const fn is_refusal(&self) -> bool {
        matches!(self, Self::Refused { .. })
    }

    /// Whether the server refused with this code.
    #[must_use]
    pub fn refused_as(&self, wanted: &str) -> bool {
        matches!(self, Self::Refused { code, .. } if code == wanted)
    }
}
