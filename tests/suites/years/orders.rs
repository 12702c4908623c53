//! The model of what was sold, and of where it is. It uses no code of the product.
//!
//! No rule says which terms a transfer takes, or which virtual account bears a reduction. So the model reads the
//! server's choice, as a [`Plan`], and judges it.

use super::model::{Model, TAGS, Tag, booked};
use super::{DAY, NEVER, day};
use std::collections::BTreeSet;

/// How far back terms matter: more than the longest grace.
pub const MEMORY: u64 = 100 * DAY;

#[derive(Clone, Debug)]
pub struct Line {
    pub order: String,
    pub number: u64,
    pub tag: Tag,
    /// A line and its renewals have the same one.
    pub series: u64,
    pub start: u64,
    pub end: u64,
    /// Each holds from its time on. A later entry wins.
    pub quantities: Vec<(u64, u64)>,
    /// The times in which its subscription is suspended or cancelled.
    pub pauses: Vec<(u64, u64)>,
    pub cancelled: bool,
    pub renewed: bool,
    /// The attribute that it has sold.
    pub edition: Option<String>,
    pub ordered: u64,
}

impl Line {
    pub fn at(&self, time: u64) -> u64 {
        if self.pauses.iter().any(|(from, until)| (*from..*until).contains(&time)) { 0 } else { self.ordered_at(time) }
    }

    pub fn ordered_at(&self, time: u64) -> u64 {
        self.quantities.iter().rfind(|(from, _)| (*from..self.end).contains(&time)).map_or(0, |(_, count)| *count)
    }

    /// When it is refunded, reduced, or stopped until further notice. `previous` is the term before it.
    fn final_ends(&self, previous: Option<&Self>) -> Vec<u64> {
        // A line that was refunded before its start ends at its start.
        let mut ends = if self.cancelled { vec![self.end] } else { Vec::new() };
        if self.start == self.end {
            return ends;
        }
        // A resumption or a reactivation closes the pause, and so takes its final end away.
        ends.extend(self.pauses.iter().filter(|(_, until)| *until == NEVER).map(|(from, _)| *from));
        if previous.is_some_and(|old| old.ordered_at(old.end - 1) > self.ordered_at(self.start)) {
            ends.push(self.start);
        }
        let changes = self.quantities.iter().map(|(from, _)| *from).filter(|from| *from < self.end);
        ends.extend(changes.filter(|from| self.ordered_at(*from) < self.ordered_at(*from - 1)));
        ends
    }

    fn dates(&self) -> impl Iterator<Item = u64> {
        self.quantities
            .iter()
            .map(|(from, _)| *from)
            .chain([self.end])
            .chain(self.pauses.iter().flat_map(|(from, until)| [*from, *until]))
    }
}

#[derive(Clone, PartialEq)]
pub struct Part {
    pub tag: Tag,
    pub place: usize,
    pub series: u64,
    pub start: u64,
    pub end: u64,
    pub quantity: u64,
    /// The first final end of its series, at or after its own end.
    pub final_end: u64,
}

impl Part {
    /// "No grace period follows a final end, not even that of an earlier term of the subscription."
    pub fn stop(&self, grace: u64) -> u64 {
        self.end.saturating_add(grace).min(self.final_end)
    }
}

impl std::fmt::Debug for Part {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { tag, place, series, start, end, quantity, final_end } = self;
        write!(f, "{quantity} {tag} in {place} #{series} {}..{}", day(*start), day(*end))?;
        if *final_end < NEVER { write!(f, " final {}", day(*final_end)) } else { Ok(()) }
    }
}

#[derive(Clone, Default, PartialEq)]
pub struct Plan(pub Vec<Part>);

impl Plan {
    /// The quantity in each virtual account.
    fn spread(&self, time: u64, chosen: impl Fn(&Part) -> bool) -> [u64; 3] {
        let mut spread = [0; 3];
        for part in self.0.iter().filter(|part| part.start <= time && time < part.end && chosen(part)) {
            spread[part.place] += part.quantity;
        }
        spread
    }

    pub fn at(&self, place: usize, tag: Tag, time: u64) -> u64 {
        self.spread(time, |part| part.tag == tag)[place]
    }

    /// The most that these virtual accounts have had together in a span of time.
    pub fn peak(&self, places: &[usize], tag: Tag, from: u64, to: u64) -> u64 {
        let dates = self.dates(from, |part| part.tag == tag).filter(|time| *time <= to);
        dates.map(|time| places.iter().map(|place| self.at(*place, tag, time)).sum()).max().unwrap()
    }

    /// The most that these virtual accounts have had together, of the terms whose grace period is not over at `now`.
    pub fn usable(&self, places: &[usize], tag: Tag, grace: u64, now: u64) -> u64 {
        let parts =
            self.0.iter().filter(|part| part.tag == tag && places.contains(&part.place) && now < part.stop(grace));
        Self(parts.cloned().collect()).peak(places, tag, now - grace, now)
    }

    /// `from`, and the later times at which a quantity can change.
    pub fn dates(&self, from: u64, chosen: impl Fn(&Part) -> bool) -> impl Iterator<Item = u64> {
        let dates = self.0.iter().filter(move |part| chosen(part)).flat_map(|part| [part.start, part.end]);
        dates.filter(move |date| from < *date && *date < NEVER).chain([from])
    }
}

/// A plan that is no longer true. Products may not know that.
pub struct Former {
    pub plan: Plan,
    pub replaced: u64,
    /// If a transfer has replaced the plan: when it takes effect, which is later for a future term.
    pub transfer: Option<u64>,
}

impl Model {
    pub fn sold(&self, tag: Tag, time: u64) -> u64 {
        self.lines.iter().filter(|line| line.tag == tag).map(|line| line.at(time)).sum()
    }

    /// The series and the time of each final end at central. Every cancellation, refund, reduction and suspension is one.
    pub fn final_ends(&self) -> BTreeSet<(u64, u64)> {
        let mut ends = BTreeSet::new();
        for line in &self.lines {
            let terms = self.lines.iter().filter(|other| other.series == line.series && other.start < other.end);
            let previous = terms.filter(|other| other.start < line.start).max_by_key(|other| other.start);
            ends.extend(line.final_ends(previous).into_iter().map(|at| (line.series, at)));
        }
        ends
    }

    /// The first final end of a series from `from` on, as far as the server knows.
    pub fn known_final_end(&self, series: u64, from: u64) -> u64 {
        self.known_final_ends.range((series, from)..=(series, NEVER)).next().map_or(NEVER, |(_, at)| *at)
    }

    /// Counts the grace periods that a final end has cut off.
    fn count_final_ends(&mut self) {
        let is_cut_off =
            |part: &&Part| (part.final_end..part.end.saturating_add(self.grace[part.tag])).contains(&self.now);
        let parts: Vec<_> = self.plan.0.iter().filter(is_cut_off).cloned().collect();
        self.count("final end", parts.iter().any(|part| part.end == part.final_end));
        self.count("final end of an earlier term", parts.iter().any(|part| part.end < part.final_end));
    }

    /// "A sale or an increase is valid from the start of its day. If the customer has lost licenses with the same tag on
    /// that day, it is valid from then on."
    pub fn start_of_sale(&self, tag: Tag) -> u64 {
        let midnight = self.now - self.now % DAY;
        let lines = self.lines.iter().filter(|line| line.tag == tag);
        let losses = lines.flat_map(|line| line.dates().filter(|at| *at < NEVER && line.at(*at) < line.at(*at - 1)));
        losses.filter(|at| (midnight + 1..=self.now).contains(at)).max().map_or(midnight, |at| at + 1)
    }

    /// When a line has the `quantity` that is ordered for `time`.
    pub fn start_of_change(&self, line: &Line, time: u64, quantity: u64) -> u64 {
        let is_increase = time == self.now && (1..quantity).contains(&line.at(time));
        let start = if is_increase { self.start_of_sale(line.tag) } else { time };
        start.max(line.start)
    }

    /// The time has passed, and nothing else.
    pub fn woke(&mut self, plan: &Plan) {
        let now = self.now;
        let open = |plan: &Plan| plan.0.iter().filter(|part| part.end > now).cloned().collect::<Vec<_>>();
        self.require(open(plan) == open(&self.plan), "time alone moves no term", "");
        self.follow_series(now);
        self.count_final_ends();
        self.note_shortages(now - now % DAY);
    }

    pub fn synchronized(&mut self, plan: Plan) {
        let since = std::mem::replace(&mut self.synchronized, self.now);
        self.known = self.lines.iter().filter(|line| line.end > self.now - MEMORY).cloned().collect();
        // A term that was suspended before its start never was anywhere, so its series returns to the term before.
        let stays = |old: &Part| plan.0.iter().any(|new| (new.series, new.start) == (old.series, old.start));
        for gone in self.plan.0.iter().filter(|old| (since..=self.now).contains(&old.start) && !stays(old)) {
            self.homes.remove(&gone.series);
        }
        self.adopt(plan, None);
        self.follow_series(since);
        self.note_shortages(since);
    }

    /// `start` is now, or the start of future terms.
    pub fn transferred(&mut self, plan: Plan, tag: Tag, [from, to]: [usize; 2], quantity: u64, start: u64) {
        let (old, lacked) = (self.plan.clone(), self.lacks(from, tag));
        for time in old.dates(start, |part| part.tag == tag) {
            let [mut expected, found] = [&old, &plan].map(|plan| plan.spread(time, |part| part.tag == tag));
            let moved = if time == start { quantity } else { expected[from].saturating_sub(found[from]).min(quantity) };
            expected[from] -= moved;
            expected[to] += moved;
            self.require(found == expected, "a transfer moves its quantity, and no more", tag);
        }
        for series in old.0.iter().map(|part| part.series) {
            let [before, after] = [&old, &plan].map(|plan| plan.spread(start, |part| part.series == series));
            if before != after && start == self.now {
                self.homes.insert(series, after);
            } else if before != after {
                self.directed.push((series, start));
            }
            // "Their renewals move with them", even if a smaller renewal then leaves too few for the licenses that stay.
            let starts = old.0.iter().filter(|part| part.series == series && part.start > start).map(|part| part.start);
            for later in starts.filter(|_| before != after) {
                if plan.spread(later, |part| part.series == series)[from] < after[from] {
                    self.directed.push((series, later));
                }
            }
        }
        let related = || TAGS.into_iter().filter(|other| self.related(other, tag));
        let covered: Vec<_> = related().filter(|tag| self.room(from, tag, booked) >= 0).collect();
        self.adopt(plan, Some(start));
        for tag in covered {
            self.transferred_in_use.insert((from, tag), (self.now, self.lacks(from, tag)));
        }
        self.given.push((from, tag, start));
        *self.owed.entry((from, tag)).or_default() += self.lacks(from, tag) - lacked;
        self.note_shortages(self.now);
    }

    fn adopt(&mut self, plan: Plan, transfer: Option<u64>) {
        let old = std::mem::replace(&mut self.plan, plan);
        if old != self.plan {
            let only = |a: &Plan, b: &Plan| a.0.iter().filter(|p| !b.0.contains(p)).cloned().collect::<Vec<_>>();
            self.tell(format!("  terms {:?} -> {:?}", only(&old, &self.plan), only(&self.plan, &old)));
            self.former.push(Former { plan: old, replaced: self.now, transfer });
        }
        let from = self.now - MEMORY;
        let in_plan = self.plan.0.iter().flat_map(|part| [part.start, part.end].map(|at| (part.tag, part.series, at)));
        let ordered = self.known.iter().flat_map(|line| line.dates().map(|at| (line.tag, line.series, at)));
        let wrong = in_plan.chain(ordered).find(|&(_, series, at)| {
            let total: u64 = self.plan.spread(at.max(from), |part| part.series == series).iter().sum();
            total != self.of_series(series, at.max(from))
        });
        self.require(wrong.is_none(), "the server has what was sold, on each day", wrong.map_or("", |(tag, ..)| tag));
    }

    fn of_series(&self, series: u64, time: u64) -> u64 {
        self.known.iter().filter(|line| line.series == series).map(|line| line.at(time)).sum()
    }

    /// Licenses that were paid without a break `since` then are where they were, also after a late renewal.
    fn follow_series(&mut self, since: u64) {
        let now = self.now;
        for line in self.known.iter().filter(|line| line.at(now) > 0).cloned().collect::<Vec<_>>() {
            let after = self.plan.spread(now, |part| part.series == line.series);
            let directed = self.directed.extract_if(.., |(series, at)| *series == line.series && *at <= now).count();
            let Some(before) = self.homes.insert(line.series, after).filter(|_| directed == 0) else { continue };
            let dates = self.known.iter().filter(|other| other.series == line.series).flat_map(Line::dates);
            let times = dates.filter(|at| (since..now).contains(at)).chain([now - DAY, now]);
            let totals: Vec<_> = times.map(|at| self.of_series(line.series, at)).collect();
            let lasting = totals.iter().copied().fold(before.iter().sum(), u64::min);
            // "A reduction is taken from the default virtual account first", even if it only undoes a short raise.
            let peak = totals.iter().copied().max().unwrap();
            let undone = peak - after.iter().sum::<u64>().max(before.iter().sum()).min(peak);
            let lasting = lasting.saturating_sub(undone);
            let stayed: u64 = before.iter().zip(after).map(|(before, after)| after.min(*before)).sum();
            if stayed < lasting {
                self.tell(format!("{} #{} was {before:?}, and is {after:?}", line.tag, line.series));
            }
            self.require(stayed >= lasting, "licenses and their renewals stay in their virtual account", line.tag);
            self.count("renewal stayed", line.start + DAY > now && lasting > before[0]);
        }
    }
}
