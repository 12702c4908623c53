//! What the vendor's other systems know a customer by, and records that carry it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The optional fields of a customer. In a request, `None` keeps a field, and an empty text removes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct CustomerDetails {
    /// The customer's id in the vendor's billing system. No two customers have the same one.
    pub external_id: Option<String>,
    /// An address at which the vendor reaches the customer, usually for email.
    pub contact: Option<String>,
}

/// A record with the details of its customer. In JSON, the fields of both stand side by side.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct WithDetails<T> {
    #[serde(flatten)]
    pub record: T,
    #[serde(flatten)]
    pub details: CustomerDetails,
}

impl<T> From<T> for WithDetails<T> {
    fn from(record: T) -> Self {
        Self { record, details: CustomerDetails::default() }
    }
}

impl<T> std::ops::Deref for WithDetails<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.record
    }
}
