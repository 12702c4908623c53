//! The licenses and the orders of one virtual account. A request changes them in memory; then they are checked and
//! saved together.

use super::{OrderEvent, OrderLine, OrderRecord, ROOM, least_size, policy_at};
use crate::catalog::{Licenses, Rule, check_license, load_catalog, with_covers};
use crate::refusal::{Result, check_distinct, invalid, refused};
use crate::store::{Change, Snapshot, VirtualAccount, key};
use documents::{LicenseTerms, RefusalReason, TermTerms};
use license::{MAX_COUNT, MAX_LICENSES_PER_ACCOUNT, MAX_OPEN_TERMS, MAX_TERMS, Millis};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone)]
pub struct Book {
    pub smart_account_id: u64,
    pub account: VirtualAccount,
    pub held: Licenses,
    /// By tag, the rules that do not follow the catalog.
    pub exceptions: BTreeMap<String, BTreeSet<Rule>>,
    /// Oldest first.
    pub orders: Vec<OrderRecord>,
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

/// The indexes of an order in its book, and of a line in that order.
pub type Place = (usize, usize);

pub fn load_book(snapshot: &Snapshot, smart: &str, va: &str) -> Result<Book> {
    book_of(snapshot, snapshot.virtual_account(smart, va)?)
}

pub fn book_of(snapshot: &Snapshot, account: VirtualAccount) -> Result<Book> {
    let records = snapshot.scan::<EntitlementRecord>(&["entitlement", &account.smart_account, &account.name])?;
    Ok(Book {
        exceptions: records.iter().map(|record| (record.license.tag.clone(), record.exceptions.clone())).collect(),
        held: records.into_iter().map(|record| (record.license.tag.clone(), record.license)).collect(),
        orders: snapshot.scan(&[OrderRecord::TABLE, &account.id.to_string()])?,
        ..Book::new(snapshot.smart_account(&account.smart_account)?.id, account)
    })
}

/// Refuses a new tag that looks like one of the catalog, or like one of `own`, which are not saved yet.
pub fn check_tag<'a>(snapshot: &Snapshot, tag: &str, own: impl IntoIterator<Item = &'a String>) -> Result<()> {
    let mut known: BTreeSet<String> = own.into_iter().cloned().collect();
    if known.contains(tag) {
        return Ok(());
    }
    known.extend(load_catalog(snapshot)?.licenses().map(|license| license.tag.clone()));
    check_distinct("license tag", tag, known)
}

impl Book {
    /// For a virtual account that is not saved yet.
    pub fn new(smart_account_id: u64, account: VirtualAccount) -> Self {
        Self { smart_account_id, account, held: Licenses::new(), exceptions: BTreeMap::new(), orders: Vec::new() }
    }

    pub fn customer(&self) -> String {
        format!("{}/{}", self.account.smart_account, self.account.name)
    }

    /// The licenses with all their terms, past and future ones too, sorted by tag. Their rules are those of `now`.
    pub fn licenses(&self, now: Millis) -> Vec<LicenseTerms> {
        let mut lines = BTreeMap::<_, Vec<_>>::new();
        for line in self.orders.iter().flat_map(|order| &order.lines) {
            lines.entry(&line.tag).or_default().push(line);
        }
        let mut licenses: Vec<_> = self.held.values().cloned().collect();
        for license in &mut licenses {
            let own = lines.get(&license.tag).into_iter().flatten().copied();
            license.terms.extend(own.clone().flat_map(OrderLine::terms));
            license.policy = policy_at(&license.policy, own, now);
            join_layers(&mut license.terms, now);
        }
        licenses
    }

    /// The same without the terms that have ended.
    pub fn open_licenses(&self, now: Millis) -> Vec<LicenseTerms> {
        let mut licenses = self.licenses(now);
        licenses.iter_mut().for_each(|license| license.terms.retain(|term| !term.has_ended(now)));
        licenses
    }

    pub(crate) fn all_lines(&self) -> impl Iterator<Item = (Place, &OrderLine)> {
        let orders = self.orders.iter().enumerate();
        orders.flat_map(|(o, order)| order.lines.iter().enumerate().map(move |(l, line)| ((o, l), line)))
    }

    /// The lines of one license, oldest order first.
    pub(crate) fn lines(&self, tag: &str) -> impl Iterator<Item = (Place, &OrderLine)> {
        self.all_lines().filter(move |(_, line)| line.tag == tag)
    }

    pub(crate) fn line(&self, (order, line): Place) -> &OrderLine {
        &self.orders[order].lines[line]
    }

    /// For a change that is not worth an entry in the history.
    pub(super) fn line_mut(&mut self, (order, line): Place) -> &mut OrderLine {
        &mut self.orders[order].lines[line]
    }

    /// A line with its renewals and the lines that it renews, oldest order first.
    pub(crate) fn series<'a>(&'a self, of: &'a OrderLine) -> impl Iterator<Item = (Place, &'a OrderLine)> {
        self.all_lines().filter(|(_, line)| line.item() == of.item())
    }

    /// The last renewal of a line, or the line itself.
    pub(crate) fn newest(&self, place: Place) -> Place {
        let series = self.series(self.line(place)).filter(|(_, line)| !line.is_void());
        series.max_by_key(|(_, line)| line.start).map_or(place, |(place, _)| place)
    }

    /// The line that ends where `new` starts, and has no renewal yet.
    pub(crate) fn line_before(&self, new: &OrderLine) -> Option<&OrderLine> {
        let ending = self.lines(&new.tag).filter(|(_, old)| old.ends() == Some(new.start) && !old.is_void());
        let free = ending.filter(|(place, _)| self.newest(*place) == *place);
        free.map(|(_, old)| old).min_by_key(|old| old.billing != new.billing)
    }

    /// Adds an order, and returns its index. A line without a series starts one.
    pub fn add(&mut self, mut lines: Vec<OrderLine>, how: &str, change: &mut Change) -> usize {
        change.meta.last_order_number += 1;
        let number = change.meta.last_order_number;
        for (series, line) in (number * OrderRecord::MAX_LINES as u64..).zip(&mut lines) {
            if line.series == 0 {
                line.series = series;
            }
        }
        let what =
            format!("{how} {}", lines.iter().map(|line| line.in_words(change.now)).collect::<Vec<_>>().join(", "));
        self.orders.push(OrderRecord {
            number,
            reference: None,
            smart_account_id: self.smart_account_id,
            virtual_account_id: self.account.id,
            smart_account: self.account.smart_account.clone(),
            virtual_account: self.account.name.clone(),
            lines,
            history: vec![order_event(change, what)],
            subscription: BTreeMap::new(),
            is_conversion: false,
            newest_state: None,
        });
        self.orders.len() - 1
    }

    /// Changes a line. If that has an effect, the words that `edit` returns go into the history of its order.
    pub(crate) fn edit(&mut self, (order, index): Place, change: &Change, edit: impl FnOnce(&mut OrderLine) -> String) {
        let order = &mut self.orders[order];
        let line = &mut order.lines[index];
        let before = line.clone();
        let what = edit(line);
        if *line != before {
            order.history.push(order_event(change, format!("line {} ({}): {what}", index + 1, before.tag)));
        }
    }

    /// `tag`, and all licenses that can cover it, also through others.
    pub fn with_covers<'a>(&'a self, tag: &'a str) -> Vec<&'a str> {
        with_covers(&self.held, tag)
    }

    /// Refuses what the customer's server could not take. Ended terms count against no limit.
    pub fn check(&self, before: &Self, now: Millis) -> Result<()> {
        let full = |what: String| {
            let message = format!("{} would have more than {what}; use another virtual account", self.customer());
            Err(refused(RefusalReason::Invalid, message))
        };
        let licenses = self.open_licenses(now);
        if licenses.len() > MAX_LICENSES_PER_ACCOUNT {
            return full(format!("{MAX_LICENSES_PER_ACCOUNT} licenses"));
        }
        if let Some(license) = licenses.iter().find(|license| license.terms.len() > MAX_OPEN_TERMS) {
            return full(format!("{MAX_OPEN_TERMS} running and future terms of {}", license.tag));
        }
        if let Some(license) = licenses.iter().find(|license| license.purchased() > MAX_COUNT) {
            return full(format!("{MAX_COUNT} of {}", license.tag));
        }
        let size = least_size(&licenses);
        if size > ROOM && size > least_size(&before.open_licenses(now)) {
            return full("one synchronization can carry".into());
        }
        Ok(())
    }

    /// Checks and writes what differs from `before`, with an entry in the list of changes for each license.
    pub fn save(&self, before: &Self, change: &mut Change) -> Result<()> {
        let now = change.now;
        self.check(before, now)?;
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
        for (_, order) in self.orders.iter().enumerate().filter(|(n, new)| before.orders.get(*n) != Some(new)) {
            change.batch.put(&order.key(), order);
            change.batch.put(&OrderRecord::index_key(order.number), &order.key());
            change.redeliver(&self.account);
        }
    }

    /// What has happened to the orders since `before`: a sentence for each.
    pub(crate) fn news(&self, before: &Self) -> Vec<String> {
        let sentences = self.orders.iter().enumerate().filter_map(|(n, order)| {
            let known = before.orders.get(n).map_or(0, |old| old.history.len());
            let new: Vec<_> = order.history[known..].iter().map(|event| event.what.as_str()).collect();
            (!new.is_empty()).then(|| format!("Order {}: {}.", order.id(), new.join("; ")))
        });
        sentences.collect()
    }

    fn record(&self, license: &LicenseTerms) -> EntitlementRecord {
        let (smart_account, virtual_account) = (self.account.smart_account.clone(), self.account.name.clone());
        let exceptions = self.exceptions.get(&license.tag).cloned().unwrap_or_default();
        EntitlementRecord { smart_account, virtual_account, license: license.clone(), exceptions }
    }
}

pub fn order_event(change: &Change, what: String) -> OrderEvent {
    OrderEvent { at: change.now, actor: change.actor.clone(), reference: None, what }
}

/// Many increases or conversions must not need more terms than every server accepts. So the newest running terms join
/// older ones that end with them. That changes only the past. Terms that can be renewed keep their series.
fn join_layers(terms: &mut Vec<TermTerms>, now: Millis) {
    let open = terms.iter().filter(|term| !term.has_ended(now)).count();
    let kind = |term: &TermTerms| (term.end, term.billing.as_str(), term.end.map(|_| term.series));
    let runs = |term: &TermTerms| term.start <= now.0 && !term.has_ended(now);
    let mut newest = std::collections::HashMap::new();
    let running = terms.iter().enumerate().filter(|(_, term)| runs(term));
    let pairs: Vec<_> = running.filter_map(|(top, term)| Some((top, newest.insert(kind(term), top)?))).collect();
    let mut stays = vec![true; terms.len()];
    for (top, below) in pairs.into_iter().rev().take(open.saturating_sub(MAX_TERMS)) {
        terms[below].quantity += terms[top].quantity;
        stays[top] = false;
    }
    let mut stays = stays.into_iter();
    terms.retain(|_| stays.next() == Some(true));
}

pub fn check_term(quantity: u64, start: Millis, end: Option<Millis>) -> Result<()> {
    if quantity > MAX_COUNT {
        return Err(invalid("quantity", format!("the quantity is at most {MAX_COUNT}")));
    }
    if end.is_some_and(|end| end <= start) {
        return Err(invalid("last day", format!("the term must end after it starts on {}", start.day())));
    }
    Ok(())
}

pub fn check_purchase((tag, name): (&str, &str), quantity: u64, start: Millis, end: Option<Millis>) -> Result<()> {
    check_license(tag, name)?;
    check_term(quantity, start, end)
}
