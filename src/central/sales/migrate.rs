//! Older stores have terms instead of orders, no catalog, and orders that leave things unsaid.

use super::{ORDER_TABLE, StoredBook, book_of, load_catalog, order_key, save_catalog};
use crate::refusal::Result;
use crate::service::Service;
use crate::store::{Change, Order, SmartAccount, Snapshot, VirtualAccount, decode};
use documents::{Digest, LicenseTerms};
use license::Millis;
use orders::{Book, OrderLine, OrderRecord, Owner, Rule, bare};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// One commit changes all records and the format, so no older program can overwrite what orders say.
pub fn turn_terms_into_orders(service: &Service) -> Result<()> {
    let snapshot = &service.snapshot()?;
    let mut change = service.begin("upgrade")?;
    for account in snapshot.scan::<VirtualAccount>(&["virtual-account"])? {
        order_terms_of(snapshot, account, &mut change)?;
    }
    (change.meta.format, change.meta.tidied) = (2, change.now);
    service.finish(change)
}

fn order_terms_of(snapshot: &Snapshot, account: VirtualAccount, change: &mut Change) -> Result<()> {
    let before = book_of(snapshot, account)?;
    let mut book = before.clone();
    book.held.values_mut().for_each(|license| license.terms.clear());
    for license in before.held.values() {
        let mut lines: Vec<_> = license.terms.iter().map(|term| OrderLine::new(&license.tag, term)).collect();
        lines.sort_by_key(|line| line.start);
        for mut line in lines {
            line.series = book.line_before(&line).map_or_else(|| series(&line), |(_, before)| before.series);
            book.add(vec![line], "takes over the term", &mut change.context());
        }
    }
    book.write(&before, change);
    Ok(())
}

/// Makes the catalog from the licenses of the customers, if there is none. No license changes: where one differs
/// from the catalog, that is noted as an exception.
pub fn found_catalog(service: &Service) -> Result<()> {
    let snapshot = &service.snapshot()?;
    let mut catalog = load_catalog(snapshot)?;
    if catalog.licenses().next().is_some() || snapshot.keys(&["entitlement"])?.is_empty() {
        return Ok(());
    }
    let accounts = snapshot.scan::<VirtualAccount>(&["virtual-account"])?;
    let books = accounts.into_iter().map(|account| book_of(snapshot, account)).collect::<Result<Vec<_>>>()?;
    let mut sold = BTreeMap::<_, Vec<_>>::new();
    for book in &books {
        book.held.iter().for_each(|(tag, license)| sold.entry(tag.as_str()).or_default().push((book, license)));
    }
    for (tag, copies) in sold {
        let mut license = usual(&copies);
        license.covered_by.retain(|cover| !catalog.with_covers(cover).contains(&tag));
        catalog.put(license);
    }
    let mut change = service.begin("upgrade")?;
    for before in &books {
        let mut book = before.clone();
        for (tag, own) in &before.held {
            book.exceptions.insert(tag.clone(), Rule::differing(&before.standard(&catalog, own), own));
        }
        book.write(before, &mut change);
    }
    save_catalog(&catalog, &mut change);
    service.finish(change)
}

/// Each rule as more than half of the `copies` of a license have it, or else the default.
fn usual(copies: &[(&StoredBook, &LicenseTerms)]) -> LicenseTerms {
    let mut usual = bare(copies[0].1);
    for &rule in Rule::ALL {
        // The majority vote of Boyer and Moore.
        let (mut leader, mut lead) = (copies[0].1, 0);
        for &(_, copy) in copies {
            if lead == 0 {
                leader = copy;
            }
            lead += if rule.same(leader, copy) { 1 } else { -1 };
        }
        let alike = copies.iter().filter(|(_, copy)| rule.same(leader, copy));
        let owners: Vec<_> = alike.map(|(book, _)| &book.account.smart_account).collect();
        // A date of maintenance belongs to one contract, and attributes may name their only customer.
        let personal = rule == Rule::Maintenance || (rule == Rule::Attributes && owners.first() == owners.last());
        if 2 * owners.len() > copies.len() && !personal {
            rule.copy(leader, &mut usual);
        }
    }
    usual.export_controlled = copies.iter().any(|(_, copy)| copy.export_controlled);
    usual
}

/// It depends only on the term, so an old backup gives the series that servers already know. It is above those of new
/// orders, and exact as a number in JavaScript.
fn series(line: &OrderLine) -> u64 {
    let term = format!("{} {} {}", line.start.0, line.ordered_end().unwrap_or_default().0, line.billing.as_str());
    Digest::of(term.as_bytes()).0[..6].iter().fold(1, |series, byte| (series << 8) | u64::from(*byte))
}

/// Format 2 had only names in the list of changes. An entry from before a customer had its name is about another one.
pub fn identify_changes(snapshot: &Snapshot, change: &mut Change) -> Result<()> {
    for mut entry in snapshot.scan::<Order>(&["order"])? {
        let Some(customer) = snapshot.get::<SmartAccount>(&SmartAccount::key(&entry.smart_account))? else { continue };
        if entry.at >= snapshot.get(&customer.renamed_key())?.unwrap_or(customer.created) {
            entry.smart_account_id = Some(customer.id);
            change.batch.put(&Order::key(entry.seq), &entry);
        }
    }
    Ok(())
}

/// The part of an order that only formats 5 and 6 have.
#[derive(Deserialize)]
struct OrderOfFormat6 {
    lines: Vec<LineOfFormat6>,
}

#[derive(Deserialize)]
struct LineOfFormat6 {
    /// The moments of the losses that no grace period follows.
    #[serde(default)]
    final_ends: BTreeSet<Millis>,
}

/// See [`Book::from_format_6`]. The orders of deleted accounts are converted too.
pub fn state_what_orders_implied(snapshot: &Snapshot, change: &mut Change) -> Result<()> {
    let mut books = BTreeMap::<_, (Vec<OrderRecord>, Vec<OrderOfFormat6>)>::new();
    snapshot.each(&[ORDER_TABLE], |key, value| {
        let order: OrderRecord = decode(key, value)?;
        let (orders, stored) = books.entry(order.virtual_account_id).or_default();
        orders.push(order);
        stored.push(decode(key, value)?);
        Ok(())
    })?;
    for (orders, stored) in books.into_values() {
        let book = Book::new(Owner::default(), orders);
        let converted = book.from_format_6(|id, at| stored[id.order].lines[id.line].final_ends.contains(&at));
        for order in converted {
            change.batch.put(&order_key(&order), &order);
        }
    }
    Ok(())
}
