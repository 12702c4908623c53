//! The days of a customer: random steps of administrators and products, and what must agree each evening.

use super::model::{BASE, Holder, Model, OPEN, PRO, SEAT, Shown, TAGS, Tag, used};
use super::orders::{Line, MEMORY, Part, Plan};
use super::rig::{Product, Rig, counts, time};
use super::subscriptions::Stop;
use super::vendors::Rival;
use super::{DAY, HOUR, NEVER, PLACES, SECOND, START, day};
use agent::Call;
use central::admin::Booking;
use license::{Command, InstanceId, Millis, Schedule, SeatRule};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;

/// The license of each product. The first product requires no proof.
const PRODUCTS: [Tag; 14] = [BASE, BASE, BASE, BASE, PRO, PRO, PRO, SEAT, SEAT, SEAT, SEAT, OPEN, SEAT, OPEN];
/// The products from this one on are checkouts.
const FIRST_CHECKOUT: usize = 12;
/// In days, for each of [`TAGS`]. The seeds take turns.
const GRACES: [[u64; 4]; 4] = [[0, 0, 0, 90], [0, 10, 3, 90], [20, 20, 0, 90], [90, 0, 90, 90]];

pub struct Life {
    pub rig: Rig,
    pub model: Model,
    pub random: StdRng,
    pub sent: Vec<Booking>,
    /// The subscriptions that are suspended or cancelled, by series.
    pub stopped: BTreeMap<u64, Stop>,
    /// Central has the rule of substitution.
    pub covers: bool,
    /// Each with the time until which it has no network.
    products: Vec<(Product, u64)>,
    central_away_until: u64,
    failed_over: u64,
    freed_early: BTreeMap<String, u64>,
    positions: Vec<Vec<BTreeMap<String, String>>>,
}

/// Only today's report has the unmet demand.
fn lasting(mut position: Vec<BTreeMap<String, String>>) -> Vec<BTreeMap<String, String>> {
    position.iter_mut().for_each(|row| _ = row.remove("Unmet"));
    position
}

pub fn live(seed: u64, days: u64) -> Model {
    let rig = Rig::new();
    // With a daily schedule, the server would never be outdated, and need no other reason to synchronize.
    let schedule = Schedule::Weekly { weekday: 6, minute: 120 };
    rig.ledger.must(Command::SetSyncSchedule { account: rig.account, schedule });
    let grace = TAGS.into_iter().zip(GRACES[seed as usize % GRACES.len()].map(|days| days * DAY)).collect();
    let mut life = Life {
        model: Model { now: rig.now(), grace, ..Model::default() },
        rig,
        random: StdRng::seed_from_u64(seed),
        sent: Vec::new(),
        stopped: BTreeMap::new(),
        covers: false,
        products: Vec::new(),
        central_away_until: 0,
        failed_over: 0,
        freed_early: BTreeMap::new(),
        positions: Vec::new(),
    };
    let mut rival = Rival::join(&mut life.rig, seed);
    life.sell(&TAGS);
    life.synchronize();
    life.products = (0..PRODUCTS.len()).map(|n| (life.install(n), 0)).collect();
    for day in 1..=days {
        // Each day starts a little later, so that no answer ends between two steps.
        life.wake(START + 12 * HOUR + day * (DAY + 20 * SECOND));
        life.follow_schedule();
        (0..2).for_each(|_| life.administer());
        let first = life.random.random_range(0..PRODUCTS.len());
        (first..PRODUCTS.len()).chain(0..first).for_each(|n| life.work(n));
        rival.live_a_day(&mut life);
        life.compare();
    }
    life.model
}

impl Life {
    pub fn pick<T>(&mut self, from: impl Into<Vec<T>>) -> Option<T> {
        let mut from = from.into();
        (!from.is_empty()).then(|| from.swap_remove(self.random.random_range(0..from.len())))
    }

    pub fn did(&mut self, kind: &'static str, what: String) {
        self.model.count(kind, true);
        self.model.tell(format!("{kind} {what}"));
    }

    fn holder(&mut self, fits: impl Fn(&Holder) -> bool) -> Option<(u64, Holder)> {
        let holders = self.model.holders.iter().filter(|(_, holder)| fits(holder));
        self.pick(holders.map(|(id, holder)| (*id, holder.clone())).collect::<Vec<_>>())
    }

    fn plan(&self) -> Plan {
        let (state, mut parts) = (self.rig.state(), Vec::new());
        for (place, tag) in (0..3).flat_map(|place| TAGS.map(|tag| (place, tag))) {
            for term in state.pool(self.rig.places[place], self.rig.license(tag)).iter().flat_map(|pool| &pool.terms) {
                let (start, end) = (term.start.0, term.end.map_or(NEVER, |end| end.0));
                let final_end = self.model.known_final_end(term.series, end);
                parts.push(Part { tag, place, series: term.series, start, end, quantity: term.quantity, final_end });
            }
        }
        parts.retain(|part| part.end > self.model.now - MEMORY);
        Plan(parts)
    }

    fn shown(&self, n: usize) -> Shown {
        let status = self.rig.status(&self.products[n].0);
        let refusal = status.refused.first().map(|refused| refused.detail.clone()).unwrap_or_default();
        let line = status.licenses.first();
        Shown {
            count: if status.state == "expired" { 0 } else { status.count(PRODUCTS[n]) },
            compliant: status.state == "authorized" && !status.may_restrict,
            paid_until: line.and_then(|line| line.paid_until.as_deref()).map_or(NEVER, time),
            valid_until: line.and_then(|line| line.valid_until.as_deref()).map_or(NEVER, time),
            borrowed_until: line.and_then(|line| line.borrowed_until.as_deref()).map(time),
            refusal,
        }
    }

    fn wake(&mut self, now: u64) {
        self.rig.go_to(now);
        self.model.now = now;
        for n in 0..PRODUCTS.len() {
            self.model.shows(self.products[n].0.id.0, self.shown(n).count);
        }
        let running = |id| self.products.iter().any(|(product, _)| product.id.0 == id);
        self.model.holders.retain(|id, holder| running(*id) || now < holder.free_by);
        self.model.woke(&self.plan());
    }

    /// The server decides by itself whether it synchronizes today.
    fn follow_schedule(&mut self) {
        let now = self.model.now;
        if now < self.central_away_until {
            return;
        }
        if self.rig.sync_is_due() {
            self.model.count("scheduled synchronization", true);
            self.synchronize();
        }
        let continues = |line: &Line| {
            self.model
                .known
                .iter()
                .any(|old| old.series == line.series && old.end == line.start && old.at(old.end - 1) > 0)
        };
        let due =
            self.model.lines.iter().filter(|line| line.ordered < line.start && line.start <= now && continues(line));
        for (tag, ordered) in due.map(|line| (line.tag, line.ordered)).collect::<Vec<_>>() {
            self.model.require(ordered <= self.model.synchronized, "a punctual renewal arrives by its first day", tag);
            self.model.count("renewal arrived in time", true);
        }
    }

    fn check_rules(&mut self, tag: Tag) {
        let running: Vec<_> =
            self.model.lines.iter().filter(|line| line.tag == tag && line.at(self.model.now) > 0).collect();
        if running.is_empty() {
            return;
        }
        let sold = running
            .iter()
            .filter_map(|line| Some((line.series, line.edition.clone()?)))
            .max()
            .map(|(_, edition)| edition);
        let delivered =
            self.rig.state().license(self.rig.license(tag)).unwrap().policy.attributes.get("edition").cloned();
        self.model.require(delivered == sold, "rules start and end with their order line", tag);
        self.model.count("rule of a line", sold.is_some());
    }

    fn administer(&mut self) {
        let now = self.rig.tick();
        self.model.now = now;
        match self.random.random_range(0..200) {
            0..12 => {
                // Licenses must stay scarce.
                let scarce = TAGS.into_iter().filter(|tag| self.model.sold(tag, now + 20 * DAY) < 6);
                let tags: Vec<_> = scarce.filter(|_| self.random.random_bool(0.5)).collect();
                if !tags.is_empty() {
                    self.sell(&tags);
                }
            }
            12..20 => self.renew(),
            step @ 20..25 => self.change(step - 19),
            25..28 => self.change(0),
            28..30 => self.repeat(),
            30..33 if now >= self.central_away_until => self.synchronize(),
            33 => {
                self.did("rename", String::new());
                self.rig.rename();
            }
            34 if now >= self.central_away_until => self.restore_central(),
            35 if now >= self.central_away_until => {
                self.did("reconnection", String::new());
                self.rig.reconnect();
                self.synchronize();
            }
            36..38 => self.change_subscription(),
            38..41 => self.stop_subscription(),
            90..105 => self.continue_subscription(),
            45 if now < self.model.synchronized + 10 * DAY => self.central_away_until = now + 25 * DAY,
            step @ 46..62 => self.transfer(step < 52),
            62..68 => self.reserve(),
            68..75 => self.remove(),
            75..85 => self.free_early(),
            85..88 if now > self.failed_over + 3 * DAY => {
                if (now / DAY).is_multiple_of(2) {
                    self.did("failover", String::new());
                    self.rig.fail_over();
                } else {
                    self.start_with_wrong_clock();
                }
                self.model.failed_over();
                self.failed_over = now;
            }

            _ => {}
        }
        self.model.note_shortages(now);
    }

    /// "A wrong clock leaves no lasting damage", so the model treats it like any other start.
    fn start_with_wrong_clock(&mut self) {
        let error = 2 * HOUR + self.model.now % (360 * DAY);
        self.did("wrong clock", format!("{} days ahead", error / DAY));
        self.rig.start_with_clock_ahead(error);
        (0..100).for_each(|_| _ = self.rig.ledger.must(Command::PassTime));
        self.rig.correct_clock();
        self.rig.ledger.must(Command::AcceptClock { time: Millis(self.model.now) });
    }

    pub fn synchronize(&mut self) {
        self.did("synchronization", String::new());
        self.rig.synchronize();
        self.model.covers = self.covers;
        self.model.known_final_ends = self.model.final_ends();
        self.model.synchronized(self.plan());
        assert_eq!(self.rig.state().account(self.rig.account).unwrap().smart_account, self.rig.customer);
        let central = self.rig.at_central();
        for tag in TAGS {
            self.check_rules(tag);
            let reported: u64 = central.usage.iter().filter(|usage| usage.tag == tag).map(|usage| usage.in_use).sum();
            let in_use: u64 = (0..3).map(|place| self.rig.in_use(place, tag)).sum();
            self.model.require(reported == in_use, "central knows what is in use", tag);
            let [told, freed] = [&central.freed_early, &self.freed_early].map(|all| *all.get(tag).unwrap_or(&0));
            self.model.require(told == freed, "central knows each override", tag);
        }
    }

    fn transfer(&mut self, future: bool) {
        let now = self.model.now;
        let Some((_, Holder { tag, place: to, .. })) = self.holder(|holder| !holder.removed) else { return };
        let fits = |part: &&Part| part.tag == tag && part.place != to && part.end > now && (part.start > now) == future;
        let Some(part) = self.pick(self.model.plan.0.iter().filter(fits).cloned().collect::<Vec<_>>()) else { return };
        let most = if future { part.quantity } else { self.model.plan.at(part.place, tag, now) };
        let (quantity, start, way) = (self.random.random_range(1..=most.min(4)), part.start.max(now), [part.place, to]);
        self.did(
            if future { "future transfer" } else { "transfer" },
            format!("{quantity} {tag} {way:?} {}", day(start)),
        );
        let (license, places) = (self.rig.license(tag), way.map(|place| self.rig.places[place]));
        self.rig.ledger.must(Command::transfer(license, places, quantity, future.then_some(Millis(start))));
        self.model.transferred(self.plan(), tag, way, quantity, start);
    }

    fn reserve(&mut self) {
        let Some((_, Holder { tag, place, .. })) = self.holder(|holder| holder.tag != OPEN) else { return };
        let [label, other] = self.pick([["a", "b"], ["b", "a"]]).unwrap();
        let taken = self.model.reserved.get(&(place, tag, other)).unwrap_or(&0);
        let left = self.model.plan.at(place, tag, self.model.now).saturating_sub(*taken);
        let count = match self.model.reserved.remove(&(place, tag, label)) {
            Some(_) => None,
            None if left == 0 => return,
            None => Some(self.random.random_range(1..=left.min(2))),
        };
        self.did("reservation", format!("{count:?} {tag} in {place} for {label}"));
        self.model.reserved.extend(count.map(|count| ((place, tag, label), count)));
        let (va, license, rule) = (self.rig.places[place], self.rig.license(tag), SeatRule::Reservation);
        self.rig.ledger.must(Command::SetSeatRule { va, license, rule, name: label.into(), count });
    }

    fn remove(&mut self) {
        // Half are products that will not learn of it soon.
        let away = if self.random.random_bool(0.5) { self.model.now + 10 * DAY } else { 0 };
        let ids = self.products.iter().filter(|(_, until)| *until >= away).map(|(product, _)| product.id.0);
        let holders = ids.map(|id| (id, self.model.holders[&id].clone()));
        let holders: Vec<_> = holders.filter(|(_, holder)| !holder.removed && holder.told.count > 0).collect();
        let Some((id, holder)) = self.pick(holders) else { return };
        self.did("removal", format!("of {id}, {}", holder.tag));
        self.rig.ledger.must(Command::RemoveInstance { instance: InstanceId(id) });
        self.model.removed(id);
    }

    fn free_early(&mut self) {
        let held_back = |h: &Holder| h.removed && used(h, 0) > 0 && h.told.borrowed_until.is_none();
        let Some((id, holder)) = self.holder(held_back) else { return };
        self.did("override", format!("for {id}, {}", holder.tag));
        self.rig.ledger.must(Command::FreeSeat { instance: InstanceId(id), license: self.rig.license(holder.tag) });
        *self.freed_early.entry(holder.tag.into()).or_default() += holder.uses;
        self.model.holders.insert(id, Holder { overridden: true, free_by: 0, ..holder });
    }

    fn install(&mut self, n: usize) -> Product {
        let (place, label) = (self.pick([0, 0, 0, 1, 1, 1, 2]).unwrap(), self.pick(["", "", "a", "b"]).unwrap());
        let is_checkout = n >= FIRST_CHECKOUT;
        // New licenses arrive in the first virtual account.
        let place = if is_checkout { 0 } else { place };
        let settings = [format!("label={label}"), format!("require_proof={}", n > 0), format!("enforce={is_checkout}")];
        let product = self.rig.install(place, &settings.each_ref().map(String::as_str));
        self.model
            .holders
            .insert(product.id.0, Holder { tag: PRODUCTS[n], place, label, is_checkout, ..Holder::default() });
        product
    }

    /// The count that a product wants from today on. Most wishes are at the limit, where the faults are.
    fn wish(&mut self, n: usize) -> Option<u64> {
        let holder = &self.model.holders[&self.products[n].0.id.0];
        let limit = holder.uses + self.model.due(holder).max(0).unsigned_abs();
        let contested = (0..3).any(|place| self.model.lacks(place, holder.tag) > 0)
            || self.model.holders.values().any(|other| other.tag == holder.tag && other.removed && other.uses > 0);
        match self.random.random_range(0..100) {
            0..2 => Some(0),
            2..4 => Some(holder.uses.saturating_sub(1)),
            4..7 => Some((limit + 1).min(4)),
            7..18 if contested => Some((limit + 1).min(4)),
            7..30 if holder.uses < limit.min(3) => Some(if limit > 3 { holder.uses + 1 } else { limit }),
            30.. if holder.uses < holder.wants => Some(holder.uses),
            _ => None,
        }
    }

    /// A checkout starts, and releases its license when it exits.
    fn check_out(&mut self, n: usize) {
        self.rig.restart(&mut self.products[n].0);
        for wants in [1, 0] {
            self.model.now = self.rig.tick();
            let product = &mut self.products[n].0;
            let id = product.id.0;
            self.rig.call(product, Call::Request(counts(PRODUCTS[n], wants))).unwrap();
            self.model.holders.get_mut(&id).unwrap().wants = wants;
            self.model.answered(id, self.shown(n), None);
        }
        self.rig.maintain(&mut self.products[n].0).unwrap();
    }

    /// The day of one product.
    fn work(&mut self, n: usize) {
        if n >= FIRST_CHECKOUT {
            return if self.random.random_bool(0.3) {
                self.check_out(n)
            };
        }
        let (now, tag) = (self.rig.tick(), PRODUCTS[n]);
        self.model.now = now;
        let (step, wish) = (self.random.random_range(0..200), self.wish(n));
        let days = self.pick([2, 5, 10, 20, 40, 60]).unwrap();
        let (product, offline_until) = &mut self.products[n];
        let id = product.id.0;
        if step == 0 && tag != SEAT {
            self.rig.restart(product);
            self.model.count("restart", true);
        }
        if now < *offline_until {
            return;
        }
        let borrows = if self.model.lacks(self.model.holders[&id].place, tag) > 0 { 1..30 } else { 1..4 };
        let holder = self.model.holders.get_mut(&id).unwrap();
        // "It loses its licenses after 90 days, and its registration after 180."
        let has_lapsed = now >= product.heard + 180 * DAY;
        let borrow = (borrows.contains(&step) && holder.wants > 0).then_some(now + days * DAY);
        let result = if borrow.is_some() {
            self.rig.call(product, Call::Borrow { licenses: counts(tag, holder.wants), days })
        } else if let Some(wish) = wish {
            holder.wants = wish;
            self.rig.call(product, Call::Request(counts(tag, wish)))
        } else if self.rig.contact_is_due(product) {
            self.rig.call(product, Call::Renew)
        } else {
            Ok(())
        };
        if let Err(error) = result.and_then(|()| self.rig.maintain(product)) {
            assert!((holder.removed || has_lapsed) && error.code() == "instance-unknown", "{error}");
            // Only the product itself gives back what it has borrowed.
            let keeps = holder.told.borrowed_until.is_some() && holder.wants > 0;
            (holder.uses, holder.free_by) = (0, if keeps { holder.free_by } else { 0 });
            self.model.require(self.shown(n).count == 0, "a product stops when it learns of its removal", tag);
            self.did("learned of its removal", format!("{id}, {tag}"));
            self.products[n].0 = self.install(n);
            return self.model.note_shortages(now);
        }
        if product.authorized == now {
            self.model.answered(id, self.shown(n), borrow);
        } else if product.heard == now && holder.leases() {
            self.model.renewed_seat(id);
        } else if holder.uses > 0 && holder.told.borrowed_until.is_none() {
            let in_time = now < holder.heard + self.model.grace[tag].max(DAY) + HOUR;
            self.model.require(in_time, "a product with a network hears of a refund within the grace", tag);
        }
        if (3..6).contains(&step) {
            self.products[n].1 = now + days * DAY * 3 / 2;
            self.did("offline", format!("{id}, {tag}, until {}", day(self.products[n].1)));
        }
    }

    fn compare(&mut self) {
        let now = self.model.now;
        let position = self.rig.position(now);
        // Reading all orders is slow, and each synchronization compares every day of them anyway.
        let central = self.positions.len().is_multiple_of(7).then(|| self.rig.at_central());
        for tag in TAGS {
            if let Some(central) = &central {
                let purchased = *central.purchased.get(tag).unwrap_or(&0);
                self.model.require(purchased == self.model.sold(tag, now), "central counts the orders in force", tag);
            }
            for (place, name) in PLACES.into_iter().enumerate() {
                let in_use = self.rig.in_use(place, tag);
                self.model.judge_pool(place, tag, in_use);
                let row = position
                    .iter()
                    .find(|row| row["License"] == tag && row["Virtual Account"] == format!("TEST / {name} (Test)"));
                let found = ["Purchased", "In Use"].map(|column| row.map_or(0, |row| row[column].parse().unwrap()));
                let expected = [self.model.plan.at(place, tag, now), in_use];
                self.model.require(found == expected, "the report has today's counts", tag);
            }
        }
        self.positions.push(lasting(position));
        if self.positions.len().is_multiple_of(7) {
            let ago = self.random.random_range(1..self.positions.len().min(365));
            let same =
                lasting(self.rig.position(now - ago as u64 * DAY)) == self.positions[self.positions.len() - 1 - ago];
            self.model.require(same, "the report of a past day stays as it was", "");
            self.model.count("old report", true);
            assert_eq!(self.rig.state().check(), Vec::<String>::new());
        }
    }
}
