//! The books in the store. A request changes a book in memory; then it is checked and saved as a whole.

use super::Reference;
use crate::license_files::content_key;
use crate::refusal::Result;
use crate::store::{Change, Snapshot, VirtualAccount, key};
use documents::{LicenseTerms, TermTerms};
use orders::{Book, Context, OrderRecord, Owner, Rule};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};

pub const ORDER_TABLE: &str = "order-book";

/// A book together with the record of its virtual account, whose server must learn of each change.
#[derive(Clone)]
pub struct StoredBook {
    pub account: VirtualAccount,
    book: Book,
}

impl Deref for StoredBook {
    type Target = Book;

    fn deref(&self) -> &Book {
        &self.book
    }
}

impl DerefMut for StoredBook {
    fn deref_mut(&mut self) -> &mut Book {
        &mut self.book
    }
}

/// One license of a virtual account. It is stored without terms: the orders give them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct EntitlementRecord {
    pub smart_account: String,
    pub virtual_account: String,
    pub license: LicenseTerms,
    /// The rules that do not follow the catalog.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub exceptions: BTreeSet<Rule>,
}

impl EntitlementRecord {
    pub fn key(smart_account: &str, virtual_account: &str, tag: &str) -> String {
        key(&["entitlement", smart_account, virtual_account, tag])
    }
}

pub fn order_key(order: &OrderRecord) -> String {
    key(&[ORDER_TABLE, &order.virtual_account_id.to_string(), &format!("{:020}", order.number)])
}

/// Its value is the key of the order.
pub(super) fn number_key(number: u64) -> String {
    key(&["order-number", &number.to_string()])
}

/// The keys of an order and of all that leads to it.
pub fn all_keys_of(order: &OrderRecord) -> impl Iterator<Item = String> {
    let references = order.history.iter().filter_map(|event| event.reference.as_deref());
    let files = order.files.iter().map(move |file| content_key(order, &file.machine));
    references.map(Reference::key).chain(files).chain([order_key(order), number_key(order.number)])
}

pub fn load_book(snapshot: &Snapshot, smart: &str, va: &str) -> Result<StoredBook> {
    book_of(snapshot, snapshot.virtual_account(smart, va)?)
}

pub fn book_of(snapshot: &Snapshot, account: VirtualAccount) -> Result<StoredBook> {
    let licenses = snapshot.scan::<EntitlementRecord>(&["entitlement", &account.smart_account, &account.name])?;
    let orders = snapshot.scan(&[ORDER_TABLE, &account.id.to_string()])?;
    let mut book = StoredBook::new(snapshot.smart_account(&account.smart_account)?.id, account, orders);
    for EntitlementRecord { license, exceptions, .. } in licenses {
        book.exceptions.insert(license.tag.clone(), exceptions);
        book.held.insert(license.tag.clone(), license);
    }
    Ok(book)
}

impl Change {
    /// What the edits of a book need from this change.
    pub fn context(&mut self) -> Context<'_> {
        Context { now: self.now, actor: &self.actor, last_order_number: &mut self.meta.last_order_number }
    }
}

impl StoredBook {
    pub fn new(smart_account_id: u64, account: VirtualAccount, orders: Vec<OrderRecord>) -> Self {
        let owner = Owner {
            smart_account_id,
            smart_account: account.smart_account.clone(),
            virtual_account_id: account.id,
            virtual_account: account.name.clone(),
        };
        Self { account, book: Book::new(owner, orders) }
    }

    /// See [`Book::for_delivery`].
    pub fn for_delivery(&self) -> Cow<'_, Self> {
        match self.book.for_delivery() {
            Cow::Borrowed(_) => Cow::Borrowed(self),
            Cow::Owned(book) => Cow::Owned(Self { account: self.account.clone(), book }),
        }
    }

    /// Checks and writes what differs from `before`, with an entry in the list of changes for each license.
    pub fn save(&self, before: &Self, change: &mut Change) -> Result<()> {
        let now = change.now;
        self.check_limits(before, now)?;
        self.write(before, change);
        let mut known: BTreeMap<_, _> = before.licenses(now).into_iter().map(|old| (old.tag.clone(), old)).collect();
        for new in self.licenses(now) {
            let old = known.remove(&new.tag);
            if old.as_ref() == Some(&new) {
                continue;
            }
            // An ended term is listed only if this change is about it.
            let listed = |license: &LicenseTerms, other: Option<&LicenseTerms>| {
                let values =
                    |term: &TermTerms| (term.quantity, term.start, term.end, term.billing.as_str(), term.series);
                let others: BTreeSet<_> = other.iter().flat_map(|other| &other.terms).map(values).collect();
                let differs = |term: &TermTerms| !others.contains(&values(term));
                let mut record = self.record(license);
                record.license.terms.retain(|term| !term.has_ended(now) || (term.end != Some(now.0) && differs(term)));
                record
            };
            change.order(
                self,
                old.as_ref().map(|old| listed(old, Some(&new))).as_ref(),
                Some(&listed(&new, old.as_ref())),
            );
        }
        Ok(())
    }

    pub(crate) fn write(&self, before: &Self, change: &mut Change) {
        let same = |tag: &String| {
            before.held.get(tag) == self.held.get(tag) && before.exceptions.get(tag) == self.exceptions.get(tag)
        };
        for (tag, license) in self.held.iter().filter(|(tag, _)| !same(tag)) {
            let key = EntitlementRecord::key(&self.account.smart_account, &self.account.name, tag);
            change.batch.put(&key, &self.record(license));
            change.redeliver(&self.account);
        }
        for (_, order) in self.orders().iter().enumerate().filter(|(n, new)| before.orders().get(*n) != Some(new)) {
            change.batch.put(&order_key(order), order);
            change.batch.put(&number_key(order.number), &order_key(order));
            change.redeliver(&self.account);
        }
    }

    fn record(&self, license: &LicenseTerms) -> EntitlementRecord {
        let (smart_account, virtual_account) = (self.account.smart_account.clone(), self.account.name.clone());
        let exceptions = self.exceptions.get(&license.tag).cloned().unwrap_or_default();
        EntitlementRecord { smart_account, virtual_account, license: license.clone(), exceptions }
    }
}
