//! Which requests each kind of caller may make.

use super::{AdminRequest, Request, SalesRequest, ShopRequest};
use crate::caller::Caller;
use crate::refusal::{Result, refused};
use documents::RefusalReason;

pub fn check_rights(caller: &Caller, request: &Request) -> Result<()> {
    let denied = || refused(RefusalReason::Denied, format!("{} can only view one smart account", caller.actor));
    (caller.smart_account.is_none() || is_for_customers(request)).then_some(()).ok_or_else(denied)
}

fn is_for_customers(request: &Request) -> bool {
    use AdminRequest as R;
    let request = match request {
        Request::Admin(request) => request,
        Request::Customer(request) => return request.only_reads(),
        Request::ShowSubscription { .. } => return true,
        Request::EventFeed { .. } | Request::Keyed { .. } | Request::Conditional { .. } => return false,
    };
    let looks = matches!(
        request,
        R::Metered
            | R::ListAccounts
            | R::ListServers { .. }
            | R::Orders { .. }
            | R::OrderBook(_)
            | R::ShowOrder { .. }
            | R::Answer { .. }
            | R::CheckResponse { .. }
    );
    looks
        || matches!(request, R::Shop(asked) if asked.is_for_customers())
        || matches!(request, R::Sales(asked) if asked.is_for_customers())
}

/// A billing system manages customers and orders, and creates the codes with which new customers register.
pub fn is_for_billing(request: &Request) -> bool {
    match request {
        Request::Admin(request) => is_admin_request_for_billing(request),
        Request::Keyed { request, .. } | Request::Conditional { request, .. } => is_for_billing(request),
        Request::Customer(_) | Request::ShowSubscription { .. } | Request::EventFeed { .. } => true,
    }
}

fn is_admin_request_for_billing(request: &AdminRequest) -> bool {
    use {AdminRequest as R, SalesRequest as Sales, ShopRequest as Shop};
    match request {
        R::Once { request, .. } | R::Shop(Shop::IfMatch { request, .. }) => is_admin_request_for_billing(request),
        R::CreateAccount { .. }
        | R::RenameAccount { .. }
        | R::DeleteAccount { .. }
        | R::RenameVirtualAccount { .. }
        | R::DeleteVirtualAccount { .. }
        | R::ListAccounts
        | R::SetLicense(_)
        | R::SetPolicy(_)
        | R::Order(_)
        | R::Book(_)
        | R::ShowOrder { .. }
        | R::OrderBook(_)
        | R::Orders { .. }
        | R::Metered
        | R::Events
        | R::Sales(Sales::Customer { .. } | Sales::Catalog | Sales::FollowCatalog { .. } | Sales::Renewals { .. })
        | R::Shop(Shop::Customers { .. } | Shop::Customer { .. } | Shop::AddCustomer { .. })
        | R::Shop(Shop::AddCode { .. } | Shop::Events { .. }) => true,
        _ => false,
    }
}
