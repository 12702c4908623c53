//! Finds and adds customers for requests.

use crate::caller::Caller;
use crate::customers::{CustomerRow, customer_row};
use crate::refusal::{Result, refused};
use crate::store::{Change, CustomerDetails, SmartAccount, Snapshot, create_account};
use documents::RefusalReason;
use serde::{Deserialize, Serialize};

/// How a request names a customer.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CustomerKey {
    Id(u64),
    Name(String),
}

/// A list with the customer that has this external id, or an empty one.
pub(super) fn find_customer(snapshot: &Snapshot, caller: &Caller, external_id: &str) -> Result<Vec<CustomerRow>> {
    let found = visible(caller, snapshot.smart_account_by_external_id(external_id)?);
    found.into_iter().map(|customer| customer_row(snapshot, customer)).collect()
}

pub(super) fn list_details(snapshot: &Snapshot, caller: &Caller, ids: &[u64]) -> Result<Vec<CustomerDetails>> {
    let details = ids.iter().map(|id| {
        let found = visible(caller, snapshot.smart_account_by_id(*id)?);
        Ok(found.map(|customer| customer.details).unwrap_or_default())
    });
    details.collect()
}

fn visible(caller: &Caller, found: Option<SmartAccount>) -> Option<SmartAccount> {
    found.filter(|customer| caller.sees(&customer.name))
}

impl CustomerKey {
    /// A caller does not learn whether another customer exists.
    pub(crate) fn find(&self, snapshot: &Snapshot, caller: &Caller) -> Result<SmartAccount> {
        match self {
            Self::Name(name) => snapshot.smart_account_for(caller, name),
            Self::Id(id) => {
                let message = format!("no customer has the id {id}; see GET /customers");
                let found = visible(caller, snapshot.smart_account_by_id(*id)?);
                found.ok_or_else(|| refused(RefusalReason::NotFound, message))
            }
        }
    }
}

pub(super) fn add_customer(
    snapshot: &Snapshot,
    name: &str,
    virtual_accounts: &[String],
    details: CustomerDetails,
    change: &mut Change,
) -> Result<CustomerRow> {
    let key = SmartAccount::key(name);
    if let Some(SmartAccount { id, .. }) = snapshot.get(&key)? {
        return Err(refused(RefusalReason::Exists, format!("there already is the customer {name}, with id {id}")));
    }
    let mut virtual_accounts = virtual_accounts.to_vec();
    virtual_accounts.sort();
    virtual_accounts.dedup();
    // The customer gets its id before its virtual accounts.
    let id = change.meta.last_id + 1;
    create_account(snapshot, name, &virtual_accounts, details, change)?;
    let details = change.batch.get::<SmartAccount>(&key)?.map(|added| added.details).unwrap_or_default();
    Ok(CustomerRow { id, name: name.to_owned(), created: change.now, virtual_accounts, details })
}
