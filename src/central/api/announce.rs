//! The event that each request causes.

use super::{AdminReply, AdminRequest, SalesReply, SalesRequest};
use crate::store::CentralEvent;

impl CentralEvent {
    /// The event for a request, if it turns out to change something. [`Self::with`] completes it.
    pub(crate) fn of(request: &AdminRequest) -> Option<Self> {
        use AdminRequest as R;
        let plain = |kind: &str| Self { kind: kind.to_owned(), ..Self::default() };
        let license = |smart: &str, va| Self::about("license-changed", smart, Some(va));
        Some(match request {
            R::RenameAccount { name, .. } => Self::about("customer-renamed", name, None),
            R::DeleteAccount { smart_account } => Self::about("customer-deleted", smart_account, None),
            R::RenameVirtualAccount { smart_account, name, .. } => {
                Self::about("virtual-account-renamed", smart_account, Some(name))
            }
            R::DeleteVirtualAccount { smart_account, virtual_account } => {
                Self::about("virtual-account-deleted", smart_account, Some(virtual_account))
            }
            R::Order(_) | R::Book(_) => plain(request.booking()?.action.names().1),
            R::Entitle(asked) => license(&asked.smart_account, &asked.virtual_account),
            R::SetLicense(asked) => license(&asked.smart_account, &asked.virtual_account),
            R::SetPolicy(asked) => license(&asked.smart_account, &asked.virtual_account),
            R::Sales(SalesRequest::FollowCatalog { smart_account, virtual_account, .. }) => {
                license(smart_account, virtual_account)
            }
            R::Sales(SalesRequest::SetCatalog(_) | SalesRequest::RemoveFromCatalog { .. }) => plain("catalog-changed"),
            _ => return None,
        })
    }

    pub(crate) fn with(mut self, reply: &AdminReply) -> Self {
        let done: &str = match reply {
            AdminReply::Order(reply) => {
                self = Self::about(&self.kind, &reply.order.smart_account, Some(&reply.order.virtual_account));
                (self.order, self.reference) = (Some(reply.order.id.clone()), reply.order.reference.clone());
                &reply.done
            }
            AdminReply::Sales(SalesReply::Reach(reach)) => &reach.done,
            AdminReply::Done(done) => done,
            _ => "",
        };
        Self { message: done.lines().next().unwrap_or_default().to_owned(), ..self }
    }
}
