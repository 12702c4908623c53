//! The reason for a denial, as an administrator reads it. The product's own message sends its user to an administrator.

use crate::basics::{Cause, Denial, RefusedLicense};

impl RefusedLicense {
    /// The reason with the next step, and the `rule` that has decided.
    pub(crate) fn explanation(&self, rule: Option<&str>) -> String {
        self.reason_text(rule.is_some()) + &rule.map(|rule| format!(" Rule: {rule}.")).unwrap_or_default()
    }

    /// The same without the rule.
    pub(crate) fn reason_text(&self, has_rule: bool) -> String {
        let Self { tag, count, reason } = self;
        match reason {
            Denial::Unavailable { free, cause } => {
                let cause = match cause {
                    Cause::Reserved => "others are reserved; see `licraft rules list`",
                    Cause::HeldBack => {
                        "some are held back for a removed product that may still use them; see `licraft seat list`"
                    }
                    Cause::Assigned => {
                        "they are assigned to named users; free a name (`licraft seat list --named`), or purchase more"
                    }
                    Cause::Elsewhere => "another virtual account has free ones; transfer them",
                    Cause::GraceOver => {
                        "they have ended, or were cancelled or transferred, and the grace period is over; renew or \
                         replace them"
                    }
                    _ => return self.to_string(),
                };
                format!("Too few of \"{tag}\" are free (requested: {count}, free: {free}): {cause}.")
            }
            Denial::ByRule => format!("\"{tag}\" is not allowed for this user or host."),
            Denial::BorrowingByRule => format!("A rule does not let this user or host borrow \"{tag}\"."),
            Denial::UserCapped { cap } => format!("A cap allows at most {cap} of \"{tag}\" (requested: {count})."),
            _ => self.cause_text(has_rule),
        }
    }
}
