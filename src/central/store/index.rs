//! The indexes. Each commit derives them from the records that it writes, so no operation can forget one, and a backup
//! needs only the records.

use super::{RECORDS, SEPARATOR, key};
use redb::{ReadableTable, TableDefinition, WriteTransaction};
use serde_json::Value;
use std::collections::BTreeSet;

macro_rules! indexes {
    ($($(#[$about:meta])* $index:ident $name:literal,)+) => {
        /// A table that maps sorted entries to the keys of records. A new index needs a new format of the store.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Index { $($(#[$about])* $index),+ }

        impl Index {
            const ALL: &[Self] = &[$(Self::$index),+];

            pub(super) const fn table(self) -> TableDefinition<'static, &'static str, &'static str> {
                TableDefinition::new(match self { $(Self::$index => $name),+ })
            }
        }
    };
}

indexes! {
    CustomersById "customers-by-id",
    CustomersByName "customers-by-name",
    CustomersByExternalId "customers-by-external-id",
    VirtualAccountsById "virtual-accounts-by-id",
    /// Each virtual account, and each customer that has none.
    AccountRows "account-rows",
    /// Each open account of a server, and each server that has none.
    ServerRows "server-rows",
    /// Also the closed ones.
    AccountsByCustomer "accounts-by-customer",
    Orders "orders",
    OrderLines "order-lines",
    OrdersByCustomer "orders-by-customer",
    OrdersByLicense "orders-by-license",
    /// By the ends of their lines.
    OrdersByEnd "orders-by-end",
    Changes "changes",
    ChangesByCustomer "changes-by-customer",
    EventsByServer "events-by-server",
    Registrations "registrations",
    RegistrationsByCustomer "registrations-by-customer",
    UsersByCustomer "users-by-customer",
    TokensByHash "tokens-by-hash",
    MeterSums "meter-sums",
    MeterSumsByPeriod "meter-sums-by-period",
    OldLicenses "old-licenses",
    OldLicensesByChange "old-licenses-by-change",
}

/// The tables whose records are in an index.
pub const INDEXED: [&str; 13] = [
    "smart-account",
    "virtual-account",
    "server",
    "account",
    "closed",
    "order-book",
    "order",
    "event",
    "registration",
    "user",
    "token",
    "meter",
    "old-license",
];

/// A number as a part of an entry.
pub fn ascending(number: u64) -> String {
    format!("{number:020}")
}

/// The same for a list that has the newest first.
pub fn descending(number: u64) -> String {
    ascending(u64::MAX - number)
}

/// A name that sorts without regard to case, and with its numbers by their value.
pub fn natural(name: &str) -> String {
    let letters: Vec<_> = input::name::folded(name).chars().collect();
    let runs = letters.chunk_by(|a, b| a.is_ascii_digit() && b.is_ascii_digit()).map(String::from_iter);
    runs.map(|run| run.parse().map_or(run, ascending)).collect()
}

/// A month, day or hour as the number YYYYMMDDHH. A period without digits is the oldest.
fn first_hour(period: &str) -> u64 {
    let digits = period.chars().filter_map(|letter| letter.to_digit(10)).chain(std::iter::repeat(0));
    digits.take(10).fold(0, |number, digit| number * 10 + u64::from(digit))
}

/// The entries of one record. It is read as plain JSON, because a restore also writes records of older formats.
fn entries_of(record_key: &str, bytes: &[u8]) -> Vec<(Index, String)> {
    let Some((table, name)) = record_key.split_once(SEPARATOR).filter(|(table, _)| INDEXED.contains(table)) else {
        return Vec::new();
    };
    // A damaged record stays listed, so that reading the list reports it.
    let record: Value = serde_json::from_slice(bytes).unwrap_or_default();
    let number = |field: &str| record[field].as_u64().unwrap_or_default();
    let text = |field: &str| record[field].as_str().unwrap_or_default();
    let mut entries = Vec::new();
    let mut add = |index, parts: &[&str]| entries.push((index, key(parts)));
    match table {
        "smart-account" => {
            add(Index::CustomersById, &[&ascending(number("id")), name]);
            add(Index::CustomersByName, &[&natural(name), name]);
            if let Some(id) = record["external_id"].as_str() {
                add(Index::CustomersByExternalId, &[id, name]);
            }
        }
        "virtual-account" => {
            add(Index::VirtualAccountsById, &[&ascending(number("id")), name]);
            add(Index::AccountRows, &[name]);
        }
        "account" | "closed" => {
            add(Index::AccountsByCustomer, &[text("smart_account"), record_key]);
            if record["closed"].is_null() {
                add(Index::ServerRows, &[name]);
            }
        }
        "order-book" => {
            let position = descending(number("number"));
            add(Index::Orders, &[&position]);
            add(Index::OrdersByCustomer, &[&ascending(number("smart_account_id")), &position]);
            for (n, line) in record["lines"].as_array().into_iter().flatten().enumerate() {
                add(Index::OrderLines, &[&position, &format!("{n:04}")]);
                add(Index::OrdersByLicense, &[line["tag"].as_str().unwrap_or_default(), &position]);
                if let Some(end) = line["cancelled"].as_u64().or(line["end"].as_u64()) {
                    add(Index::OrdersByEnd, &[&ascending(end), &position]);
                }
            }
        }
        "order" => {
            let position = descending(number("seq"));
            add(Index::Changes, &[&position]);
            add(Index::ChangesByCustomer, &[&ascending(number("smart_account_id")), &position]);
        }
        "event" => add(Index::EventsByServer, &[text("server"), name]),
        "registration" => {
            let position = descending(number("created"));
            add(Index::Registrations, &[&position, name]);
            add(Index::RegistrationsByCustomer, &[text("smart_account"), &position, name]);
        }
        "user" => add(Index::UsersByCustomer, &[text("smart_account"), name]),
        "token" => add(Index::TokensByHash, &[text("hash"), name]),
        "meter" => {
            add(Index::MeterSums, &[name]);
            add(Index::MeterSumsByPeriod, &[&descending(first_hour(text("period"))), name]);
        }
        "old-license" => {
            add(Index::OldLicenses, &[name]);
            add(Index::OldLicensesByChange, &[&descending(number("changed")), name]);
        }
        _ => {}
    }
    entries
}

/// For the lists in which a parent without children has a row of its own: the index, and the parent's table and name.
fn parent_of(record_key: &str) -> Option<(Index, &'static str, &str)> {
    let mut parts = record_key.split(SEPARATOR);
    match parts.next()? {
        "smart-account" | "virtual-account" => Some((Index::AccountRows, "smart-account", parts.next()?)),
        "server" | "account" => Some((Index::ServerRows, "server", parts.next()?)),
        _ => None,
    }
}

/// Writes or removes each record, together with its entries.
pub fn write_indexed(transaction: &WriteTransaction, writes: &[(String, Option<Vec<u8>>)]) -> Result<(), redb::Error> {
    let mut records = transaction.open_table(RECORDS)?;
    let mut tables =
        Index::ALL.iter().map(|index| transaction.open_table(index.table())).collect::<Result<Vec<_>, _>>()?;
    let mut parents = BTreeSet::new();
    for (record_key, value) in writes {
        let old = match value {
            Some(value) => records.insert(record_key.as_str(), value.as_slice())?,
            None => records.remove(record_key.as_str())?,
        };
        for (index, entry) in old.iter().flat_map(|old| entries_of(record_key, old.value())) {
            tables[index as usize].remove(entry.as_str())?;
        }
        for (index, entry) in value.iter().flat_map(|new| entries_of(record_key, new)) {
            tables[index as usize].insert(entry.as_str(), record_key.as_str())?;
        }
        parents.extend(parent_of(record_key));
    }
    for (index, parent_table, name) in parents {
        let table = &mut tables[index as usize];
        let own_row = key(&[name, ""]);
        let parent = key(&[parent_table, name]);
        table.remove(own_row.as_str())?;
        let has_children = table
            .range(own_row.as_str()..)?
            .next()
            .transpose()?
            .is_some_and(|(entry, _)| entry.value().starts_with(&own_row));
        if !has_children && records.get(parent.as_str())?.is_some() {
            table.insert(own_row.as_str(), parent.as_str())?;
        }
    }
    Ok(())
}
