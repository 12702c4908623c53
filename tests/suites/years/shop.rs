//! The random steps of the vendor. Each goes to central and to the model.

use super::life::Life;
use super::model::{BASE, LEASE, OPEN, PRO, SEAT, Tag};
use super::orders::Line;
use super::subscriptions::Stop;
use super::{DAY, NEVER, SECOND, START, day};
use central::admin::{
    AddOrder, Booking, CancelOrder, ChangeOrder, Day, Grace, NewLine, OrderAction, PolicyChange, RenewOrder,
    RenewSubscription, Request, SubscriptionAction,
};
use license::{Millis, OverUse};
use rand::RngExt;

fn last_day(end: u64) -> Option<Day> {
    (end < NEVER).then(|| Day::of(Millis(end - DAY)))
}

impl Life {
    /// Now, or the start of one of the next days.
    pub fn soon(&mut self) -> (u64, Option<Day>) {
        let later = (self.model.now / DAY + self.random.random_range(1..30)) * DAY;
        if self.random.random_bool(0.6) { (self.model.now, None) } else { (later, Some(Day::of(Millis(later)))) }
    }

    fn end_after(&mut self, start: u64) -> u64 {
        (start / DAY + self.pick([14, 30, 30, 60, 90, 90, 365]).unwrap()) * DAY
    }

    /// A line whose subscription is not cancelled. Suspensions are short, so their lines are preferred.
    pub fn line(&mut self, fits: impl Fn(&Line) -> bool) -> Option<(usize, Line)> {
        let fits = |line: &Line| fits(line) && !matches!(self.stopped.get(&line.series), Some(Stop::Cancellation));
        let mut lines: Vec<_> = self.model.lines.iter().cloned().enumerate().filter(|(_, line)| fits(line)).collect();
        if lines.iter().any(|(_, line)| self.stopped.contains_key(&line.series)) {
            lines.retain(|(_, line)| self.stopped.contains_key(&line.series));
        }
        self.pick(lines)
    }

    pub fn reference(&self) -> String {
        format!("shop-{}", self.model.now)
    }

    pub fn send(&mut self, request: impl Into<Booking>) {
        let request = request.into();
        assert!(!self.rig.order(request.clone()));
        self.sent.push(request);
    }

    pub fn repeat(&mut self) {
        let request = self.sent[self.random.random_range(0..self.sent.len())].clone();
        assert!(self.rig.order(request));
        self.model.count("repeated order", true);
    }

    pub fn sell(&mut self, tags: &[Tag]) {
        let (order, mut lines, mut sold) = (self.reference(), Vec::new(), Vec::new());
        for (number, &tag) in (1..).zip(tags) {
            let ((start, first_day), quantity) = (self.soon(), self.random.random_range(1..=5));
            let start = if first_day.is_some() { start } else { self.model.start_of_sale(tag) };
            let end = if self.random.random_bool(0.1) { NEVER } else { self.end_after(start) };
            // The first order defines the licenses.
            let edition = (!self.sent.is_empty() && self.random.random_bool(0.3)).then(|| order.clone());
            let policy = PolicyChange {
                attributes: edition.clone().map(|edition| [("edition".into(), edition)].into()),
                over_use: (tag != OPEN).then_some(OverUse::Refuse),
                lease_seconds: (tag == SEAT).then_some(LEASE / SECOND),
                borrow_days: Some(60),
                grace_days: Some(self.model.grace[tag] / DAY).filter(|days| *days != 90).map(Grace::Days),
                ..PolicyChange::default()
            };
            let covered_by = (tag == BASE && self.model.now > START + 300 * DAY).then(|| vec![PRO.into()]);
            self.covers |= covered_by.is_some();
            let named =
                NewLine { tag: tag.into(), name: Some(tag.into()), perpetual: end == NEVER, ..NewLine::default() };
            lines.push(NewLine { quantity, first_day, last_day: last_day(end), covered_by, policy, ..named });
            let kind = if first_day.is_some() { "future order" } else { "order" };
            self.did(kind, format!("{quantity} {tag} {}..{}", day(start), day(end)));
            let (order, quantities) = (order.clone(), vec![(start, quantity)]);
            sold.push(Line {
                order,
                number,
                tag,
                series: 0,
                start,
                end,
                quantities,
                pauses: Vec::new(),
                cancelled: false,
                renewed: false,
                edition,
                ordered: self.model.now,
            });
        }
        let smart_account = self.rig.customer.clone();
        self.send(OrderAction::Add(AddOrder {
            smart_account,
            virtual_account: "Site".into(),
            virtual_account_id: None,
            reference: Some(order),
            lines,
            billing_period: None,
        }));
        for line in sold {
            self.model.lines.push(Line { series: self.new_series(line.tag), ..line });
        }
    }

    fn new_series(&self, tag: Tag) -> u64 {
        let license = self.rig.at_central().licenses.into_iter().find(|license| license.tag == tag).unwrap();
        license
            .terms
            .iter()
            .find(|term| self.model.lines.iter().all(|known| known.series != term.series))
            .unwrap()
            .series
    }

    /// Central loses an order that the server already has, and the billing system replays it.
    pub fn restore_central(&mut self) {
        self.did("restore", String::new());
        let backup = self.rig.back_up();
        self.sell(&[OPEN]);
        self.synchronize();
        self.rig.restore(&backup);
        assert!(!self.rig.order(self.sent.last().unwrap().clone()));
        self.model.lines.last_mut().unwrap().series = self.new_series(OPEN);
        self.rig.ask(Request::ResumeServers);
        self.synchronize();
    }

    pub fn renew(&mut self) {
        let now = self.model.now;
        let due =
            |line: &Line| !line.cancelled && !line.renewed && (now - 15 * DAY..now + 40 * DAY).contains(&line.end);
        let Some((index, old)) = self.line(due) else { return };
        self.model.count("renewal during a suspension", self.stopped.contains_key(&old.series));
        let first_day = (old.end + DAY < now && self.random.random_bool(0.5)).then(|| Day::of(Millis(now)));
        self.model.count("renewal from today", first_day.is_some());
        let start = first_day.map_or(old.end, |day| day.start().0);
        let (order, end) = (self.reference(), self.end_after(old.end.max(now)));
        let quantity = self.random.random_bool(0.3).then(|| self.random.random_range(1..=5));
        let count = quantity.unwrap_or(old.ordered_at(old.end - 1));
        let what = format!("{count} {} #{} {}..{}", old.tag, old.series, day(start), day(end));
        self.did(if start < now { "late renewal" } else { "renewal" }, what);
        if self.random.random_bool(0.5) {
            self.model.count("subscription renewal", true);
            let event = self.event(old.series);
            let renewal = RenewSubscription {
                event,
                first_day,
                last_day: last_day(end),
                quantity,
                ..RenewSubscription::default()
            };
            self.send_event(old.series, SubscriptionAction::Renew(renewal));
        } else {
            let (reference, line) = (Some(order.clone()), Some(old.number));
            let renewal =
                RenewOrder { reference, line, first_day, last_day: last_day(end), quantity, ..RenewOrder::default() };
            self.send(OrderAction::Renew(old.order.clone(), renewal));
        }
        self.model.lines[index].renewed = true;
        self.model.lines.push(Line {
            order,
            number: 1,
            start,
            end,
            quantities: vec![(start, count)],
            // A late renewal gives the same result as a punctual one.
            pauses: old.pauses.iter().copied().filter(|(_, until)| *until > start).collect(),
            ordered: now,
            ..old
        });
    }

    /// Gives a line another quantity. 0 is a refund.
    pub fn change(&mut self, quantity: u64) {
        let (time, from) = self.soon();
        let Some((index, old)) = self.line(|line| ![0, quantity].contains(&line.ordered_at(time.max(line.start))))
        else {
            return;
        };
        let (time, reference, line) = (time.max(old.start), Some(self.reference()), Some(old.number));
        let what = format!("{quantity} {} #{} {}..{}", old.tag, old.series, day(time), day(old.end));
        if quantity == 0 {
            self.did("refund", what);
            self.send(OrderAction::Cancel(old.order.clone(), CancelOrder { reference, line, from }));
            self.model.lines[index] = Line { end: time, cancelled: true, ..old };
        } else {
            self.did(if quantity > old.at(time) { "raise" } else { "reduction" }, what);
            let change = ChangeOrder { reference, line, quantity: Some(quantity), from, last_day: None };
            self.send(OrderAction::Change(old.order, change));
            let time = self.model.start_of_change(&self.model.lines[index], time, quantity);
            self.model.lines[index].quantities.push((time, quantity));
        }
    }
}
