//! The pool query: free seats, holders and the queue of a product's own virtual account.
//!
//! The response grants nothing, so it has no signature, and the query changes no state on either side.

use crate::exchange::Job;
use crate::message::{LicenseAnswer, PROTOCOL};
use crate::record::Record;
use crate::{AgentError, Core, Now, Request};
use crypto::jws::{Header, Jws};
use serde::{Deserialize, Serialize};

/// The `typ` of a query's header.
pub const POOL_QUERY_TYP: &str = "licraft-pool-query";

/// The payload of a query.
#[derive(Debug, Default, Serialize, Deserialize)]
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
    /// All licenses with [`PoolStatus::available`], and without holders. The other fields are only for such a query.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub summary: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub software_version: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release_date: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_machines: Vec<String>,
}

/// What a query asks for.
#[derive(Clone, Copy, Debug)]
pub enum Detail<'a> {
    /// The seats with their holders, of all licenses or of this one.
    Seats(Option<&'a str>),
    Summary,
}

/// A license that the customer owns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Availability {
    pub tag: String,
    pub name: String,
    pub owned: u64,
    /// How many a new checkout would get now, without waiting and without overage.
    pub free: u64,
}

impl Availability {
    /// The licenses that a stored state has borrowed. It is not verified, because the list grants nothing.
    #[doc(hidden)]
    pub fn borrowed(state: &[u8], now: Now) -> Result<Vec<Self>, AgentError> {
        let record = Record::read(state)?;
        let time = record.time.at(now);
        let borrowed = record.licenses().iter().filter(|license| license.borrowed_until > Some(time));
        let entry = |license: &LicenseAnswer<'_>| Self {
            tag: license.tag.to_string(),
            name: license.name.to_string(),
            owned: license.count,
            free: license.count,
        };
        Ok(borrowed.map(entry).collect())
    }
}

impl From<PoolStatus> for Availability {
    fn from(pool: PoolStatus) -> Self {
        let allowed = pool.own_limit.map_or(u64::MAX, |own| own.limit.saturating_sub(own.in_use));
        let free = pool.available.unwrap_or(pool.free.min(allowed));
        Self { tag: pool.tag, name: pool.name, owned: pool.purchased, free }
    }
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
    /// In a summary: what a new checkout of the sender would get.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub available: Option<u64>,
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
    /// The token for a query, unless the product is registered.
    #[doc(hidden)]
    #[must_use]
    pub fn query_token(&self) -> Option<String> {
        if self.record.registration.is_some() { None } else { self.default_token.clone() }
    }

    /// A `time` request for a sender whose clock has turned out to be wrong, and the hash that its response must have.
    #[doc(hidden)]
    pub fn time_query(&mut self, token: Option<&str>, now: Now) -> Result<(Request, [u8; 32]), AgentError> {
        self.now = now;
        let job = token.map_or(Job::Numbered, |token| Job::Report(Some(input::typed::token(token))));
        let (body, hash) = self.signed(&job, self.time_question(&job), false)?;
        let time = self.record.time.newest;
        let timeout_ms = self.timeout_ms.clamp(1, crate::exchange::ATTEMPT);
        Ok((Request { url: self.url().to_owned(), body, time, or_later: true, timeout_ms }, hash))
    }

    /// Takes the response to that request.
    #[doc(hidden)]
    pub fn take_time(&mut self, body: &[u8], request: &[u8; 32], now: Now) -> Result<(), AgentError> {
        let signed = serde_json::from_slice(body).map_err(crate::trust::untrusted)?;
        let answer = self.verify(signed, request, self.record.registration.is_none())?.answer;
        self.record.time.learn(answer.time, answer.confirmed_time, now);
        Ok(())
    }

    /// The query, which any URL can take. Without a `token`, the product must be registered.
    #[doc(hidden)]
    pub fn pool_query(&self, token: Option<&str>, detail: Detail<'_>, now: Now) -> Result<Request, AgentError> {
        if self.record.urls.is_empty() {
            return Err(AgentError::Incomplete { what: crate::error::SERVER_URL });
        }
        let key = self.record.key(false)?;
        let mut header = Header::typ(POOL_QUERY_TYP).with_key(&key.public_key());
        if token.is_none() {
            header = header.with_kid(&self.record.registration()?.instance);
        }
        let time = self.record.time.estimate(now);
        let mut query = PoolQuery {
            protocol: PROTOCOL,
            time,
            token: token.map(input::typed::token),
            user: self.record.user.clone(),
            label: self.record.label.clone(),
            host: self.record.host_name().unwrap_or_default(),
            ..PoolQuery::default()
        };
        match detail {
            Detail::Seats(tag) => query.tag = tag.map(str::to_owned),
            Detail::Summary => {
                query.summary = true;
                (query.software_version, query.release_date) = self.record.own_release.clone();
                query.machine = self.record.machine();
                query.former_machines = self.record.former_machines();
            }
        }
        let invalid = |error| AgentError::invalid("the query", error);
        let signed = Jws::sign(key, header, &serde_json::to_vec(&query).map_err(invalid)?)?;
        let body = serde_json::to_vec(&signed).map_err(invalid)?;
        let timeout_ms = self.timeout_ms.clamp(1, crate::exchange::ATTEMPT);
        Ok(Request { url: self.url().to_owned(), body, time, or_later: false, timeout_ms })
    }
}
