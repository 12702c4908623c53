//! `If-Match` (RFC 9110, 13.1.1). The check and the change are one step, so only one of two callers wins.

use super::{AdminReply, AdminRequest, SalesRequest, carry_out};
use crate::caller::Caller;
use crate::fingerprint::fingerprint;
use crate::orders::{OrderAction, SetLicense, SetPolicy, apply_order, buyer_of};
use crate::refusal::{CentralError, Result, refused};
use crate::store::{Change, Snapshot};
use documents::RefusalReason;

/// The entity tag of a record that is shown like this.
pub fn entity_tag(shown: &AdminReply) -> String {
    format!("\"{}\"", hex::encode(&fingerprint(shown).0[..16]))
}

/// The request that shows the record which `request` changes.
fn showing(snapshot: &Snapshot, request: &AdminRequest) -> Result<AdminRequest> {
    use {AdminRequest as R, OrderAction as O};
    if let Some(booking) = request.booking() {
        return Ok(match booking.action {
            O::Add(sale) => {
                R::Sales(SalesRequest::Customer { smart_account: buyer_of(snapshot, &sale)?.smart_account })
            }
            O::Renew(order, _) | O::Change(order, _) | O::Cancel(order, _) => R::ShowOrder { order },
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
        | R::Sales(SalesRequest::FollowCatalog { smart_account, .. }) => {
            R::Sales(SalesRequest::Customer { smart_account: smart_account.clone() })
        }
        R::Sales(SalesRequest::SetCatalog(_) | SalesRequest::RemoveFromCatalog { .. }) => {
            R::Sales(SalesRequest::Catalog)
        }
        _ => return Err(refused(RefusalReason::Invalid, "this call does not support If-Match; leave it out")),
    })
}

pub fn if_match(
    snapshot: &Snapshot,
    caller: &Caller,
    tags: &[String],
    request: AdminRequest,
    change: &mut Change,
) -> Result<AdminReply> {
    let current = entity_tag(&carry_out(snapshot, caller, showing(snapshot, &request)?, change)?);
    if tags.iter().any(|tag| tag == "*" || *tag == current) {
        return carry_out(snapshot, caller, request, change);
    }
    // A request with a reference may itself have changed the record, and lost its answer.
    if let Some(asked) = request.booking() {
        match apply_order(snapshot, asked, &mut change.clone()) {
            Ok(first) if first.repeated => return Ok(AdminReply::Order(first)),
            Ok(_) | Err(CentralError::Refused(_)) => {}
            Err(failure) => return Err(failure),
        }
    }
    let message = "it has changed since you read it. Nothing was done; read it again, and send its new ETag";
    Err(refused(RefusalReason::Changed, message))
}
