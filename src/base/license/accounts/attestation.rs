//! Central's signed statement of whose account this is. The server keeps it for central: a central that has lost the
//! account in a restore gets the statement back, and so needs no new invitation.

use crate::basics::AccountId;
use crate::state::State;
use serde::{Deserialize, Serialize};

/// The latest attestation of an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredAttestation {
    pub account: AccountId,
    /// The customer's ID in the vendor's billing system, from the document. Empty if there is none.
    pub external_id: String,
    /// The signed document, as central has sent it.
    pub document: String,
}

impl State {
    #[must_use]
    pub fn attestation(&self, account: AccountId) -> Option<&StoredAttestation> {
        self.attestations.row(&account)
    }
}
