//! The book of one virtual account. Only this file can change its orders.

use crate::catalog::{Licenses, Rule};
use crate::files::LicenseFile;
use crate::line::{Cut, Edit, Extension, OrderLine};
use crate::order::{OrderEvent, OrderRecord};
use crate::subscription::{BillingPeriod, ItemState, StateRank};
use license::Millis;
use std::collections::{BTreeMap, BTreeSet};

/// The licenses and the orders of one virtual account.
#[derive(Clone, Debug)]
pub struct Book {
    pub owner: Owner,
    /// Each license that was ever ordered, with the customer's rules. The orders give the terms.
    pub held: Licenses,
    /// By tag, the rules that do not follow the catalog.
    pub exceptions: BTreeMap<String, BTreeSet<Rule>>,
    /// Oldest first.
    orders: Vec<OrderRecord>,
}

/// The virtual account to which a book belongs.
#[derive(Clone, Debug, Default)]
pub struct Owner {
    pub smart_account_id: u64,
    pub smart_account: String,
    pub virtual_account_id: u64,
    pub virtual_account: String,
}

/// What a request needs from outside its book.
pub struct Context<'a> {
    /// The time as of which it is carried out.
    pub now: Millis,
    /// Who made it, for the history.
    pub actor: &'a str,
    /// Order numbers are unique among all books.
    pub last_order_number: &'a mut u64,
}

/// A line of a book. Nothing is removed from a book in memory, so it names the same line in a later copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LineId {
    /// The index of the order in its book.
    pub order: usize,
    /// The index of the line in that order.
    pub line: usize,
}

impl LineId {
    /// The number by which users know the line.
    #[must_use]
    pub const fn number(self) -> u64 {
        self.line as u64 + 1
    }
}

impl Context<'_> {
    fn event(&self, what: String) -> OrderEvent {
        OrderEvent { at: self.now, actor: self.actor.to_owned(), reference: None, what }
    }
}

// Questions.
impl Book {
    /// A book with these stored orders, oldest first, and no licenses yet.
    #[must_use]
    pub const fn new(owner: Owner, orders: Vec<OrderRecord>) -> Self {
        Self { owner, held: Licenses::new(), exceptions: BTreeMap::new(), orders }
    }

    /// Oldest first.
    #[must_use]
    pub fn orders(&self) -> &[OrderRecord] {
        &self.orders
    }

    #[must_use]
    pub fn customer(&self) -> String {
        format!("{}/{}", self.owner.smart_account, self.owner.virtual_account)
    }

    /// Oldest order first.
    pub fn all_lines(&self) -> impl Iterator<Item = (LineId, &OrderLine)> {
        self.orders.iter().enumerate().flat_map(|(order, record)| {
            record.lines.iter().enumerate().map(move |(line, content)| (LineId { order, line }, content))
        })
    }

    /// The lines of one license, oldest order first.
    pub fn lines(&self, tag: &str) -> impl Iterator<Item = (LineId, &OrderLine)> {
        self.all_lines().filter(move |(_, line)| line.tag == tag)
    }

    #[must_use]
    pub fn line(&self, id: LineId) -> &OrderLine {
        &self.orders[id.order].lines[id.line]
    }

    /// For the ID of a line in a later copy. `None` if the line is new there.
    pub(crate) fn find_line(&self, id: LineId) -> Option<&OrderLine> {
        self.orders.get(id.order)?.lines.get(id.line)
    }

    /// A line with its renewals and the lines that it renews, oldest order first.
    pub fn series<'a>(&'a self, of: &'a OrderLine) -> impl Iterator<Item = (LineId, &'a OrderLine)> {
        self.all_lines().filter(|(_, line)| line.item() == of.item())
    }

    /// The lines of an order. Those of a first order are the items of its subscription.
    pub(crate) fn items(&self, order: usize) -> Vec<LineId> {
        (0..self.orders[order].lines.len()).map(|line| LineId { order, line }).collect()
    }

    /// The [`OrderLine::item`] of each item of the subscription with this first order.
    pub(crate) fn item_keys(&self, first: usize) -> BTreeSet<(&str, u64)> {
        self.orders[first].lines.iter().map(OrderLine::item).collect()
    }

    /// All lines of the subscription with this first order.
    pub(crate) fn subscription_lines(&self, first: usize) -> Vec<&OrderLine> {
        let items = self.item_keys(first);
        self.all_lines().map(|(_, line)| line).filter(|line| items.contains(&line.item())).collect()
    }

    /// The line with which the item of this line began.
    pub(crate) fn item_of(&self, id: LineId) -> LineId {
        self.series(self.line(id)).next().map_or(id, |(item, _)| item)
    }

    /// What the item that starts with this line remembers of its events.
    pub(crate) fn known(&self, item: LineId) -> Option<&ItemState> {
        self.orders[item.order].subscription.get(&item.line)
    }

    pub(crate) fn is_dropped(&self, item: LineId) -> bool {
        self.known(item).is_some_and(|state| state.is_dropped)
    }

    /// The last renewal of a line, or the line itself.
    pub(crate) fn newest(&self, id: LineId) -> LineId {
        let series = self.series(self.line(id)).filter(|(_, line)| !line.is_void());
        series.max_by_key(|(_, line)| line.start).map_or(id, |(newest, _)| newest)
    }

    pub(crate) fn last_term(&self, id: LineId) -> &OrderLine {
        self.line(self.newest(id))
    }

    /// The line that ends where `new` starts, and has no renewal yet.
    #[must_use]
    pub fn line_before(&self, new: &OrderLine) -> Option<(LineId, &OrderLine)> {
        let ending = self.lines(&new.tag).filter(|(_, old)| old.ends() == Some(new.start) && !old.is_void());
        let unrenewed = ending.filter(|(id, _)| self.newest(*id) == *id);
        unrenewed.min_by_key(|(_, old)| old.billing != new.billing)
    }

    /// The index of the order with which the subscription of this order began.
    #[must_use]
    pub fn first_order(&self, order: usize) -> usize {
        let first = self.orders[order].lines.first().and_then(|line| self.series(line).next());
        first.map_or(order, |(id, _)| id.order)
    }

    /// For each subscription, the indexes of its orders. Both are oldest first.
    #[must_use]
    pub fn subscription_orders(&self) -> Vec<Vec<usize>> {
        let mut subscriptions = Vec::<Vec<_>>::new();
        let mut by_item = BTreeMap::<_, usize>::new();
        for (index, order) in self.orders.iter().enumerate() {
            let known = order.lines.first().and_then(|line| by_item.get(&line.item()).copied());
            match known {
                Some(subscription) => subscriptions[subscription].push(index),
                None => {
                    by_item.extend(order.lines.iter().map(|line| (line.item(), subscriptions.len())));
                    subscriptions.push(vec![index]);
                }
            }
        }
        subscriptions
    }

    /// What has happened to the orders since `before`: a sentence for each.
    #[must_use]
    pub fn news(&self, before: &Self) -> Vec<String> {
        (0..self.orders.len()).filter_map(|order| self.news_of(order, before)).collect()
    }

    pub(crate) fn news_of(&self, index: usize, before: &Self) -> Option<String> {
        let order = &self.orders[index];
        let new: Vec<_> = order.history[before.history_length(index)..].iter().map(|event| &*event.what).collect();
        (!new.is_empty()).then(|| format!("Order {}: {}.", order.id(), new.join("; ")))
    }

    fn history_length(&self, order: usize) -> usize {
        self.orders.get(order).map_or(0, |order| order.history.len())
    }
}

// The only ways to change what a customer has.
impl Book {
    /// Adds an order, and returns its index. A line without a series starts one. In the history, `how` is the verb
    /// before the lines.
    pub fn add(&mut self, lines: Vec<OrderLine>, how: &str, context: &mut Context) -> usize {
        let words: Vec<_> = lines.iter().map(|line| line.in_words(context.now)).collect();
        let order = self.add_empty(format!("{how} {}", words.join(", ")), context);
        for line in lines {
            self.push_line(order, line);
        }
        order
    }

    /// Adds an order that gets its lines later, and returns its index.
    pub(crate) fn add_empty(&mut self, what: String, context: &mut Context) -> usize {
        *context.last_order_number += 1;
        self.orders.push(OrderRecord {
            number: *context.last_order_number,
            reference: None,
            smart_account_id: self.owner.smart_account_id,
            virtual_account_id: self.owner.virtual_account_id,
            smart_account: self.owner.smart_account.clone(),
            virtual_account: self.owner.virtual_account.clone(),
            lines: Vec::new(),
            history: vec![context.event(what)],
            subscription: BTreeMap::new(),
            is_conversion: false,
            newest_state: None,
            billing_period: None,
            files: Vec::new(),
        });
        self.orders.len() - 1
    }

    /// Adds a line to an existing order.
    pub(crate) fn add_line(&mut self, order: usize, line: OrderLine, context: &Context) -> LineId {
        self.orders[order].history.push(context.event(format!("adds {}", line.in_words(context.now))));
        self.push_line(order, line)
    }

    /// Adds a line to an order that the present request has made.
    pub(crate) fn add_to_sale(&mut self, order: usize, line: OrderLine, now: Millis) {
        self.orders[order].history[0].what += &format!(", {}", line.in_words(now));
        self.push_line(order, line);
    }

    fn push_line(&mut self, order: usize, mut line: OrderLine) -> LineId {
        let record = &mut self.orders[order];
        let id = LineId { order, line: record.lines.len() };
        if line.series == 0 {
            line.series = record.series_of(id.line);
        }
        record.lines.push(line);
        debug_assert_eq!(self.check_item(id), Ok(()), "after adding {id:?}");
        id
    }

    /// Edits a line. If that has an effect, it goes into the history of the order.
    pub(crate) fn edit(&mut self, id: LineId, edit: Edit, context: &Context) {
        let before = self.line(id).clone();
        let what = self.edit_silently(id, edit, context.now);
        if *self.line(id) != before {
            let event = context.event(format!("line {} ({}): {what}", id.number(), before.tag));
            self.orders[id.order].history.push(event);
        }
    }

    /// For an edit that only follows from another one, which the history has. Returns it in words.
    pub(crate) fn edit_silently(&mut self, id: LineId, edit: Edit, now: Millis) -> String {
        let what = self.orders[id.order].lines[id.line].apply(edit, now);
        if matches!(edit, Edit::Extend(Extension::Reinstate)) {
            self.yield_to_later_terms(id, now);
        }
        debug_assert_eq!(self.check_item(id), Ok(()), "after {edit:?} of {id:?}");
        what
    }

    /// Another term may have been sold for the days that a cancellation had freed. These days stay cancelled.
    fn yield_to_later_terms(&mut self, item: LineId, now: Millis) {
        let terms = self.series(self.line(item)).filter(|(_, line)| !line.is_void());
        let mut starts = Vec::from_iter(terms.map(|(id, line)| (line.start, id)));
        starts.sort_by_key(|(start, _)| *start);
        for pair in starts.windows(2) {
            let [(_, id), (next_start, _)] = [pair[0], pair[1]];
            self.orders[id.order].lines[id.line].apply(Edit::Cut(Cut::Cancel(next_start)), now);
        }
    }
}

// Bookkeeping, which changes no line.
impl Book {
    pub(crate) fn item_state(&mut self, item: LineId) -> &mut ItemState {
        self.orders[item.order].subscription.entry(item.line).or_default()
    }

    pub(crate) fn set_newest_state(&mut self, first: usize, rank: StateRank) {
        self.orders[first].newest_state = Some(rank);
    }

    /// Returns whether the period is new.
    pub(crate) fn set_billing_period(&mut self, first: usize, period: BillingPeriod, context: &Context) -> bool {
        let order = &mut self.orders[first];
        let is_new = order.billing_period.replace(period) != Some(period);
        if is_new {
            order.history.push(context.event(format!("billed {}", period.name())));
        }
        is_new
    }

    /// Replaces the license files of a subscription, and writes `what` into its history.
    pub(crate) fn set_files(&mut self, first: usize, files: Vec<LicenseFile>, what: String, context: &Context) {
        self.orders[first].files = files;
        self.orders[first].history.push(context.event(what));
    }

    pub(crate) fn mark_as_conversion(&mut self, order: usize) {
        self.orders[order].is_conversion = true;
    }

    /// Removes the history of edits that have undone each other.
    pub(crate) fn forget_undone_edits(&mut self, before: &[OrderRecord]) {
        for (order, old) in self.orders.iter_mut().zip(before) {
            if order.lines == old.lines && order.billing_period == old.billing_period {
                order.history.truncate(old.history.len());
            }
        }
    }

    /// Gives a new order the reference of the request that has made it.
    pub fn name_order(&mut self, order: usize, reference: &str) {
        let order = &mut self.orders[order];
        order.reference = Some(reference.to_owned());
        for event in &mut order.history {
            event.reference = Some(reference.to_owned());
        }
    }

    /// Writes the reference of a request into all that has happened since `before`. Returns the order to which the
    /// reference leads: the first new one, or else `order`.
    pub fn record_reference(
        &mut self,
        before: &Self,
        order: usize,
        reference: &str,
        context: &Context,
    ) -> &OrderRecord {
        // A repeat is answered from the history, so even a request without an effect needs an entry.
        if self.news(before).is_empty() {
            self.orders[order].history.push(context.event("nothing to change".into()));
        }
        for (index, order) in self.orders.iter_mut().enumerate() {
            for event in &mut order.history[before.history_length(index)..] {
                event.reference = Some(reference.to_owned());
            }
        }
        let first_new = before.orders.len();
        if first_new == self.orders.len() {
            return &self.orders[order];
        }
        self.name_order(first_new, reference);
        &self.orders[first_new]
    }
}
