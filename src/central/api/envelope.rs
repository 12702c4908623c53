//! Every request to central, and every reply. They wrap [`AdminRequest`] and [`AdminReply`], which cannot grow.

use super::{AdminReply, AdminRequest, CustomerReply, CustomerRequest, ShopRequest};
use crate::events::Event;
use crate::orders::Booking;
use crate::refusal::{Result, refused};
use documents::RefusalReason;
use serde::{Deserialize, Serialize};

/// A request to central. An [`AdminRequest`] keeps its own JSON, to which stored idempotency keys are bound.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
#[allow(clippy::large_enum_variant)] // No larger than the request that it wraps.
pub enum Request {
    Customer(CustomerRequest),
    /// Replies with the first order of the subscription to which the named order belongs.
    ShowSubscription {
        order: String,
    },
    /// The events with a higher number, oldest first.
    EventFeed {
        after: u64,
        limit: u64,
    },
    /// See [`AdminRequest::Once`].
    Keyed {
        key: String,
        request: Box<Self>,
    },
    /// See [`ShopRequest::IfMatch`].
    Conditional {
        tags: Vec<String>,
        request: Box<Self>,
    },
    #[serde(untagged)]
    Admin(AdminRequest),
}

/// The reply to a [`Request`].
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Reply {
    Customer(CustomerReply),
    EventFeed(Vec<Event>),
    #[serde(untagged)]
    Admin(AdminReply),
}

impl Request {
    /// The same request, carried out once for this idempotency key.
    pub(crate) fn once(self, key: String) -> Self {
        match self {
            Self::Admin(request) => AdminRequest::Once { key, request: request.into() }.into(),
            request => Self::Keyed { key, request: request.into() },
        }
    }

    /// The same request, carried out only if its record has one of these entity tags.
    pub(crate) fn if_match(self, tags: Vec<String>) -> Self {
        match self {
            Self::Admin(request) => ShopRequest::IfMatch { tags, request: request.into() }.into(),
            request => Self::Conditional { tags, request: request.into() },
        }
    }

    /// Whether it changes nothing, and so need not wait for other changes.
    pub(crate) const fn only_reads(&self) -> bool {
        match self {
            Self::Customer(request) => request.only_reads(),
            Self::ShowSubscription { .. } | Self::EventFeed { .. } => true,
            Self::Keyed { .. } | Self::Conditional { .. } => false,
            Self::Admin(request) => request.only_reads(),
        }
    }
}

impl Reply {
    /// For the reply to an [`AdminRequest`].
    pub(crate) fn into_admin(self) -> Result<AdminReply> {
        match self {
            Self::Admin(reply) => Ok(reply),
            _ => Err(refused(RefusalReason::Invalid, "this reply needs a newer version of licraft")),
        }
    }
}

impl From<AdminRequest> for Request {
    fn from(request: AdminRequest) -> Self {
        Self::Admin(request)
    }
}

impl From<ShopRequest> for Request {
    fn from(request: ShopRequest) -> Self {
        Self::Admin(request.into())
    }
}

impl From<Booking> for Request {
    fn from(booking: Booking) -> Self {
        Self::Admin(booking.into())
    }
}

impl From<CustomerRequest> for Request {
    fn from(request: CustomerRequest) -> Self {
        Self::Customer(request)
    }
}

impl From<AdminReply> for Reply {
    fn from(reply: AdminReply) -> Self {
        Self::Admin(reply)
    }
}
