//! `If-Match` (RFC 9110, 13.1.1). The check and the change are one step, so only one of two callers wins.

use super::{AdminReply, AdminRequest, CustomerKey, CustomerRequest, Reply, Request, SalesRequest, execute};
use crate::caller::Caller;
use crate::fingerprint::fingerprint;
use crate::orders::{OrderAction, SetLicense, SetPolicy, apply_order, buyer_of};
use crate::refusal::{CentralError, Result, refused};
use crate::store::{Change, Snapshot};
use documents::RefusalReason;

/// The entity tag of a record that is shown like this.
pub fn entity_tag(shown: &Reply) -> String {
    format!("\"{}\"", hex::encode(&fingerprint(shown).0[..16]))
}

fn showing_customer(name: &str) -> Request {
    CustomerRequest::Show(CustomerKey::Name(name.to_owned())).into()
}

fn unsupported() -> CentralError {
    refused(RefusalReason::Invalid, "this call does not support If-Match; leave it out")
}

/// The request that shows the record which `request` changes.
fn showing(snapshot: &Snapshot, request: &Request) -> Result<Request> {
    use {AdminRequest as R, OrderAction as O};
    let request = match request {
        Request::Admin(request) => request,
        Request::Customer(CustomerRequest::SetDetails(key, _)) => return Ok(CustomerRequest::Show(key.clone()).into()),
        Request::Customer(CustomerRequest::Move { smart_account, .. }) => return Ok(showing_customer(smart_account)),
        _ => return Err(unsupported()),
    };
    if let Some(booking) = request.booking() {
        return Ok(match booking.action {
            O::Add(sale) => showing_customer(&buyer_of(snapshot, &sale)?.smart_account),
            O::Renew(order, _) | O::Change(order, _) | O::Cancel(order, _) => R::ShowOrder { order }.into(),
            O::Subscription(order, _) => Request::ShowSubscription { order },
        });
    }
    Ok(match request {
        R::RenameAccount { smart_account, .. }
        | R::DeleteAccount { smart_account }
        | R::RenameVirtualAccount { smart_account, .. }
        | R::DeleteVirtualAccount { smart_account, .. }
        | R::SetOfflineTerms { smart_account, .. }
        | R::SetLicense(SetLicense { smart_account, .. })
        | R::SetPolicy(SetPolicy { smart_account, .. })
        | R::Sales(SalesRequest::FollowCatalog { smart_account, .. }) => showing_customer(smart_account),
        R::Sales(SalesRequest::SetCatalog(_) | SalesRequest::RemoveFromCatalog { .. }) => {
            R::Sales(SalesRequest::Catalog).into()
        }
        _ => return Err(unsupported()),
    })
}

pub fn if_match(
    snapshot: &Snapshot,
    caller: &Caller,
    tags: &[String],
    request: Request,
    change: &mut Change,
) -> Result<Reply> {
    let current = entity_tag(&execute(snapshot, caller, showing(snapshot, &request)?, change)?);
    if tags.iter().any(|tag| tag == "*" || *tag == current) {
        return execute(snapshot, caller, request, change);
    }
    // A request with a reference may itself have changed the record, and lost its answer.
    if let Request::Admin(request) = &request
        && let Some(asked) = request.booking()
    {
        match apply_order(snapshot, asked, &mut change.clone()) {
            Ok(first) if first.repeated => return Ok(AdminReply::Order(first).into()),
            Ok(_) | Err(CentralError::Refused(_)) => {}
            Err(failure) => return Err(failure),
        }
    }
    let message = "it has changed since you read it. Nothing was done; read it again, and send its new ETag";
    Err(refused(RefusalReason::Changed, message))
}
