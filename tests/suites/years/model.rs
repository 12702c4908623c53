//! The model of what products must get, and of what they may hold. It uses no code of the product.
//!
//! The server cannot know what a silent product uses. So each rule takes one of two counts: a product must get what is
//! free beside all that is [`booked`], and must not get what others have [`used`].

use super::orders::{Former, Line, Part, Plan};
use super::{DAY, HOUR, NEVER, day};
use std::collections::{BTreeMap, BTreeSet};

pub type Tag = &'static str;
/// From some day on, `PRO` covers `BASE`.
pub const PRO: Tag = "PRO";
pub const BASE: Tag = "BASE";
pub const SEAT: Tag = "SEAT";
/// The only one without a limit.
pub const OPEN: Tag = "OPEN";
pub const TAGS: [Tag; 4] = [PRO, BASE, SEAT, OPEN];
pub const LEASE: u64 = 2 * DAY;
/// A seat is free after its lease and a margin.
const SEAT_FREE: u64 = LEASE + 6 * HOUR;
const ANSWER_LIFE: u64 = 90 * DAY;
/// Other licenses are free an hour after their date, but not within a day after a failover.
const MARGIN: u64 = DAY + 2 * HOUR;

/// What a product shows of its license.
#[derive(Clone, Debug, Default)]
pub struct Shown {
    pub count: u64,
    pub compliant: bool,
    pub paid_until: u64,
    pub valid_until: u64,
    pub borrowed_until: Option<u64>,
    pub refusal: String,
}

#[derive(Clone, Default)]
pub struct Holder {
    pub tag: Tag,
    pub place: usize,
    pub label: &'static str,
    pub is_checkout: bool,
    pub wants: u64,
    pub uses: u64,
    /// The last answer, its time, its end, and when the server must have freed the license.
    pub told: Shown,
    pub heard: u64,
    pub ends: u64,
    pub free_by: u64,
    /// A grace has ended since that answer, so the server may have taken the license.
    pub overdue: bool,
    pub removed: bool,
    pub overridden: bool,
    /// Since that answer, another product has taken a substitute that covered it, or that was to cover it later.
    pub lost_substitute: bool,
}

impl Holder {
    pub fn leases(&self) -> bool {
        self.tag == SEAT && self.told.borrowed_until.is_none()
    }
}

type Count = fn(&Holder, u64) -> u64;

pub fn booked(holder: &Holder, now: u64) -> u64 {
    if now < holder.free_by { holder.told.count } else { 0 }
}

/// Without seats that end at their next renewal, and without what an administrator answers for.
pub fn used(holder: &Holder, _: u64) -> u64 {
    if holder.overridden || holder.leases() && holder.overdue { 0 } else { holder.uses }
}

#[derive(Default)]
pub struct Model {
    pub now: u64,
    pub grace: BTreeMap<Tag, u64>,
    pub covers: bool,
    /// The orders at central, and as they were at the last synchronization.
    pub lines: Vec<Line>,
    pub known: Vec<Line>,
    pub synchronized: u64,
    pub plan: Plan,
    pub former: Vec<Former>,
    /// Where each series was last in force, and the future starts that an administrator has moved.
    pub homes: BTreeMap<u64, [u64; 3]>,
    pub directed: Vec<(u64, u64)>,
    /// When a virtual account gave licenses away, and how many of them its products still use.
    pub given: Vec<(usize, Tag, u64)>,
    pub owed: BTreeMap<(usize, Tag), u64>,
    pub reserved: BTreeMap<(usize, Tag, &'static str), u64>,
    pub holders: BTreeMap<u64, Holder>,
    /// When a transfer has begun a shortage, and how many of its licenses are still in use.
    pub transferred_in_use: BTreeMap<(usize, Tag), (u64, u64)>,
    /// The series and the time of each final end, as of the last synchronization.
    pub known_final_ends: BTreeSet<(u64, u64)>,
    pub short_since: BTreeMap<(usize, Tag), u64>,
    pub seen: BTreeMap<&'static str, u64>,
    /// Each broken rule, with the first day. The run goes on, to find the others.
    pub broken: BTreeMap<String, String>,
}

impl Model {
    pub fn tell(&self, what: String) {
        println!("{} {what}", day(self.now));
    }

    pub fn count(&mut self, what: &'static str, happened: bool) {
        if happened {
            *self.seen.entry(what).or_default() += 1;
        }
    }

    pub fn require(&mut self, holds: bool, rule: &str, tag: Tag) {
        if holds || self.broken.contains_key(&format!("{rule} ({tag})")) {
            return;
        }
        self.broken.insert(format!("{rule} ({tag})"), day(self.now));
        self.tell(format!("BROKEN: {rule} ({tag})"));
        println!("  {:?}", self.plan.0.iter().filter(|part| self.related(part.tag, tag)).collect::<Vec<_>>());
        println!("  reserved {:?}", self.reserved);
        for (id, h) in self.holders.iter().filter(|(_, h)| self.related(h.tag, tag) && booked(h, self.now) > 0) {
            let (Holder { tag, place, label, uses, .. }, told) = (h, h.told.count);
            let removed = if h.removed { "removed" } else { "registered" };
            let [heard, ends] = [h.heard, h.ends].map(day);
            println!("  {id}{label}: {uses} of {told} {tag} in {place}, {heard}..{ends}, {removed}");
        }
    }

    pub fn related(&self, one: Tag, other: Tag) -> bool {
        one == other || self.covers && matches!((one, other), (PRO, BASE) | (BASE, PRO))
    }

    fn sum(&self, place: usize, tag: Tag, count: impl Fn(&Holder, u64) -> u64) -> u64 {
        self.holders.values().filter(|h| h.place == place && h.tag == tag).map(|h| count(h, self.now)).sum()
    }

    /// Purchased minus taken, after substitution.
    fn balance(&self, place: usize, tag: Tag, time: u64, taken: impl Fn(Tag) -> u64) -> i64 {
        self.substituted(tag, |tag| self.plan.at(place, tag, time) as i64 - taken(tag) as i64)
    }

    fn substituted(&self, tag: Tag, own: impl Fn(Tag) -> i64) -> i64 {
        match tag {
            BASE if self.covers => own(BASE) + own(PRO).max(0),
            PRO if self.covers && own(PRO) > 0 => (own(PRO) + own(BASE).min(0)).max(0),
            _ => own(tag),
        }
    }

    pub fn room(&self, place: usize, tag: Tag, count: Count) -> i64 {
        self.balance(place, tag, self.now, |tag| self.sum(place, tag, count))
    }

    /// How many licenses have ended in these virtual accounts within `grace`.
    fn graced(&self, places: &[usize], tag: Tag, grace: u64) -> u64 {
        self.plan.usable(places, tag, grace, self.now) - self.plan.peak(places, tag, self.now, self.now)
    }

    /// The most that the grace period adds to the room of a pool.
    fn most_graced(&self, place: usize, tag: Tag) -> i64 {
        let family = || TAGS.into_iter().filter(|other| self.related(other, tag));
        let grace = family().map(|tag| self.grace[tag]).max().unwrap();
        family().map(|tag| self.graced(&[place], tag, grace) as i64).sum()
    }

    /// Whether the grace period surely has room for `more`. Transfers and substitutes can take some of it.
    fn grace_has_room(&self, &Holder { place, tag, .. }: &Holder, more: i64) -> bool {
        let graced = |places: &[usize]| self.graced(places, tag, self.grace[tag]) as i64;
        let is_undivided = (0..3).map(|place| graced(&[place])).sum::<i64>() == graced(&[0, 1, 2]);
        let others_fit = (0..3).all(|other| other == place || self.room(other, tag, booked) >= 0);
        let room = self.room(place, tag, booked) + graced(&[place]) - self.kept(place, tag, used, |_| true) as i64;
        (tag == SEAT || !self.covers) && is_undivided && others_fit && room >= more
    }

    /// Judges a start of a checkout, which has had nothing before.
    fn judge_start(&mut self, checkout: &Holder, shown: &Shown) {
        let &Holder { place, tag, wants, .. } = checkout;
        let works = shown.count == wants;
        if tag != OPEN && self.grace_has_room(checkout, wants as i64) {
            self.require(works, "a checkout starts during the grace", tag);
            self.count("checkout in the grace", self.room(place, tag, booked) <= 0);
        }
        self.count(if works { "checkout" } else { "checkout denied" }, true);
    }

    /// Whether the account has a term that is current or in its grace period.
    fn has_term(&self, tag: Tag) -> bool {
        self.plan.usable(&[0, 1, 2], tag, self.grace[tag], self.now) > 0
    }

    /// "Once no term of the license or of a substitute is current or in its grace period, all products stop." Until
    /// then, the default policy grants everything.
    fn judge_open(&mut self, holder: &Holder, shown: &Shown) {
        if !self.has_term(OPEN) {
            self.require(shown.count == 0, "nothing is granted after the last term and its grace", OPEN);
        } else if holder.told.borrowed_until <= Some(self.now) {
            self.require(shown.count == holder.wants, "overage is granted while a term remains", OPEN);
        }
    }

    pub fn lacks(&self, place: usize, tag: Tag) -> u64 {
        self.room(place, tag, used).min(0).unsigned_abs()
    }

    /// The first time from now on with fewer licenses than are `taken`.
    fn runs_out(&self, place: usize, tag: Tag, taken: impl Fn(Tag) -> u64) -> u64 {
        let dates = self.plan.dates(self.now, |part| part.place == place && self.related(part.tag, tag));
        dates.filter(|time| self.balance(place, tag, *time, &taken) < 0).min().unwrap_or(NEVER)
    }

    /// What is reserved for the chosen labels, and not taken by them.
    fn kept(&self, place: usize, tag: Tag, count: Count, chosen: impl Fn(&str) -> bool) -> u64 {
        let rules = self.reserved.iter().filter(|(key, _)| (key.0, key.1) == (place, tag) && chosen(key.2));
        let has = |label| self.sum(place, tag, |h, now| if h.label == label { count(h, now) } else { 0 });
        rules.map(|(key, reserved)| reserved.saturating_sub(has(key.2))).sum()
    }

    /// A new shortage has begun at `since`, or later.
    pub fn note_shortages(&mut self, since: u64) {
        for key @ (place, tag) in (0..3).flat_map(|place| [PRO, BASE, SEAT].map(|tag| (place, tag))) {
            // Products may go on with licenses that have ended here, also after the others were transferred.
            let shortage = *self.short_since.get(&key).unwrap_or(&since)..=self.now;
            let ended = self.plan.0.iter().filter(|part| (part.place, part.tag) == key && shortage.contains(&part.end));
            let lacks = self.lacks(place, tag).saturating_sub(ended.map(|part| part.quantity).sum());
            self.owed.entry(key).and_modify(|owed| *owed = lacks.min(*owed));
            self.short_since.entry(key).and_modify(|known| *known = since.min(*known));
            let lacks = self.lacks(place, tag);
            self.transferred_in_use.entry(key).and_modify(|(_, held)| *held = lacks.min(*held));
            if self.room(place, tag, booked) >= 0 {
                self.short_since.remove(&key);
                continue;
            }
            self.short_since.entry(key).or_insert(since);
            if !self.is_in_grace(place, tag) {
                self.holders.values_mut().filter(|h| (h.place, h.tag) == key).for_each(|h| h.overdue = true);
            }
        }
    }

    /// "Products keep their licenses as long as the terms, each extended by its grace period, cover the use."
    fn graced_balance(&self, plan: &Plan, place: usize, tag: Tag, time: u64) -> i64 {
        let grace = self.grace[tag];
        let own = |tag| plan.usable(&[place], tag, grace, time) as i64 - self.sum(place, tag, booked) as i64;
        self.substituted(tag, own)
    }

    /// When the grace period ends for what is in use, which is paid for until `unpaid_from`.
    fn grace_ends(&self, place: usize, tag: Tag, unpaid_from: u64) -> u64 {
        let grace = self.grace[tag];
        let latest = unpaid_from.saturating_add(grace);
        // A term that starts after a gap counts only once it has started.
        let started = Plan(self.plan.0.iter().filter(|part| part.start <= unpaid_from).cloned().collect());
        let stops = started.0.iter().map(|part| part.stop(grace)).filter(|stop| (unpaid_from..latest).contains(stop));
        stops.filter(|stop| self.graced_balance(&started, place, tag, *stop) < 0).min().unwrap_or(latest)
    }

    /// "A shortage after a transfer gets a grace period too, which starts at the transfer." "They can use no more than the whole
    /// account still has, so a refund can stop them earlier."
    fn is_in_grace(&self, place: usize, tag: Tag) -> bool {
        let can_cover = |part: &&Part| part.tag == tag || tag == BASE && self.related(part.tag, tag);
        let started = self.plan.0.iter().filter(can_cover).filter(|part| part.start <= self.now);
        let last_term = started.max_by_key(|part| (part.end, part.final_end));
        let final_end = last_term.map_or(NEVER, |part| part.final_end);
        let covering = TAGS.into_iter().filter(|other| *other == tag || tag == BASE && self.related(other, tag));
        let usable = covering.map(|other| self.plan.usable(&[0, 1, 2], other, self.grace[tag], self.now));
        let is_in_account = usable.max() >= Some(self.sum(place, tag, booked));
        let transferred = match self.transferred_in_use.get(&(place, tag)) {
            Some((at, held)) if is_in_account && self.now < final_end.min(at + self.grace[tag]) => *held as i64,
            _ => 0,
        };
        self.graced_balance(&self.plan, place, tag, self.now) + transferred >= 0
    }

    /// How many more a product must get.
    pub fn due(&self, &Holder { place, tag, label, .. }: &Holder) -> i64 {
        let kept = |tag| self.kept(place, tag, used, |other| other != label).min(self.plan.at(place, tag, self.now));
        let unreserved = self.balance(place, tag, self.now, |tag| self.sum(place, tag, booked) + kept(tag));
        let of_its_tag = self.plan.at(place, tag, self.now).saturating_sub(self.sum(place, tag, booked));
        let own = self.kept(place, tag, booked, |other| other == label).min(of_its_tag) as i64;
        // Licenses that were transferred while in use are not free. Those that have ended elsewhere block nothing.
        let after_transfer = self.short_since.iter().filter(|&(&(other, short), since)| {
            let gave = |&(from, given, at): &(usize, Tag, u64)| {
                from == other && self.related(given, tag) && (*since..=self.now).contains(&at)
            };
            other != place && self.related(short, tag) && self.given.iter().any(gave)
        });
        let still_held: i64 = after_transfer.map(|(key, _)| -self.room(key.0, key.1, booked).min(0)).sum();
        // "A new term does not add to the licenses in their grace period", even in another virtual account.
        let graced = |places: &[usize]| self.graced(places, tag, self.grace[tag]) as i64;
        let replaced = (0..3).map(|place| graced(&[place])).sum::<i64>() - graced(&[0, 1, 2]);
        let short: i64 =
            (0..3).filter(|other| *other != place).map(|other| -self.room(other, tag, booked).min(0)).sum();
        unreserved.max(own.min(self.room(place, tag, booked))) - still_held.max(short.min(replaced))
    }

    /// Judges the answer to a product, which may have asked to borrow until a date.
    pub fn answered(&mut self, id: u64, shown: Shown, borrow: Option<u64>) {
        let (old, now) = (self.holders[&id].clone(), self.now);
        let Holder { place, tag, wants, .. } = old;
        let had = booked(&old, now);
        if shown.count != had || borrow.is_some() || shown.refusal != old.told.refusal {
            let dates = [shown.paid_until, shown.valid_until, shown.borrowed_until.unwrap_or(NEVER)].map(day);
            let (has, why) = (shown.count, shown.refusal.rsplit(')').next().unwrap());
            self.tell(format!("{id}{} in {place}: {had} -> {has} of {wants} {tag} {dates:?}{why}", old.label));
        }
        let sure = if old.overdue || now >= old.ends || tag == OPEN && !self.has_term(OPEN) { 0 } else { had };
        self.require(shown.count >= sure.min(wants), "a product keeps its license until the grace is over", tag);
        // It is judged as if it had only what it surely has.
        self.holders.entry(id).and_modify(|h| (h.told.count, h.uses) = (sure, sure));
        if old.is_checkout && wants > 0 {
            self.judge_start(&old, &shown);
        }
        if tag == OPEN {
            self.judge_open(&old, &shown);
        } else if shown.count < wants && old.told.borrowed_until <= Some(now) {
            let paid = self.due(&old) >= wants as i64 - sure as i64;
            self.require(!paid, "what is paid for is granted", tag);
            self.judge_cause(&old, &shown.refusal, wants as i64 - sure as i64);
        }
        self.count("taken back", shown.count < had.min(wants) && shown.refusal.contains("grace"));
        let grew = shown.count > had && tag != OPEN;
        if grew {
            self.judge_growth(&old, (shown.count - sure) as i64);
        }
        let (ends, free_by) = match shown.borrowed_until {
            Some(until) => (until, until + MARGIN),
            None if tag == SEAT => (now + LEASE, now + SEAT_FREE),
            None => (now + ANSWER_LIFE, NEVER),
        };
        let (uses, told) = (shown.count, shown.clone());
        self.holders.insert(
            id,
            Holder { uses, told, heard: now, ends, free_by, overdue: false, lost_substitute: false, ..old },
        );
        if grew && tag == PRO && self.covers {
            let covered_until = self.runs_out(place, BASE, |tag| self.sum(place, tag, used));
            let displaced = self.holders.values_mut().filter(|h| (h.place, h.tag) == (place, BASE));
            displaced.for_each(|h| h.lost_substitute |= covered_until == now || covered_until < h.told.paid_until);
        }
        self.count("granted by substitution", grew && self.sum(place, tag, used) > self.plan.at(place, tag, now));
        if shown.count > 0 && tag != OPEN {
            self.judge_dates(&old, &shown, borrow);
        }
        self.note_shortages(now);
    }

    fn judge_growth(&mut self, &Holder { place, tag, label, .. }: &Holder, more: i64) {
        self.count("granted", true);
        let left = self.room(place, tag, used) + self.most_graced(place, tag) - more;
        self.require(left >= 0, "nothing is granted beyond the limit", tag);
        let spare: i64 = (0..3).map(|place| (self.room(place, tag, used) + self.most_graced(place, tag)).max(0)).sum();
        // What the grace period of a virtual account covers is not owed to the others.
        let uncovered = |place| self.lacks(place, tag).saturating_sub(self.most_graced(place, tag) as u64);
        let owed: u64 = (0..3).filter_map(|place| Some(uncovered(place).min(*self.owed.get(&(place, tag))?))).sum();
        if tag == SEAT || !self.covers {
            self.require(spare - more >= owed as i64, "a transfer does not double a license", tag);
            let own = self.kept(place, tag, used, |other| other == label) as i64;
            let others = self.kept(place, tag, booked, |other| other != label) as i64;
            self.require(more <= own || left >= others, "nobody takes what is reserved for others", tag);
        }
    }

    fn judge_cause(&mut self, &Holder { place, tag, label, .. }: &Holder, refusal: &str, more: i64) {
        let any = |test: &dyn Fn(Tag) -> bool| TAGS.into_iter().any(|other| self.related(other, tag) && test(other));
        let others = || (0..3).filter(|other| *other != place);
        let (kind, true_cause) = if refusal.contains("reserved") || refusal.contains("Rule: reserve") {
            ("refused as reserved", any(&|tag| self.kept(place, tag, used, |other| other != label) > 0))
        } else if refusal.contains("held back") {
            let held_back = |h: &Holder, now| if h.removed { booked(h, now) } else { 0 };
            ("refused as held back", any(&|tag| self.sum(place, tag, held_back) > 0))
        } else if refusal.contains("has free ones") {
            (
                "refused as elsewhere",
                others().any(|other| self.room(other, tag, used) + self.most_graced(other, tag) > 0),
            )
        } else if refusal.contains("after a transfer") {
            ("refused after a transfer", any(&|tag| others().any(|other| self.room(other, tag, booked) < 0)))
        } else {
            ("refused", !refusal.is_empty() && self.room(place, tag, booked) < more)
        };
        self.count(kind, true);
        self.require(true_cause, "a refusal names its true cause", tag);
    }

    fn judge_dates(&mut self, old: &Holder, shown: &Shown, borrow: Option<u64>) {
        let (place, tag, now) = (old.place, old.tag, self.now);
        let for_all = self.runs_out(place, tag, |tag| self.sum(place, tag, booked));
        let alone = self.runs_out(place, tag, |other| if other == tag { shown.count } else { 0 });
        self.require((for_all..=alone).contains(&shown.paid_until.max(now)), "an answer says what is paid", tag);
        let least = self.grace_ends(place, tag, for_all);
        let most = alone.saturating_add(self.grace[tag]);
        self.require(shown.valid_until <= most, "an answer ends with the grace", tag);
        if for_all > now {
            self.require(shown.compliant, "what is paid for is in compliance", tag);
            self.require(shown.valid_until >= least.min(now + ANSWER_LIFE), "an answer includes the grace", tag);
            let expected = borrow.map(|until| until.min(least));
            // "A new rule does not revoke licenses that products already hold, but a holder that violates it cannot
            // borrow them."
            let reserved_for_others = self.kept(place, tag, used, |other| other != old.label) as i64;
            let is_reserved = tag == SEAT && self.room(place, tag, booked) < reserved_for_others;
            self.require(is_reserved || shown.borrowed_until >= expected, "what is paid for can be borrowed", tag);
        }
        if shown.borrowed_until > old.told.borrowed_until {
            self.require(shown.borrowed_until <= Some(most), "nothing is borrowed beyond the grace", tag);
            self.count("borrowed into the grace", shown.borrowed_until > Some(alone));
            self.require(self.lacks(place, tag) == 0, "nothing is borrowed while licenses are missing", tag);
            self.count(if shown.borrowed_until < borrow { "borrowed until the last day" } else { "borrowed" }, true);
        }
        self.count("borrowing refused", borrow.is_some() && shown.borrowed_until.is_none());
    }

    pub fn renewed_seat(&mut self, id: u64) {
        let (h, now) = (self.holders.get_mut(&id).unwrap(), self.now);
        (h.heard, h.ends, h.free_by, h.overdue) = (now, now + LEASE, now + SEAT_FREE, false);
    }

    /// Judges what a product shows without a new answer.
    pub fn shows(&mut self, id: u64, count: u64) {
        let h = self.holders.get_mut(&id).unwrap();
        let (tag, before) = (h.tag, std::mem::replace(&mut h.uses, count));
        let ended = self.now >= h.told.valid_until;
        let expected = if ended || self.now >= h.ends { 0 } else { h.told.count };
        self.require(count == expected, "a product uses what it was told, for as long as it was told", tag);
        self.count("ended offline", before > 0 && ended);
    }

    pub fn failed_over(&mut self) {
        let seats = self.holders.values_mut().filter(|h| h.leases() && !h.removed && self.now < h.free_by);
        seats.for_each(|h| h.free_by = self.now + SEAT_FREE);
    }

    pub fn removed(&mut self, id: u64) {
        let h = self.holders.get_mut(&id).unwrap();
        h.removed = true;
        if h.leases() && self.now < h.free_by {
            h.free_by = self.now + SEAT_FREE + MARGIN;
        } else if h.told.borrowed_until.is_none() && h.tag == OPEN {
            (h.free_by, h.overridden) = (0, true);
        } else if h.told.borrowed_until.is_none() {
            h.free_by = h.free_by.min(h.ends.min(h.told.valid_until) + MARGIN);
        }
    }

    /// The most that was paid within the last `grace`, for all that a product can know which was `heard` then.
    fn peak(&self, place: usize, tag: Tag, grace: u64, heard: u64) -> u64 {
        let from = self.now - grace;
        let former = self.former.iter().filter_map(|former| match former.replaced {
            replaced if replaced > heard => Some((&former.plan, self.now)),
            // "A shortage after a transfer gets a grace period too, which starts at the transfer."
            _ => former.transfer.filter(|at| (from + 1..=self.now).contains(at)).map(|at| (&former.plan, at)),
        });
        let quantities = former.chain([(&self.plan, self.now)]).map(|(plan, to)| match to == self.now {
            true => plan.usable(&[place], tag, grace, to),
            false => plan.peak(&[place], tag, from, to),
        });
        quantities.max().unwrap()
    }

    /// Judges a pool at the end of a day, when each seat with a network was renewed.
    pub fn judge_pool(&mut self, place: usize, tag: Tag, in_use: u64) {
        self.require(in_use >= self.sum(place, tag, used), "the server counts all that products use", tag);
        self.require(in_use <= self.sum(place, tag, booked), "the server counts only what products may use", tag);
        if tag == OPEN || self.room(place, tag, |h, _| h.uses) >= 0 {
            return;
        }
        self.count("used in the grace", self.graced(&[place], tag, self.grace[tag]) > 0);
        let family = if tag == BASE && self.covers { vec![BASE, PRO] } else { vec![tag] };
        let grace = family.iter().map(|tag| self.grace[tag]).max().unwrap();
        // "A product learns of a cancellation, or that it has lost a substitute, only at its next contact."
        let is_informed = |h: &Holder| !h.lost_substitute && (!h.leases() || h.heard + HOUR > self.now);
        let counted = |h: &&Holder| !h.overridden && h.uses > 0 && is_informed(h);
        let holders = || self.holders.values().filter(|h| h.place == place && family.contains(&h.tag)).filter(counted);
        let within = holders().all(|oldest| {
            let held: u64 = holders().filter(|h| h.heard >= oldest.heard).map(|h| h.uses).sum();
            held <= family.iter().map(|tag| self.peak(place, tag, grace, oldest.heard)).sum()
        });
        self.require(within, "after the grace, products hold nothing beyond what is paid", tag);
    }
}
