//! What a vendor needs beside orders: all about one customer, the catalog, and what is due.

use super::AdminReply;
use crate::caller::Caller;
use crate::customers::{Customer, Happening, Renewals, customer_history, list_renewals, show_customer};
use crate::orders::{
    CatalogRow, Reach, SetCatalog, follow_catalog, list_catalog, load_book, remove_from_catalog, set_catalog,
};
use crate::refusal::Result;
use crate::store::{Change, Snapshot};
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

pub fn sales(snapshot: &Snapshot, caller: &Caller, request: SalesRequest, change: &mut Change) -> Result<AdminReply> {
    use SalesRequest as R;
    let now = change.now;
    Ok(AdminReply::Sales(match request {
        R::Customer { smart_account } => {
            SalesReply::Customer(show_customer(snapshot, caller, &smart_account, now)?.into())
        }
        R::History { smart_account } => SalesReply::History(customer_history(snapshot, caller, &smart_account, now)?),
        R::Catalog => SalesReply::Catalog(list_catalog(snapshot)?),
        R::SetCatalog(asked) if asked.dry_run => SalesReply::Reach(set_catalog(snapshot, asked, &mut change.clone())?),
        R::SetCatalog(asked) => SalesReply::Reach(set_catalog(snapshot, asked, change)?),
        R::RemoveFromCatalog { tag } => return remove_from_catalog(snapshot, &tag, change).map(AdminReply::Done),
        R::FollowCatalog { smart_account, virtual_account, tag } => {
            return follow_catalog(snapshot, &load_book(snapshot, &smart_account, &virtual_account)?, &tag, change)
                .map(AdminReply::Done);
        }
        R::Renewals { days } => SalesReply::Renewals(list_renewals(snapshot, caller, days)?),
    }))
}
