//! The chargeback: for how long products held licenses, and waited for floating seats.

use super::history::Held;
use super::license_filter::{self, LicenseFilter};
use super::licenses::{day, first_day};
use super::{BadFilter, Scope, denials};
use license::{HISTORY_DAYS, LicenseId, MAX_SEAT_SUMS, MAX_USAGE_DAYS, Millis, SeatUse, State, VirtualAccountId};
use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use web::cell::{Cell, hundredths};
use web::cells;
use web::list::Asked;
use web::table::{Column, Table, column, numbers};

/// What has a row of its own within a pool.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SumBy {
    UserAndLabel,
    User,
    Label,
    Group,
    Product,
    VirtualAccount,
}

/// The values of the filter `by`, with their texts.
const CHOICES: [(&str, &str, SumBy); 5] = [
    ("user", "By user", SumBy::User),
    ("group", "By group", SumBy::Group),
    ("label", "By label", SumBy::Label),
    ("product", "By product", SumBy::Product),
    ("virtual-account", "By virtual account", SumBy::VirtualAccount),
];

impl SumBy {
    fn of(asked: &Asked) -> Self {
        CHOICES.iter().find(|(name, ..)| *name == asked.filter("by")).map_or(Self::UserAndLabel, |(.., by)| *by)
    }

    const fn has_user(self) -> bool {
        matches!(self, Self::UserAndLabel | Self::User)
    }

    const fn has_label(self) -> bool {
        matches!(self, Self::UserAndLabel | Self::Label)
    }

    /// What the parts of one row have in common.
    fn key(self, part: &SeatUse) -> (LicenseId, VirtualAccountId, Option<&str>, Option<&str>) {
        let (user, label) = &part.names;
        (part.license, part.va, self.has_user().then_some(user.as_str()), self.has_label().then_some(label.as_str()))
    }
}

pub(crate) fn check(scope: &Scope<'_>, asked: &Asked) -> Result<(), BadFilter> {
    license_filter::check(scope, asked)?;
    let by = asked.filter("by");
    if by.is_empty() || CHOICES.iter().any(|(name, ..)| *name == by) {
        return Ok(());
    }
    Err(BadFilter::new(
        format!("seat-hours cannot be summed by `{by}`"),
        "choose user, group, label, product or virtual-account",
    ))
}

pub(crate) fn table(scope: &Scope<'_>, asked: &Asked) -> Table {
    let (table, search) = match SumBy::of(asked) {
        SumBy::Group => (by_group(scope, asked), "License or group"),
        SumBy::Product => (by_product(scope, asked), "License, product or version"),
        by => (by_names(scope, asked, by), "License, user or label"),
    };
    license_filter::offered(table, scope)
        .search(search)
        .empty("No licenses were used.")
        .choice("by", "By user and label", CHOICES.map(|(name, text, _)| (name, text)))
        .period("From")
}

/// The chosen days, and the part of them that has passed.
fn period(scope: &Scope<'_>, asked: &Asked) -> (RangeInclusive<u64>, Range<Millis>) {
    let (first, last) = (first_day(scope, asked), day(scope, asked, "until"));
    (first..=last, Millis(first * Millis::DAY)..Millis((last + 1) * Millis::DAY).min(scope.state.now()))
}

pub(crate) fn period_text(scope: &Scope<'_>, asked: &Asked) -> Option<String> {
    let (days, _) = period(scope, asked);
    let [first, last] = [days.start(), days.end()].map(|day| Millis(day * Millis::DAY).day());
    Some(format!("Period: {first} to {last} (UTC)."))
}

fn by_names(scope: &Scope<'_>, asked: &Asked, by: SumBy) -> Table {
    const SUMS: [Column; 5] = [
        numbers("Seat-hours"),
        numbers("Waits"),
        numbers("Given up").detail(),
        numbers("Average wait (min)"),
        numbers("Longest (min)").detail(),
    ];
    let mut columns = vec![column("License"), column("Virtual Account")];
    columns.extend(by.has_user().then_some(column("User")));
    columns.extend(by.has_label().then_some(column("Label")));
    columns.extend(SUMS);

    let state = scope.state;
    let (days, period) = period(scope, asked);
    let accounts: BTreeMap<_, _> = scope.places_with_history().map(|(account, va)| (va, account)).collect();
    let pools = scope.floating_pools();
    let running = pools.iter().flat_map(|pool| state.running_use(pool.va, pool.license, period.clone()));
    let unstored = Vec::from_iter(running.map(|(_, sum)| sum).chain(unleased_sums(state, days.clone(), by)));
    let stored = state.seat_use(*days.start()).take_while(|sum| sum.day <= *days.end());
    let is_shown = |sum: &&SeatUse| sum.day <= *days.end() && accounts.contains_key(&sum.va);
    let mut parts = Vec::from_iter(stored.chain(&unstored).filter(is_shown));
    // A map of the sums would take as much memory as the state has for them.
    parts.sort_unstable_by_key(|part| by.key(part));
    let pool_of = |part: &SeatUse| Held::of(state, *accounts.get(&part.va)?, part.va, part.license);
    let starts = (0..parts.len()).filter(|&n| n == 0 || by.key(parts[n - 1]) != by.key(parts[n]));
    let filter = LicenseFilter::of(scope, asked);
    let is_chosen = |start: &usize| pool_of(parts[*start]).is_some_and(|pool| filter.matches(pool.tag, pool.name));
    Table::indexed(asked, &columns, starts.filter(is_chosen), |start| {
        let key @ (.., user, label) = by.key(parts[start]);
        let mut sum = SeatUse::default();
        parts[start..].iter().take_while(|part| by.key(part) == key).for_each(|part| sum.add(part));
        let pool = pool_of(parts[start]);
        let mut row = cells![pool.map(|pool| pool.license_link(state)), pool.map(|pool| pool.va_link(scope))];
        row.extend(user.into_iter().chain(label).map(Cell::from));
        row.extend(cells![
            duration(sum.held, Millis::HOUR),
            sum.waits,
            sum.given_up,
            duration(sum.waited / sum.waits.max(1), Millis::MINUTE),
            duration(sum.longest_wait, Millis::MINUTE)
        ]);
        row
    })
}

/// The hours of licenses without a lease, with one sum for each row.
fn unleased_sums(state: &State, days: RangeInclusive<u64>, by: SumBy) -> impl Iterator<Item = SeatUse> {
    let parts = state.charges(days).map(move |charge| {
        let user = if by.has_user() { charge.payer.user.as_str() } else { "" };
        let label = if by.has_label() { charge.payer.label.as_str() } else { "" };
        ((charge.va, charge.license, (user, label)), charge.held)
    });
    totals(parts).into_iter().map(|((va, license, (user, label)), held)| SeatUse {
        va,
        license,
        names: (user.to_owned(), label.to_owned()),
        held,
        ..SeatUse::default()
    })
}

/// A product in two groups counts in both.
fn by_group(scope: &Scope<'_>, asked: &Asked) -> Table {
    let state = scope.state;
    let (days, period) = period(scope, asked);
    let pools = scope.floating_pools();
    let seats = pools.iter().flat_map(|pool| {
        let stored = state.pool_days(pool.va, pool.license, days.clone()).flat_map(|day| day.by_group.clone());
        let running = state
            .running_use(pool.va, pool.license, period.clone())
            .flat_map(|(holder, sum)| state.group_names(holder).into_iter().map(move |group| (group, sum.held)));
        stored.chain(running).map(move |(group, held)| ((pool.va, pool.license, group), held))
    });
    let unleased = state.charges(days.clone()).flat_map(|charge| {
        charge.groups.iter().map(move |group| ((charge.va, charge.license, group.clone()), charge.held))
    });
    hours_table(scope, asked, &[column("Group")], totals(seats.chain(unleased)), |group| cells![group.as_str()])
}

fn by_product(scope: &Scope<'_>, asked: &Asked) -> Table {
    let state = scope.state;
    let (days, period) = period(scope, asked);
    let stored = state.seat_use(*days.start()).take_while(|sum| sum.day <= *days.end()).flat_map(|sum| {
        let known = sum.by_product.iter().map(|part| ((part.product.as_str(), part.version.as_str()), part.held));
        // The hours from before an upgrade have no product.
        let unknown = sum.by_product.iter().fold(sum.held, |rest, part| rest.saturating_sub(part.held));
        known.chain([(("", ""), unknown)]).map(move |(product, held)| ((sum.va, sum.license, product), held))
    });
    let pools = scope.floating_pools();
    let running = pools.iter().flat_map(|pool| state.running_use(pool.va, pool.license, period.clone()));
    let running = running
        .map(|(holder, sum)| ((sum.va, sum.license, (&*holder.product_type, &*holder.software_version)), sum.held));
    let unleased = state.charges(days.clone()).map(|charge| {
        let product = (charge.payer.product.as_str(), charge.payer.version.as_str());
        ((charge.va, charge.license, product), charge.held)
    });
    let sums = totals(stored.chain(running).chain(unleased));
    let columns = [column("Product"), column("Version")];
    hours_table(scope, asked, &columns, sums, |&(product, version)| cells![product, version])
}

/// Licenses times milliseconds for each pool and name.
type Totals<N> = BTreeMap<(VirtualAccountId, LicenseId, N), u64>;

fn totals<N: Ord>(parts: impl Iterator<Item = ((VirtualAccountId, LicenseId, N), u64)>) -> Totals<N> {
    let mut totals = Totals::new();
    for (key, held) in parts.filter(|(_, held)| *held > 0) {
        let total = totals.entry(key).or_default();
        *total = total.saturating_add(held);
    }
    totals
}

/// The totals that the user may see, without waits, which are recorded only by user and label.
fn hours_table<N>(
    scope: &Scope<'_>,
    asked: &Asked,
    name_columns: &[Column],
    totals: Totals<N>,
    name_cells: impl Fn(&N) -> Vec<Cell>,
) -> Table {
    let state = scope.state;
    let columns =
        [&[column("License"), column("Virtual Account")][..], name_columns, &[numbers("Seat-hours")]].concat();
    let accounts: BTreeMap<_, _> = scope.places_with_history().map(|(account, va)| (va, account)).collect();
    let mut rows = Vec::from_iter(totals.into_iter().filter_map(|((va, license, name), held)| {
        Some((Held::of(state, *accounts.get(&va)?, va, license)?, name, held))
    }));
    let filter = LicenseFilter::of(scope, asked);
    rows.retain(|(pool, ..)| filter.matches(pool.tag, pool.name));
    rows.sort_by_cached_key(|(pool, ..)| proto::natural(pool.name));
    Table::indexed(asked, &columns, &rows, |(pool, name, held)| {
        let mut row = cells![pool.license_link(state), pool.va_link(scope)];
        row.extend(name_cells(name));
        row.push(duration(*held, Millis::HOUR));
        row
    })
}

/// Milliseconds in a larger unit, with two decimals.
pub(crate) fn duration(ms: u64, unit: u64) -> Cell {
    hundredths(ms.saturating_add(unit / 200) / (unit / 100))
}

pub(crate) fn gaps(scope: &Scope<'_>, asked: &Asked) -> Vec<String> {
    let state = scope.state;
    let kept = match (SumBy::of(asked), state.seat_use(0).next()) {
        (SumBy::Group, _) => state.today().saturating_sub(HISTORY_DAYS),
        (_, Some(oldest)) if state.seat_use(0).count() >= MAX_SEAT_SUMS => oldest.day + 1,
        _ => state.today().saturating_sub(MAX_USAGE_DAYS as u64),
    };
    let text = || format!("Sums from before {} are no longer kept.", machine::date(Millis(kept * Millis::DAY)));
    let mut gaps = Vec::from_iter((first_day(scope, asked) < kept).then(text));
    if SumBy::of(asked) == SumBy::Group {
        gaps.extend(days_without_groups(scope, asked));
    }
    let missing_until = state.charges_missing_until();
    if first_day(scope, asked).max(kept) <= missing_until && has_unleased_licenses(scope) {
        let day = Millis(missing_until * Millis::DAY).day();
        gaps.push(format!("The hours of licenses without a lease are incomplete up to {day}."));
    }
    gaps
}

fn has_unleased_licenses(scope: &Scope<'_>) -> bool {
    let state = scope.state;
    let mut licenses = scope.places_with_history().flat_map(|(_, va)| state.licenses_with_usage(va));
    licenses.any(|id| state.license(id).is_none_or(|license| license.policy.lease_seconds == 0))
}

/// The sums by user can be older than the first summary, as after an upgrade.
fn days_without_groups(scope: &Scope<'_>, asked: &Asked) -> Option<String> {
    let state = scope.state;
    let (days, _) = period(scope, asked);
    let first_summaries: BTreeMap<_, _> =
        scope.floating_pools().iter().map(|pool| ((pool.va, pool.license), pool.first_summary(state))).collect();
    let lacks_summary = |sum: &&SeatUse| {
        first_summaries.get(&(sum.va, sum.license)).is_some_and(|first| first.is_none_or(|first| sum.day < first))
    };
    let sums = state.seat_use(*days.start()).take_while(|sum| sum.day <= *days.end());
    let last = sums.filter(lacks_summary).last()?;
    Some(format!("Seat-hours by group are missing up to {}.", Millis(last.day * Millis::DAY).day()))
}

/// The tags and names for the filter `license` of a report about floating seats.
pub(crate) fn license_choices<'a>(scope: &Scope<'a>) -> BTreeMap<&'a str, &'a str> {
    let name = |pool: &Held<'a>| if pool.name.is_empty() { pool.tag } else { pool.name };
    scope.floating_pools().iter().map(|pool| (pool.tag, name(pool))).collect()
}

pub(crate) fn check_license(scope: &Scope<'_>, asked: &Asked) -> Result<(), BadFilter> {
    let wanted = asked.filter("license");
    // A denial links to its license even if its virtual account never had any.
    let was_denied = || denials::all(scope).any(|(_, record)| record.license.is_some() && record.tag == wanted);
    if wanted.is_empty() || scope.floating_pools().iter().any(|pool| pool.matches_license(wanted)) || was_denied() {
        return Ok(());
    }
    let message = format!("there is no floating license `{wanted}` here");
    Err(BadFilter::new(message, "use the tag or the name of a license with floating seats"))
}
