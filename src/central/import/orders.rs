//! Makes orders of the rows. Each order gets a reference, so that none is imported twice.

use super::apply::{Place, Run, Sale};
use super::pool::{Pool, Values};
use super::rows::Row;
use crate::refusal::{CentralError, Result, invalid};
use crate::sales::{StoredBook, find_reference, reserve_reference};
use crate::store::{FormerName, Index, ascending};
use documents::{BillingKind, Digest};
use indexmap::IndexMap;
use license::Millis;
use orders::{Day, NewLine, OrderRecord, check_term, fingerprint};
use serde_json::json;
use std::collections::HashMap;
use web::view::counted;

/// The rows of one order.
struct Draft<'a> {
    reference: String,
    sales: Vec<Sale<'a>>,
}

impl<'a> Draft<'a> {
    fn first_row(&self) -> &'a Row {
        self.sales[0].0
    }

    /// The same in whichever order the rows are. Digests are stored, so rows without months must keep theirs.
    fn digest(&self, account: u64) -> Digest {
        let values = |&(row, line): &Sale<'a>| {
            let billing = line.billing.unwrap_or(BillingKind::Prepaid).as_str();
            ((&line.tag, line.quantity, line.first_day, line.last_day, line.days, billing), row.months())
        };
        let mut lines: Vec<_> = self.sales.iter().map(values).collect();
        lines.sort_unstable();
        let lines = lines.iter().map(|line| if line.1.is_some() { json!(line) } else { json!(line.0) });
        fingerprint(&(account, lines.collect::<Vec<_>>()))
    }

    /// Whether the rows say what the order says today. A filtered export has only some of the lines.
    fn describes(&self, order: &OrderRecord, now: Millis) -> bool {
        let mut lines = Pool::default();
        lines.add(order, now);
        (self.sales.len() == order.lines.len() || self.first_row().exported.is_some())
            && self.sales.iter().all(|sale| lines.take(&Values::of(*sale)).is_some())
    }

    /// For an order that was exported without a reference, its number in the central that sold it.
    fn origin(&self) -> Option<u64> {
        self.reference.strip_prefix("export-")?.split_once('-')?.1.parse().ok()
    }

    fn made_stem(&self) -> Option<&str> {
        stem(&self.reference).filter(|_| self.first_row().reference.is_none())
    }
}

/// What a row without a reference is known by. The stem stays if its quantity or its end is edited. These references
/// are stored, so their making must never change.
fn made_reference(account: u64, (row, line): Sale<'_>, seen: &mut HashMap<Digest, u64>) -> String {
    if let Some(exported) = &row.exported {
        return format!("export-{account}-{}", exported.order);
    }
    let stem = fingerprint(&(account, &line.tag, line.first_day));
    let content = fingerprint(&(stem, line.quantity, line.last_day, line.days));
    let content = row.months().map_or(content, |months| fingerprint(&(content, months)));
    let equal_rows = seen.entry(content).and_modify(|n| *n += 1).or_insert(1);
    format!("import-{}-{}", hex::encode(&stem.0[..4]), hex::encode(&fingerprint(&(content, equal_rows)).0[..4]))
}

fn stem(reference: &str) -> Option<&str> {
    Some(reference.strip_prefix("import-")?.split_once('-')?.0)
}

fn edited(order: &OrderRecord) -> CentralError {
    let message = format!(
        "central has this as order {}, with other values, and an import changes no order; change it there, or give a \
         further purchase a new reference",
        order.id()
    );
    invalid("reference", message)
}

/// The orders of a customer that are not in the file. A row that seems new may be one of them, after an edit.
#[derive(Default)]
struct Unclaimed {
    /// Those without a reference of the vendor that may be in another virtual account than the row.
    imported: Pool,
    /// The others, by the id of their virtual account.
    others: HashMap<u64, Pool>,
    /// By number.
    ids: HashMap<u64, String>,
}

impl Unclaimed {
    /// The id of an order that the row resembles. Two different references of the vendor are always two purchases.
    fn take_similar(&mut self, account: u64, sale: Sale<'_>) -> Option<&String> {
        let number = if sale.0.reference.is_some() {
            self.imported.take(&Values::of(sale))
        } else {
            let values = Values::of(sale).with_any_start();
            self.imported.take(&values).or_else(|| self.others.get_mut(&account)?.take(&values))
        };
        self.ids.get(&number?)
    }
}

impl<'a> Run<'a> {
    pub fn orders(&mut self, places: &[Place<'a>]) -> Result<()> {
        // All rows claim their own orders first, so that no row is mistaken for an edit of another one.
        let mut by_customer = IndexMap::<_, Vec<_>>::new();
        for place in places {
            let drafts = self.unknown_orders(place)?;
            if !drafts.is_empty() {
                let customer = (place.customer, &place.book.account.smart_account);
                by_customer.entry(customer).or_default().push((&place.book, drafts));
            }
        }
        let mut similar = Vec::new();
        for ((id, name), books) in by_customer {
            let mut unclaimed = self.unclaimed(id, name)?;
            for (book, mut drafts) in books {
                for draft in &mut drafts {
                    draft.sales.retain(|sale| {
                        let Some(order) = unclaimed.take_similar(book.account.id, *sale) else { return true };
                        similar
                            .push(format!("Row {} has the license, quantity and end of order {order}.", sale.0.number));
                        self.add_similar == Some(true)
                    });
                }
                drafts.retain(|draft| !draft.sales.is_empty());
                self.sell_all(book, drafts)?;
            }
        }
        if let Some(first) = similar.first().filter(|_| self.add_similar.is_none()) {
            let rows = counted(similar.len() as u64, "such row", "such rows");
            let choices = [("skip", format!("No, skip {rows}")), ("add", format!("Yes, sell {rows}"))];
            let choices = choices.map(|(value, text)| (value.to_owned(), text));
            self.report.ask("similar", format!("{first} Is it a further purchase?"), choices);
        }
        similar.into_iter().for_each(|note| self.report.note(note));
        Ok(())
    }

    /// Groups the rows of a virtual account into orders, and returns those that central does not have.
    fn unknown_orders(&mut self, Place { book, sales, .. }: &Place<'a>) -> Result<Vec<Draft<'a>>> {
        let mut grouped = IndexMap::<_, Vec<_>>::new();
        let mut seen = HashMap::new();
        for &sale in sales {
            let reference =
                sale.0.reference.clone().unwrap_or_else(|| made_reference(book.account.id, sale, &mut seen));
            grouped.entry(reference).or_default().push(sale);
        }
        for count in seen.into_values().filter(|count| *count > 1) {
            self.report.note(format!("{} has {count} equal rows. Each is an order of its own.", book.customer()));
        }
        let mut unknown = Vec::new();
        for (reference, sales) in grouped {
            let draft = Draft { reference, sales };
            let found = self.find_by_reference(book, &draft);
            match self.at(draft.first_row(), found)? {
                Some(None) => unknown.push(draft),
                found => self.claimed.extend(found.flatten()),
            }
        }
        self.without_edited(book, unknown)
    }

    /// The number of the order that these rows are. It is an error if their values differ.
    fn find_by_reference(&mut self, book: &StoredBook, draft: &Draft<'a>) -> Result<Option<u64>> {
        let row = draft.first_row();
        if let Some(other) = row.reference.as_deref().and_then(|given| self.references.insert(given, row.number)) {
            let message = format!("row {other} has this reference for another account; give each its own");
            return Err(invalid("reference", message));
        }
        let numbered =
            |number| book.orders().get(book.orders().binary_search_by_key(&number, |order| order.number).ok()?);
        let foreign = || {
            let message = "another account has an order with this reference; if that is this customer under a wrong \
                           name, rename it, and otherwise use a new reference";
            invalid("reference", message)
        };
        let order = match find_reference(self.snapshot, &draft.reference)? {
            Some((number, used)) if used == draft.digest(book.account.id) => return Ok(Some(number)),
            Some((number, _)) => Some(numbered(number).ok_or_else(foreign)?),
            None => draft.origin().and_then(numbered).filter(|order| order.reference.is_none()),
        };
        match order {
            Some(order) if !draft.describes(order, self.change.now) => Err(edited(order)),
            order => Ok(order.map(|order| order.number)),
        }
    }

    /// Removes the rows that have the stem of an unclaimed order. They are errors, unless that order was changed too.
    fn without_edited(&mut self, book: &StoredBook, mut drafts: Vec<Draft<'a>>) -> Result<Vec<Draft<'a>>> {
        let imported = || book.orders().iter().filter_map(|order| Some((stem(order.reference.as_deref()?)?, order)));
        let mut pools = HashMap::<_, Pool>::new();
        for (stem, order) in imported().filter(|(_, order)| !self.claimed.contains(&order.number)) {
            pools.entry(stem.to_owned()).or_default().add(order, self.change.now);
        }
        drafts.retain(|draft| {
            let same = draft.made_stem().and_then(|stem| pools.get_mut(stem)?.take(&Values::of(draft.sales[0])));
            self.claimed.extend(same);
            same.is_none()
        });
        let left: HashMap<_, _> = imported().rev().filter(|(_, order)| !self.claimed.contains(&order.number)).collect();
        let mut new = Vec::new();
        for draft in drafts {
            let row = draft.first_row();
            let original = draft.made_stem().and_then(|stem| left.get(stem).copied());
            new.extend(self.at(row, original.map_or(Ok(draft), |order| Err(edited(order))))?);
        }
        Ok(new)
    }

    /// Includes the orders of a renamed customer whose former name this customer has now.
    fn unclaimed(&self, customer: u64, name: &str) -> Result<Unclaimed> {
        let mut unclaimed = Unclaimed::default();
        let namesakes = FormerName::Customer(name).holders(self.snapshot)?;
        for id in namesakes.into_iter().filter(|id| *id != customer).chain([customer]) {
            let orders = self.snapshot.lookup::<OrderRecord>(Index::OrdersByCustomer, &ascending(id))?;
            for order in orders.iter().filter(|order| !self.claimed.contains(&order.number)) {
                let pool = match order.reference.as_deref().and_then(stem) {
                    Some(_) => &mut unclaimed.imported,
                    None if id != customer && order.reference.is_none() => &mut unclaimed.imported,
                    None => unclaimed.others.entry(order.virtual_account_id).or_default(),
                };
                pool.add(order, self.change.now);
                unclaimed.ids.insert(order.number, order.id());
            }
        }
        Ok(unclaimed)
    }

    fn sell_all(&mut self, before: &StoredBook, drafts: Vec<Draft<'a>>) -> Result<()> {
        let mut book = before.clone();
        let mut last = None;
        for draft in drafts {
            if let Some(index) = self.sell(&mut book, &draft.sales)? {
                last = Some(draft.first_row());
                let digest = draft.digest(before.account.id);
                book.name_order(index, &draft.reference);
                reserve_reference(&draft.reference, &book.orders()[index], digest, self.change);
            }
        }
        let Some(row) = last else { return Ok(()) };
        let saved = book.save(before, self.change);
        self.at(row, saved).map(drop)
    }

    fn sell(&mut self, book: &mut StoredBook, sales: &[Sale<'a>]) -> Result<Option<usize>> {
        let mut lines = Vec::new();
        for &(row, line) in sales {
            match &row.exported {
                Some(exported) if exported.has_plans => {
                    let message = "the quantity of this line is planned to change, which an import cannot book; \
                                   remove the plan from the file, and change the order after the import";
                    self.report.fail(Some(row.number), None, message);
                }
                Some(_) => self.report.note("Exported orders get the rules of this catalog, and no history.".into()),
                None => {}
            }
            // The book checks the terms too, but cannot name the row.
            let start = line.first_day.map_or(self.change.now, Day::start);
            let checked = row.length.end(start).and_then(|end| check_term(line.quantity, start, end));
            if self.at(row, checked)?.is_some() {
                let billing = line.billing.or(Some(BillingKind::Prepaid));
                lines.push(NewLine { billing, months: row.months(), ..line.clone() });
                self.adds(row, Some(&book.account.name));
            }
        }
        if lines.len() < sales.len() {
            return Ok(None);
        }
        self.report.new.orders += 1;
        let sold = book.sell(&mut self.catalog, lines, &mut self.change.context());
        self.at(sales[0].0, sold)
    }
}
