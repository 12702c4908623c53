//! Finds the subscription that a whole state is about. A new one gets its first order, and perhaps a new customer.

use super::apply::refuse_former_name;
use super::{StoredBook, book_of, find_reference, subscription_book};
use crate::caller::Caller;
use crate::refusal::{CentralError, Refusal, Result, check_text, invalid};
use crate::store::{
    Change, CustomerDetails, FormerName, SmartAccount, Snapshot, VirtualAccount, create_account, new_virtual_account,
};
use documents::RefusalReason;
use orders::{OrderRecord, SubscriptionState};

/// The book of the subscription with this ID, and the index of its first order. A new subscription has none yet.
pub fn subscriber(
    snapshot: &Snapshot,
    id: &str,
    state: &SubscriptionState,
    change: &mut Change,
    warnings: &mut Vec<String>,
) -> Result<(StoredBook, Option<usize>)> {
    if OrderRecord::number_of(id).is_none() && find_reference(snapshot, id)?.is_none() {
        let customer = customer(snapshot, state, change, warnings)?;
        return Ok((book_for(snapshot, &customer, state, change)?, None));
    }
    let (book, first) = subscription_book(snapshot, id)?;
    let SmartAccount { id: owner, name, details, .. } = snapshot.smart_account(&book.account.smart_account)?;
    // Beside an external ID, the name is only for a new customer.
    let is_other_customer = match state.customer.as_ref().or(state.customer_name.as_ref()) {
        Some(given) if Some(given) != details.external_id.as_ref() && *given != name => {
            let is_taken = snapshot.smart_account_by_id_or_name(given)?.is_some();
            is_taken || !FormerName::Customer(given).holders(snapshot)?.contains(&owner)
        }
        _ => false,
    };
    if is_other_customer || state.virtual_account.as_ref().is_some_and(|site| *site != book.account.name) {
        let external_id = details.external_id.filter(|id| *id != name).map(|id| format!(" (external ID {id})"));
        let message = format!(
            "subscription {id} belongs to {}{}. Nothing was changed; check the customer, or use a new subscription ID",
            book.customer(),
            external_id.unwrap_or_default(),
        );
        return Err(Refusal { reason: RefusalReason::Exists, message, field: "reference" }.into());
    }
    Ok((book, Some(first)))
}

/// The customer of a new subscription. An unknown external ID or name creates one.
fn customer(
    snapshot: &Snapshot,
    state: &SubscriptionState,
    change: &mut Change,
    warnings: &mut Vec<String>,
) -> Result<SmartAccount> {
    let known = match (&state.customer, &state.customer_name) {
        (None, None) => {
            return Err(invalid("customer", "a new subscription needs a customer: give its name or its external ID"));
        }
        // With both, the ID is surely no name, and the name may be that of another company.
        (Some(id), Some(name)) if id != name => snapshot.smart_account_by_external_id(id)?,
        (Some(id), _) => snapshot.smart_account_by_id_or_name(id)?,
        (None, Some(name)) => {
            let name = snapshot.customer_name(&Caller::on_prem(), name)?;
            refuse_former_name(snapshot, &name)?;
            snapshot.get(&SmartAccount::key(&name))?
        }
    };
    known.map_or_else(|| new_customer(snapshot, state, change, warnings), Ok)
}

/// Two companies can have the same name, and that must not stop a sale that has an external ID.
fn new_customer(
    snapshot: &Snapshot,
    state: &SubscriptionState,
    change: &mut Change,
    warnings: &mut Vec<String>,
) -> Result<SmartAccount> {
    state.customer.iter().try_for_each(|id| check_text("customer", id))?;
    let external_id = state.customer.as_deref().or(state.customer_name.as_deref()).unwrap_or_default();
    let wanted = state.customer_name.as_deref().unwrap_or(external_id);
    let details = CustomerDetails { external_id: state.customer.clone(), contact: None };
    let mut create = |name: &str| {
        create_account(snapshot, name, &[], details.clone(), change)?;
        let created = change.batch.get::<SmartAccount>(&SmartAccount::key(name))?;
        created.ok_or_else(|| invalid("customer name", format!("the customer {name} was not created")))
    };
    match create(wanted) {
        Err(CentralError::Refused(refusal)) if wanted != external_id => {
            let created = create(&format!("{wanted} ({external_id})")).or_else(|_| create(external_id))?;
            let why = match refusal.reason {
                RefusalReason::Exists => {
                    "another customer has that name or a similar one. If they are the same company, \
                                          give that customer the ID with `licraft central customer set`"
                        .to_owned()
                }
                _ => refusal.message,
            };
            warnings.push(format!("The new customer is named {}: {why}.", created.name));
            Ok(created)
        }
        created => created,
    }
}

fn book_for(
    snapshot: &Snapshot,
    customer: &SmartAccount,
    state: &SubscriptionState,
    change: &mut Change,
) -> Result<StoredBook> {
    let known = snapshot.names(&["virtual-account", &customer.name])?;
    let name = match (&state.virtual_account, &known[..]) {
        (Some(name), _) | (None, [name]) => name.as_str(),
        (None, []) => VirtualAccount::DEFAULT,
        (None, _) => {
            let message =
                format!("{} has {} virtual accounts; name the one that subscribes", customer.name, known.len());
            return Err(invalid("virtual account", message));
        }
    };
    // Only the first one is created, so that a typing error cannot add a site.
    if !known.is_empty() {
        return book_of(snapshot, snapshot.virtual_account(&customer.name, name)?);
    }
    let account = new_virtual_account(snapshot, change, &customer.name, name)?;
    change.batch.put(&VirtualAccount::key(&customer.name, name), &account);
    Ok(StoredBook::new(customer.id, account, Vec::new()))
}
