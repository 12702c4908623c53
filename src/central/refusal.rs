//! The errors of a request to central, and the checks that need only the request.

use crate::store::StoreError;
use documents::{DocumentError, RefusalReason};
use license::MAX_NAME;
use pki::PkiError;

/// A refused request. It changes nothing, but twins and forks are recorded for the operators.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    pub reason: RefusalReason,
    pub message: String,
    /// For forms: the value that is wrong, as the message calls it. Empty if it is not one value.
    pub field: &'static str,
}

/// The errors of a request.
#[derive(Debug, thiserror::Error)]
pub enum CentralError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// No change may be acknowledged after this, so the service must stop.
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Pki(#[from] PkiError),
}

impl From<DocumentError> for CentralError {
    fn from(e: DocumentError) -> Self {
        let reason = match e {
            DocumentError::Signature(_) => RefusalReason::Signature,
            _ => RefusalReason::Invalid,
        };
        refused(reason, e.to_string())
    }
}

pub(crate) type Result<T> = std::result::Result<T, CentralError>;

pub fn refused(reason: RefusalReason, message: impl Into<String>) -> CentralError {
    Refusal { reason, message: message.into(), field: "" }.into()
}

pub fn invalid(field: &'static str, message: impl Into<String>) -> CentralError {
    Refusal { reason: RefusalReason::Invalid, message: message.into(), field }.into()
}

/// Checks a name. Names appear in keys, certificates and tables, where `/` separates them.
pub fn check_name(what: &'static str, name: &str) -> Result<()> {
    if name.contains('/') {
        return Err(invalid(what, format!("the {what} must not contain \"/\"")));
    }
    check_text(what, name)
}

/// Checks the name of a customer or a virtual account. Legal names are long, and some contain `/`.
pub fn check_account_name(what: &'static str, name: &str) -> Result<()> {
    const MAX_CHARACTERS: usize = 200;
    if !(1..=MAX_CHARACTERS).contains(&name.chars().count()) || name.trim() != name || name.contains(char::is_control) {
        let message = format!(
            "the {what} must have 1 to {MAX_CHARACTERS} characters, no control characters, and no space at its ends"
        );
        return Err(invalid(what, message));
    }
    Ok(())
}

/// Refuses a new name that looks like a `known` one.
pub fn check_distinct(what: &'static str, name: &str, known: impl IntoIterator<Item = impl AsRef<str>>) -> Result<()> {
    let checked = input::name::distinct(what, name, known);
    checked.map_err(|message| Refusal { reason: RefusalReason::Exists, message, field: what }.into())
}

/// Checks that the text is one line without spaces at its ends.
pub fn check_text(what: &'static str, text: &str) -> Result<()> {
    if text.is_empty() || text.trim() != text || text.len() > MAX_NAME || text.chars().any(char::is_control) {
        return Err(invalid(
            what,
            format!("the {what} must have 1 to {MAX_NAME} bytes, no control characters, and no space at its ends"),
        ));
    }
    Ok(())
}
