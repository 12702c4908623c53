//! Central's statement of whose account this is, for a central that has lost its records.

use super::{Body, DocumentError, Unverified};
use license::Millis;
use serde::{Deserialize, Serialize};

/// Names the customer of an account. The certificate of the account CA proves only that central has once registered
/// the account, so without this statement any customer could claim the licenses of another one.
///
/// It has no time of issue, so it keeps its bytes while nothing changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attestation {
    pub version: u32,
    pub server: String,
    /// The id in the certificate of the account CA.
    pub account_id: u64,
    /// When the account was registered. Of two accounts of one virtual account, the later one has replaced the other.
    pub registered: Millis,
    pub virtual_account_id: u64,
    pub smart_account: String,
    pub virtual_account: String,
    /// The customer's ID in the vendor's billing system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external_id: Option<String>,
}

impl Body for Attestation {
    const TYP: &'static str = "licraft-attestation";
    const IS_REQUEST: bool = false;
}

impl Attestation {
    /// # Errors
    /// When no central with this vendor root has signed the document.
    pub fn verify(document: &str, root: &[u8], at: Millis) -> Result<Self, DocumentError> {
        Ok(Unverified::parse(document.as_bytes())?.verify_central(root, at)?.body)
    }
}
