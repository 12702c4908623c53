//! What is missing and what to buy, after substitution, transfers and renewals.

use super::{Holding, Scope, Trend};
use license::{Action, License, LicenseId, Millis, Place, Pool, State};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// For each license of a [`State::group`]: purchased minus used, before substitution.
pub(crate) type Balances = BTreeMap<LicenseId, i64>;
/// A quantity for each license of a group.
pub(crate) type Counts = BTreeMap<LicenseId, u64>;

/// What is missing after substitution, if `bought` is added.
pub(crate) fn missing(state: &State, balances: &Balances, bought: &Counts) -> Counts {
    let group: Vec<_> = balances.keys().copied().collect();
    let own = |id| balances[&id].saturating_add_unsigned(bought.get(&id).copied().unwrap_or(0));
    state.substituted(&group, own).1.into_iter().map(|(id, balance)| (id, balance.min(0).unsigned_abs())).collect()
}

/// Adds to `bought` until nothing is missing at any of the `times`. Higher tiers come first, because they can cover
/// lower ones at other times.
pub(crate) fn buy(state: &State, mut times: Vec<&Balances>, mut bought: Counts) -> Counts {
    // Nothing is missing at the other times.
    times.retain(|balances| balances.values().any(|balance| *balance < 0));
    times.dedup();
    loop {
        let mut most = Counts::new();
        for (id, count) in times.iter().flat_map(|balances| missing(state, balances, &bought)).filter(|(_, n)| *n > 0) {
            most.entry(id).and_modify(|most| *most = count.max(*most)).or_insert(count);
        }
        let tier = |id| most.keys().filter(|other| covers(state, **other, id)).count();
        let Some(highest) = most.keys().map(|id| tier(*id)).min() else { return bought };
        for (id, count) in most.iter().filter(|(id, _)| tier(**id) == highest) {
            *bought.entry(*id).or_default() += count;
        }
    }
}

/// A license also covers itself.
fn covers(state: &State, lender: LicenseId, license: LicenseId) -> bool {
    !state.rules_between(license, lender).is_empty()
}

/// The starts and ends of the terms of a pool.
pub(crate) fn boundaries(pool: &Pool) -> impl Iterator<Item = Millis> {
    pool.terms.iter().flat_map(|term| term.end.into_iter().chain([term.start]))
}

/// With today's use and unmet demand, before substitution.
fn balance_at(pool: &Pool, at: Millis) -> i64 {
    pool.purchased_at(at).cast_signed() - (pool.in_use + pool.unmet_by_shortage).cast_signed()
}

/// The pools of one group of licenses, in all virtual accounts that the user sees.
struct Stock<'a> {
    state: &'a State,
    group: &'a [LicenseId],
    /// In the chosen place.
    here: Vec<Holding<'a>>,
    /// In each other virtual account. Only what is spare there counts.
    elsewhere: Vec<Vec<Holding<'a>>>,
}

impl<'a> Stock<'a> {
    /// The groups that have a `wanted` pool in the chosen place.
    fn all(scope: &Scope<'a>, wanted: impl Fn(&Pool) -> bool) -> Vec<Self> {
        let (state, chosen) = (scope.state, scope.vas.iter().map(|(_, va)| va.id).collect::<BTreeSet<_>>());
        let found = scope.holdings().filter(|one| wanted(one.pool));
        let groups: BTreeSet<_> = found.map(|one| (one.license.account, state.group(&one.license.id))).collect();
        let stocks = groups.into_iter().map(|(account, group)| {
            let mut stock = Self { state, group, here: Vec::new(), elsewhere: Vec::new() };
            for va in state.virtual_accounts(account).filter(|va| scope.may(Action::Look, Place::VirtualAccount(va.id)))
            {
                let held = group
                    .iter()
                    .filter_map(|id| Some(Holding { va, pool: state.pool(va.id, *id)?, license: state.license(*id)? }));
                match chosen.contains(&va.id) {
                    true => stock.here.extend(held),
                    false => stock.elsewhere.push(held.collect()),
                }
            }
            stock
        });
        stocks.collect()
    }

    fn holdings(&self) -> impl Iterator<Item = &Holding<'a>> {
        self.here.iter().chain(self.elsewhere.iter().flatten())
    }

    fn sum(&self, holdings: &[Holding<'_>], balance: impl Fn(&Pool) -> i64) -> Balances {
        let mut sums: Balances = self.group.iter().map(|id| (*id, 0)).collect();
        holdings.iter().for_each(|one| *sums.entry(one.license.id).or_default() += balance(one.pool));
        sums
    }

    /// The balances if all that is spare is moved to where it is needed.
    fn together(&self, balance: impl Fn(&Pool) -> i64) -> Balances {
        let mut sums = self.sum(&self.here, &balance);
        for other in &self.elsewhere {
            let own = self.sum(other, &balance);
            for (id, left) in self.state.substituted(self.group, |id| own[&id]).1 {
                *sums.entry(id).or_default() += left.max(0);
            }
        }
        sums
    }

    /// What to buy for today. It names only licenses that are missing.
    fn to_buy(&self) -> Counts {
        let enough = missing(self.state, &self.together(Pool::demand_balance), &Counts::new());
        // That has left today's loans as they are. A transfer can end one, so that the lender is spare.
        self.still_needed(&self.together(|pool| pool.demand_balance() - pool.substitution), enough)
    }

    /// Lowers quantities that are enough for these balances as far as possible.
    fn still_needed(&self, balances: &Balances, mut bought: Counts) -> Counts {
        for (id, most) in bought.clone().into_iter().filter(|(_, most)| *most > 0) {
            bought.remove(&id);
            let needed = missing(self.state, balances, &bought).values().sum();
            bought.insert(id, most.min(needed));
        }
        bought
    }

    fn need(&self, license: &'a License, to_buy: u64) -> Need<'a> {
        let is_own = |one: &Holding<'_>| one.license.id == license.id;
        let mut short: Vec<_> =
            self.here.iter().copied().filter(|one| is_own(one) && one.pool.demand_balance() < 0).collect();
        short.sort_by_key(|one| one.pool.demand_balance());
        let mut need = Need { license, short, spare: Vec::new(), to_buy };
        let spare = || self.holdings().copied().filter(|one| one.pool.unneeded() > 0);
        need.spare.extend(spare().filter(is_own));
        if need.spare.iter().map(|one| one.pool.unneeded()).sum::<u64>() < need.movable() {
            need.spare.extend(spare().filter(|one| !is_own(one) && covers(self.state, one.license.id, license.id)));
        }
        need.spare.sort_by_key(|one| (!is_own(one), Reverse(one.pool.unneeded())));
        need
    }

    /// One for each license of the group, also if nothing is missing.
    fn needs(&self, to_buy: &Counts) -> Vec<Need<'a>> {
        to_buy.iter().filter_map(|(id, count)| Some(self.need(self.state.license(*id)?, *count))).collect()
    }
}

/// What is missing of a license today: for the products that use it, and for those that were denied it.
pub struct Need<'a> {
    pub license: &'a License,
    /// The virtual accounts that have too few, the worst first.
    pub short: Vec<Holding<'a>>,
    /// What is spare in the same account, the best first. Licenses that cover this one follow if they are needed.
    pub spare: Vec<Holding<'a>>,
    pub to_buy: u64,
}

impl<'a> Need<'a> {
    /// The licenses of which some are missing, the one with the most first.
    #[must_use]
    pub fn all(scope: &Scope<'a>) -> Vec<Self> {
        let stocks = Stock::all(scope, |pool| pool.demand_balance() < 0);
        let needs = stocks.iter().flat_map(|stock| stock.needs(&stock.to_buy()));
        let mut needs: Vec<_> = needs.filter(|need| need.missing() > 0).collect();
        needs.sort_by_cached_key(|need| (Reverse(need.missing()), proto::natural(&need.license.name)));
        needs
    }

    #[must_use]
    pub fn missing(&self) -> u64 {
        self.short.iter().map(|one| one.pool.needed()).sum()
    }

    /// The part of [`Self::missing`] that products were denied.
    #[must_use]
    pub fn unmet(&self) -> u64 {
        self.short.iter().map(|one| one.pool.needed() - one.pool.missing()).sum()
    }

    /// How many of the missing licenses a transfer can cover.
    #[must_use]
    pub fn movable(&self) -> u64 {
        self.missing().saturating_sub(self.to_buy)
    }
}

/// A line of the order list. It looks [`Trend::DAYS`] ahead, with today's use.
pub(crate) struct OrderLine<'a> {
    pub need: Need<'a>,
    /// How many of [`Need::to_buy`] come with terms that have not begun.
    pub ordered: u64,
    /// How many more will be missing because terms end.
    pub to_renew: u64,
}

impl<'a> OrderLine<'a> {
    pub fn all(scope: &Scope<'a>) -> Vec<Self> {
        let (state, now) = (scope.state, scope.state.meta().expiry);
        let is_ahead = |at: &Millis| now < *at && *at <= now.plus(Trend::DAYS * Millis::DAY);
        let mut lines = Vec::new();
        for stock in Stock::all(scope, |pool| pool.demand_balance() < 0 || boundaries(pool).any(|at| is_ahead(&at))) {
            let times: BTreeSet<_> = stock.holdings().flat_map(|one| boundaries(one.pool)).filter(is_ahead).collect();
            let later: Vec<_> = times.into_iter().map(|at| stock.together(|pool| balance_at(pool, at))).collect();
            let today = stock.to_buy();
            let all = buy(state, later.iter().collect(), today.clone());
            let lasting = later.last().map(|last| stock.still_needed(last, all.clone()));
            lines.extend(stock.needs(&today).into_iter().map(|need| Self {
                ordered: lasting.as_ref().map_or(0, |lasting| need.to_buy.saturating_sub(lasting[&need.license.id])),
                to_renew: all[&need.license.id] - need.to_buy,
                need,
            }));
        }
        lines.retain(|line| line.need.missing() + line.to_renew > 0);
        lines.sort_by_cached_key(|line| {
            (Reverse((line.need.missing(), line.to_renew)), proto::natural(&line.need.license.name))
        });
        lines
    }
}

/// The terms of a pool that end at one time. A term that was changed consists of several.
pub struct Ending<'a> {
    pub holding: Holding<'a>,
    pub end: Millis,
    pub quantity: u64,
    /// How many of them other terms continue without a gap.
    pub renewed: u64,
}

impl<'a> Ending<'a> {
    /// Those with a `wanted` end, the earliest first.
    pub fn all(scope: &Scope<'a>, wanted: impl Fn(Millis) -> bool) -> Vec<Self> {
        let mut all = Vec::new();
        for holding in scope.holdings() {
            let terms = || holding.pool.terms.iter();
            for end in terms().filter_map(|term| term.end).filter(|end| wanted(*end)).collect::<BTreeSet<_>>() {
                let quantity: u64 = terms().filter(|term| term.end == Some(end)).map(|term| term.quantity).sum();
                let starting = terms().filter(|term| term.start == end).map(|term| term.quantity).sum();
                all.push(Self { holding, end, quantity, renewed: quantity.min(starting) });
            }
        }
        all.sort_by_key(|ending| ending.end);
        all
    }

    /// With today's use: the balance after the end, and how many of other licenses lose their cover by it.
    #[must_use]
    pub fn after(&self, state: &State) -> (i64, u64) {
        let Holding { va, license, .. } = self.holding;
        let [after, if_renewed] = [0, self.quantity - self.renewed].map(|more| {
            let own = |id| state.pool(va.id, id).map_or(0, |pool| balance_at(pool, self.end));
            state
                .substituted(state.group(&license.id), |id| {
                    own(id) + if id == license.id { more.cast_signed() } else { 0 }
                })
                .1
        });
        let others = |balances: &Balances| -> u64 {
            balances.iter().filter(|(id, _)| **id != license.id).map(|(_, left)| (*left).min(0).unsigned_abs()).sum()
        };
        (after[&license.id], others(&after).saturating_sub(others(&if_renewed)))
    }
}
