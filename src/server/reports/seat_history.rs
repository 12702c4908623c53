//! The report of who held which floating seats, and when.

use super::history::Held;
use super::seats::duration;
use super::{BadFilter, Scope};
use license::{Hold, Millis};
use proto::{contains_folded, folded};
use std::cmp::Reverse;
use web::cell::Cell;
use web::cells;
use web::list::Asked;
use web::preferences;
use web::table::{Column, Table, column, numbers};
use web::view::{MaybeTime, Time, minute};

pub(crate) const NAME: &str = "seat-history";

const COLUMNS: &[Column] = &[
    column("User"),
    column("Host"),
    column("Label").minor(),
    column("License"),
    column("Virtual Account").minor(),
    numbers("Count"),
    column("Start"),
    column("End"),
    numbers("Wait (min)").detail(),
    column("Borrowed").minor(),
    column("Ending").detail(),
    column("Name"),
    column("Product"),
    column("Version").minor(),
    // Scripts read the cursor from the last column.
    numbers("Cursor").optional(),
];

/// The filters that only this report has.
struct Filters {
    /// Only the holds that lasted at this moment.
    at: Option<Millis>,
    /// Only the finished holds with a higher number.
    after: Option<u64>,
}

impl Filters {
    /// [`check`] reports the values that this cannot read.
    fn of(asked: &Asked) -> Self {
        Self { at: preferences::moment(asked.filter("at")), after: asked.filter("after").parse().ok() }
    }
}

pub(crate) fn check(scope: &Scope<'_>, asked: &Asked) -> Result<(), BadFilter> {
    let Filters { at, after } = Filters::of(asked);
    if at.is_none() && !asked.filter("at").is_empty() {
        let message = format!("`{}` is not a time", asked.filter("at"));
        return Err(BadFilter::new(message, "write it like 2030-01-31 14:30, or 2030-01-31T14:30:00Z"));
    }
    if after.is_none() && !asked.filter("after").is_empty() {
        let message = format!("`{}` is not a cursor", asked.filter("after"));
        return Err(BadFilter::new(message, "use the cursor of the last row that you have, or 0 to start"));
    }
    if at.is_some() && after.is_some() {
        return Err(BadFilter::new("a time and a cursor cannot be combined".into(), "leave one of them out"));
    }
    super::seats::check_license(scope, asked)
}

/// The pools of the chosen license. For one moment also those that substitution connects with it, because their
/// holders compete for the same seats.
fn pools<'a>(scope: &Scope<'a>, asked: &Asked) -> Vec<Held<'a>> {
    let (state, wanted) = (scope.state, asked.filter("license"));
    let is_one_moment = !asked.filter("at").is_empty();
    let is_connected = |pool: &Held<'_>| {
        let mut connected = state.connected(pool.license).iter().filter_map(|id| state.license(*id));
        connected.any(|license| license.tag == wanted || license.name == wanted)
    };
    let mut pools = scope.floating_pools();
    pools.retain(|pool| pool.matches_license(wanted) || is_one_moment && is_connected(pool));
    pools
}

/// A search through many holds.
struct Search {
    /// [`folded`].
    text: String,
    /// Those of the last hold, and whether they contain the text. The next hold usually has the same.
    product: String,
    version: String,
    is_in_product: bool,
}

impl Search {
    fn new(text: &str) -> Self {
        Self { text: folded(text), product: String::new(), version: String::new(), is_in_product: false }
    }

    fn finds(&mut self, hold: &Hold) -> bool {
        if self.text.is_empty() {
            return true;
        }
        if self.product != hold.product.as_str() || self.version != hold.version.as_str() {
            hold.product.as_str().clone_into(&mut self.product);
            hold.version.as_str().clone_into(&mut self.version);
            // Together, so that `solver 2026` finds one version.
            self.is_in_product = contains_folded(&format!("{} {}", self.product, self.version), &self.text);
        }
        let is_in = |text: &str| !text.is_empty() && contains_folded(text, &self.text);
        self.is_in_product
            || is_in(&hold.user)
            || is_in(&hold.host)
            || is_in(&hold.label)
            || hold.name != hold.host && is_in(&hold.name)
    }
}

pub(crate) fn table(scope: &Scope<'_>, asked: &Asked) -> Table {
    let (state, pools) = (scope.state, pools(scope, asked));
    let Filters { at, after } = Filters::of(asked);
    let period = asked.period();
    let mut search = Search::new(&asked.search);
    let mut is_wanted = |hold: &Hold| {
        // The state time of an idle server lags behind the clock.
        let end = if hold.ending.is_some() { hold.end } else { Millis(u64::MAX) };
        // A running hold has the number 0, so it follows no cursor.
        after.is_none_or(|after| hold.number > after)
            // Both ends count, because a denial and a release can share a millisecond.
            && at.is_none_or(|at| (hold.start..=end).contains(&at))
            && hold.start < period.end
            && period.start <= hold.end
            && search.finds(hold)
    };
    let running =
        pools.iter().flat_map(|pool| state.running_holds(pool.va, pool.license).map(move |make| (pool, make)));
    let running = running.map(|(pool, make)| (make(), pool, make)).filter(|(hold, ..)| is_wanted(hold));
    let mut running = Vec::from_iter(running.map(|(hold, pool, make)| (hold.start, pool, make)));
    running.sort_by_key(|(start, ..)| Reverse(*start));
    let all_finished =
        || pools.iter().flat_map(|pool| state.finished_holds(pool.va, pool.license).map(move |hold| (pool, hold)));
    // A list that grows leaves its earlier copies with the allocator.
    let mut finished = Vec::with_capacity(all_finished().count());
    finished.extend(all_finished().filter(|(_, hold)| is_wanted(hold)));
    // Numbers are unique, so they need no stable sort, which would copy the list.
    let position = |hold: &Hold| if after.is_some() { hold.number } else { u64::MAX - hold.number };
    // The holds after this page need no order.
    let needed = asked.rows_through_page().min(finished.len());
    if needed < finished.len() {
        finished.select_nth_unstable_by_key(needed, |(_, hold)| position(hold));
    }
    finished[..needed].sort_unstable_by_key(|(_, hold)| position(hold));
    let total = running.len() + finished.len();
    let row_at = |n: usize| {
        if let Some((_, pool, make)) = running.get(n) {
            return row(scope, pool, &make());
        }
        let (pool, hold) = finished[n - running.len()];
        row(scope, pool, hold)
    };
    let table = Table::counted(asked, COLUMNS, total, 0..total, |n| row_at(n).into())
        .search("User, host, label, name or product")
        .empty("No floating seats were used.")
        .choice("license", "All licenses", super::seats::license_choices(scope))
        .period("From")
        .input("at", "Held at", "text");
    // The cursor is for scripts, so the page shows it only while it is in force.
    if after.is_some() { table.input("after", "After cursor", "text") } else { table }
}

fn row(scope: &Scope<'_>, pool: &Held<'_>, hold: &Hold) -> Vec<Cell> {
    let is_finished = hold.ending.is_some();
    cells![
        hold.user.as_str(),
        hold.host.as_str(),
        hold.label.as_str(),
        pool.license_link(scope.state),
        pool.va_link(scope),
        hold.count,
        Time(hold.start),
        MaybeTime(is_finished.then_some(hold.end)),
        duration(hold.waited, Millis::MINUTE),
        if hold.is_borrowed { "yes" } else { "no" },
        hold.ending.map_or("running", |ending| ending.as_str()),
        hold.name.as_str(),
        hold.product.as_str(),
        hold.version.as_str(),
        is_finished.then(|| hold.number.to_string())
    ]
}

pub(crate) fn gaps(scope: &Scope<'_>, asked: &Asked) -> Vec<String> {
    let (state, pools) = (scope.state, pools(scope, asked));
    let Filters { at, after } = Filters::of(asked);
    let holds = |pool: &Held<'_>| state.finished_holds(pool.va, pool.license);
    // Numbers follow the ends, so no hold after the cursor has ended before this time.
    let cursor_time = after.and_then(|after| {
        let last_known = pools.iter().filter_map(|pool| holds(pool).rfind(|hold| hold.number <= after));
        last_known.map(|hold| hold.end).max()
    });
    let since = asked.period().start.max(at.or(cursor_time).unwrap_or(Millis(0)));
    // A pool loses its oldest holds first.
    let is_complete =
        |pool: &Held<'_>| holds(pool).next().zip(after).is_some_and(|(first, after)| first.number <= after);
    let incomplete = pools.iter().filter(|pool| !is_complete(pool));
    let missing = incomplete.filter_map(|pool| state.holds_missing_until(pool.va, pool.license));
    if let Some(until) = missing.filter(|until| since <= *until).max() {
        return vec![format!("Holds that ended up to {} may be missing. The server has deleted them.", minute(until))];
    }
    Vec::from_iter(scope.history_gap(&pools, since))
}
