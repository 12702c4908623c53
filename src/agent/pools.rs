//! The pool query: free seats, holders and the queue of a product's own virtual account.
//!
//! The response grants nothing, so it has no signature, and the query changes no state on either side.

use crate::message::PROTOCOL;
use crate::{AgentError, Core, Now, Request};
use crypto::jws::{Header, Jws};
use serde::{Deserialize, Serialize};

/// The `typ` of a query's header.
pub const POOL_QUERY_TYP: &str = "licraft-pool-query";

/// The payload of a query.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PoolQuery {
    pub protocol: u32,
    pub time: u64,
    /// Instead of a `kid` in the header.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// Only this license.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tag: Option<String>,
    /// As in a request for licenses, for [`PoolStatus::own_limit`].
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub user: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub label: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub host: String,
}

/// The response to a query.
#[derive(Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Pools {
    pub account: String,
    pub virtual_account: String,
    /// Whether the administrator lets products see users and hosts.
    pub shows_names: bool,
    /// Some holders or waiters are left out. The counts are complete.
    pub truncated: bool,
    pub pools: Vec<PoolStatus>,
}

/// One license of the virtual account.
#[derive(Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PoolStatus {
    pub tag: String,
    pub name: String,
    pub purchased: u64,
    pub in_use: u64,
    pub free: u64,
    /// Not in use, but only for the targets of reservations.
    pub reserved: u64,
    pub waiting: u64,
    pub holders: Vec<PoolEntry>,
    /// The next one first.
    pub queue: Vec<PoolEntry>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_limit: Option<OwnLimit>,
}

/// The rule that limits the sender of the query most.
#[derive(Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct OwnLimit {
    /// 0 if the license is denied.
    pub limit: u64,
    /// By all who share the limit.
    pub in_use: u64,
    pub rule: String,
}

/// A holder of seats, or a waiter.
#[derive(Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PoolEntry {
    pub count: u64,
    pub since: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub borrowed_until: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

impl Core {
    /// The query, which any URL can take. Without a `token`, the product must be registered.
    #[doc(hidden)]
    pub fn pool_query(&self, token: Option<&str>, tag: Option<&str>, now: Now) -> Result<Request, AgentError> {
        if self.record.urls.is_empty() {
            return Err(AgentError::Incomplete { what: crate::error::SERVER_URL });
        }
        let key = self.record.key(false)?;
        let mut header = Header::typ(POOL_QUERY_TYP).with_key(&key.public_key());
        if token.is_none() {
            header = header.with_kid(&self.record.registration()?.instance);
        }
        let time = self.record.time.estimate(now);
        let query = PoolQuery {
            protocol: PROTOCOL,
            time,
            token: token.map(input::typed::token),
            tag: tag.map(str::to_owned),
            user: self.record.user.clone(),
            label: self.record.label.clone(),
            host: self.record.host_name().unwrap_or_default(),
        };
        let invalid = |error| AgentError::invalid("the query", error);
        let signed = Jws::sign(key, header, &serde_json::to_vec(&query).map_err(invalid)?)?;
        let body = serde_json::to_vec(&signed).map_err(invalid)?;
        let timeout_ms = self.timeout_ms.clamp(1, crate::exchange::ATTEMPT);
        Ok(Request { url: self.url().to_owned(), body, time, or_later: false, timeout_ms })
    }
}
