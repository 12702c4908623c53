//! `If-Match` (RFC 9110, 13.1.1). The check and the change are one step, so only one of two callers wins.

use super::{CustomerKey, Plan, Reply, Request};
use crate::refusal::{CentralError, Result, refused};
use crate::sales::{apply_order, buyer_of};
use crate::store::Snapshot;
use documents::RefusalReason;
use orders::{Booking, OrderAction, fingerprint};

/// The entity tag of a record that is shown like this.
pub fn entity_tag(shown: &Reply) -> String {
    format!("\"{}\"", hex::encode(&fingerprint(shown).0[..16]))
}

/// The record that a request changes, and whose entity tag its condition names.
pub enum Record {
    Customer(CustomerKey),
    Catalog,
    /// The order or the subscription that a booking changes. For a new order, its customer.
    Booked(Box<Booking>),
}

impl Record {
    pub fn customer(name: &str) -> Self {
        Self::Customer(CustomerKey::Name(name.to_owned()))
    }

    /// The request that shows the record.
    fn showing(&self, snapshot: &Snapshot) -> Result<Request> {
        use OrderAction as A;
        Ok(match self {
            Self::Customer(key) => Request::ShowCustomer(key.clone()),
            Self::Catalog => Request::Catalog,
            Self::Booked(booking) => match booking.action.clone() {
                A::Add(sale) => Self::customer(&buyer_of(snapshot, &sale)?.smart_account).showing(snapshot)?,
                A::Subscription(order, _) | A::Set(order, _) => Request::ShowSubscription { order },
                action => Request::ShowOrder { order: action.subject().unwrap_or_default().to_owned() },
            },
        })
    }
}

/// Runs `plan` only if its record has one of these entity tags.
pub fn if_match<'a>(tags: &'a [String], mut plan: Plan<'a>) -> Plan<'a> {
    Plan::write(plan.access.wrapped(), move |snapshot, caller, change| {
        let Some(record) = plan.record.take() else {
            return Err(refused(RefusalReason::Invalid, "this call does not support If-Match; leave it out"));
        };
        let current = entity_tag(&record.showing(snapshot)?.plan().run(snapshot, caller, change)?);
        if tags.iter().any(|tag| tag == "*" || *tag == current) {
            return plan.run(snapshot, caller, change);
        }
        // A request with a reference may itself have changed the record, and lost its answer.
        if let Record::Booked(booking) = record {
            match apply_order(snapshot, *booking, &mut change.clone()) {
                Ok(first) if first.repeated => return Ok(Reply::Order(first)),
                Ok(_) | Err(CentralError::Refused(_)) => {}
                Err(failure) => return Err(failure),
            }
        }
        let message = "it has changed since you read it. Nothing was done; read it again, and send its new ETag";
        Err(refused(RefusalReason::Changed, message))
    })
}
