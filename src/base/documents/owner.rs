//! The customer and the virtual account that a response is for, and where central is.

use serde::{Deserialize, Serialize};

/// The ids of a customer and a virtual account at central, and their current names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    pub smart_account_id: u64,
    pub smart_account: String,
    pub virtual_account_id: u64,
    pub virtual_account: String,
    /// How long the account may go without a synchronization, if the vendor has chosen a period.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offline_days: Option<u64>,
}

/// The URL of central, and the URLs that it replaces. A server with any other URL has its own way to central, such as a
/// reverse proxy, and keeps it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Location {
    pub url: String,
    pub former_urls: Vec<String>,
}

impl Location {
    #[must_use]
    pub fn replaces(&self, url: &str) -> bool {
        let normal = |url: &str| url.trim_end_matches('/').trim_end_matches(":443").to_ascii_lowercase();
        self.former_urls.iter().any(|former| normal(former) == normal(url))
    }
}
