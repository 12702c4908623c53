//! What a vendor needs beside orders: all about one customer, the catalog, and what is due.

mod catalog;
mod customer;
mod renewals;
mod unmet;

pub use catalog::{CatalogRow, Exception, Reach, SetCatalog};
pub use customer::{Balance, Customer, Happening};
pub use renewals::{Ending, OverUsed, RENEWAL_DAYS, Renewals};
pub use unmet::Unmet;
pub(crate) use unmet::{Shortfalls, shortfalls_key};

use crate::admin::{AdminReply, Caller};
use crate::change::Change;
use crate::refusal::Result;
use crate::service::Service;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(clippy::large_enum_variant)] // No larger than the request that wraps it.
pub enum SalesRequest {
    Customer {
        smart_account: String,
    },
    /// What has happened to a customer, newest first.
    History {
        smart_account: String,
    },
    Catalog,
    SetCatalog(SetCatalog),
    /// Allowed only for a license that no customer has.
    RemoveFromCatalog {
        tag: String,
    },
    /// Ends the exceptions of a customer's license.
    FollowCatalog {
        smart_account: String,
        virtual_account: String,
        tag: String,
    },
    Renewals {
        days: u64,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SalesReply {
    Customer(Box<Customer>),
    History(Vec<Happening>),
    Catalog(Vec<CatalogRow>),
    Reach(Reach),
    Renewals(Renewals),
}

impl SalesRequest {
    /// Whether a user of one customer may ask it. The catalog would show what others have.
    pub(crate) const fn is_for_customers(&self) -> bool {
        matches!(self, Self::Customer { .. } | Self::History { .. } | Self::Renewals { .. })
    }
}

impl Service {
    pub(crate) fn sales(&self, caller: &Caller, request: SalesRequest, change: &mut Change) -> Result<AdminReply> {
        use SalesRequest as R;
        let now = change.now;
        Ok(AdminReply::Sales(match request {
            R::Customer { smart_account } => {
                SalesReply::Customer(self.show_customer(caller, &smart_account, now)?.into())
            }
            R::History { smart_account } => SalesReply::History(self.customer_history(caller, &smart_account, now)?),
            R::Catalog => SalesReply::Catalog(self.list_catalog()?),
            R::SetCatalog(asked) if asked.dry_run => {
                SalesReply::Reach(self.set_catalog(asked, &mut self.begin(&caller.actor)?)?)
            }
            R::SetCatalog(asked) => SalesReply::Reach(self.set_catalog(asked, change)?),
            R::RemoveFromCatalog { tag } => return self.remove_from_catalog(&tag, change),
            R::FollowCatalog { smart_account, virtual_account, tag } => {
                return self.follow_catalog(&self.book(&smart_account, &virtual_account)?, &tag, change);
            }
            R::Renewals { days } => SalesReply::Renewals(self.renewals(caller, days, now)?),
        }))
    }
}
