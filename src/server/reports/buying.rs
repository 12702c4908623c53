//! Compares what is required with what is purchased, after substitution, transfers and renewals.

use super::{Holding, Scope, Trend};
use license::{
    AccountId, Action, LicenseId, Millis, Place, Pool, Requirement, State, VirtualAccount, VirtualAccountId,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// For each license of a [`State::group`]: purchased minus required, before substitution.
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
pub(crate) fn covers(state: &State, lender: LicenseId, license: LicenseId) -> bool {
    !state.rules_between(license, lender).is_empty()
}

/// The starts and ends of the terms of a pool in the next `days`.
pub(crate) fn boundaries(state: &State, pool: &Pool, days: u64) -> impl Iterator<Item = Millis> {
    let now = state.meta().expiry;
    let all = pool.terms.iter().flat_map(|term| term.end.into_iter().chain([term.start]));
    all.filter(move |at| now < *at && *at <= now.plus(days * Millis::DAY))
}

/// What a virtual account has and requires of one license.
#[derive(Clone)]
pub struct Position<'a> {
    pub holding: Holding<'a>,
    pub required: Arc<Requirement>,
    /// Purchased minus required, after substitution.
    pub balance: i64,
    /// The part of that which is not spare: a busier season needs it, or the record is too short to tell.
    pub(crate) kept: u64,
    /// What `balance` would lack because the vendor has replaced or suspended licenses. Nobody can order these.
    pub(crate) withheld: u64,
}

impl<'a> Position<'a> {
    /// For the licenses of a [`State::group`] that a virtual account has or requires.
    pub fn all(scope: &Scope<'a>, va: &'a VirtualAccount, group: &[LicenseId]) -> Vec<Self> {
        // The state has no pool for a license that is neither purchased nor in use.
        static EMPTY: Pool = Pool::empty(VirtualAccountId(0), LicenseId(0), Millis(0));
        let state = scope.state;
        let position = |id: &LicenseId| {
            let required = scope.requirement(va.id, *id);
            let pool = state.pool(va.id, *id).or((required.quantity + required.denials > 0).then_some(&EMPTY))?;
            let holding = Holding { va, license: state.license(*id)?, pool };
            Some(Self { holding, required, balance: 0, kept: 0, withheld: 0 })
        };
        let mut all = Vec::from_iter(group.iter().filter_map(position));
        let own = sum(group, &all, Self::own_balance);
        let balances = state.substituted(group, |id| own[&id]).1;
        for one in &mut all {
            one.balance = balances[&one.holding.license.id];
            one.withheld = one.missing().min(state.withdrawn(one.holding.pool, state.meta().expiry).total());
            one.balance += one.withheld.cast_signed();
            let Requirement { quantity, busy_season, is_early, term, .. } = *one.required;
            let surplus = one.balance.max(0).unsigned_abs();
            // Seats that are about to be renewed in full are not spare.
            let horizon = state.now().plus(Trend::DAYS * Millis::DAY);
            let is_in_doubt = is_early || term.is_some_and(|term| term.is_short() && term.end <= horizon);
            // Without a lease, an earlier peak is often of devices that are gone. That must not cause a purchase.
            let keeps_busy_season = one.holding.license.policy.lease_seconds > 0
                || one.holding.pool.expiring(Trend::DAYS * Millis::DAY).is_some();
            one.kept = if is_in_doubt {
                surplus
            } else if keeps_busy_season {
                surplus.min(busy_season - quantity)
            } else {
                0
            };
        }
        all
    }

    fn own_balance(&self) -> i64 {
        (self.holding.pool.purchased + self.withheld).cast_signed() - (self.required.quantity + self.kept).cast_signed()
    }

    /// The same with the terms of a later time.
    fn balance_at(&self, state: &State, at: Millis) -> i64 {
        let pool = self.holding.pool;
        let has_ended = pool.terms.iter().filter_map(|term| term.end).any(|end| state.meta().expiry < end && end <= at);
        let required = if has_ended { self.required.renewal } else { self.required.quantity + self.kept };
        let purchased = pool.purchased_at(at);
        let withheld = state.withdrawn(pool, at).total().min(required.saturating_sub(purchased));
        (purchased + withheld).cast_signed() - required.cast_signed()
    }

    #[must_use]
    pub fn missing(&self) -> u64 {
        self.balance.min(0).unsigned_abs()
    }

    /// How many a transfer can take.
    #[must_use]
    pub fn spare(&self) -> u64 {
        self.balance.max(0).unsigned_abs() - self.kept
    }
}

fn sum<'a>(group: &[LicenseId], positions: &[Position<'a>], balance: impl Fn(&Position<'a>) -> i64) -> Balances {
    let mut sums: Balances = group.iter().map(|id| (*id, 0)).collect();
    positions.iter().for_each(|one| *sums.entry(one.holding.license.id).or_default() += balance(one));
    sums
}

/// The pools of one group of licenses, in all virtual accounts that the user sees.
pub(crate) struct Stock<'a> {
    pub state: &'a State,
    pub group: &'a [LicenseId],
    /// In the chosen place.
    pub here: Vec<Position<'a>>,
    /// In each other virtual account. Only what is spare there counts.
    elsewhere: Vec<Vec<Position<'a>>>,
}

impl<'a> Stock<'a> {
    pub fn of(scope: &Scope<'a>, account: AccountId, group: &'a [LicenseId], place: Place) -> Self {
        let state = scope.state;
        let mut stock = Self { state, group, here: Vec::new(), elsewhere: Vec::new() };
        for va in state.virtual_accounts(account).filter(|va| scope.may(Action::Look, Place::VirtualAccount(va.id))) {
            let positions = Position::all(scope, va, group);
            match place {
                _ if positions.is_empty() => {}
                Place::VirtualAccount(chosen) if chosen != va.id => stock.elsewhere.push(positions),
                _ => stock.here.extend(positions),
            }
        }
        stock
    }

    pub fn positions(&self) -> impl Iterator<Item = &Position<'a>> {
        self.here.iter().chain(self.elsewhere.iter().flatten())
    }

    /// The balances if all that is spare is moved to where it is needed.
    fn together(&self, balance: impl Fn(&Position<'a>) -> i64) -> Balances {
        let mut sums = sum(self.group, &self.here, &balance);
        for other in &self.elsewhere {
            let own = sum(self.group, other, &balance);
            for (id, left) in self.state.substituted(self.group, |id| own[&id]).1 {
                *sums.entry(id).or_default() += left.max(0);
            }
        }
        sums
    }

    /// The same with today's requirement and the terms of a later time.
    pub fn at(&self, at: Millis) -> Balances {
        self.together(|one| one.balance_at(self.state, at))
    }

    /// When terms start or end in the next `days`.
    pub fn boundaries(&self, days: u64) -> BTreeSet<Millis> {
        self.positions().flat_map(|one| boundaries(self.state, one.holding.pool, days)).collect()
    }

    /// What to buy for today, for each license of the group.
    pub fn to_buy(&self) -> Counts {
        let enough = missing(self.state, &self.together(|one| one.balance - one.kept.cast_signed()), &Counts::new());
        // That has left today's loans as they are. A transfer can end one, so that the lender is spare.
        self.still_needed(&self.together(Position::own_balance), enough)
    }

    /// Lowers quantities that are enough for these balances as far as possible.
    pub fn still_needed(&self, balances: &Balances, mut bought: Counts) -> Counts {
        for (id, most) in bought.clone().into_iter().filter(|(_, most)| *most > 0) {
            bought.remove(&id);
            let needed = missing(self.state, balances, &bought).values().sum();
            bought.insert(id, most.min(needed));
        }
        bought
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

    /// With today's requirement: the balance after the end, and how many of other licenses lose their cover by it.
    #[must_use]
    pub fn after(&self, scope: &Scope<'_>) -> (i64, u64) {
        let state = scope.state;
        let Holding { va, license, .. } = self.holding;
        let [after, if_renewed] = [0, self.quantity - self.renewed].map(|more| {
            let purchased = |id| state.pool(va.id, id).map_or(0, |pool| pool.purchased_at(self.end));
            let required = |id| {
                let Requirement { quantity, renewal, .. } = *scope.requirement(va.id, id);
                if id == license.id { renewal } else { quantity }
            };
            let own = |id| purchased(id).cast_signed() - required(id).cast_signed();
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
