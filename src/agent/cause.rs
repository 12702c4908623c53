//! The cause of a denial, for a product that shows its own message for each.

use crate::message::RefusedLicense;
use crate::{AgentError, Core, Now};

/// Why a product gets too few licenses. It refines the code of a denial.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum DenialCause {
    /// The term has ended or was cancelled.
    Expired,
    /// The vendor has suspended the license.
    Suspended,
    /// The account never had a term of the license.
    NotPurchased,
    /// The license is purchased, but all are in use, reserved, held back or awaited.
    Busy,
    /// Any other cause, including those that this agent does not know.
    Other,
}

impl DenialCause {
    /// The value in the protocol and in the status.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Expired => "expired",
            Self::Suspended => "suspended",
            Self::NotPurchased => "not-purchased",
            Self::Busy => "busy",
            Self::Other => "other",
        }
    }

    fn named(name: &str) -> Self {
        let known = [Self::Expired, Self::Suspended, Self::NotPurchased, Self::Busy];
        known.into_iter().find(|cause| cause.as_str() == name).unwrap_or(Self::Other)
    }

    /// The server sends no cause with these codes, because each has only one.
    fn implied_by(code: &str) -> Option<Self> {
        match code {
            "license-unknown" => Some(Self::NotPurchased),
            "queued" => Some(Self::Busy),
            _ => None,
        }
    }
}

impl std::fmt::Display for DenialCause {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.as_str())
    }
}

impl RefusedLicense {
    /// `None` if the code says it all, or if the server is older than release 0.6.0.
    #[must_use]
    pub fn denial_cause(&self) -> Option<DenialCause> {
        DenialCause::implied_by(&self.code).or(self.cause.as_deref().map(DenialCause::named))
    }

    /// The denial as the status shows it.
    pub(super) fn with_known_cause(&self) -> Self {
        Self { cause: self.denial_cause().map(|cause| cause.as_str().into()), ..self.clone() }
    }
}

/// Precedes the cause in the title of an error. Callers match [`AgentError`] exhaustively, so it can get neither a
/// field nor a variant for it.
const CAUSE_IN_TITLE: &str = " is denied (cause: ";
/// Ends the title of a denial without a cause.
const DENIED: &str = " is denied";

/// The tag and the cause in the title of [`AgentError::denied`].
fn read_title(title: &str) -> Option<(&str, Option<DenialCause>)> {
    match title.strip_suffix(')').and_then(|title| title.rsplit_once(CAUSE_IN_TITLE)) {
        Some((tag, name)) => Some((tag, Some(DenialCause::named(name)))),
        None => Some((title.strip_suffix(DENIED)?, None)),
    }
}

/// The message of [`AgentError::Refused`]. A checkout's denial is for the product's user, who cannot buy or configure.
pub(super) fn refusal_text(code: &str, title: &str, detail: &str) -> String {
    let Some((tag, cause)) = read_title(title) else {
        return format!("refused by the license server: {title}: {detail} ({code})");
    };
    // The user of a license file has no administrator.
    if code == crate::license_file::EXPIRED {
        return detail.into();
    }
    match cause {
        Some(DenialCause::Expired) => {
            format!("The license for {tag} has expired. Ask your license administrator to renew it.")
        }
        Some(DenialCause::Suspended) => {
            format!("The vendor has suspended the license for {tag}. Ask your license administrator.")
        }
        Some(DenialCause::NotPurchased) => {
            format!("Your organization has no license for {tag}. Ask your license administrator.")
        }
        Some(DenialCause::Busy) => {
            format!("Too few licenses for {tag} are free. Try again later, or ask your license administrator.")
        }
        // These details name the license, and what to do.
        Some(DenialCause::Other) | None => detail.into(),
    }
}

impl AgentError {
    /// The error of a checkout that lacks the license `tag`.
    #[doc(hidden)]
    #[must_use]
    pub fn denied(code: &str, tag: &str, detail: &str, cause: Option<DenialCause>) -> Self {
        let title = match cause {
            Some(cause) => format!("{tag}{CAUSE_IN_TITLE}{cause})"),
            None => format!("{tag}{DENIED}"),
        };
        Self::Refused { code: code.into(), title, detail: detail.into(), number: None }
    }

    /// Why a license is denied. `None` for other errors, and as [`RefusedLicense::denial_cause`].
    #[must_use]
    pub fn denial_cause(&self) -> Option<DenialCause> {
        let Self::Refused { code, title, .. } = self else { return None };
        read_title(title).and_then(|(_, cause)| cause).or_else(|| DenialCause::implied_by(code))
    }
}

impl Core {
    /// Why the product lacks the license `tag`: the server's denial, or the end that the agent itself enforces.
    #[doc(hidden)]
    #[must_use]
    pub fn denial_cause(&self, tag: &str, now: Now) -> Option<DenialCause> {
        let mut denials = self.record.authorization.iter().flat_map(|last| &last.refused);
        let cause = denials.find(|denial| denial.tag == tag).and_then(RefusedLicense::denial_cause);
        let has_expired = self.record.grants(now).any(|grant| grant.license.tag == tag && grant.has_expired());
        // A suspension ends the terms in the proof, so only the server can tell the two apart.
        if has_expired && cause != Some(DenialCause::Suspended) {
            return Some(DenialCause::Expired);
        }
        cause
    }
}

#[cfg(test)]
mod tests {
    use super::DenialCause::*;
    use super::*;

    #[test]
    fn an_error_keeps_its_cause_whatever_the_tag() {
        for cause in [None, Some(Expired), Some(Suspended), Some(NotPurchased), Some(Busy), Some(Other)] {
            for tag in ["BASE", "BASE is denied (cause: busy)"] {
                assert_eq!(AgentError::denied("not-enough-licenses", tag, "Why.", cause).denial_cause(), cause);
            }
        }
    }
}
