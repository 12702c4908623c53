//! The requests about a customer's details, and about moving its sites.

use super::{AdminReply, Reply};
use crate::caller::Caller;
use crate::customers::{
    Customer, CustomerRow, Destination, create_account, customer_row, list_customers, move_site, set_details,
    show_customer,
};
use crate::refusal::{Result, refused};
use crate::store::{Change, CustomerDetails, SmartAccount, Snapshot, Window, WithDetails};
use documents::RefusalReason;
use serde::{Deserialize, Serialize};

/// How a request names a customer.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum CustomerKey {
    Id(u64),
    Name(String),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum CustomerRequest {
    /// Those with a higher id, in the order of the ids.
    List {
        after: u64,
    },
    /// A list with the customer that has this external id, or an empty one.
    Find {
        external_id: String,
    },
    /// The details of the customers with these ids, in the same order.
    Details {
        ids: Vec<u64>,
    },
    Show(CustomerKey),
    /// Refuses a name that exists.
    Add {
        name: String,
        virtual_accounts: Vec<String>,
        details: CustomerDetails,
    },
    SetDetails(CustomerKey, CustomerDetails),
    Move {
        smart_account: String,
        virtual_account: String,
        destination: Destination,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum CustomerReply {
    Customers(Vec<WithDetails<CustomerRow>>),
    Details(Vec<CustomerDetails>),
    Customer(Box<WithDetails<Customer>>),
    Added(WithDetails<CustomerRow>),
}

impl CustomerRequest {
    pub(super) const fn only_reads(&self) -> bool {
        matches!(self, Self::List { .. } | Self::Find { .. } | Self::Details { .. } | Self::Show(_))
    }
}

impl CustomerKey {
    /// A caller does not learn whether another customer exists.
    pub(crate) fn find(&self, snapshot: &Snapshot, caller: &Caller) -> Result<SmartAccount> {
        match self {
            Self::Name(name) => snapshot.smart_account_for(caller, name),
            Self::Id(id) => {
                let message = format!("no customer has the id {id}; see GET /customers");
                let found = snapshot.smart_account_by_id(*id)?.filter(|customer| caller.sees(&customer.name));
                found.ok_or_else(|| refused(RefusalReason::NotFound, message))
            }
        }
    }
}

pub fn customer(snapshot: &Snapshot, caller: &Caller, request: CustomerRequest, change: &mut Change) -> Result<Reply> {
    use CustomerRequest as R;
    let visible = |found: Option<SmartAccount>| found.filter(|customer| caller.sees(&customer.name));
    let done = |text| AdminReply::Done(text).into();
    Ok(Reply::Customer(match request {
        R::List { after } => CustomerReply::Customers(list_customers(snapshot, caller, after, Window::ALL)?.rows),
        R::Find { external_id } => {
            let found = visible(snapshot.smart_account_by_external_id(&external_id)?).into_iter();
            CustomerReply::Customers(found.map(|customer| customer_row(snapshot, customer)).collect::<Result<_>>()?)
        }
        R::Details { ids } => {
            let details =
                |id| Ok(visible(snapshot.smart_account_by_id(id)?).map(|found| found.details).unwrap_or_default());
            CustomerReply::Details(ids.into_iter().map(details).collect::<Result<_>>()?)
        }
        R::Show(key) => {
            let SmartAccount { name, details, .. } = key.find(snapshot, caller)?;
            let record = show_customer(snapshot, caller, &name, change.now)?;
            CustomerReply::Customer(WithDetails { record, details }.into())
        }
        R::Add { name, virtual_accounts, details } => {
            CustomerReply::Added(add_customer(snapshot, name, virtual_accounts, details, change)?)
        }
        R::SetDetails(key, details) => {
            return set_details(snapshot, key.find(snapshot, caller)?, details, change).map(done);
        }
        R::Move { smart_account, virtual_account, destination } => {
            return move_site(snapshot, (&smart_account, &virtual_account), &destination, change).map(done);
        }
    }))
}

pub(super) fn add_customer(
    snapshot: &Snapshot,
    name: String,
    mut virtual_accounts: Vec<String>,
    details: CustomerDetails,
    change: &mut Change,
) -> Result<WithDetails<CustomerRow>> {
    let key = SmartAccount::key(&name);
    if let Some(SmartAccount { id, .. }) = snapshot.get(&key)? {
        return Err(refused(RefusalReason::Exists, format!("there already is the customer {name}, with id {id}")));
    }
    virtual_accounts.sort();
    virtual_accounts.dedup();
    // The customer gets its id before its virtual accounts.
    let id = change.meta.last_id + 1;
    create_account(snapshot, &name, &virtual_accounts, details, change)?;
    let details = change.batch.get::<SmartAccount>(&key)?.map(|added| added.details).unwrap_or_default();
    Ok(WithDetails { record: CustomerRow { id, name, created: change.now, virtual_accounts }, details })
}
