//! Random sites keep the properties of the queue. `LICRAFT_TEST_ALL=1` tries more seeds, and
//! `LICRAFT_QUEUE_SEEDS` chooses them, as in `100..200`.

mod allocation;
mod pacing;

use super::oracle::{Counts, Kind, LICENSES, NAMES, Product, Site, Target, Wish};
use super::{Farm, LETTERS, Response, seat};
use license::*;
use std::array::from_fn;
use std::collections::BTreeSet;

const PRODUCTS: usize = 8;
const STEPS: usize = 60;
/// Each product finishes at least once in a round, and a waiter has fewer than [`PRODUCTS`] before it.
const ROUNDS: usize = 3 * PRODUCTS;
/// These seeds have found a bug.
const HAVE_FAILED: [u64; 2] = [457, 4_625];

pub fn seeds(usual: u64) -> std::ops::Range<u64> {
    if let Ok(range) = std::env::var("LICRAFT_QUEUE_SEEDS") {
        let (first, end) = range.split_once("..").unwrap();
        return first.parse().unwrap()..end.parse().unwrap();
    }
    if std::env::var_os("LICRAFT_TEST_ALL").is_some() { 0..2_000 } else { 0..usual }
}

/// The error is the violated property.
type Checked = Result<(), &'static str>;

fn never(happens: bool, what: &'static str) -> Checked {
    if happens { Err(what) } else { Ok(()) }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum How {
    Wait,
    Once,
    Borrow,
}

struct Run {
    random: u64,
    farm: Farm,
    site: Site,
    over_use: [OverUse; LICENSES],
    /// The customer's own limit for the third license.
    refuses_overage: bool,
    /// The products are runs, and the licenses are counted by run.
    counts_runs: bool,
    arrivals: u64,
    /// Empty for a site with only label reservations and user caps.
    groups: Vec<RuleTarget>,
    log: Vec<String>,
}

impl Run {
    fn new(seed: u64, farm: Farm) -> Self {
        let over_use = [OverUse::Refuse; LICENSES];
        let counts_runs = farm.server.state.instance(farm.products[0]).unwrap().ephemeral;
        let mut run = Self {
            random: seed,
            farm,
            site: Site::default(),
            over_use,
            refuses_overage: false,
            counts_runs,
            arrivals: 0,
            groups: Vec::new(),
            log: Vec::new(),
        };
        run.site.purchased = from_fn(|_| 2 + run.below(5) as u64);
        run.site.second_covers_first = run.below(4) == 0;
        run.site.third_counts_users = run.below(4) == 0;
        run.over_use[2] = [OverUse::Refuse, OverUse::Allow, OverUse::Tolerate(50)][run.below(3)];
        for _ in 0..PRODUCTS {
            let product = Product { user: run.below(3), label: run.below(3), ..Product::default() };
            let separately = run.below(4) == 0;
            run.site.products.push(Product { separately, ..product });
        }
        run.sell();
        (0..run.below(5)).for_each(|_| run.set_rule());
        run
    }

    /// Knuth's generator, so that a seed means the same with every version of the dependencies.
    fn below(&mut self, end: usize) -> usize {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) as usize % end
    }

    fn sell(&mut self) {
        let mut sold: [_; LICENSES] = from_fn(|n| seat(n, self.site.purchased[n], self.over_use[n]));
        sold[0].covered_by.extend(self.site.second_covers_first.then(|| LETTERS[1].into()));
        for license in &mut sold {
            license.policy.counts_runs = self.counts_runs;
        }
        if self.site.third_counts_users {
            sold[2].policy.counted_by = CountedBy::User;
        }
        self.log.push(format!("purchased {:?}", self.site.purchased));
        self.farm.sell(sold.into());
    }

    fn set_rule(&mut self) {
        let license = self.below(LICENSES);
        let name = self.below(NAMES.len());
        let count = 1 + self.below(3) as u64;
        let reserves = license < 2 && !self.site.second_covers_first && self.below(2) == 0;
        let rule = if reserves { SeatRule::Reservation } else { SeatRule::Cap };
        if self.farm.rule(license, rule, NAMES[name], count) == Outcome::Done {
            self.log.push(format!("{rule:?} of {count} {} for {name}", LETTERS[license]));
            match reserves {
                true => self.site.rules.insert((license, Kind::Reserve, Target::Label(name)), count),
                false => self.site.rules.insert((license, Kind::Cap, Target::User(name)), count),
            };
        }
    }

    /// What `rules explain` says about the request of a product that has and awaits nothing.
    fn explained(&self, n: usize, wanted: Counts, how: How) -> Option<(usize, Option<Denial>)> {
        let Product { user, label, wanted: before, .. } = self.site.products[n];
        let license = (0..LICENSES).find(|license| wanted[*license] > 0).filter(|_| before == [0; LICENSES])?;
        let describe = |inquiry: &mut Inquiry| {
            inquiry.count = wanted[license];
            inquiry.user = NAMES[user].into();
            inquiry.host = format!("host-{}.corp.example", 100 + n);
            inquiry.borrow_days = (how == How::Borrow).then_some(30);
            inquiry.label = NAMES[label].into();
        };
        let explanation =
            (wanted[license] == wanted.iter().sum::<u64>()).then(|| self.farm.explain(license, describe))?;
        match how {
            How::Wait => Some((license, Some(Denial::Queued { place: explanation.queue_position? }))),
            How::Once | How::Borrow => Some((license, explanation.denial.map(|(reason, _)| reason))),
        }
    }

    /// Each denial has a record with its reason, and a record says "waiting" exactly while its product waits.
    fn check_records(&self, n: usize, response: &Response) -> Checked {
        let state = &self.farm.server.state;
        for (license, denial) in response.denials.iter().enumerate() {
            let (va, id) = (self.farm.server.vas[0], self.farm.license_id(license));
            let newest = state.pool_denials(va, id).rfind(|record| record.requester.instance == self.farm.products[n]);
            let is_recorded = |denial: Denial| newest.is_some_and(|record| record.reason.as_str() == denial.as_str());
            never(!denial.is_none_or(is_recorded), "a denial has no record")?;
            let waiting = state.pool_denials(va, id).filter(|record| record.outcome == DenialOutcome::Waiting);
            never(waiting.count() != state.queue(va, id).count(), "the records differ from the queue")?;
        }
        Ok(())
    }

    /// Each denial is unmet demand, once, for as long as the product asks.
    fn check_demand(&mut self, n: usize, response: &Response) -> Checked {
        self.check_records(n, response)?;
        let product = &mut self.site.products[n];
        product.unmet = from_fn(|license| match response.denials[license] {
            None | Some(Denial::Queued { .. } | Denial::WaitCancelled) => 0,
            Some(_) => product.wanted[license] - product.held[license],
        });
        let state = &self.farm.server.state;
        let mut recorded = [[0; LICENSES]; PRODUCTS];
        for demand in state.all_unmet_demands().filter(|demand| demand.is_standing) {
            let n = self.farm.products.iter().position(|id| *id == demand.instance).unwrap();
            let license = LETTERS.iter().position(|tag| *tag == demand.tag()).unwrap();
            recorded[n][license] += if demand.shared_by.is_some() {
                demand.requested - self.site.products[n].held[license]
            } else {
                demand.missing
            };
            let is_by_rule =
                matches!(demand.reason, Denial::ByRule | Denial::UserCapped { .. } | Denial::BorrowingByRule);
            never(is_by_rule && demand.rule.is_none(), "a denial does not name its rule")?;
        }
        never(recorded != from_fn(|n| self.site.products[n].unmet), "unmet demand differs from the denials")
    }

    /// The wishes of a product after a request for `wanted`, by the rules of the protocol.
    fn line_up(&mut self, product: usize, wanted: Counts) {
        self.arrivals += 1;
        let Product { held, separately, .. } = self.site.products[product];
        let lacking =
            |counts: Counts| from_fn(|n| Some(counts[n].min(wanted[n])).filter(|c| *c > held[n]).unwrap_or(0));
        let queue = &mut self.site.queue;
        queue.iter_mut().filter(|wish| wish.product == product).for_each(|wish| wish.counts = lacking(wish.counts));
        let alone = |license| from_fn(|n| if n == license { wanted[n] } else { 0 });
        let all = if separately { (0..LICENSES).map(alone).collect() } else { vec![wanted] };
        queue.retain(|wish| wish.product != product || separately || wish.counts == lacking(wanted));
        queue.extend(all.into_iter().map(|counts| Wish { arrival: self.arrivals, product, counts: lacking(counts) }));
        let mut seen = BTreeSet::new();
        queue.retain(|wish| wish.counts != [0; LICENSES] && seen.insert((wish.product, wish.counts)));
    }

    fn request(&mut self, n: usize, wanted: Counts, how: How) -> Checked {
        let explained = self.explained(n, wanted, how);
        let product = &mut self.site.products[n];
        product.wanted = wanted;
        product.held = from_fn(|license| product.held[license].min(wanted[license]));
        product.cancelled = from_fn(|license| product.cancelled[license] && wanted[license] > product.held[license]);
        let Product { user, label, separately, cancelled, .. } = *product;
        self.line_up(n, wanted);
        let before = self.site.clone();

        let spelling = if self.groups.is_empty() { NAMES[user].into() } else { self.spelled(user) };
        let sender = Sender {
            waits: how == How::Wait,
            borrow_days: (how == How::Borrow).then_some(30),
            label: NAMES[label].into(),
            run_lease: if self.counts_runs { 60 } else { 0 },
            ..super::once(&spelling)
        };
        let response = self.farm.request(n, wanted, sender, separately);
        self.log.push(format!("{n} {how:?} {wanted:?}: {response:?}"));
        self.site.products[n].held = response.held;
        self.site.products[n].borrowed = response.borrowed;
        never(
            explained.is_some_and(|(license, denial)| denial != response.denials[license]),
            "the explanation was wrong",
        )?;
        // The denials of runs form series, as those of jobs do. `demand.rs` checks them.
        if !self.counts_runs {
            self.check_demand(n, &response)?;
        }
        self.check_borrowing(&before, n)?;
        let is_queued = |wish: &Wish| {
            (0..LICENSES).any(|l| {
                wish.counts[l] > response.held[l] && matches!(response.denials[l], Some(Denial::Queued { .. }))
            })
        };
        // A separate count that is too high leaves the queue, while a lower one stays.
        self.site
            .queue
            .retain(|wish| wish.product != n || (is_queued(wish) && (!separately || before.is_possible(wish))));
        self.take_turns()?;

        let told_cancelled = response.denials.map(|denial| denial == Some(Denial::WaitCancelled));
        never(told_cancelled != cancelled, "a cancellation is forgotten, or outlasts its request")?;
        let is_dropped = |wish: &&Wish| !is_queued(wish) && (0..LICENSES).any(|l| wish.counts[l] > response.held[l]);
        let had_hope = before.wishes(n).filter(is_dropped).any(|wish| before.has_hope(wish));
        never(how == How::Wait && had_hope && !cancelled.contains(&true), "a wait is denied although it could help")?;
        self.check_grant(&before, n, how)
    }

    /// Puts the newest wishes where the server has put them. "Each user's own requests keep their order", and a new
    /// request changes the order of no others.
    fn take_turns(&mut self) -> Checked {
        let state = &self.farm.server.state;
        let older = |queue: &[Wish]| Vec::from_iter(queue.iter().copied().filter(|wish| wish.arrival < self.arrivals));
        let before = older(&self.site.queue);
        self.site.queue.sort_by_key(|wish| {
            let license = wish.counts.iter().position(|count| *count > 0).unwrap();
            let waiter = state.waiter(self.farm.products[wish.product]);
            waiter.map(|waiter| state.wait_order(waiter, self.farm.license_id(license), wish.counts[license]))
        });
        never(older(&self.site.queue) != before, "a request reorders other waiters")?;
        let user = |wish: &Wish| self.site.products[wish.product].user;
        for (position, wish) in self.site.queue.iter().enumerate() {
            let shares_license = |other: &Wish| (0..LICENSES).any(|l| other.counts[l].min(wish.counts[l]) > 0);
            let mut later = self.site.queue[..position].iter().filter(|other| other.arrival > wish.arrival);
            never(later.any(|other| user(other) == user(wish) && shares_license(other)), "a user passes themselves")?;
        }
        Ok(())
    }

    fn check_grant(&self, before: &Site, n: usize, how: How) -> Checked {
        let Product { held, separately, cancelled, .. } = before.products[n];
        let grant = Wish { arrival: 0, product: n, counts: self.site.products[n].held };
        if grant.counts == held {
            return Ok(());
        }
        never(!before.fits(&grant), "overage, or a broken cap or reservation")?;
        never((0..LICENSES).any(|l| cancelled[l] && grant.counts[l] > held[l]), "a cancelled waiter is served")?;
        never(!separately && self.site.waits(n), "a part of a request is granted")?;
        // Only a holder can be in the way of the first waiter, and pass it for that reason.
        let first = &before.queue[0];
        let is_protected = first.product != n && !before.is_capped(first) && before.drained().fits(first);
        let is_delayed = self.site.shortfall(first).iter().zip(before.shortfall(first)).any(|(now, old)| *now > old);
        // "A new request can enter ahead of waiting ones" of other users. `turns.rs` checks how far.
        let is_new = how == How::Wait && before.wishes(n).any(|wish| wish.arrival == self.arrivals);
        let may_have_earlier_turn = is_new && before.products[first.product].user != before.products[n].user;
        never(
            held == [0; LICENSES] && is_protected && is_delayed && !may_have_earlier_turn,
            "the first waiter is overtaken",
        )
    }

    /// Each waiter whose turn has come repeats its request, in any order.
    fn settle(&mut self) -> Checked {
        for _ in 0..30 {
            let called =
                Vec::from_iter((0..PRODUCTS).filter(|n| self.site.waits(*n) && self.farm.position(*n).is_none()));
            if called.is_empty() {
                never(self.site.needless_wait().is_some(), "a seat is idle")?;
                return never(self.site.queue.iter().any(|wish| !self.site.has_hope(wish)), "a wait cannot end");
            }
            let n = called[self.below(called.len())];
            self.request(n, self.site.products[n].wanted, How::Wait)?;
        }
        Err("a waiter is called again and again")
    }

    /// A new job, an add-on request, or a borrower.
    fn ask_for_more(&mut self, n: usize) -> Checked {
        let Product { held, borrowed, wanted, .. } = self.site.products[n];
        if borrowed.contains(&true) {
            return Ok(());
        }
        let mut wanted = if self.site.waits(n) { wanted } else { held };
        for _ in 0..=self.below(2) {
            let license = self.below(LICENSES);
            let is_large = wanted[license] == 0 && self.below(4) == 0;
            wanted[license] += 1 + if is_large { self.below(self.site.purchased[license] as usize) as u64 } else { 0 };
        }
        // Where the vendor allows overage, a request that does not wait is outside the properties.
        let must_wait =
            self.site.waits(n) || (wanted[2] > 0 && self.over_use[2] != OverUse::Refuse && !self.refuses_overage);
        let how = match self.below(6) {
            0 if !must_wait => How::Once,
            1 | 2 if !must_wait => How::Borrow,
            _ => How::Wait,
        };
        self.request(n, wanted, how)
    }

    fn step(&mut self) -> Checked {
        let n = self.below(PRODUCTS);
        let license = self.below(LICENSES);
        let mut wanted = self.site.products[n].wanted;
        match self.below(24) {
            0 | 12 if !self.groups.is_empty() => self.change_allocation()?,
            13 | 14 if !self.groups.is_empty() => self.reclaim_idle_seats()?,
            15 if !self.groups.is_empty() && !self.site.waits(n) => {
                self.request(n, self.site.products[n].held, How::Borrow)?
            }
            0 => self.set_rule(),
            1 => {
                self.site.purchased[license] = 1 + self.below(6) as u64;
                self.sell();
            }
            2 if self.site.waits(n) => {
                self.farm.cancel(n);
                for wish in self.site.queue.extract_if(.., |wish| wish.product == n) {
                    (0..LICENSES).for_each(|l| self.site.products[n].cancelled[l] |= wish.counts[l] > 0);
                }
                self.request(n, wanted, How::Wait)?;
            }
            // The time limit has passed.
            3 if self.site.waits(n) => (0..2).try_for_each(|_| self.request(n, wanted, How::Once))?,
            4 | 5 if self.site.waits(n) => {
                wanted[license] = wanted[license].saturating_sub(1);
                self.request(n, wanted, How::Wait)?;
            }
            6..=11 => self.request(n, [0; LICENSES], How::Once)?,
            _ => self.ask_for_more(n)?,
        }
        // Waiters do not always hear of their turn before the next request.
        if self.below(4) == 0 { Ok(()) } else { self.settle() }
    }

    /// Holders finish one at a time and come back at once, so the pools are never empty by chance.
    fn serve_all_under_load(&mut self) -> Checked {
        let last = self.arrivals;
        for n in (0..PRODUCTS).cycle().take(ROUNDS * PRODUCTS) {
            self.settle()?;
            if self.site.queue.iter().all(|wish| wish.arrival > last) {
                return Ok(());
            }
            let Product { held, wanted, separately, .. } = self.site.products[n];
            if !self.site.waits(n) {
                self.request(n, [0; LICENSES], How::Once)?;
                (0..=self.below(2)).try_for_each(|_| self.ask_for_more(n))?;
            } else if separately {
                self.request(n, from_fn(|license| wanted[license] - held[license]), How::Wait)?;
            }
        }
        Err("a waiter starves")
    }

    /// "Today's need is at least today's peak usage." A substitute's seat counts for the substitute, so only the sum holds.
    fn check_requirement(&self) -> Checked {
        let state = &self.farm.server.state;
        let required = |license| {
            let license = self.farm.license(license);
            let requirement = state.requirement(self.farm.server.vas[0], license);
            if license.policy.lease_seconds > 0 { requirement.need_on(state.today()) } else { requirement.quantity }
        };
        let in_use = (0..LICENSES).filter_map(|license| self.farm.pool(license)).map(|pool| pool.in_use);
        never((0..LICENSES).map(required).sum::<u64>() < in_use.sum(), "less is required than is in use")
    }

    /// Plays, and prints the steps if a property is violated.
    fn violation(&mut self, seed: u64) -> Option<String> {
        let violation = self.play().err()?;
        println!("seed {seed}:\n{}\n{:?}", self.log.join("\n"), self.site);
        Some(format!("seed {seed}: {violation}"))
    }

    fn play(&mut self) -> Checked {
        (0..STEPS).try_for_each(|_| self.step())?;
        self.farm.check_indexes();
        let new_needs = |state: &State| {
            Vec::from_iter(state.need_inputs().flat_map(|((va, license), _)| state.new_needs(va, license)))
        };
        let needs = new_needs(&self.farm.server.state);
        if !needs.is_empty() {
            self.farm.run(Command::NoteNeeds { needs });
        }
        never(!new_needs(&self.farm.server.state).is_empty(), "a need is recorded again and again")?;
        self.check_requirement()?;
        self.serve_all_under_load()?;
        self.farm.server.now += Millis::HOUR;
        self.farm.run(Command::PassTime);
        never((0..LICENSES).any(|license| self.farm.pool(license).unwrap().unmet > 0), "demand outlasts its requester")
    }
}

fn runs(seeds: impl Iterator<Item = u64>) -> impl Iterator<Item = (u64, Run)> {
    let farm = Farm { checks: false, ..Farm::empty(DATA_VERSION, PRODUCTS) };
    seeds.map(move |seed| (seed, Run::new(seed, farm.clone())))
}

#[test]
fn random_sites_keep_the_properties() {
    let mut unseen =
        vec!["Deadlock", "NeverEnough", "NeededByWaiter", "Overage", "WaitCancelled", "UserCapped", "Reserved"];
    let mut violations = Vec::new();
    for (seed, mut run) in runs(HAVE_FAILED.into_iter().chain(seeds(80))) {
        violations.extend(run.violation(seed));
        unseen.retain(|denial| !run.log.iter().any(|line| line.contains(denial)));
    }
    assert!(violations.is_empty(), "{violations:#?}");
    assert_eq!(unseen, [""; 0]);
}

#[test]
fn the_runs_of_one_directory_keep_the_properties_of_separate_products() {
    let farm = Farm { checks: false, ..Farm::empty(DATA_VERSION, PRODUCTS) }.with_runs();
    let violations = Vec::from_iter(seeds(40).filter_map(|seed| Run::new(seed, farm.clone()).violation(seed)));
    assert!(violations.is_empty(), "{violations:#?}");
}

#[test]
fn random_sites_with_groups_keep_the_properties() {
    let mut unseen = vec![
        "ByRule",
        "UserCapped",
        "Reserved",
        "NeverEnough",
        "no overage",
        "BorrowingByRule",
        "Substitute",
        "reclaimed",
        "applied",
        "half done",
    ];
    let mut violations = Vec::new();
    for (seed, run) in runs(seeds(300)) {
        let mut run = run.with_groups();
        violations.extend(run.violation(seed));
        unseen.retain(|denial| !run.log.iter().any(|line| line.contains(denial)));
    }
    assert!(violations.is_empty(), "{violations:#?}");
    assert_eq!(unseen, [""; 0]);
}
