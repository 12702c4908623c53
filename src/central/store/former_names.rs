//! The names that accounts had before a rename. With them, an old spreadsheet is not sold again to a "new" customer.

use super::{Change, Snapshot, key};
use crate::refusal::Result;
use input::name::look;

const TABLE: &str = "former-name";

/// A name that a customer or a virtual account may have had.
#[derive(Clone, Copy)]
pub enum FormerName<'a> {
    Customer(&'a str),
    VirtualAccount {
        customer: u64,
        name: &'a str,
    },
    /// Both names of a virtual account that has moved. Its former customer may be deleted.
    Site {
        customer: &'a str,
        name: &'a str,
    },
}

impl FormerName<'_> {
    fn scope_and_look(self) -> (String, String) {
        match self {
            Self::Customer(name) => ("customer".to_owned(), look(name)),
            Self::VirtualAccount { customer, name } => (customer.to_string(), look(name)),
            Self::Site { customer, name } => (format!("site of {}", look(customer)), look(name)),
        }
    }

    pub fn remember(self, id: u64, change: &mut Change) {
        let (scope, look) = self.scope_and_look();
        change.batch.put(&key(&[TABLE, &scope, &look, &id.to_string()]), &id);
    }

    /// The ids of the accounts that had this name, including deleted ones.
    pub fn holders(self, snapshot: &Snapshot) -> Result<Vec<u64>> {
        let (scope, look) = self.scope_and_look();
        Ok(snapshot.scan(&[TABLE, &scope, &look])?)
    }
}
