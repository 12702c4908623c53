//! Tells buyers apart by their external ids and email addresses. Customers have unique names, so the second buyer of a
//! name gets its id or its address as a suffix.

use super::columns::Column;
use super::identity::find_customer;
use super::report::{Report, quoted};
use super::rows::{Row, Table};
use crate::refusal::{CentralError, Result};
use crate::store::{CustomerDetails, SmartAccount, Snapshot};
use input::name::look;
use std::collections::{HashMap, HashSet};

struct Buyers<'a> {
    snapshot: &'a Snapshot,
    report: &'a mut Report,
    /// Whether one name with two email addresses is two customers.
    separates: Option<bool>,
    /// The name of each external id.
    names: HashMap<String, String>,
    /// Who has each name, by its look.
    holders: HashMap<String, CustomerDetails>,
    /// The looks of the names that several external ids have in the file.
    shared: HashSet<String>,
    /// The rows whose email address has told their buyer.
    addressed: HashSet<u64>,
}

/// Gives each row with an external id or an email address the name of its own customer.
pub fn settle(snapshot: &Snapshot, table: &mut Table, separates: Option<bool>, report: &mut Report) -> Result<()> {
    let (names, holders, shared, addressed) = Default::default();
    let mut buyers = Buyers { snapshot, report, separates, names, holders, shared, addressed };
    for row in &mut table.rows {
        match (row.details.external_id.clone(), email(&row.details)) {
            (Some(id), _) => buyers.by_id(row, id)?,
            (None, Some(address)) => buyers.by_email(row, &address)?,
            (None, None) => {}
        }
    }
    let unidentified = table.rows.iter().filter(|row| row.details.external_id.is_none() && row.customer_id.is_none());
    for (row, name) in unidentified.filter_map(|row| Some((row, row.customer.as_ref()?))) {
        if buyers.shared.contains(&look(name)) && !buyers.addressed.contains(&row.number) {
            let message = format!("several buyers have the name {}; fill in the id of this one", quoted(name));
            buyers.report.fail(Some(row.number), Some(table.columns.name(Column::ExternalId)), message);
        }
    }
    Ok(())
}

/// Other contacts, such as the name of a person, do not identify a buyer.
fn email(details: &CustomerDetails) -> Option<String> {
    details.contact.as_ref().filter(|contact| contact.contains('@')).map(|address| address.to_lowercase())
}

impl Buyers<'_> {
    fn by_id(&mut self, row: &mut Row, id: String) -> Result<()> {
        let known = match self.names.get(&id) {
            Some(name) => Some(name.clone()),
            None => self.snapshot.smart_account_by_external_id(&id)?.map(|customer| customer.name),
        };
        let name = match known {
            Some(name) => name,
            None => {
                let name = self.written_name(row, &id)?;
                let is_other = self.holder(&name)?.external_id.is_some() || self.is_namesake(row, &name, false)?;
                let name = if is_other { self.free_name(&name, &id)? } else { name };
                let holder = self.holder(&name)?;
                holder.external_id = Some(id.clone());
                holder.contact = holder.contact.take().or_else(|| email(&row.details));
                name
            }
        };
        if let Some(written) = row.customer.replace(name.clone()).filter(|written| *written != name) {
            self.report.note(format!(
                "{} with the id {} is the customer {}.",
                quoted(&written),
                quoted(&id),
                quoted(&name)
            ));
            self.shared.extend((name == format!("{written} ({id})")).then(|| look(&written)));
        }
        self.names.insert(id, name);
        Ok(())
    }

    /// A name with `id` as its suffix that no other buyer has.
    fn free_name(&mut self, name: &str, id: &str) -> Result<String> {
        let mut name = name.to_owned();
        loop {
            name = format!("{name} ({id})");
            if self.holder(&name)?.external_id.get_or_insert_with(|| id.to_owned()) == id {
                return Ok(name);
            }
        }
    }

    fn by_email(&mut self, row: &mut Row, address: &str) -> Result<()> {
        if row.customer_id.is_some() || row.old.is_some() && row.customer.is_none() {
            return Ok(());
        }
        let name = self.written_name(row, address)?;
        row.customer.get_or_insert_with(|| name.clone());
        let holder = self.holder(&name)?;
        let tells_buyer = holder.external_id.is_none() || email(holder).is_some();
        holder.contact.get_or_insert_with(|| address.to_owned());
        self.addressed.extend(tells_buyer.then_some(row.number));
        let own_name = format!("{name} ({address})");
        let was_separated = self.snapshot.bytes(&SmartAccount::key(&own_name))?.is_some();
        if self.is_namesake(row, &name, was_separated)? {
            row.customer = Some(own_name);
        }
        Ok(())
    }

    /// Whether the email address of the row is that of another buyer than the one who has `name`. The user must say.
    fn is_namesake(&mut self, row: &Row, name: &str, was_separated: bool) -> Result<bool> {
        let addresses = email(&row.details).zip(email(self.holder(name)?));
        let Some((address, other)) = addresses.filter(|(address, other)| address != other) else { return Ok(false) };
        let answer = self.separates.or(was_separated.then_some(true));
        if answer.is_none() && self.report.questions.iter().all(|question| question.option != "namesakes") {
            let [name, address, other] = [name, &address, &other].map(quoted);
            let text =
                format!("Row {} has {name} with the address {address}, not {other}. Is it another buyer?", row.number);
            let choices = [("separate", "Yes, each address is a customer"), ("merge", "No, each name is one customer")];
            self.report.ask("namesakes", text, choices.map(|(value, text)| (value.to_owned(), text.to_owned())));
        }
        Ok(answer == Some(true))
    }

    /// The current name of the customer that the row names. Billing systems do not require a name.
    fn written_name(&self, row: &Row, fallback: &str) -> Result<String> {
        let current = match find_customer(self.snapshot, row) {
            // It is reported when the accounts of the row are looked up.
            Err(CentralError::Refused(_)) => None,
            found => found?,
        };
        let written = || row.customer.as_deref().or(row.details.contact.as_deref()).unwrap_or(fallback).to_owned();
        Ok(current.unwrap_or_else(written))
    }

    fn holder(&mut self, name: &str) -> Result<&mut CustomerDetails> {
        let looks = look(name);
        let is_new = !self.holders.contains_key(&looks);
        let stored = if is_new { self.snapshot.get::<SmartAccount>(&SmartAccount::key(name))? } else { None };
        Ok(self.holders.entry(looks).or_insert(stored.map(|customer| customer.details).unwrap_or_default()))
    }
}
