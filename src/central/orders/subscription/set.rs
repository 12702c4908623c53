//! What a whole state wants for each item of its subscription, and the state that a subscription has.

use super::{
    Ending, Paid, PaidUntil, Span, SubscriptionItem, SubscriptionState, SubscriptionStatus, Update, Wanted, shares,
};
use crate::book::{Book, LineId};
use crate::catalog::PolicyChange;
use crate::day::Day;
use crate::line::OrderLine;
use crate::order::OrderRecord;
use crate::refusal::{Result, invalid};
use crate::sell::NewLine;
use license::Millis;
use std::collections::BTreeMap;

/// A license of a state, and how far it is paid.
type Entry<'a> = (&'a str, PaidUntil);

impl Update<'_, '_> {
    pub(crate) fn set(&mut self, state: &SubscriptionState) -> Result<()> {
        if !self.takes(state) {
            return Ok(());
        }
        let now = self.context.now;
        self.billed(state.billing_period, &self.book.items(self.first), |update| {
            // Without lines, a new subscription could not show that it is suspended.
            let is_new_and_withheld = state.status == SubscriptionStatus::Suspended
                && state.paid_until.is_some()
                && update.book.items(update.first).is_empty();
            if state.gives_licenses() || is_new_and_withheld {
                update.give(state)?;
            }
            let wanted = match state.status {
                SubscriptionStatus::Trial | SubscriptionStatus::Active => return Ok(()),
                SubscriptionStatus::Suspended => {
                    if state.paid_until > update.book.state_of(update.first, now).paid_until {
                        update.warn("A suspended state sells no days. To renew, set the status active.".into());
                    }
                    Wanted { is_suspended: Some(true), ..Wanted::default() }
                }
                SubscriptionStatus::Cancelled => {
                    update.warn_of_paid_days(state);
                    Wanted::share(now, 0)
                }
            };
            update.book.items(update.first).into_iter().try_for_each(|item| update.decide(item, wanted))
        })
    }

    /// Gives the customer exactly the items of the state.
    fn give(&mut self, state: &SubscriptionState) -> Result<()> {
        let now = self.context.now;
        let is_new = self.book.items(self.first).is_empty();
        let present = self.book.state_of(self.first, now);
        let orders = self.book.orders_of(&self.book.orders()[self.first]);
        let has_begun = orders.flat_map(|order| &order.lines).any(|line| line.start <= now && !line.is_void());
        let first_day = state.first_day.or(if has_begun { None } else { present.first_day });
        let quantities = state.quantities();
        self.check_first_day(state, first_day)?;

        let (matched, omitted) = self.match_items(&quantities);
        for item in omitted {
            self.drop_item(item, true)?;
        }
        let mut new = Vec::new();
        for (&(tag, until), &total) in &quantities {
            let Some(items) = matched.get(&(tag, until)) else {
                new.push((tag, until, total));
                continue;
            };
            let held: Vec<_> = items.iter().map(|item| self.book.present_quantity(*item, now)).collect();
            for (&item, quantity) in items.iter().zip(shares(&held, total)) {
                if quantity == 0 {
                    self.drop_item(item, false)?;
                    continue;
                }
                self.warn_of_lost_days(item, state, until, quantity);
                let paid = Paid {
                    start: first_day.map(Day::start),
                    span: until.day().map_or(Span::Perpetual, |day| Span::Until(day.end())),
                    is_all: true,
                    is_trial: state.status == SubscriptionStatus::Trial,
                    quantity: Some(quantity),
                    ..Paid::default()
                };
                let wanted = Wanted {
                    term: None,
                    paid: Some(paid),
                    license: Some((now, tag)),
                    quantity: Some((now, quantity)),
                    maintenance: state.maintenance_until.as_deref(),
                    ending: Some(if state.ends { Ending::AfterLastTerm } else { Ending::GoesOn }),
                    is_suspended: Some(false),
                };
                self.state(item).is_dropped = false;
                self.decide(item, wanted)?;
                // Without its later terms, the item has the license from before a change, so it must be matched again.
                if self.book.line(self.book.present_term(item, now)).tag != tag {
                    return self.give(state);
                }
            }
        }

        // Billing systems repeat the day on which a subscription began, and an add-on must not go back to it.
        let first_day = first_day.filter(|day| *day > Day::of(now) || is_new && *day < Day::of(now));
        let maintenance_until = state.maintenance_until.clone().or(present.maintenance_until);
        for (tag, until, quantity) in new {
            let line = NewLine {
                tag: tag.to_owned(),
                quantity,
                // If its end has passed, it has only its last day.
                first_day: first_day.or(until.day().filter(|day| day.end() <= now)),
                last_day: until.day(),
                perpetual: until == PaidUntil::Perpetual,
                trial: state.status == SubscriptionStatus::Trial,
                policy: PolicyChange { maintenance_until: maintenance_until.clone(), ..PolicyChange::default() },
                ..NewLine::default()
            };
            let item = self.add_item(line)?;
            let ending = state.ends.then_some(Ending::AfterLastTerm);
            self.decide(item, Wanted { ending, ..Wanted::share(now, quantity) })?;
        }
        Ok(())
    }

    /// The items that each entry of the state means, and the others. An item with the entry's end fits best.
    fn match_items<'a>(&self, entries: &BTreeMap<Entry<'a>, u64>) -> (BTreeMap<Entry<'a>, Vec<LineId>>, Vec<LineId>) {
        let of_license = |item: LineId| {
            let license = self.book.line(self.book.present_term(item, self.context.now)).tag.as_str();
            entries.keys().copied().filter(move |(tag, _)| *tag == license)
        };
        let (dropped, mut others): (Vec<_>, Vec<_>) =
            self.book.items(self.first).into_iter().partition(|item| self.book.is_dropped(*item));
        let mut matched = BTreeMap::<_, Vec<_>>::new();
        others.retain(|&item| {
            let end = PaidUntil::of(self.book.last_term(item).ordered_end());
            let same = of_license(item).find(|(_, until)| *until == end);
            same.map(|entry| matched.entry(entry).or_default().push(item)).is_none()
        });
        let exact: Vec<_> = matched.keys().copied().collect();
        others.retain(|&item| {
            let free = of_license(item).find(|entry| !exact.contains(entry));
            free.map(|entry| matched.entry(entry).or_default().push(item)).is_none()
        });
        for item in dropped {
            match of_license(item).find(|entry| !matched.contains_key(entry)) {
                Some(entry) => _ = matched.insert(entry, vec![item]),
                None => others.push(item),
            }
        }
        (matched, others)
    }

    /// A new item is a new line of the first order, because the verbs know an item by that line.
    fn add_item(&mut self, new: NewLine) -> Result<LineId> {
        let order = &self.book.orders()[self.first];
        if order.lines.len() == OrderRecord::MAX_LINES {
            let message = format!("a subscription can have had at most {} different licenses", OrderRecord::MAX_LINES);
            return Err(invalid("items", message));
        }
        let kind = order.term_kind();
        self.book.describe_as_listed(self.catalog, &new.tag)?;
        let line = self.book.first_term(self.catalog, new, (Some(self.first), kind), self.context.now)?;
        Ok(self.book.add_line(self.first, line, self.context))
    }

    fn drop_item(&mut self, item: LineId, is_omitted: bool) -> Result<()> {
        let now = self.context.now;
        let last = self.book.last_term(item);
        if is_omitted && !last.is_over(now) && !self.book.is_trial_term(last) {
            let until = PaidUntil::of(last.ends()).in_words();
            let quantity = self.book.present_quantity(item, now);
            let tag = &last.tag;
            self.warn(format!("{quantity} of {tag} are {until}, but the state leaves them out, so they end now."));
            self.booked.ends_paid_licenses = true;
        }
        self.state(item).is_dropped = true;
        self.decide(item, Wanted::share(now, 0))
    }

    fn check_first_day(&mut self, state: &SubscriptionState, first_day: Option<Day>) -> Result<()> {
        let now = self.context.now;
        let Some(first_day) = first_day else { return Ok(()) };
        if let Some(day) = state.quantities().keys().filter_map(|(_, until)| until.day()).find(|day| *day < first_day) {
            let message = format!("it would be paid until {day}, but starts on {first_day}; correct one of these days");
            return Err(invalid("first day", message));
        }
        let runs = |item: LineId| self.book.line(self.book.present_term(item, now)).runs(now);
        if first_day > Day::of(now) && self.book.items(self.first).into_iter().any(runs) {
            self.warn("The subscription has begun, so the first day applies only to what is not yet ordered.".into());
        }
        Ok(())
    }

    fn warn_of_paid_days(&mut self, state: &SubscriptionState) {
        let now = self.context.now;
        let runs = self.book.items(self.first).into_iter().any(|item| !self.book.last_term(item).is_over(now));
        if let Some(day) = state.paid_until.filter(|day| runs && *day > Day::of(now)) {
            self.warn(format!(
                "The licenses end now. To let them run until {day}, set the status active, and that it ends then."
            ));
        }
    }

    /// A state says what the customer has now and later, whatever was paid for or planned.
    fn warn_of_lost_days(&mut self, item: LineId, state: &SubscriptionState, until: PaidUntil, quantity: u64) {
        let now = self.context.now;
        let line = self.book.last_term(item);
        if self.book.is_trial_term(line) || line.is_over(now) {
            return;
        }
        let tag = &line.tag;
        let paid = self.book.present_quantity(item, now);
        let known = PaidUntil::of(line.ends());
        let planned = line.planned_level(Millis(u64::MAX));
        let warning = if until < known || state.status == SubscriptionStatus::Trial {
            self.booked.ends_paid_licenses = true;
            let what = if until < known { format!("ends it on {}", String::from(until)) } else { "is a trial".into() };
            format!("{tag} is {}, but the state {what}.", known.in_words())
        } else if planned != paid && planned != quantity {
            format!("{tag} was scheduled to change to {planned}, and the state replaces that with {quantity}.")
        } else if let Some(day) = known.day().filter(|day| quantity < paid && *day > Day::of(now) && known < until) {
            format!(
                "{paid} of {tag} are paid until {day}, but the customer has {quantity} from now on. To keep them, set \
                 the present items now, and the new ones on {}.",
                day.end().day()
            )
        } else {
            return;
        };
        self.warn(warning);
    }
}

impl Book {
    /// The state of the subscription whose first order is at `first`, without its customer. Setting it changes only
    /// what was planned for later days.
    #[must_use]
    pub fn state_of(&self, first: usize, now: Millis) -> SubscriptionState {
        let has_ended = |line: &OrderLine| line.cancelled_at().is_some() && line.is_over(now);
        let mut items = self.items(first);
        let is_cancelled = items.iter().all(|item| has_ended(self.last_term(*item)));
        items.retain(|item| if is_cancelled { !self.is_dropped(*item) } else { !has_ended(self.last_term(*item)) });
        let lasts: Vec<_> = items.iter().map(|item| self.last_term(*item)).collect();
        let until = |last: &OrderLine| PaidUntil::of(if is_cancelled { last.ordered_end() } else { last.ends() });
        let paid_until = lasts.iter().filter_map(|last| until(last).day()).max();
        let listed = items.iter().zip(&lasts).map(|(item, last)| SubscriptionItem {
            tag: self.line(self.present_term(*item, now)).tag.clone(),
            quantity: self.line(self.present_term(*item, now)).planned_level(now),
            paid_until: Some(until(last)).filter(|until| until.day() != paid_until),
        });
        let status = if is_cancelled {
            SubscriptionStatus::Cancelled
        } else if lasts.iter().all(|last| last.is_suspended()) {
            SubscriptionStatus::Suspended
        } else if lasts.iter().all(|last| last.ordered_end().is_some() && self.is_trial_term(last)) {
            SubscriptionStatus::Trial
        } else {
            SubscriptionStatus::Active
        };
        let starts = items.iter().map(|item| Day::of(self.line(self.present_term(*item, now)).start));
        SubscriptionState {
            items: listed.collect(),
            status,
            paid_until,
            perpetual: paid_until.is_none() && !items.is_empty(),
            ends: !is_cancelled
                && paid_until.is_some()
                && lasts.iter().all(|last| last.ordered_end().is_none() || last.cancelled_at().is_some()),
            first_day: common(starts).filter(|day| *day > Day::of(now) && !is_cancelled),
            maintenance_until: common(lasts.iter().map(|last| last.maintenance())).flatten().map(String::from),
            billing_period: self.orders()[first].billing_period,
            ..SubscriptionState::default()
        }
    }

    /// The term of an item that runs or comes next, or else its last one.
    fn present_term(&self, item: LineId, now: Millis) -> LineId {
        let remaining = self.series(self.line(item)).filter(|(_, line)| !line.is_over(now));
        remaining.min_by_key(|(_, line)| line.start).map_or_else(|| self.newest(item), |(id, _)| id)
    }

    /// 0 if a cancellation has cut the item short.
    fn present_quantity(&self, item: LineId, now: Millis) -> u64 {
        let line = self.line(self.present_term(item, now));
        if line.is_over(now) && line.ends() != line.ordered_end() { 0 } else { line.planned_level(now) }
    }
}

/// The value that all have.
fn common<T: PartialEq>(mut values: impl Iterator<Item = T>) -> Option<T> {
    values.next().filter(|first| values.all(|other| other == *first))
}
