//! Clients for the customer's own services: mail, webhooks and syslog for notices, LDAP and OpenID Connect for the
//! sign-in, and the API server of Kubernetes. Errors are texts for the administrator.

pub mod directory;
pub mod kubernetes;
pub mod ldap;
pub mod login;
pub mod notice;
pub mod oidc;
pub mod outgoing;
pub mod settings;

pub use outgoing::Outgoing;

use anyhow::{Result, anyhow};
use std::time::Duration;

/// The time for one whole exchange with a service.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A person as the directory knows them.
#[derive(Debug)]
pub struct Person {
    pub name: String,
    /// Identifies the person, also if somebody else gets the name later.
    pub subject: String,
    pub groups: Vec<String>,
    /// Why the person has no access, whatever the groups are. A sentence for the person.
    pub barred: Option<&'static str>,
}

async fn within<T, E: Into<anyhow::Error>>(limit: Duration, exchange: impl Future<Output = Result<T, E>>) -> Result<T> {
    let late = |_| anyhow!("no answer within {} seconds", limit.as_secs());
    tokio::time::timeout(limit, exchange).await.map_err(late)?.map_err(Into::into)
}

/// The host of a URL, without the brackets of IPv6.
fn host(url: &url::Url) -> &str {
    url.host_str().unwrap_or_default().trim_matches(['[', ']'])
}
