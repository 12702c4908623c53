//! Who makes a request.

use crate::refusal::{Result, refused};
use documents::RefusalReason;

/// The caller of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// For the audit log: `uid 0`, `ann via sudo`, the name of a user, or `token ID`. Empty for an on-prem server.
    pub actor: String,
    /// The caller sees only this smart account, and changes nothing. `None`: all of central.
    pub smart_account: Option<String>,
}

impl Caller {
    /// An operator of the vendor, who may do everything.
    #[must_use]
    pub fn operator(actor: impl Into<String>) -> Self {
        Self { actor: actor.into(), smart_account: None }
    }

    /// An on-prem server. Its document proves its identity.
    pub(crate) fn on_prem() -> Self {
        Self::operator("")
    }

    pub(crate) fn is_person(&self) -> bool {
        !self.actor.is_empty()
    }

    pub(crate) fn sees(&self, smart_account: &str) -> bool {
        self.smart_account.as_deref().is_none_or(|own| own == smart_account)
    }

    /// Refuses access to another smart account.
    pub(crate) fn require(&self, smart_account: &str) -> Result<()> {
        if self.sees(smart_account) {
            return Ok(());
        }
        let own = self.smart_account.as_deref().unwrap_or_default();
        let message = format!("this belongs to another smart account than {own:?}; ask an operator of the vendor");
        Err(refused(RefusalReason::Denied, message))
    }
}

/// Marks an HTTP request that has the token of a billing system.
#[derive(Clone, Copy)]
pub struct BillingToken;
