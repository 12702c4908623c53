//! What the vendor's other systems know a customer by.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The optional fields of a customer. In a request, `None` keeps a field, and an empty text removes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CustomerDetails {
    /// The customer's id in the vendor's billing system. No two customers have the same one.
    pub external_id: Option<String>,
    /// An address at which the vendor reaches the customer, usually for email.
    pub contact: Option<String>,
}
