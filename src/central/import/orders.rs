//! Makes subscriptions of the rows. The first order of each gets a reference, so that none is imported twice.

use super::apply::{Place, Run, Sale};
use super::pool::{Pool, Values};
use super::rows::Row;
use crate::refusal::{CentralError, Result, invalid};
use crate::sales::{StoredBook, announce_sales, find_reference, reserve_reference};
use crate::store::{FormerName, Index, ascending};
use documents::{BillingKind, Digest};
use indexmap::IndexMap;
use license::Millis;
use orders::{BillingPeriod, Day, Length, NewLine, OrderRecord, check_term, fingerprint};
use serde_json::json;
use std::collections::{HashMap, HashSet};
use web::view::counted;

/// The most subscriptions of one import that get events of their own. Central keeps only 10,000 events, so more could
/// push out those that a webhook has not received yet.
const MAX_ANNOUNCED: usize = 1_000;

/// The rows of one order.
struct Draft<'a> {
    reference: String,
    sales: Vec<Sale<'a>>,
}

impl<'a> Draft<'a> {
    fn first_row(&self) -> &'a Row {
        self.sales[0].0
    }

    /// The same in whichever order the rows are. Digests are stored, so rows without months must keep theirs, and
    /// trial, maintenance and billing period stay out.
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

/// The tags with a term that ends today. The book starts a sale of those after that end, and of all others at midnight.
fn reduced_today(book: &StoredBook, now: Millis) -> HashSet<String> {
    let is_today = |end: u64| Day::of(Millis(end)) == Day::of(now);
    let licenses = book.licenses(now).into_iter();
    let reduced = licenses.filter(|license| license.terms.iter().filter_map(|term| term.end).any(is_today));
    reduced.map(|license| license.tag).collect()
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
        let mut purchases = Vec::new();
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
                purchases.push((book, drafts));
            }
        }
        let announces = purchases.iter().map(|(_, drafts)| drafts.len()).sum::<usize>() <= MAX_ANNOUNCED;
        if !announces {
            let note = format!(
                "The file has more than {} new subscriptions, so webhooks get only the event \"imported\". For the \
                 events of each sale, import it in parts.",
                web::view::number(MAX_ANNOUNCED as u64)
            );
            // It comes first, because the list of notes is cut short.
            self.report.notes.insert(0, note);
        }
        for (book, drafts) in purchases {
            if self.check_maintenance(&drafts)? {
                self.sell_all(book, drafts, announces)?;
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
            let reference = self.reference_of(book.account.id, sale, &mut seen);
            let Some(reference) = self.at(sale.0, reference)? else { continue };
            grouped.entry(reference).or_default().push(sale);
        }
        for count in seen.into_values().filter(|count| *count > 1) {
            self.report.note(format!("{} has {count} equal rows. Each is a subscription of its own.", book.customer()));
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

    /// A row with a subscription ID keeps the reference that it got from a release that did not read the ID.
    fn reference_of(&self, account: u64, sale: Sale<'a>, seen: &mut HashMap<Digest, u64>) -> Result<String> {
        let Some(given) = &sale.0.reference else { return Ok(made_reference(account, sale, seen)) };
        if self.table.columns.has_subscription_ids && find_reference(self.snapshot, given)?.is_none() {
            let made = made_reference(account, sale, seen);
            if find_reference(self.snapshot, &made)?.is_some() {
                return Ok(made);
            }
        }
        Ok(given.clone())
    }

    /// The number of the order that these rows are. It is an error if their values differ.
    fn find_by_reference(&mut self, book: &StoredBook, draft: &Draft<'a>) -> Result<Option<u64>> {
        let row = draft.first_row();
        let given = row.reference.as_deref().filter(|given| *given == draft.reference);
        if let Some(other) = given.and_then(|given| self.references.insert(given, row.number)) {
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

    /// A license has one maintenance date in a virtual account, so one row's date would also restrict a row without a
    /// date. The book notices that only if the date is sold last. Returns whether all rows agree.
    fn check_maintenance(&mut self, drafts: &[Draft<'a>]) -> Result<bool> {
        let now = self.change.now;
        let has_expired = |&(row, line): &Sale<'a>| {
            row.length.end(line.first_day.map_or(now, Day::start)).is_ok_and(|end| end.is_some_and(|end| end <= now))
        };
        let open = drafts.iter().flat_map(|draft| &draft.sales).copied().filter(|sale| !has_expired(sale));
        let (dated, undated): (Vec<_>, Vec<_>) = open.partition(|(_, line)| line.policy.maintenance_until.is_some());
        let dated: HashMap<_, _> = dated.into_iter().map(|(row, line)| (&line.tag, row.number)).collect();
        let mut agree = true;
        for (row, line) in undated {
            let Some(other) = dated.get(&line.tag) else { continue };
            let message = format!(
                "the maintenance date of row {other} would also restrict this row, which has the same customer and \
                 license; give this row a date too, such as its last day, or another virtual account"
            );
            self.at(row, Err::<(), _>(invalid("maintenance", message)))?;
            agree = false;
        }
        Ok(agree)
    }

    fn sell_all(&mut self, before: &StoredBook, drafts: Vec<Draft<'a>>, announces: bool) -> Result<()> {
        let reduced = reduced_today(before, self.change.now);
        let mut book = before.clone();
        let mut last = None;
        for draft in drafts {
            if let Some(index) = self.sell(&mut book, &draft.sales, &reduced)? {
                last = Some(draft.first_row());
                let digest = draft.digest(before.account.id);
                book.name_order(index, &draft.reference);
                reserve_reference(&draft.reference, &book.orders()[index], digest, self.change);
            }
        }
        let Some(row) = last else { return Ok(()) };
        let saved = book.save(before, self.change);
        if self.at(row, saved)?.is_some() && announces {
            announce_sales(before, &book, None, self.change);
        }
        Ok(())
    }

    /// The period that the rows of one subscription state. Perpetual rows are never renewed, so theirs does not count.
    fn billing_period(&mut self, sales: &[Sale<'a>]) -> Result<Option<BillingPeriod>> {
        let terms = sales.iter().map(|sale| sale.0).filter(|row| row.length != Length::Perpetual);
        let mut stating = terms.filter(|row| row.billing_period.is_some());
        let Some(first) = stating.next() else { return Ok(None) };
        if let Some(other) = stating.find(|row| row.billing_period != first.billing_period) {
            let message = format!(
                "row {} has the same reference and another billing period; correct one, or give each its own reference",
                first.number
            );
            self.at(other, Err::<(), _>(invalid("billing period", message)))?;
        }
        Ok(first.billing_period)
    }

    fn sell(&mut self, book: &mut StoredBook, sales: &[Sale<'a>], reduced: &HashSet<String>) -> Result<Option<usize>> {
        let today = Day::of(self.change.now);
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
            let perpetual = row.length == Length::Perpetual;
            if line.trial && perpetual {
                self.at(row, Err::<(), _>(invalid("last day", "a trial needs an end; write its last day")))?;
                continue;
            }
            // The book checks the terms too, but cannot name the row.
            let start = line.first_day.map_or(self.change.now, Day::start);
            if line.first_day.is_none() && line.last_day.is_some_and(|day| day < today) {
                let message = "this day has passed; to import a term that has expired, also give its First day";
                self.at(row, Err::<(), _>(invalid("last day", message)))?;
                continue;
            }
            let checked = row.length.end(start).and_then(|end| check_term(line.quantity, start, end));
            if self.at(row, checked)?.is_some() {
                let billing = line.billing.or(Some(BillingKind::Prepaid));
                // Without a first day, the book searches all its lines for a reduction, which is quadratic in the rows.
                let first_day =
                    if reduced.contains(&line.tag) { line.first_day } else { line.first_day.or(Some(today)) };
                lines.push(NewLine { first_day, billing, perpetual, months: row.months(), ..line.clone() });
                self.adds(row, Some(&book.account.name));
            }
        }
        if lines.len() < sales.len() {
            return Ok(None);
        }
        self.report.new.orders += 1;
        let billing_period = self.billing_period(sales)?;
        // Only a license that the customer already has can conflict with a maintenance date.
        let dated =
            sales.iter().find(|(_, line)| line.policy.maintenance_until.is_some() && book.held.contains_key(&line.tag));
        let sold = book.sell(&mut self.catalog, lines, billing_period, &mut self.change.context());
        let row = match (&sold, dated) {
            (Err(refusal), Some(sale)) if refusal.field == "maintenance" => sale.0,
            _ => sales[0].0,
        };
        self.at(row, sold)
    }
}
