//! All about one customer.

use super::{AccountRow, account_row};
use crate::access::{UserRow, users_of};
use crate::caller::Caller;
use crate::refusal::Result;
use crate::sales::{Exception, book_of, list_changes};
use crate::servers::{RegistrationRow, ServerRow, list_registrations, server_of};
use crate::store::{CentralEvent, CustomerDetails, Index, Order, SmartAccount, Snapshot, VirtualAccount, Window};
use documents::LicenseTerms;
use license::Millis;
use orders::{OrderRow, Rule, rules_in_words};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Customer {
    pub id: u64,
    pub name: String,
    pub created: Millis,
    /// The virtual accounts.
    pub accounts: Vec<AccountRow>,
    /// Newest first.
    pub orders: Vec<OrderRow>,
    pub servers: Vec<ServerRow>,
    /// This and the following lists are only for operators.
    pub registrations: Vec<RegistrationRow>,
    pub users: Vec<UserRow>,
    pub exceptions: Vec<Exception>,
    #[serde(flatten)]
    #[schemars(skip)]
    pub details: CustomerDetails,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Happening {
    pub at: Millis,
    pub actor: String,
    pub order: Option<String>,
    pub what: String,
}

/// The use of one license against its purchase.
#[derive(Clone, Copy, Default)]
pub struct Balance<'a> {
    pub tag: &'a str,
    /// `None`: it is used, but was never ordered.
    pub license: Option<&'a LicenseTerms>,
    pub purchased: u64,
    /// On the server and in license files.
    pub in_use: u64,
    pub in_files: u64,
    pub substitution: i64,
}

impl Balance<'_> {
    #[must_use]
    pub fn name(&self) -> &str {
        self.license.map_or(self.tag, |license| &license.name)
    }

    /// Negative if licenses are missing.
    #[must_use]
    pub const fn spare(&self) -> i64 {
        self.substitution.saturating_add_unsigned(self.purchased).saturating_sub_unsigned(self.in_use)
    }

    #[must_use]
    pub fn missing(&self) -> u64 {
        self.spare().min(0).unsigned_abs()
    }
}

impl AccountRow {
    /// By tag.
    #[must_use]
    pub fn balances(&self) -> BTreeMap<&str, Balance<'_>> {
        let mut all = BTreeMap::new();
        for license in &self.licenses {
            let (tag, purchased) =
                (license.tag.as_str(), self.purchased.get(&license.tag).copied().unwrap_or_default());
            all.insert(tag, Balance { tag, license: Some(license), purchased, ..Balance::default() });
        }
        for used in self.usage.iter().filter(|used| used.in_use > 0 || used.substitution != 0) {
            let balance = all.entry(used.tag.as_str()).or_insert(Balance { tag: &used.tag, ..Balance::default() });
            (balance.in_use, balance.substitution) = (used.in_use, used.substitution);
        }
        for (tag, count) in &self.in_files {
            if let Some(balance) = all.get_mut(tag.as_str()) {
                balance.in_files = *count;
                balance.in_use = balance.in_use.saturating_add(*count);
            }
        }
        all
    }
}

pub fn show_customer(snapshot: &Snapshot, caller: &Caller, name: &str, now: Millis) -> Result<Customer> {
    let SmartAccount { id, created, details, .. } = snapshot.smart_account_for(caller, name)?;
    let mut customer = Customer { id, name: name.to_owned(), created, details, ..Customer::default() };
    let mut orders = Vec::new();
    for account in snapshot.scan::<VirtualAccount>(&["virtual-account", name])? {
        let book = book_of(snapshot, account)?;
        customer.accounts.push(account_row(snapshot, &book, now)?);
        customer.servers.extend(server_of(snapshot, caller, &book.account, now)?);
        orders.extend_from_slice(book.orders());
    }
    orders.sort_by_key(|order| Reverse(order.number));
    customer.orders = orders.iter().map(|order| order.row(now)).collect();
    if caller.smart_account.is_some() {
        return Ok(customer);
    }
    customer.registrations = list_registrations(snapshot, Some(name), Window::ALL)?.rows;
    customer.users = users_of(snapshot, name)?.into_iter().map(UserRow::of).collect();
    customer.exceptions.extend(snapshot.scan(&["entitlement", name])?.into_iter().filter_map(Exception::of));
    Ok(customer)
}

pub fn customer_history(snapshot: &Snapshot, caller: &Caller, name: &str, now: Millis) -> Result<Vec<Happening>> {
    let customer = show_customer(snapshot, caller, name, now)?;
    let note = |at, actor: &str, what| Happening { at, actor: actor.to_owned(), order: None, what };
    let mut all = vec![note(customer.created, "", "The customer was created".to_owned())];
    for code in customer.registrations.iter().filter(|code| !code.created_by.is_empty()) {
        all.push(note(
            code.created,
            &code.created_by,
            format!("Registration {} for {}", code.id, code.virtual_account),
        ));
    }
    for order in customer.orders.into_iter().rev() {
        let events = order.history.into_iter().map(|event| note(event.at, &event.actor, event.what));
        all.extend(events.map(|event| Happening { order: Some(order.id.clone()), ..event }));
    }
    let changes = list_changes(snapshot, caller, (Some(name), None, None), u64::MAX)?;
    all.extend(changes.iter().rev().filter_map(|change| Some(note(change.at, &change.actor, new_rules(change)?))));
    let about = |event: &CentralEvent, row: &ServerRow| {
        event.server == row.server && (event.account.is_empty() || row.account.as_ref() == Some(&event.account))
    };
    let servers: BTreeSet<_> = customer.servers.iter().map(|row| &row.server).collect();
    for server in servers.into_iter().filter(|_| caller.smart_account.is_none()) {
        let mut events = snapshot.lookup::<CentralEvent>(Index::EventsByServer, server)?;
        events.retain(|event| event.at >= customer.created && customer.servers.iter().any(|row| about(event, row)));
        all.extend(events.into_iter().map(|event| note(event.at, "", event.message)));
    }
    all.sort_by_key(|happening| happening.at);
    all.reverse();
    Ok(all)
}

/// `None` if only quantities have changed: the orders tell that.
fn new_rules(change: &Order) -> Option<String> {
    let (before, after) = change.before.as_ref().zip(change.after.as_ref())?;
    let in_words = |rule: Rule| rule.change_in_words(&before.policy, &after.policy);
    let changed: Vec<_> = Rule::differing(before, after).into_iter().map(in_words).collect();
    let now = [vec![after.name.clone()], rules_in_words(after)].concat().join("; ");
    let (tag, va) = (&change.tag, &change.virtual_account);
    (!changed.is_empty()).then(|| format!("{tag} of {va} changes in: {}. Now: {now}", changed.join(", ")))
}
