//! Lets a request name its customer by the external ID wherever it takes a name.

use super::{CustomerKey, Plan, Request, once};
use orders::{Booking, OrderAction};

impl Request {
    /// As [`Self::plan`], with the names of the customers that the request means.
    pub(super) fn plan_by_name(&self) -> Plan<'_> {
        // A key stays bound to the request as it was sent, because the first attempt may have renamed the customer.
        if let Self::Keyed { key, request } = self {
            return once(key, request.digest(), request.plan_by_name());
        }
        let plan = self.plan();
        let by_name = Plan::write(plan.access, |snapshot, caller, change| {
            let mut request = self.clone();
            for name in request.customer_names() {
                *name = snapshot.customer_name(caller, name)?;
            }
            request.plan().run(snapshot, caller, change)
        });
        by_name.dry_run(plan.only_reads)
    }

    fn customer_names(&mut self) -> Vec<&mut String> {
        match self {
            Self::Conditional { request, .. } => request.customer_names(),
            Self::CreateAccount { smart_account, .. }
            | Self::RenameAccount { smart_account, .. }
            | Self::DeleteAccount { smart_account }
            | Self::RenameVirtualAccount { smart_account, .. }
            | Self::DeleteVirtualAccount { smart_account, .. }
            | Self::CreateRegistration { smart_account, .. }
            | Self::SetOfflineTerms { smart_account, .. }
            | Self::AddCode { smart_account, .. }
            | Self::ShowPlainCustomer { smart_account }
            | Self::CustomerHistory { smart_account }
            | Self::FollowCatalog { smart_account, .. }
            | Self::ShowCustomer(CustomerKey::Name(smart_account))
            | Self::SetDetails(CustomerKey::Name(smart_account), _) => vec![smart_account],
            Self::Orders { smart_account, .. }
            | Self::CreateUser { smart_account, .. }
            | Self::CreateToken { smart_account, .. }
            | Self::LicenseFiles { customer: smart_account, .. }
            | Self::Subscriptions { customer: smart_account } => smart_account.iter_mut().collect(),
            Self::MoveSite { smart_account, destination, .. } => vec![smart_account, &mut destination.to],
            Self::SetLicense(license) => vec![&mut license.smart_account],
            Self::SetPolicy(policy) => vec![&mut policy.smart_account],
            Self::SetOldLicense(old) => old.smart_account.iter_mut().collect(),
            Self::OrderBook(wanted) => wanted.smart_account.iter_mut().collect(),
            Self::Book(Booking { action: OrderAction::Add(order), .. }) => vec![&mut order.smart_account],
            _ => Vec::new(),
        }
    }
}
